"""The address range of a Docker network that has both the Services and the pods of a daemon without root.

Services have one half of it, pods the other. It is chosen at the first start, before the event loop runs. Blocking.
"""

from __future__ import annotations

import http.client
import ipaddress
import json
import os
import socket
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.composition.owners import owner
from orchestrator.daemon.config import ClusterConfig
from orchestrator.kubelet.runtime.docker.address import find_address

ANSWER_SECONDS = 30.0
ROUTES = Path("/proc/net/route")


class Ranges(NamedTuple):
    """Address ranges in use. ``own`` is that of a network left by a deleted cluster with the same data directory."""

    used: list[ipaddress.IPv4Network]
    own: ipaddress.IPv4Network | None = None

    def is_free(self, network: ipaddress.IPv4Network) -> bool:
        return network == self.own or not any(map(network.overlaps, self.used))


def engine_ranges(config: ClusterConfig) -> Ranges | None:
    """The address ranges of the Docker engine's networks and of this machine's routes.

    Returns None unless pods run on an engine that shares its kernel and files with this process. That rules out Docker
    Desktop, and the engine of a container in which this process runs.
    """
    try:
        address = find_address()
        if config.runtime not in ("auto", "docker") or not address.is_usable():
            return None
        info, machine = _get(str(address.socket), "/info"), os.uname()
        if (info["Name"], info["KernelVersion"]) != (machine.nodename, machine.release):
            return None
        return read_ranges(_get(str(address.socket), "/networks"), ROUTES.read_text(), owner(config.data_dir))
    except (OSError, ValueError, http.client.HTTPException):
        return None


def read_ranges(networks: list[Any], routes: str, cluster: str) -> Ranges:
    """Collect the ranges in use from the engine's list of ``networks`` and the text of ``/proc/net/route``. Pure."""
    from orchestrator.kubelet.runtime.docker.pod_network import named
    from orchestrator.proxy.nftables.bridges import routes_of

    used = [network for network, _ in routes_of(routes.splitlines(), []) if isinstance(network, ipaddress.IPv4Network)]
    own = None
    for one in networks:
        for place in one["IPAM"].get("Config") or ():
            if "." in place.get("Subnet", ""):
                used.append(ipaddress.IPv4Network(place["Subnet"], strict=False))
                own = used[-1] if one["Name"] == named(cluster) else own
    return Ranges(used, own)


def _get(path: str, target: str) -> Any:
    connection = http.client.HTTPConnection("localhost")
    connection.sock = socket.socket(socket.AF_UNIX)
    try:
        connection.sock.settimeout(ANSWER_SECONDS)
        connection.sock.connect(path)
        connection.request("GET", target)
        answer = connection.getresponse()
        if answer.status != http.HTTPStatus.OK:
            raise ValueError(f"{target}: expected 200, found {answer.status}")
        return json.load(answer)
    finally:
        connection.close()
