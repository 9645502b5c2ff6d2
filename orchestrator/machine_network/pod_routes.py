"""The netlink messages that send a pod's packets through the router of a cluster without root. Pure.

These rules come before the main routing table, which the engine has made::

    to GATEWAY dport NODE_PORTS lookup router
    to GATEWAY lookup main                  # Probes do not depend on the router.
    to PODS lookup router
    sport PORT lookup main                  # For each host port: replies must pass the engine's NAT only once.
    lookup main suppress_prefixlength 0     # Routes that the pod has added itself apply.
    lookup router

A pod with NET_ADMIN may add rules that come before these, as VPN sidecars do. Its replies would then bypass the router,
which has to undo the translation of a Service. So such a pod also gets a ``Safeguard``.

With a rootless engine, nodes and load balancers have loopback addresses. A NAT table in the pod translates these
*aliases* to addresses of the router.
"""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterable, Iterator
from enum import StrEnum
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from orchestrator.machine_network import netlink
from orchestrator.machine_network.netlink import LOCAL_TABLE, MAIN_TABLE, NLA_F_NESTED, pack_attribute, pack_message

ROUTER_TABLE, FIRST_PRIORITY = 194, 32700
RTM_NEWROUTE, RTM_DELROUTE, RTM_NEWRULE, RTN_THROW, FR_ACT_TO_TBL = 24, 25, 32, 9, 1
FRA_PRIORITY, FRA_SUPPRESS_PREFIXLEN, FRA_SPORT_RANGE, FRA_DPORT_RANGE = 6, 14, 23, 24
REQUEST, CREATE, REPLACE = 0x1, 0x401, 0x501
"""NLM_F_REQUEST, with NLM_F_CREATE, and with NLM_F_REPLACE too."""
BATCH_BEGIN, BATCH_END, NFTABLES = 16, 17, 10
NFT_NEWTABLE, NFT_DELTABLE, NFT_NEWCHAIN, NFT_NEWRULE = (NFTABLES << 8 | number for number in (0, 2, 3, 6))
NF_INET_LOCAL_OUT, DNAT_PRIORITY = 3, -100
NFPROTO_NETDEV, NF_NETDEV_EGRESS, ETH_P_IP = 5, 1, b"\x08\x00"
TABLE, INTERFACE = "podium", "eth0"
REGISTER, LINK_HEADER, NETWORK_HEADER, EQUALS, DIFFERS = 1, 0, 1, 0, 1
DESTINATION_OFFSET, ADDRESS_BYTES = 16, 4
MAC_PREFIX = b"\x02\x70"
"""The router's hardware address is this prefix and its IP address, as ``network.router.program`` sets it."""
EVERYWHERE, USUAL_LOOPBACK = IPv4Network("0.0.0.0/0"), IPv4Network("127.0.0.0/23")


class Safeguard(StrEnum):
    """How packets for other pods still get to the router. Those for a tunnel or a local proxy are not affected."""

    NONE = ""
    EGRESS_HOOK = "egress-hook"
    """An nftables rule addresses the frames to the router, whichever route has led them to the pod's interface."""
    MAIN_ROUTES = "main-routes"
    """Where the kernel refuses that rule, the main table gets routes. They do not cover the pod's own tables."""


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


