"""Gives each node of this machine an address of its own, which this machine and its pods reach.

Routes of type ``local`` assign the IPv4 addresses to this machine. Programs cannot listen at an IPv6 address that only
a route makes local, so the nodes' IPv6 addresses are added to the loopback interface. Both changes need CAP_NET_ADMIN.
"""

import asyncio
import ipaddress
import socket
from collections.abc import Callable, Collection, Sequence
from typing import Any

from orchestrator.cluster.network.dual_stack import NODES_SUBNET, derive_ipv6_subnet
from orchestrator.kubelet.runtime.process.bridge import IFA_F_NODAD
from orchestrator.machine_network.netlink import NODES_PROTOCOL, read_marked_routes
from orchestrator.machine_network.ranges import (
    NODE_POOLS,
    PREFIX_LENGTH,
    choose_range,
    derive_owner_number,
    list_candidates,
)
from orchestrator.machine_network.usage import read_used_networks
from orchestrator.network.proxy.addresses import replace_routes


class NodeAddresses:
    """The addresses of one cluster's nodes. ``owner`` is the cluster's data directory.

    The route's metric is derived from a hash of ``owner``, so that a later daemon finds the route again.
    """

    def __init__(self, owner: str, ranges: Sequence[str] = ()) -> None:
        """``ranges`` are the IPv4 and the IPv6 range that the cluster has allocated to this machine, if any."""
        self._route_metric = derive_owner_number(owner)
        self._owner = owner
        self._allocated = ipaddress.IPv4Network(ranges[0]) if ranges else None
        self.ipv6 = ipaddress.IPv6Network(ranges[1]) if ranges[1:] else derive_ipv6_subnet(owner, NODES_SUBNET)

    async def prepare(self, count: int) -> ipaddress.IPv4Network:
        """Make ``count`` addresses local, in an earlier daemon's range or else in a free range. Raises ``OSError``."""
        return await asyncio.to_thread(self._add_local_routes, count)

    async def prepare_ipv6(self, addresses: Collection[str]) -> None:
        """Make ``addresses`` the only ones of the cluster's IPv6 subnet on ``lo``. Raises ``OSError``."""
        await asyncio.to_thread(_with_netlink, lambda netlink: self._sync_ipv6_addresses(netlink, addresses))

    async def release(self) -> None:
        await asyncio.to_thread(replace_routes, NODES_PROTOCOL, self._route_metric, ())
        await self.prepare_ipv6(())

    def find_network(self) -> ipaddress.IPv4Network | None:
        """The range of the routes that an earlier daemon has left."""
        routes = map(ipaddress.IPv4Network, read_marked_routes(NODES_PROTOCOL, self._route_metric))
        return next((route.supernet(new_prefix=PREFIX_LENGTH) for route in routes), None)

    def _add_local_routes(self, count: int) -> ipaddress.IPv4Network:
        network = self._allocated or self.find_network()
        network = network or choose_range(list_candidates(NODE_POOLS, self._owner), read_used_networks())
        # Without nodes, one route still keeps other clusters from the range.
        blocks = ipaddress.summarize_address_range(network[1], network[max(count, 1)])
        replace_routes(NODES_PROTOCOL, self._route_metric, map(str, blocks))
        return network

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
