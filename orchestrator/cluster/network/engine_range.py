"""The address range of a Docker network that has both the Services and the pods of a daemon without root.

Services have one half of it, pods the other. It is chosen at the first start, before the event loop runs. Blocking.
"""

import http.client
import ipaddress
import json
import os
import socket
from typing import Any, NamedTuple

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes.engines import find_cluster_engine
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.machine_network.usage import Usage, UsedNetwork, read_used_networks

RESPONSE_TIMEOUT_SECONDS = 30.0


class UsedRanges(NamedTuple):
    """Address ranges in use. ``own`` is that of a network left by a deleted cluster with the same data directory."""

    used: list[UsedNetwork]
    own: ipaddress.IPv4Network | None = None

    def is_free(self, network: ipaddress.IPv4Network) -> bool:
        specific = (entry.network for entry in self.used if entry.usage is not Usage.SUMMARY)
        return network == self.own or not any(map(network.overlaps, specific))


def query_used_ranges(config: ClusterConfig) -> UsedRanges | None:
    """The address ranges of the Docker engine's networks and of this machine's routes.

    Returns None unless pods run on an engine that shares its kernel and files with this process. That rules out Docker
    Desktop, and the engine of a container in which this process runs.
    """
    try:
        address = find_cluster_engine(config.data_dir)
        if config.runtime not in ("auto", "docker") or not address.is_usable():
            return None
        info, machine = get_engine_json(str(address.socket), "/info"), os.uname()
        if (info["Name"], info["KernelVersion"]) != (machine.nodename, machine.release):
            return None
        return parse_used_ranges(
            get_engine_json(str(address.socket), "/networks"),
            read_used_networks(),
            compute_owner_hash(config.data_dir),
        )
    except OSError, ValueError, http.client.HTTPException:
        return None


def parse_used_ranges(networks: list[Any], machine_networks: list[UsedNetwork], cluster: str) -> UsedRanges:
    """Collect the ranges in use from the engine's list of ``networks`` and from ``machine_networks``. Pure."""
    from orchestrator.kubelet.runtime.docker.network.pod_network import network_name

    used = list(machine_networks)
    own = None
    for docker_network in networks:
        for ipam_config in docker_network["IPAM"].get("Config") or ():
            if "." in ipam_config.get("Subnet", ""):
                used.append(UsedNetwork(ipaddress.IPv4Network(ipam_config["Subnet"], strict=False)))
                own = used[-1].network if docker_network["Name"] == network_name(cluster) else own
    return UsedRanges(used, own)


def get_engine_json(path: str, target: str) -> Any:
    """Send a GET request to the engine at the socket ``path``."""
    connection = http.client.HTTPConnection("localhost")
    connection.sock = socket.socket(socket.AF_UNIX)
    try:
        connection.sock.settimeout(RESPONSE_TIMEOUT_SECONDS)
        connection.sock.connect(path)
        connection.request("GET", target)
        response = connection.getresponse()
        if response.status != http.HTTPStatus.OK:
            raise ValueError(f"{target}: expected 200, found {response.status}")
        return json.load(response)
    finally:
        connection.close()
