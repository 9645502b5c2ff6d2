"""Ends the UDP flows that the kernel sends to an endpoint which the current rules would not choose.

The kernel applies the rules only to the first packet of a flow. A client that keeps its source port therefore stays
with an endpoint that is gone or that is on the wrong node, and a flow that began before the rules bypasses them.
"""

from __future__ import annotations

import asyncio
import errno
import socket
from collections.abc import Collection, Iterable, Mapping, Sequence
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from orchestrator.network.proxy.service_ports import Endpoint, Frontend, ServicePort

Destination = tuple[str, int]
"""The address and port of an endpoint."""


class AllowedDestinations(NamedTuple):
    """Where the flows to one frontend may go. ``by_client`` overrides ``default`` for particular client addresses,
    and ``for_pods`` for the clients in ``pod_ranges``."""

    default: frozenset[Destination] = frozenset()
    by_client: Mapping[str, frozenset[Destination]] = {}
    pod_ranges: Sequence[str] = ()
    for_pods: frozenset[Destination] = frozenset()

    def allows(self, client: str, destination: Destination) -> bool:
        if any(ip_address(client) in ip_network(network) for network in self.pod_ranges):
            return destination in self.for_pods
        return destination in self.by_client.get(client, self.default)


def find_allowed_destinations(
    service_port: ServicePort, pods: Mapping[str, Collection[str]], pod_ranges: Sequence[str] = ()
) -> AllowedDestinations:
    """The destinations that the rules for ``service_port`` choose. ``pods`` has the addresses of each node's pods."""
    by_client: dict[str, frozenset[Destination]] = {}
    for node, endpoints in service_port.endpoints_by_node:
        by_client |= dict.fromkeys(pods.get(node, ()), _collect_destinations(endpoints))
    inside = _collect_destinations(service_port.external.inside_endpoints if service_port.external else ())
    return AllowedDestinations(
        _collect_destinations(service_port.endpoints), by_client, pod_ranges if inside else (), inside
    )


def _collect_destinations(endpoints: Iterable[Endpoint]) -> frozenset[Destination]:
    return frozenset((endpoint.address, endpoint.port) for endpoint in endpoints)


async def end_stale_flows(allowed: Mapping[Frontend, AllowedDestinations]) -> None:
    """Delete the conntrack entries for these frontends that have another destination. Raises ``OSError``."""
    await asyncio.to_thread(_delete_stale_entries, allowed)


def _delete_stale_entries(allowed: Mapping[Frontend, AllowedDestinations]) -> None:
    from pyroute2.netlink.exceptions import NetlinkError
    from pyroute2.netlink.nfnetlink.nfctsocket import NFCTSocket

    frontends_by_family: dict[socket.AddressFamily, list[Frontend]] = {}
    for frontend in allowed:
        family = socket.AF_INET6 if ":" in frontend.address else socket.AF_INET
        frontends_by_family.setdefault(family, []).append(frontend)
    try:
        for family, frontends in frontends_by_family.items():
            with NFCTSocket(nfgen_family=family) as conntrack:
                for frontend in frontends:
                    for request in _find_stale_entries(conntrack, family, frontend, allowed[frontend]):
                        _delete_entry(conntrack, request)
    except NetlinkError as error:
        raise OSError(error.code, f"flows of UDP: {error}") from error


def _find_stale_entries(conntrack: Any, family: int, frontend: Frontend, allowed: AllowedDestinations) -> list[Any]:
    """The request tuples of the stale entries for one frontend."""
    from pyroute2.netlink.nfnetlink.nfctsocket import NFCTAttrTuple

    stale_requests = []
    entry_filter = NFCTAttrTuple(family, daddr=frontend.address, proto=socket.IPPROTO_UDP, dport=frontend.port)
    for entry in conntrack.dump(tuple_orig=entry_filter):
        request = NFCTAttrTuple.from_netlink(family, entry.get_attr("CTA_TUPLE_ORIG"))
        reply = NFCTAttrTuple.from_netlink(family, entry.get_attr("CTA_TUPLE_REPLY"))
        # Kernels before 5.8 ignore the filter.
        matches = (request.proto, request.daddr, request.dport) == (socket.IPPROTO_UDP, frontend.address, frontend.port)
        if matches and not allowed.allows(request.saddr, (reply.saddr, reply.sport)):
            stale_requests.append(request)
    return stale_requests


def _delete_entry(conntrack: Any, request: Any) -> None:
    from pyroute2.netlink.exceptions import NetlinkError

    try:
        conntrack.entry("del", tuple_orig=request)
    except NetlinkError as error:
        if error.code != errno.ENOENT:  # The entry may have expired since it was listed.
            raise
