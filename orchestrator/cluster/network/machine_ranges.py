"""Reads which IPv4 ranges this machine has routes to, and which of them belong to a data directory. Blocking."""

from __future__ import annotations

import socket
from ipaddress import IPv4Network
from pathlib import Path
from typing import NamedTuple

from orchestrator.cluster.network.node_addresses import NodeAddresses
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.kubelet.runtime.docker.pod_network import format_docker_bridge_name
from orchestrator.kubelet.runtime.process.bridge import format_bridge_name


class MachineRanges(NamedTuple):
    """``pods`` and ``nodes`` are the ranges that an earlier daemon has left, possibly with running pods."""

    routed: tuple[IPv4Network, ...] = ()
    pods: IPv4Network | None = None
    nodes: IPv4Network | None = None


def read_machine_ranges(data_dir: Path) -> MachineRanges:
    from pyroute2 import IPRoute

    bridges = format_bridge_name(str(data_dir)), format_docker_bridge_name(compute_owner_hash(data_dir))
    with IPRoute() as netlink:
        routed = tuple(
            IPv4Network((destination, route["dst_len"]), strict=False)
            for route in netlink.get_routes(family=socket.AF_INET)
            if (destination := route.get_attr("RTA_DST"))
        )
        pod_ranges = [
            IPv4Network((address.get_attr("IFA_ADDRESS"), address["prefixlen"]), strict=False)
            for bridge in bridges
            for index in netlink.link_lookup(ifname=bridge)
            for address in netlink.get_addr(family=socket.AF_INET, index=index)
        ]
        return MachineRanges(routed, next(iter(pod_ranges), None), NodeAddresses(str(data_dir)).find_network(netlink))
