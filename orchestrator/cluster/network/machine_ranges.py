"""Reads which IPv4 ranges this machine uses, and which of them belong to a data directory. Blocking."""

from __future__ import annotations

import socket
from ipaddress import IPv4Network
from pathlib import Path
from typing import NamedTuple

from orchestrator.cluster.network.node_addresses import NodeAddresses
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.kubelet.runtime.docker.pod_network import format_docker_bridge_name
from orchestrator.kubelet.runtime.process.bridge import format_bridge_name
from orchestrator.machine_network.netlink import (
    read_interface_networks,
)
from orchestrator.machine_network.usage import UsedNetwork, read_used_networks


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
