"""Gives each node of this machine an address of its own, which this machine and its pods reach.

One route of type ``local`` assigns a whole IPv4 network to this machine. Programs cannot listen at an IPv6 address that
only a route makes local, so the nodes' IPv6 addresses are added to the loopback interface. Both changes need
CAP_NET_ADMIN.
"""

from __future__ import annotations

import asyncio
import hashlib
import ipaddress
import socket
from collections.abc import Callable, Collection, Sequence
from typing import Any

from orchestrator.cluster.network.dual_stack import NODES_SUBNET, derive_ipv6_subnet
from orchestrator.kubelet.runtime.process.bridge import IFA_F_NODAD, find_free_network
from orchestrator.network.proxy.addresses import list_own_routes, replace_routes

POOL = ipaddress.IPv4Network("10.112.0.0/12")
"""The range from which each cluster takes one subnet for the addresses of its nodes."""
PREFIX_LENGTH = 20
ROUTE_PROTOCOL = 192
"""A routing protocol number that no routing daemon uses. It marks the routes of nodes."""


class NodeAddresses:
    """The addresses of one cluster's nodes. ``owner`` is the cluster's data directory.

    The route's metric is derived from a hash of ``owner``, so that a later daemon finds the route again.
    """

    def __init__(self, owner: str, ranges: Sequence[str] = ()) -> None:
        """``ranges`` are the IPv4 and the IPv6 range that the cluster has allocated to this machine, if any."""
        self._route_metric = int.from_bytes(hashlib.sha256(owner.encode()).digest()[:4], "big")
        self._allocated = ipaddress.IPv4Network(ranges[0]) if ranges else None
        self.ipv6 = ipaddress.IPv6Network(ranges[1]) if ranges[1:] else derive_ipv6_subnet(owner, NODES_SUBNET)

    async def prepare(self) -> ipaddress.IPv4Network:
        """Add a local route for a free network of ``POOL``, or reuse an earlier daemon's. Raises ``OSError``."""
        return await asyncio.to_thread(_with_netlink, self._add_local_route)

    async def prepare_ipv6(self, addresses: Collection[str]) -> None:
        """Make ``addresses`` the only ones of the cluster's IPv6 subnet on ``lo``. Raises ``OSError``."""
        await asyncio.to_thread(_with_netlink, lambda netlink: self._sync_ipv6_addresses(netlink, addresses))

    async def release(self) -> None:
        await asyncio.to_thread(_with_netlink, self._remove_local_route)
        await self.prepare_ipv6(())

    def find_network(self, netlink: Any) -> ipaddress.IPv4Network | None:
        """The network of the route that an earlier daemon has left."""
        return next(map(ipaddress.IPv4Network, list_own_routes(netlink, ROUTE_PROTOCOL, self._route_metric)), None)

    def _add_local_route(self, netlink: Any) -> ipaddress.IPv4Network:
        network = self._allocated or self.find_network(netlink)
        network = network or find_free_network(netlink, POOL, PREFIX_LENGTH, self._route_metric)
        replace_routes(netlink, ROUTE_PROTOCOL, self._route_metric, str(network))
        return network

    def _remove_local_route(self, netlink: Any) -> None:
        replace_routes(netlink, ROUTE_PROTOCOL, self._route_metric)

    def _sync_ipv6_addresses(self, netlink: Any, wanted: Collection[str]) -> None:
        [index] = netlink.link_lookup(ifname="lo")
        all_addresses = [
            entry.get_attr("IFA_ADDRESS") for entry in netlink.get_addr(family=socket.AF_INET6, index=index)
        ]
        current = {text for text in all_addresses if ":" in text and ipaddress.IPv6Address(text) in self.ipv6}
        for address in current.difference(wanted):
            netlink.addr("del", index=index, address=address, prefixlen=128)
        for address in set(wanted) - current:
            # A preferred lifetime of 0 keeps outgoing connections from using the address as their source.
            netlink.addr("add", index=index, address=address, prefixlen=128, flags=IFA_F_NODAD, preferred=0)


def _with_netlink(call: Callable[[Any], Any]) -> Any:
    """Call ``call`` with a netlink socket; in a thread, because pyroute2 has its own event loop."""
    from pyroute2 import IPRoute
    from pyroute2.netlink.exceptions import NetlinkError

    try:
        with IPRoute() as netlink:
            return call(netlink)
    except NetlinkError as error:
        raise OSError(error.code, f"addresses of the nodes: {error}") from error
