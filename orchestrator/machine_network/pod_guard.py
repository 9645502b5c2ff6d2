"""The nftables table that keeps a pod's programs from bypassing the router. Pure.

Routes are not enough, because any program can ignore them with ``SO_DONTROUTE``, broadcasts or link-local addresses.
The table depends on no policy, so it never changes. In the language of ``nft``::

    chain to-router {
        type route hook output priority -150
        oifname != eth0 accept
        meta nfproto ipv6 accept
        rt ip nexthop SERVICES accept                      # The router has these addresses.
        ct direction reply rt ip nexthop GATEWAY accept    # Replies to the machine, and through host ports.
        meta mark MARK drop                                # The program has set the mark, and still avoids the router.
        meta mark set MARK                                 # A new mark makes the kernel route the packet again.
    }
    chain from-router {
        type filter hook input priority 0
        iifname != eth0 accept
        ether type ip6 drop                                # Without root, pods have only IPv4 addresses.
        ether type ip meta pkttype != host ether saddr != ROUTER drop
    }

A pod's copy of its own broadcast has no Ethernet header, and so passes. ``network.router.broadcasts`` delivers the
other copies.
"""

import socket
import struct
from ipaddress import IPv4Address, IPv4Network

from orchestrator.machine_network import nftables_messages as nft
from orchestrator.machine_network.nftables_messages import DIFFERS, EQUALS, INTERFACE, REGISTER, compare_register

ROUTER_MARK = struct.pack("I", 0x706F6400)
"""The packet mark for which a routing rule chooses the router."""
ROUTE_PRIORITY = -150
"""After connection tracking, and before the translation of aliases."""
META_MARK, META_IIFNAME, META_OIFNAME, META_NFPROTO, META_PKTTYPE = 3, 6, 7, 15, 19
RT_NEXTHOP4, CT_DIRECTION, REPLY, PACKET_HOST = 1, 1, b"\x01", b"\x00"
SOURCE_OFFSET, TYPE_OFFSET, ETH_P_IP, ETH_P_IPV6 = 6, 12, b"\x08\x00", b"\x86\xdd"
DROP, ACCEPT = (nft.pack_expression("immediate", 0, nft.pack_fields(None, nft.pack_fields(code))) for code in (0, 1))


def build_output_chain(services: IPv4Network, gateway: IPv4Address) -> nft.Chain:
    load_next_hop = nft.pack_expression("rt", REGISTER, RT_NEXTHOP4)
    is_reply = nft.pack_expression("ct", REGISTER, CT_DIRECTION) + compare_register(EQUALS, REPLY)
    rules = (
        match_meta(META_OIFNAME, DIFFERS, f"{INTERFACE}\0".encode()) + ACCEPT,
        match_meta(META_NFPROTO, EQUALS, bytes([socket.AF_INET6])) + ACCEPT,
        load_next_hop + nft.compare_network(EQUALS, services) + ACCEPT,
        is_reply + load_next_hop + compare_register(EQUALS, gateway.packed) + ACCEPT,
        match_meta(META_MARK, EQUALS, ROUTER_MARK) + DROP,
        nft.load_constant(ROUTER_MARK) + nft.pack_expression("meta", None, META_MARK, REGISTER),
    )
    return nft.Chain("to-router", "route", (nft.OUTPUT_HOOK, ROUTE_PRIORITY), rules)


def build_input_chain(router_hardware: bytes) -> nft.Chain:
    is_broadcast = _match_frame(TYPE_OFFSET, EQUALS, ETH_P_IP) + match_meta(META_PKTTYPE, DIFFERS, PACKET_HOST)
    rules = (
        match_meta(META_IIFNAME, DIFFERS, f"{INTERFACE}\0".encode()) + ACCEPT,
        _match_frame(TYPE_OFFSET, EQUALS, ETH_P_IPV6) + DROP,
        is_broadcast + _match_frame(SOURCE_OFFSET, DIFFERS, router_hardware) + DROP,
    )
    return nft.Chain("from-router", "filter", (nft.INPUT_HOOK, 0), rules)


def match_meta(key: int, operator: int, value: bytes) -> bytes:
    return nft.pack_expression("meta", REGISTER, key) + compare_register(operator, value)


def _match_frame(offset: int, operator: int, value: bytes) -> bytes:
    load = nft.pack_expression("payload", REGISTER, nft.LINK_HEADER, offset, len(value))
    return load + compare_register(operator, value)
