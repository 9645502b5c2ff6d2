"""The netlink messages that send a pod's packets through the router of a cluster without root. Pure.

The pod's main routing table stays as the engine has made it. These rules come before that table::

    to GATEWAY dport NODE_PORTS lookup router
    to GATEWAY lookup main                  # Probes do not depend on the router.
    to PODS lookup router
    sport PORT lookup main                  # For each host port: replies must pass the engine's NAT only once.
    lookup main suppress_prefixlength 0     # Routes that the pod has added itself apply.
    lookup router

With a rootless engine, nodes and load balancers have loopback addresses. A NAT table in the pod translates these
*aliases* to addresses of the router.
"""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterable, Iterator
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from orchestrator.machine_network import netlink
from orchestrator.machine_network.netlink import LOCAL_TABLE, MAIN_TABLE, NLA_F_NESTED, pack_attribute, pack_message

ROUTER_TABLE, FIRST_PRIORITY = 194, 32700
RTM_NEWROUTE, RTM_NEWRULE, RTN_THROW, FR_ACT_TO_TBL = 24, 32, 9, 1
FRA_PRIORITY, FRA_SUPPRESS_PREFIXLEN, FRA_SPORT_RANGE, FRA_DPORT_RANGE = 6, 14, 23, 24
REQUEST, CREATE, REPLACE = 0x1, 0x401, 0x501
"""NLM_F_REQUEST, with NLM_F_CREATE, and with NLM_F_REPLACE too."""
BATCH_BEGIN, BATCH_END, NFTABLES = 16, 17, 10
NFT_NEWTABLE, NFT_NEWCHAIN, NFT_NEWRULE = (NFTABLES << 8 | number for number in (0, 3, 6))
NF_INET_LOCAL_OUT, DNAT_PRIORITY = 3, -100
EVERYWHERE, USUAL_LOOPBACK = IPv4Network("0.0.0.0/0"), IPv4Network("127.0.0.0/23")


class RouterAddresses(NamedTuple):
    """The two halves of the cluster's Docker network. ``node_alias`` is set if the engine is rootless."""

    services: IPv4Network
    pods: IPv4Network
    node_ports: range
    node_alias: str = ""

    @property
    def gateway(self) -> IPv4Address:
        return self.pods[1]

    def list_aliases(self) -> Iterator[tuple[IPv4Network, IPv4Network]]:
        """Pairs of loopback addresses and the router's addresses that stand for them."""
        if self.node_alias:
            # No Service gets an end of its range, and this end is an ordinary address of the whole network.
            yield IPv4Network(self.node_alias), IPv4Network(self.services[-1 if self.services < self.pods else 0])
            balancers = IPv4Network((b"\x7f" + self.services[0].packed[1:], self.services.prefixlen))
            if not balancers.overlaps(USUAL_LOOPBACK):
                yield balancers, self.services

    def translate_address(self, text: str) -> str:
        """The destination that the router sees if a pod connects to this address; "" if the packet stays in the pod."""
        if not (address := IPv4Address(text)).is_loopback:
            return text
        pairs = self.list_aliases()
        return next((str(real[int(address) - int(alias[0])]) for alias, real in pairs if address in alias), "")


def build_route_messages(addresses: RouterAddresses, published_ports: Iterable[int]) -> dict[int, bytes]:
    """The messages by netlink protocol. They may be sent again."""
    gateway, router, aliases = IPv4Network(addresses.gateway), addresses.services[1], list(addresses.list_aliases())
    messages = [
        _build_route(ROUTER_TABLE, EVERYWHERE, router),
        # These routes make the pod's own address the source.
        *(_build_route(LOCAL_TABLE, alias, router) for alias, _ in aliases),
        _build_rule(
            0, ROUTER_TABLE, gateway, _pack_ports(FRA_DPORT_RANGE, addresses.node_ports[0], addresses.node_ports[-1])
        ),
        _build_rule(1, MAIN_TABLE, gateway),
        _build_rule(2, ROUTER_TABLE, addresses.pods),
        *(_build_rule(3, MAIN_TABLE, EVERYWHERE, _pack_ports(FRA_SPORT_RANGE, port, port)) for port in published_ports),
        _build_rule(4, MAIN_TABLE, EVERYWHERE, pack_attribute(FRA_SUPPRESS_PREFIXLEN, bytes(4))),
        _build_rule(5, ROUTER_TABLE, EVERYWHERE),
    ]
    translation = {netlink.NETLINK_NETFILTER: _build_nat_table(aliases)} if aliases else {}
    return {netlink.NETLINK_ROUTE: b"".join(messages), **translation}


