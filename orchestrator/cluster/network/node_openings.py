"""Lets this machine's pods reach its kubelets and host ports through an iptables firewall such as ufw.

One chain selects the ports, and a second chain the pods, because other containers may share their bridge. A machine
whose firewall refuses nothing gets no rules.
"""

import asyncio
import shutil
import socket
import subprocess
from collections.abc import Iterable
from contextlib import suppress
from ipaddress import AddressValueError, IPv4Address
from pathlib import Path
from typing import NamedTuple

from actors import Actor
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NODES, PODS
from orchestrator.client.view import View
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.process import firewall
from orchestrator.machine_network.netlink import read_interface_networks

POLL_SECONDS = 1.0
FIREWALL_CHECK_SECONDS = 20.0
"""How often the firewall is read, because the user may enable or reload it."""
OPENINGS = BackgroundWork(
    "node-openings", "a firewall may keep pods from their node's ports", "check that `iptables -S` works"
)


class Openings(NamedTuple):
    ports: set[tuple[IPv4Address, str, int]]
    """The address, protocol and number of each port."""
    clients: set[IPv4Address]


def plan_openings(nodes: Iterable[View], pods: Iterable[View]) -> Openings:
    """A host port counts only once its pod runs. Until then, the port may belong to another program. Pure."""
    openings, addresses = Openings(set(), set()), {}
    for node in nodes:
        entries = node.status.get("addresses") or ()
        addresses[node.name] = _parse_ipv4(entry["address"] for entry in entries if entry["type"] == "InternalIP")
        if port := node.status.get("daemonEndpoints", {}).get("kubeletEndpoint", {}).get("Port"):
            openings.ports.update((address, "tcp", port) for address in addresses[node.name])
    for pod in pods:
        if pod.spec.get("nodeName") not in addresses or pod.status.get("phase") in ("Succeeded", "Failed"):
            continue
        if not pod.spec.get("hostNetwork"):
            openings.clients.update(_parse_ipv4(entry["ip"] for entry in pod.status.get("podIPs") or ()))
        openings.ports.update(
            (address, port.get("protocol", "TCP").lower(), port["hostPort"])
            for container in pod.spec["containers"]
            for port in container.get("ports") or ()
            if port.get("hostPort") and pod.status.get("phase") == "Running"
            for address in addresses[pod.spec["nodeName"]]
            if port.get("hostIP", "") in ("", "0.0.0.0", str(address))
        )
    return openings


def _parse_ipv4(texts: Iterable[str]) -> list[IPv4Address]:
    addresses = []
    for text in texts:
        with suppress(AddressValueError):
            addresses.append(IPv4Address(text))
    return addresses


def _name_chains(data_dir: Path) -> tuple[str, str]:
    prefix = f"PODIUM-{compute_owner_hash(data_dir)}"
    return f"{prefix}-PORTS", f"{prefix}-PODS"


def _read_rules() -> list[str]:
    """Where iptables does not work, no iptables firewall runs."""
    with suppress(OSError, subprocess.SubprocessError):
        return firewall.list_rules("iptables", "filter") if shutil.which("iptables") else []
    return []


def sync_openings(data_dir: Path, openings: Openings) -> bool:
    """Update the rules. Returns False if no firewall needs any. Blocking. Raises ``OSError``, ``SubprocessError``."""
    current, (ports, pods) = _read_rules(), _name_chains(data_dir)
    if all(rule.endswith(" ACCEPT") for rule in current if rule.startswith(("-P INPUT ", "-A INPUT "))):
        return False
    interfaces, networks = dict(socket.if_nameindex()), list(read_interface_networks())
    networks.sort(key=lambda entry: -entry[0].prefixlen)
    rules = {
        f"-A {ports} -d {address}/32 -p {protocol} -m {protocol} --dport {number} -j {pods}"
        for address, protocol, number in openings.ports
    }
    for client in openings.clients:
        if bridge := next((interfaces.get(index) for network, index in networks if client in network), None):
            rules.add(f"-A {pods} -s {client}/32 -i {bridge} -j ACCEPT")
    jumps = [] if f"-A INPUT -j {ports}" in current else [f"-I INPUT -j {ports}"]
    if jumps or rules != {rule for rule in current if rule.startswith((f"-A {ports} ", f"-A {pods} "))}:
        firewall.apply_filter_commands([f":{ports} - [0:0]", f":{pods} - [0:0]", *sorted(rules), *jumps])
    return True


def remove_openings(data_dir: Path) -> None:
    """Blocking. Raises ``OSError`` and ``SubprocessError``."""
    current, (ports, pods) = _read_rules(), _name_chains(data_dir)
    if f"-N {ports}" in current:
        jumps = [f"-D INPUT -j {ports}"] * current.count(f"-A INPUT -j {ports}")
        firewall.apply_filter_commands([*jumps, f"-F {ports}", f"-F {pods}", f"-X {ports}", f"-X {pods}"])


class NodePortOpener(Actor):
    """Keeps the rules current for the nodes ``names``. The rules stay when the actor stops, as the pods do."""

    def __init__(self, informers: Informers, data_dir: Path, names: Iterable[str]) -> None:
        self._informers = informers
        self._data_dir = data_dir
        self._names = tuple(names)

    async def start(self) -> None:
        self.context.task(self._follow_pods(), "node openings")

    async def _follow_pods(self) -> None:
        nodes, pods = await self._informers.cache(NODES), await self._informers.cache(PODS)
        clock, applied, check_at, has_firewall = self.context.clock, None, 0.0, False
        while True:
            openings = plan_openings(filter(None, map(nodes.get_key, self._names)), pods.list())
            if openings != applied or clock.monotonic() >= check_at:
                applied, check_at = openings, clock.monotonic() + FIREWALL_CHECK_SECONDS
                try:
                    has_firewall = await asyncio.to_thread(sync_openings, self._data_dir, openings)
                except (OSError, subprocess.SubprocessError) as error:
                    OPENINGS.report_failure(error)
                else:
                    OPENINGS.report_success()
            await clock.sleep(POLL_SECONDS if has_firewall else FIREWALL_CHECK_SECONDS)
