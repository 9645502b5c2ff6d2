"""Ends stale UDP flows in the router, as ``nftables.flows`` does on the machine."""

import asyncio
import socket
from collections.abc import Mapping
from contextlib import suppress

from orchestrator.machine_network import netlink
from orchestrator.machine_network.netlink import NLA_F_NESTED, pack_attribute, pack_message, split_attributes
from orchestrator.network.proxy.nftables.flows import AllowedDestinations, Destination
from orchestrator.network.proxy.service_ports import Frontend
from orchestrator.network.router.client import RouterClient, is_router_down
from orchestrator.network.router.program import CONNTRACK

CT_GET, CT_DELETE = 1 << 8 | 1, 1 << 8 | 2
HEADER = bytes((socket.AF_INET, 0, 0, 0))
CTA_TUPLE_ORIG = CTA_TUPLE_IP = 1 | NLA_F_NESTED
CTA_TUPLE_REPLY = CTA_TUPLE_PROTO = 2 | NLA_F_NESTED
CTA_IP_V4_SRC, CTA_IP_V4_DST = 1, 2
CTA_PROTO_NUM, CTA_PROTO_SRC_PORT, CTA_PROTO_DST_PORT = 1, 2, 3


async def end_stale_flows(client: RouterClient, allowed: Mapping[Frontend, AllowedDestinations]) -> None:
    """Raises ``OSError``."""
    try:
        dump = await client.send_request(CONNTRACK, pack_message(CT_GET, netlink.DUMP_FLAGS, HEADER))
        for request in await asyncio.to_thread(_find_stale_tuples, dump, allowed):
            deletion = pack_message(CT_DELETE, netlink.CHANGE_FLAGS, HEADER + pack_attribute(CTA_TUPLE_ORIG, request))
            with suppress(FileNotFoundError):  # The entry may have expired since it was listed.
                netlink.split_replies(await client.send_request(CONNTRACK, deletion))
    except OSError as error:
        if not is_router_down(error):
            raise


def _find_stale_tuples(dump: bytes, allowed: Mapping[Frontend, AllowedDestinations]) -> list[bytes]:
    stale = []
    for payload in netlink.split_replies(dump):
        entry = split_attributes(payload[len(HEADER) :])
        protocol, (source, _), destination = _parse_tuple(entry[CTA_TUPLE_ORIG])
        destinations = allowed.get(Frontend("UDP", *destination)) if protocol == socket.IPPROTO_UDP else None
        if destinations is not None and not destinations.allows(source, _parse_tuple(entry[CTA_TUPLE_REPLY])[1]):
            stale.append(entry[CTA_TUPLE_ORIG])
    return stale


def _parse_tuple(data: bytes) -> tuple[int, Destination, Destination]:
    """The protocol, the source and the destination."""
    parts = split_attributes(data)
    addresses, ports = split_attributes(parts[CTA_TUPLE_IP]), split_attributes(parts[CTA_TUPLE_PROTO])
    source, destination = (
        (socket.inet_ntoa(addresses[address]), int.from_bytes(ports.get(port, b""), "big"))
        for address, port in ((CTA_IP_V4_SRC, CTA_PROTO_SRC_PORT), (CTA_IP_V4_DST, CTA_PROTO_DST_PORT))
    )
    return ports[CTA_PROTO_NUM][0], source, destination