def build_route_messages(
    addresses: RouterAddresses, published_ports: Iterable[int], safeguard: Safeguard = Safeguard.NONE
) -> dict[int, bytes]:
    """The messages by netlink protocol. They may be sent again."""
    gateway, router, aliases = IPv4Network(addresses.gateway), addresses.services[1], list(addresses.list_aliases())
    messages = [
        _build_route(ROUTER_TABLE, EVERYWHERE, router),
        *(_build_route(MAIN_TABLE, *route) for route in _list_main_routes(addresses, safeguard)),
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
    tables = (_build_nat_table(aliases) if aliases else b"") + (
        _build_egress_table(addresses) if safeguard is Safeguard.EGRESS_HOOK else b""
    )
    return {netlink.NETLINK_ROUTE: b"".join(messages), **_build_batch(tables)}


def build_removal_messages(addresses: RouterAddresses, safeguard: Safeguard) -> dict[int, bytes]:
    """The messages after which the engine's routes apply. They add what they delete, so that they may be sent again."""
    routes = _build_route(ROUTER_TABLE, EVERYWHERE, None) + b"".join(
        _build_route(MAIN_TABLE, *route) + _build_route(MAIN_TABLE, *route, RTM_DELROUTE)
        for route in _list_main_routes(addresses, safeguard)
    )
    table = _pack_changes(NFPROTO_NETDEV, [(kind, _pack_fields(TABLE)) for kind in (NFT_NEWTABLE, NFT_DELTABLE)])
    return {netlink.NETLINK_ROUTE: routes, **_build_batch(table if safeguard is Safeguard.EGRESS_HOOK else b"")}


def _list_main_routes(addresses: RouterAddresses, safeguard: Safeguard) -> list[tuple[IPv4Network, IPv4Address]]:
    routes = [(IPv4Network(addresses.gateway), addresses.gateway), (addresses.pods, addresses.services[1])]
    return routes if safeguard is Safeguard.MAIN_ROUTES else []


def _build_route(table: int, destination: IPv4Network, router: IPv4Address | None, verb: int = RTM_NEWROUTE) -> bytes:
    kind = netlink.RTN_UNICAST if router else RTN_THROW
    body = struct.pack("8BI", socket.AF_INET, destination.prefixlen, 0, 0, table, netlink.PODS_PROTOCOL, 0, kind, 0)
    body += pack_attribute(netlink.RTA_DST, destination[0].packed)
    body += pack_attribute(netlink.RTA_GATEWAY, router.packed) if router else b""
    return pack_message(verb, REPLACE if verb == RTM_NEWROUTE else REQUEST, body)


def _build_rule(position: int, table: int, destination: IPv4Network, condition: bytes = b"") -> bytes:
    body = struct.pack("8BI", socket.AF_INET, destination.prefixlen, 0, 0, table, 0, 0, FR_ACT_TO_TBL, 0)
    body += pack_attribute(FRA_PRIORITY, struct.pack("I", FIRST_PRIORITY + position))
    return pack_message(RTM_NEWRULE, CREATE, body + pack_attribute(netlink.FRA_DST, destination[0].packed) + condition)


def _pack_ports(attribute: int, first: int, last: int) -> bytes:
    """The kernel refuses the port 65535 in a rule."""
    return pack_attribute(attribute, struct.pack("HH", min(first, 65534), min(last, 65534)))


def _build_batch(changes: bytes) -> dict[int, bytes]:
    header = struct.pack("!BBH", socket.AF_INET, 0, NFTABLES)
    batch = pack_message(BATCH_BEGIN, REQUEST, header) + changes + pack_message(BATCH_END, REQUEST, header)
    return {netlink.NETLINK_NETFILTER: batch} if changes else {}


def _pack_changes(family: int, changes: Iterable[tuple[int, bytes]]) -> bytes:
    header = struct.pack("!BBH", family, 0, NFTABLES)
    return b"".join(
        pack_message(kind, REQUEST if kind == NFT_DELTABLE else CREATE, header + fields) for kind, fields in changes
    )


def _build_table(family: int, chain: str, chain_type: str, hook: bytes, rules: Iterable[bytes]) -> bytes:
    changes = [
        (NFT_NEWTABLE, _pack_fields(TABLE)),
        (NFT_NEWCHAIN, _pack_fields(TABLE, None, chain, hook, None, None, chain_type)),
        *((NFT_NEWRULE, _pack_fields(TABLE, chain, None, rule)) for rule in rules),
    ]
    return _pack_changes(family, changes)


def _build_nat_table(aliases: Iterable[tuple[IPv4Network, IPv4Network]]) -> bytes:
    hook = _pack_fields(NF_INET_LOCAL_OUT, DNAT_PRIORITY)
    return _build_table(socket.AF_INET, "aliases", "nat", hook, (_build_translation(*pair) for pair in aliases))


def _build_translation(alias: IPv4Network, real: IPv4Network) -> bytes:
    """The expressions of ``ip daddr ALIAS dnat to ip daddr & HOSTMASK | REAL``, from linux/netfilter/nf_tables.h."""
    dnat = 1
    return (
        _match_destination(alias, EQUALS)
        + _load_destination(alias.hostmask, real[0])
        + _pack_expression("nat", dnat, socket.AF_INET, REGISTER)
    )


def _build_egress_table(addresses: RouterAddresses) -> bytes:
    """The rule is ``ip daddr PODS ip daddr != { GATEWAY, BROADCAST } ether daddr set ROUTER``."""
    meta_protocol, router = 1, MAC_PREFIX + addresses.services[1].packed
    exceptions = addresses.gateway, addresses.pods.supernet().broadcast_address
    expressions = (
        _pack_expression("meta", REGISTER, meta_protocol),
        _pack_expression("cmp", REGISTER, EQUALS, pack_attribute(1, ETH_P_IP)),
        _match_destination(addresses.pods, EQUALS),
        *(_match_destination(IPv4Network(address), DIFFERS) for address in exceptions),
        _pack_expression("immediate", REGISTER, pack_attribute(1, router)),
        _pack_expression("payload", None, LINK_HEADER, 0, len(router), REGISTER),
    )
    hook = _pack_fields(NF_NETDEV_EGRESS, 0, INTERFACE)
    return _build_table(NFPROTO_NETDEV, "to-router", "filter", hook, [b"".join(expressions)])


def _match_destination(network: IPv4Network, operator: int) -> bytes:
    comparison = _pack_expression("cmp", REGISTER, operator, pack_attribute(1, network[0].packed))
    return _load_destination(network.netmask, EVERYWHERE[0]) + comparison


def _load_destination(mask: IPv4Address, xor: IPv4Address) -> bytes:
    """The expressions that put ``ip daddr & mask ^ xor`` into the register."""
    operands = (pack_attribute(1, address.packed) for address in (mask, xor))
    load = _pack_expression("payload", REGISTER, NETWORK_HEADER, DESTINATION_OFFSET, ADDRESS_BYTES)
    return load + _pack_expression("bitwise", REGISTER, REGISTER, ADDRESS_BYTES, *operands)


def _pack_expression(name: str, *fields: int | bytes | None) -> bytes:
    return _pack_fields(_pack_fields(name, _pack_fields(*fields)))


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
