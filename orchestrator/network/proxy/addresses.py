"""Makes ClusterIPs reachable for processes on this machine.

Without CAP_NET_ADMIN the Service range is inside 127.0.0.0/8, which is always local: processes can connect to it,
containers with their own network cannot. With it, each ClusterIP gets a local route. The rest of the range stays as it
was, because the machine may reach other hosts there through its default route.
"""

import asyncio
import errno
import ipaddress
import socket
from collections.abc import Collection, Iterable
from functools import lru_cache, partial
from typing import Protocol

from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.machine_network.netlink import (
    LOCAL_TABLE,
    RTN_LOCAL,
    RTN_UNICAST,
    SERVICES_PROTOCOL,
    read_marked_routes,
)
from orchestrator.machine_network.ranges import derive_owner_number

LOOPBACK_RANGE = "127.96.0.0/12"
ROUTED_RANGE = "10.96.0.0/12"
API_HOST_NUMBER, DNS_HOST_NUMBER = 1, 10
"""The positions of the API server and of cluster DNS in the Service range, as with kubeadm."""
SCOPES = {RTN_LOCAL: 254, RTN_UNICAST: 253}
"""RT_SCOPE_HOST and RT_SCOPE_LINK."""
CACHE_SIZE = 16_384
"""The number of results that ``is_outside_range`` caches."""


class ServiceAddresses(Protocol):
    cidr: str

    async def prepare(self) -> None:
        """Make the addresses of the API server and of DNS reachable. Raises ``OSError`` if not permitted."""
        ...

    async def set_addresses(self, addresses: Collection[str]) -> None:
        """Set the ClusterIPs and load balancer addresses of this machine. Raises ``OSError`` if not permitted."""
        ...

    async def release(self) -> None: ...


class LoopbackAddresses:
    """A range inside 127.0.0.0/8, which needs no preparation. Embedded clusters always use it."""

    def __init__(self, cidr: str = LOOPBACK_RANGE) -> None:
        self.cidr = cidr

    async def prepare(self) -> None:
        return None

    async def set_addresses(self, addresses: Collection[str]) -> None:
        return None

    async def release(self) -> None:
        return None


class RoutedAddresses:
    """Makes the addresses of Services local, for a daemon with CAP_NET_ADMIN.

    Each route is ``ip route add local ADDRESS dev lo table local metric NUMBER``. ``cidr`` may have two ranges,
    separated by a comma. The number is derived from ``owner`` (the data directory). Daemons that serve the same address
    have a route each, so a daemon that stops does not take the address from the others.
    """

    def __init__(self, cidr: str = ROUTED_RANGE, owner: str = "") -> None:
        self.cidr = cidr
        self._metric = derive_owner_number(owner)
        self._addresses: set[str] = set()
        self._has_exact_routes = False
        """Whether the last ``set_addresses`` has succeeded, so that the next call need not read the routes."""
        self._lock = asyncio.Lock()

    async def prepare(self) -> None:
        await self.restore()  # Running pods need the routes of the previous daemon until the proxy has started.

    async def set_addresses(self, addresses: Collection[str]) -> None:
        async with self._lock:
            wanted = set(addresses)
            added, removed = wanted - self._addresses, self._addresses - wanted
            had_exact_routes, self._has_exact_routes = self._has_exact_routes, False
            if had_exact_routes:
                await asyncio.to_thread(self._change_routes, added, removed.difference(list_fixed_addresses(self.cidr)))
            else:
                await self._replace_routes(wanted, keep_others=False)
            self._addresses, self._has_exact_routes = wanted, True
            await self._announce_addresses(added)

    async def restore(self) -> None:
        """Add the routes that are missing. Other routes stay: a proxy in a worker process may have added them."""
        async with self._lock:
            added = await self._replace_routes(self._addresses, keep_others=True)
            await self._announce_addresses(route.partition("/")[0] for route in added)

    async def _announce_addresses(self, added: Iterable[str]) -> None:
        if external := [address for address in added if is_outside_range(address, self.cidr)]:
            from orchestrator.network.proxy.announcer import announce_addresses

            await asyncio.to_thread(announce_addresses, external)

    async def release(self) -> None:
        self._has_exact_routes = False
        await asyncio.to_thread(replace_routes, SERVICES_PROTOCOL, self._metric, ())

    def _change_routes(self, added: Iterable[str], removed: Iterable[str]) -> None:
        loopback = socket.if_nametoindex("lo")
        changes = [("add", _format_host_route(address), RTN_LOCAL, loopback) for address in added]
        changes += [("del", _format_host_route(address), RTN_LOCAL, loopback) for address in removed]
        _send_route_changes(SERVICES_PROTOCOL, self._metric, changes)

    async def _replace_routes(self, addresses: Collection[str], *, keep_others: bool) -> set[str]:
        destinations = map(_format_host_route, (*list_fixed_addresses(self.cidr), *addresses))
        return await asyncio.to_thread(
            replace_routes, SERVICES_PROTOCOL, self._metric, destinations, keep_others=keep_others
        )


def list_fixed_addresses(cidr: str) -> list[str]:
    """The ClusterIPs of the API server and of cluster DNS."""
    first = parse_networks(cidr)[0].network_address
    return [str(first + API_HOST_NUMBER), str(first + DNS_HOST_NUMBER)]


def _format_host_route(address: str) -> str:
    return str(ipaddress.IPv6Network(address)) if ":" in address else f"{address}/32"


@lru_cache(CACHE_SIZE)
def is_outside_range(address: str, cidr: str) -> bool:
    """Whether an address is outside the range of its IP family. False for ``None``, a headless Service's ClusterIP."""
    version = 6 if ":" in address else 4 if "." in address else 0
    family_networks = [network for network in parse_networks(cidr) if network.version == version]
    return bool(family_networks) and ipaddress.ip_address(address) not in family_networks[0]


def replace_routes(
    protocol: int, metric: int, destinations: Iterable[str], *, keep_others: bool = False, interface: str = "lo"
) -> set[str]:
    """Add routes to the local table, and remove the others with this protocol and metric unless ``keep_others``.

    Routes to ``lo`` make their destinations local. Call it in a thread, because pyroute2 runs its own event loop.
    Returns the destinations that were missing. Raises ``OSError``.
    """
    wanted, existing = set(destinations), read_marked_routes(protocol, metric)
    kind = RTN_LOCAL if interface == "lo" else RTN_UNICAST
    # Additions come first, so that an address stays local while a route for its whole range is replaced.
    changes = [("add", text, kind, socket.if_nametoindex(interface)) for text in wanted - existing.keys()]
    if not keep_others:
        changes += [
            ("del", text, existing[text].type, existing[text].interface_index) for text in existing.keys() - wanted
        ]
    _send_route_changes(protocol, metric, changes)
    return wanted - existing.keys()


def _send_route_changes(protocol: int, metric: int, changes: Collection[tuple[str, str, int, int]]) -> None:
    """Each change has a verb, a destination, the type of the route and the index of an interface."""
    from pyroute2 import IPRoute
    from pyroute2.netlink.exceptions import NetlinkError

    if not changes:
        return
    with IPRoute() as netlink:
        change_route = partial(netlink.route, table=LOCAL_TABLE, proto=protocol, priority=metric)
        for verb, destination, kind, index in changes:
            try:
                change_route(verb, dst=destination, type=kind, oif=index, scope=SCOPES[kind])
            except NetlinkError as error:
                if error.code not in (errno.EEXIST, errno.ESRCH):  # A worker process may have made the same change.
                    raise OSError(error.code, f"route of {destination}: {error}") from error
