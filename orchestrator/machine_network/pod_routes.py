"""The netlink messages that send a pod's packets through the router of a cluster without root. Pure.

These rules come before the main routing table, which the engine has made::

    fwmark MARK lookup router               # ``pod_guard`` marks the packets that would bypass the router.
    to GATEWAY dport NODE_PORTS lookup router
    to GATEWAY lookup main                  # Probes do not depend on the router.
    to PODS lookup router
    sport PORT lookup main                  # For each host port: replies must pass the engine's NAT only once.
    lookup main suppress_prefixlength 0     # Routes that the pod has added itself apply.
    lookup router

A pod with NET_ADMIN may add rules that come before these, as VPN sidecars do. Its replies would then bypass the router,
which has to undo the translation of a Service. So such a pod also gets a ``Safeguard``. Its packets are not
marked, because its own rules may depend on marks.

With a rootless engine, nodes and load balancers have loopback addresses. A NAT table in the pod translates these
*aliases* to addresses of the router.
"""

import socket
import struct
from collections.abc import Iterable, Iterator
from enum import StrEnum
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from orchestrator.machine_network import netlink, pod_guard
from orchestrator.machine_network import nftables_messages as nft
from orchestrator.machine_network.netlink import LOCAL_TABLE, MAIN_TABLE, pack_attribute, pack_message
from orchestrator.machine_network.nftables_messages import CREATE, DIFFERS, EQUALS, REGISTER, REQUEST

ROUTER_TABLE, FIRST_PRIORITY = 194, 32700
RTM_NEWROUTE, RTM_DELROUTE, RTM_NEWRULE, RTN_THROW, FR_ACT_TO_TBL = 24, 25, 32, 9, 1
FRA_PRIORITY, FRA_FWMARK, FRA_SUPPRESS_PREFIXLEN, FRA_SPORT_RANGE, FRA_DPORT_RANGE = 6, 10, 14, 23, 24
REPLACE = 0x501
"""NLM_F_REQUEST, NLM_F_CREATE and NLM_F_REPLACE."""
DNAT_PRIORITY = -100
LOAD_DESTINATION = nft.pack_expression("payload", REGISTER, nft.NETWORK_HEADER, 16, 4)
MAC_PREFIX = b"\x02\x70"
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

    @property
    def router_hardware(self) -> bytes:
        """The router's hardware address, as ``network.router.program`` sets it."""
        return MAC_PREFIX + self.services[1].packed

    def list_aliases(self) -> Iterator[tuple[IPv4Network, IPv4Network]]:
        """Pairs of loopback addresses and the router's addresses that stand for them."""
        if self.node_alias:
            # No Service gets an end of its range, and this end is an ordinary address of the whole network.
            yield IPv4Network(self.node_alias), IPv4Network(self.services[-1 if self.services < self.pods else 0])
            if balancers := find_balancer_range(self.services):
                yield balancers, self.services

    def translate_address(self, text: str) -> str:
        """The destination that the router sees if a pod connects to this address; "" if the packet stays in the pod."""
        if not (address := IPv4Address(text)).is_loopback:
            return text
        pairs = self.list_aliases()
        return next((str(real[int(address) - int(alias[0])]) for alias, real in pairs if address in alias), "")


def find_balancer_range(services: IPv4Network) -> IPv4Network | None:
    """The loopback addresses of the load balancers of ``services``; None if a pod needs some of them for itself."""
    balancers = IPv4Network((b"\x7f" + services[0].packed[1:], services.prefixlen))
    return None if balancers.overlaps(USUAL_LOOPBACK) else balancers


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
    rule, guard = _build_guard(addresses, safeguard)
    tables = (build_nat_table(aliases) if aliases else b"") + (
        _build_egress_table(addresses) if safeguard is Safeguard.EGRESS_HOOK else b""
    )
    return {netlink.NETLINK_ROUTE: b"".join(messages) + rule, **nft.pack_batch(tables + guard)}


