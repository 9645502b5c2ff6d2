"""Ends the UDP flows that the kernel sends to an endpoint which the current rules would not choose.

The kernel applies the rules only to the first packet of a flow. A client that keeps its source port therefore stays
with an endpoint that is gone or that is on the wrong node, and a flow that began before the rules bypasses them.
"""

import asyncio
import errno
import socket
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.service_ports import Frontend, ServicePort

IPS_SEEN_REPLY, IPS_NAT_MASK = 0x2, 0x30
"""Bits of an entry's status, from linux/netfilter/nf_conntrack_common.h."""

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


def end_unmasqueraded_flows(pod_range: str) -> None:
    """Delete the entries that leave ``pod_range`` untranslated and have had no reply. Blocking. Raises ``OSError``."""
    network, family = ip_network(pod_range), _get_family(pod_range)
    with _open_conntrack(family) as conntrack:
        for request, _, status in _list_udp_entries(conntrack, family):
            is_outgoing = ip_address(request.saddr) in network and ip_address(request.daddr) not in network
            if is_outgoing and not status & (IPS_SEEN_REPLY | IPS_NAT_MASK):
                _delete_entry(conntrack, request)


def _delete_stale_entries(allowed: Mapping[Frontend, AllowedDestinations]) -> None:
    frontends_by_family: dict[socket.AddressFamily, list[Frontend]] = {}
    for frontend in allowed:
        frontends_by_family.setdefault(_get_family(frontend.address), []).append(frontend)
    for family, frontends in frontends_by_family.items():
        with _open_conntrack(family) as conntrack:
            for frontend in frontends:
                entries = _list_udp_entries(conntrack, family, daddr=frontend.address, dport=frontend.port)
                for request, reply, _ in entries:
                    if not allowed[frontend].allows(request.saddr, (reply.saddr, reply.sport)):
                        _delete_entry(conntrack, request)


def _get_family(address: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


@contextmanager
def _open_conntrack(family: int) -> Iterator[Any]:
    from pyroute2.netlink.exceptions import NetlinkError
    from pyroute2.netlink.nfnetlink.nfctsocket import NFCTSocket

    try:
        with NFCTSocket(nfgen_family=family) as conntrack:
            yield conntrack
    except NetlinkError as error:
        raise OSError(error.code, f"flows of UDP: {error}") from error


def _list_udp_entries(conntrack: Any, family: int, **fields: object) -> list[tuple[Any, Any, int]]:
    """The request tuple, the reply tuple and the status of each entry whose request has these ``fields``."""
    from pyroute2.netlink.nfnetlink.nfctsocket import NFCTAttrTuple

    entries, fields = [], {"proto": socket.IPPROTO_UDP, **fields}
    for entry in conntrack.dump(tuple_orig=NFCTAttrTuple(family, **fields)):
        request = NFCTAttrTuple.from_netlink(family, entry.get_attr("CTA_TUPLE_ORIG"))
        if all(getattr(request, name) == value for name, value in fields.items()):  # Kernels before 5.8 do not filter.
            reply = NFCTAttrTuple.from_netlink(family, entry.get_attr("CTA_TUPLE_REPLY"))
            entries.append((request, reply, entry.get_attr("CTA_STATUS")))
    return entries


def _delete_entry(conntrack: Any, request: Any) -> None:
    from pyroute2.netlink.exceptions import NetlinkError

    try:
        conntrack.entry("del", tuple_orig=request)
    except NetlinkError as error:
        if error.code != errno.ENOENT:  # The entry may have expired since it was listed.
            raise
