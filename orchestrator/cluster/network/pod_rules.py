"""The steps that restore the bridge and the firewall rules of this machine's pods, for each runtime."""

import asyncio
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from ipaddress import ip_network
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cluster.network.machine_ranges import list_bridge_names
from orchestrator.cluster.network.node_openings import remove_openings
from orchestrator.cluster.network.service_range import read_stored_ranges
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.docker.engine import PODMAN_BRIDGES
from orchestrator.kubelet.runtime.docker.network.pod_network import DOCKER_BRIDGE
from orchestrator.kubelet.runtime.process import firewall
from orchestrator.machine_network.netlink import SERVICES_PROTOCOL, read_marked_routes
from orchestrator.machine_network.ranges import derive_owner_number
from orchestrator.network.proxy.nftables.flows import end_unmasqueraded_flows
from orchestrator.network.restorer import RestoreStep

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.docker.network.engine_rules import EngineRules
    from orchestrator.kubelet.runtime.docker.network.pod_network import DockerNetwork
    from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork
    from orchestrator.kubelet.runtime.runtime import Runtime

FIREWALL_REMEDY = "install iptables or nftables, and check that `iptables -S` or `nft list ruleset` works"
POD_BRIDGE = BackgroundWork(
    "pod-bridge",
    "pods may have no network",
    "stop the program that changes the pod bridge, then restart the cluster",
    min_seconds=0,
)
POD_EGRESS = BackgroundWork("pod-egress", "pods reach only this machine", FIREWALL_REMEDY, min_seconds=0)
SERVICE_CLIENTS = BackgroundWork(
    "service-clients", "a firewall may keep other machines from Services", FIREWALL_REMEDY, min_seconds=0
)
SERVICE_INPUT = BackgroundWork(
    "service-input",
    "a firewall may keep pods from Services",
    "let the firewall accept packets from the pod bridge to the range of Services",
    min_seconds=0,
)
EGRESS_FLOWS = BackgroundWork(
    "egress-flows", "UDP clients in pods may not reach other machines", "load the kernel module nf_conntrack_netlink"
)
ENGINE_RULES = BackgroundWork(
    "docker-rules", "pods with host ports may not start, and Docker's networks are not isolated", "restart Docker"
)


def list_bridge_steps(bridge: BridgeNetwork) -> Iterator[RestoreStep]:
    yield RestoreStep(POD_BRIDGE, bridge.restore)
    for network in map(str, filter(None, (bridge.addresses.network, bridge.ipv6))):
        yield build_firewall_step(POD_EGRESS, partial(firewall.allow_egress, bridge.name, network), network)


def list_docker_steps(engine_rules: EngineRules, network: DockerNetwork | None) -> Iterator[RestoreStep]:
    yield build_firewall_step(POD_EGRESS, engine_rules.restore_egress)
    yield build_firewall_step(ENGINE_RULES, engine_rules.describe_lost_rules)
    if network is not None:
        allow_clients = partial(firewall.allow_service_clients, network.bridge, str(network.range))
        yield build_firewall_step(SERVICE_CLIENTS, allow_clients)
        if network.ipv6 is not None:
            ipv6 = str(network.ipv6)
            yield build_firewall_step(POD_EGRESS, partial(firewall.allow_egress, network.bridge, ipv6), ipv6)


def list_cri_steps(runtimes: Iterable[Runtime]) -> Iterator[RestoreStep]:
    from orchestrator.kubelet.runtime.cri.network import restore_firewall_rules
    from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

    for folders in {runtime.cni_folders for runtime in runtimes if isinstance(runtime, CriRuntime)}:
        if folders is not None:
            yield build_firewall_step(POD_EGRESS, partial(restore_firewall_rules, folders))


async def end_stale_egress_flows() -> None:
    """End the UDP flows that began without masquerading. Run it after the rules are restored. Raises ``OSError``."""
    for network in list(firewall.networks_with_stale_flows):
        await asyncio.to_thread(end_unmasqueraded_flows, network)
        firewall.networks_with_stale_flows.discard(network)


def build_service_input_step(interface: str, service_ranges: Sequence[str]) -> RestoreStep:
    return build_firewall_step(SERVICE_INPUT, partial(firewall.allow_services, interface, service_ranges))


def remove_service_input_rules(data_dir: Path) -> None:
    """Remove the rules that a daemon has left. Call it before the routes of Services are removed. Blocking."""
    remove_openings(data_dir)
    for bridge in list_bridge_names(data_dir):
        firewall.disallow_services(bridge, firewall.list_allowed_service_ranges(bridge))
    # Clusters share Docker's default network. Only the routes reveal a range that was configured.
    routes = read_marked_routes(SERVICES_PROTOCOL, derive_owner_number(str(data_dir)))
    for bridge in (DOCKER_BRIDGE, *PODMAN_BRIDGES.values()):
        for text in firewall.list_allowed_service_ranges(bridge):
            api_route = f"{ip_network(text).network_address + 1}/32"
            if api_route in routes or text in (*routes, *read_stored_ranges(data_dir)):
                firewall.disallow_services(bridge, [text])


def build_firewall_step(work: BackgroundWork, add_rules: Callable[[], str], subject: str = "") -> RestoreStep:
    """``add_rules`` blocks, and returns its error or ""."""

    async def run() -> None:
        if error := await asyncio.to_thread(add_rules):
            raise OSError(error)

    return RestoreStep(work, run, subject)
