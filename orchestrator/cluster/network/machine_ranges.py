"""Reads which IPv4 ranges this machine uses, and which of them belong to a data directory. Blocking."""

import socket
from ipaddress import IPv4Network, collapse_addresses
from pathlib import Path
from typing import NamedTuple

from orchestrator.client.nodes.joining import POD_POOL, REACHED_NETWORKS_ANNOTATION
from orchestrator.cluster.network.node_addresses import NodeAddresses
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.kubelet.runtime.docker.network.pod_network import format_docker_bridge_name
from orchestrator.kubelet.runtime.process.bridge import format_bridge_name
from orchestrator.machine_network.netlink import read_interface_networks
from orchestrator.machine_network.usage import Usage, UsedNetwork, read_used_networks


class MachineRanges(NamedTuple):
    """``pods`` and ``nodes`` are the ranges that an earlier daemon has left, possibly with running pods."""

    used: tuple[UsedNetwork, ...] = ()
    pods: IPv4Network | None = None
    nodes: IPv4Network | None = None


def read_machine_ranges(data_dir: Path) -> MachineRanges:
    pods = next(filter(None, map(find_interface_network, list_bridge_names(data_dir))), None)
    return MachineRanges(tuple(read_used_networks()), pods, NodeAddresses(str(data_dir)).find_network())


def list_bridge_names(data_dir: Path) -> tuple[str, str]:
    """The names of the cluster's own bridge on the process runtime and on Docker."""
    return format_bridge_name(str(data_dir)), format_docker_bridge_name(compute_owner_hash(data_dir))


def find_interface_network(interface: str) -> IPv4Network | None:
    names = dict(socket.if_nameindex())
    return next((network for network, index in read_interface_networks() if names.get(index) == interface), None)


def build_reached_networks_annotation() -> dict[str, str]:
    """The annotation that keeps the pods of joining nodes out of this machine's networks; empty if none is at risk."""
    reached = (entry.network for entry in read_used_networks() if entry.usage is Usage.REACHED)
    text = ",".join(map(str, collapse_addresses(filter(IPv4Network(POD_POOL).overlaps, reached))))
    return {REACHED_NETWORKS_ANNOTATION: text} if text else {}
