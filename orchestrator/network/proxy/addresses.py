"""Makes ClusterIPs reachable for processes on this machine.

Without CAP_NET_ADMIN the Service range is inside 127.0.0.0/8, which is always local: processes can connect to it,
containers with their own network cannot. With it, one route makes any range local.
"""

from __future__ import annotations

import asyncio
import hashlib
import ipaddress
import socket
from collections.abc import Collection
from functools import lru_cache
from typing import Any, Protocol

from orchestrator.apimachinery.addresses import parse_networks

LOOPBACK_RANGE = "127.96.0.0/12"
ROUTED_RANGE = "10.96.0.0/12"
LOCAL_TABLE = 255
LOCAL_ROUTE = 2
"""RTN_LOCAL"""
HOST_SCOPE = 254
ROUTE_PROTOCOL = 193
"""A number that no routing daemon uses. It marks the routes of Services."""
CACHE_SIZE = 16_384
"""The number of results that ``is_outside_range`` caches."""


class ServiceAddresses(Protocol):
    cidr: str

    async def prepare(self) -> None:
        """Make the range reachable and remove the routes of an earlier run. Raises ``OSError`` if not permitted."""
        ...

    async def set_extra_addresses(self, addresses: Collection[str]) -> None:
        """Set the addresses outside the range that must be reachable too. Raises ``OSError`` if not permitted."""
        ...

    async def release(self) -> None: ...


class LoopbackAddresses:
    """A range inside 127.0.0.0/8, which needs no preparation. Embedded clusters always use it."""

    def __init__(self, cidr: str = LOOPBACK_RANGE) -> None:
        self.cidr = cidr

    async def prepare(self) -> None:
        return None

    async def set_extra_addresses(self, addresses: Collection[str]) -> None:
        return None

    async def release(self) -> None:
        return None


class RoutedAddresses:
    """Makes a Service range local with a route, for a daemon with CAP_NET_ADMIN.

    The route is ``ip route add local CIDR dev lo table local metric NUMBER``. ``cidr`` may have two ranges, separated
    by a comma. The number is derived from ``owner`` (the data directory). Daemons that serve the same range have a
    route each, so a daemon that stops does not take the range from the others.
    """

    def __init__(self, cidr: str = ROUTED_RANGE, owner: str = "") -> None:
        self.cidr = cidr
        self._metric = int.from_bytes(hashlib.sha256(owner.encode()).digest()[:4], "big")
        self._extra_routes: list[str] = []
        self._announced: set[str] = set()
        self._lock = asyncio.Lock()

    async def prepare(self) -> None:
        await asyncio.to_thread(self._replace_routes, *self._list_ranges())

    async def set_extra_addresses(self, addresses: Collection[str]) -> None:
        # Each address gets its own route, because the range of a ServiceCIDR may include addresses of other machines.
        async with self._lock:
            self._extra_routes = [str(ipaddress.ip_network(address)) for address in addresses]
            await asyncio.to_thread(self._replace_routes, *self._list_ranges(), *self._extra_routes)
            added, self._announced = set(addresses) - self._announced, set(addresses)
            if added:
                from orchestrator.network.proxy.announcer import announce_addresses

                await asyncio.to_thread(announce_addresses, added)

    async def restore(self) -> None:
        """Add the routes that are missing. Other routes stay: a proxy in a worker process may have added them."""
        async with self._lock:
            await asyncio.to_thread(self._replace_routes, *self._list_ranges(), *self._extra_routes, keep_others=True)

    def _list_ranges(self) -> list[str]:
        return [str(network) for network in parse_networks(self.cidr)]

    async def release(self) -> None:
        await asyncio.to_thread(self._replace_routes)

    def _replace_routes(self, *destinations: str, keep_others: bool = False) -> None:
        """Replace the local routes. Call it in a thread, because pyroute2 runs its own event loop."""
        from pyroute2 import IPRoute
        from pyroute2.netlink.exceptions import NetlinkError

        try:
            with IPRoute() as netlink:
                replace_routes(netlink, ROUTE_PROTOCOL, self._metric, *destinations, keep_others=keep_others)
        except NetlinkError as error:
            raise OSError(error.code, f"route of {self.cidr}: {error}") from error


@lru_cache(CACHE_SIZE)
def is_outside_range(address: str, cidr: str) -> bool:
    """Whether an address is outside the range of its IP family. False for ``None``, a headless Service's ClusterIP."""
    version = 6 if ":" in address else 4 if "." in address else 0
    family_networks = [network for network in parse_networks(cidr) if network.version == version]
    return bool(family_networks) and ipaddress.ip_address(address) not in family_networks[0]


def replace_routes(netlink: Any, protocol: int, metric: int, *destinations: str, keep_others: bool = False) -> None:
    """Add these local routes, and remove the others with this protocol and metric unless ``keep_others``."""
    existing = list_own_routes(netlink, protocol, metric)
    for verb, changed in (
        ("del", set() if keep_others else set(existing).difference(destinations)),
        ("add", set(destinations).difference(existing)),
    ):
        for destination in sorted(changed):
            netlink.route(verb, **build_local_route(netlink, destination, protocol, metric))


def list_own_routes(netlink: Any, protocol: int, metric: int) -> list[str]:
    """The destinations of the local routes with this protocol and metric."""
    destinations = {  # removes duplicates: a kernel without IPv6 returns the same routes for both families
        f"{route.get_attr('RTA_DST')}/{route['dst_len']}": None
        for family in (socket.AF_INET, socket.AF_INET6)
        for route in netlink.get_routes(family=family, table=LOCAL_TABLE)
        if route["proto"] == protocol and route.get_attr("RTA_PRIORITY") == metric
    }
    return list(destinations)


def build_local_route(netlink: Any, destination: str, protocol: int, metric: int) -> dict[str, Any]:
    """The arguments of a route that makes ``destination`` local, for pyroute2."""
    return {
        "dst": destination,
        "oif": netlink.link_lookup(ifname="lo")[0],
        "table": LOCAL_TABLE,
        "type": LOCAL_ROUTE,
        "scope": HOST_SCOPE,
        "proto": protocol,
        "priority": metric,
    }