def build_removal_messages() -> dict[int, bytes]:
    """The messages after which every lookup ends in the main table."""
    return {netlink.NETLINK_ROUTE: _build_route(ROUTER_TABLE, EVERYWHERE, None)}


def _build_route(table: int, destination: IPv4Network, router: IPv4Address | None) -> bytes:
    kind = netlink.RTN_UNICAST if router else RTN_THROW
    body = struct.pack("8BI", socket.AF_INET, destination.prefixlen, 0, 0, table, netlink.PODS_PROTOCOL, 0, kind, 0)
    body += pack_attribute(netlink.RTA_DST, destination[0].packed)
    body += pack_attribute(netlink.RTA_GATEWAY, router.packed) if router else b""
    return pack_message(RTM_NEWROUTE, REPLACE, body)


def _build_rule(position: int, table: int, destination: IPv4Network, condition: bytes = b"") -> bytes:
    body = struct.pack("8BI", socket.AF_INET, destination.prefixlen, 0, 0, table, 0, 0, FR_ACT_TO_TBL, 0)
    body += pack_attribute(FRA_PRIORITY, struct.pack("I", FIRST_PRIORITY + position))
    return pack_message(RTM_NEWRULE, CREATE, body + pack_attribute(netlink.FRA_DST, destination[0].packed) + condition)


def _pack_ports(attribute: int, first: int, last: int) -> bytes:
    """The kernel refuses the port 65535 in a rule."""
    return pack_attribute(attribute, struct.pack("HH", min(first, 65534), min(last, 65534)))


def _build_nat_table(aliases: Iterable[tuple[IPv4Network, IPv4Network]]) -> bytes:
    table, chain = "podium", "aliases"
    hook = _pack_fields(NF_INET_LOCAL_OUT, DNAT_PRIORITY)
    changes = [
        (NFT_NEWTABLE, _pack_fields(table)),
        (NFT_NEWCHAIN, _pack_fields(table, None, chain, hook, None, None, "nat")),
        *((NFT_NEWRULE, _pack_fields(table, chain, None, _build_translation(*pair))) for pair in aliases),
    ]
    header = struct.pack("!BBH", socket.AF_INET, 0, NFTABLES)
    batch = b"".join(pack_message(kind, CREATE, header + fields) for kind, fields in changes)
    return pack_message(BATCH_BEGIN, REQUEST, header) + batch + pack_message(BATCH_END, REQUEST, header)


def _build_translation(alias: IPv4Network, real: IPv4Network) -> bytes:
    """The expressions of ``ip daddr ALIAS dnat to ip daddr & HOSTMASK | REAL``, from linux/netfilter/nf_tables.h."""
    register, network_header, offset, size, equals, dnat = 1, 1, 16, 4, 0, 1
    netmask, hostmask, zero, old, new = (
        pack_attribute(1, address.packed)
        for address in (alias.netmask, alias.hostmask, EVERYWHERE[0], alias[0], real[0])
    )
    load_destination = "payload", _pack_fields(register, network_header, offset, size)
    expressions = (
        load_destination,
        ("bitwise", _pack_fields(register, register, size, netmask, zero)),
        ("cmp", _pack_fields(register, equals, old)),
        load_destination,
        ("bitwise", _pack_fields(register, register, size, hostmask, new)),
        ("nat", _pack_fields(dnat, socket.AF_INET, register)),
    )
    return b"".join(_pack_fields(_pack_fields(*expression)) for expression in expressions)


def _pack_fields(*values: int | str | bytes | None) -> bytes:
    """Attributes of nftables, numbered from 1. Bytes are nested attributes, and None skips a number."""
    packed = b""
    for number, value in enumerate(values, 1):
        match value:
            case int():
                packed += pack_attribute(number, struct.pack("!i", value))
            case str():
                packed += pack_attribute(number, value.encode() + b"\0")
            case bytes():
                packed += pack_attribute(number | NLA_F_NESTED, value)
    return packed