def build_guard_messages(addresses: RouterAddresses, safeguard: Safeguard) -> dict[int, bytes]:
    """The part of ``build_route_messages`` that the sandboxes of releases before 0.8.0 lack."""
    rule, guard = _build_guard(addresses, safeguard)
    return ({netlink.NETLINK_ROUTE: rule} if rule else {}) | nft.pack_batch(guard)


def build_removal_messages(addresses: RouterAddresses, safeguard: Safeguard) -> dict[int, bytes]:
    """The messages after which the engine's routes apply. They add what they delete, so that they may be sent again."""
    routes = _build_route(ROUTER_TABLE, EVERYWHERE, None) + b"".join(
        _build_route(MAIN_TABLE, *route) + _build_route(MAIN_TABLE, *route, RTM_DELROUTE)
        for route in _list_main_routes(addresses, safeguard)
    )
    families = [nft.NFPROTO_INET, *([nft.NFPROTO_NETDEV] if safeguard is Safeguard.EGRESS_HOOK else ())]
    return {netlink.NETLINK_ROUTE: routes, **nft.pack_batch(b"".join(map(nft.pack_table_removal, families)))}


def _build_guard(addresses: RouterAddresses, safeguard: Safeguard) -> tuple[bytes, bytes]:
    """The routing rule and the table."""
    rule, chains = b"", [pod_guard.build_input_chain(addresses.router_hardware)]
    if safeguard is Safeguard.NONE:
        rule = _build_rule(-1, ROUTER_TABLE, EVERYWHERE, pack_attribute(FRA_FWMARK, pod_guard.ROUTER_MARK))
        chains.append(pod_guard.build_output_chain(addresses.services, addresses.gateway))
    return rule, nft.pack_table(nft.NFPROTO_INET, chains)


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


def build_nat_table(aliases: Iterable[tuple[IPv4Network, IPv4Network]]) -> bytes:
    return nft.pack_table(nft.NFPROTO_IPV4, [build_alias_chain(aliases)])


def build_alias_chain(aliases: Iterable[tuple[IPv4Network, IPv4Network]]) -> nft.Chain:
    rules = [_build_translation(*pair) for pair in aliases]
    return nft.Chain("aliases", "nat", (nft.OUTPUT_HOOK, DNAT_PRIORITY), rules)


def _build_translation(alias: IPv4Network, real: IPv4Network) -> bytes:
    """The rule is ``ip daddr ALIAS dnat to ip daddr & HOSTMASK | REAL``."""
    dnat = 1
    return (
        _match_destination(alias, EQUALS)
        + LOAD_DESTINATION
        + nft.mask_register(alias.hostmask, real[0])
        + nft.pack_expression("nat", dnat, socket.AF_INET, REGISTER)
    )


def _build_egress_table(addresses: RouterAddresses) -> bytes:
    """The rule is ``ip daddr PODS ip daddr != { GATEWAY, BROADCAST } ether daddr set ROUTER``."""
    meta_protocol, router = 1, addresses.router_hardware
    exceptions = addresses.gateway, addresses.pods.supernet().broadcast_address
    expressions = (
        nft.pack_expression("meta", REGISTER, meta_protocol),
        nft.compare_register(EQUALS, pod_guard.ETH_P_IP),
        _match_destination(addresses.pods, EQUALS),
        *(_match_destination(IPv4Network(address), DIFFERS) for address in exceptions),
        nft.load_constant(router),
        nft.pack_expression("payload", None, nft.LINK_HEADER, 0, len(router), REGISTER),
    )
    chain = nft.Chain("to-router", "filter", (nft.EGRESS_HOOK, 0, nft.INTERFACE), [b"".join(expressions)])
    return nft.pack_table(nft.NFPROTO_NETDEV, [chain])


def _match_destination(network: IPv4Network, operator: int) -> bytes:
    return LOAD_DESTINATION + nft.compare_network(operator, network)
