"""The base chains of the table of Services, which decide whether a connection belongs to a Service. Pure.

A *virtual* address is local only through a route that Podium has added: a ClusterIP, or the address of one of Podium's
load balancers. No program of the machine answers there, even if the program listens on all addresses.

A *shared* frontend has an external address that belongs to this machine or to another one. If a program of this machine
listens there, the program gets the traffic. The kernel can look for a listener only when a packet comes in, which is
too late to send a connection of this machine to a pod. Such a connection goes to a relay in the daemon instead.

| name | hook | contents |
|---|---|---|
| ``services`` | prerouting | sends pods and other machines to the endpoints |
| ``local`` | output | sends the programs of this machine to the endpoints |
| ``refusing`` | input | refuses the other connections to virtual addresses |
| ``masquerading`` | postrouting | masquerades the connections that ``dnat_rules`` has marked |
| ``to-relays``, ``from-relays`` | prerouting, output | rewrite each packet between a program and a relay |
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from orchestrator.apimachinery.addresses import MASQUERADE_MARK
from orchestrator.network.proxy.dnat_rules import IPV4, IPV6, IpFamily, build_dnat_ruleset, find_family, format_key
from orchestrator.network.proxy.nftables.ruleset import ChainHook, NftLookup, Ruleset
from orchestrator.network.proxy.service_ports import Frontend, ServicePort

DNAT_PRIORITY = -110
"""Before the standard priority -100, at which Docker translates its published ports at all local addresses."""
HOOKS = {
    "services": ChainHook("nat", "prerouting", DNAT_PRIORITY),
    "local": ChainHook("nat", "output", DNAT_PRIORITY),
    "refusing": ChainHook("filter", "input", -10),
    "masquerading": ChainHook("nat", "postrouting", 100),
}
RELAY_HOOKS = {"to-relays": ChainHook("filter", "prerouting", -150), "from-relays": ChainHook("filter", "output", -300)}
"""Requests are rewritten after connection tracking and replies before it, so that it sees only the frontend."""
HAS_LISTENER = "socket transparent { 0, 1 }"
"""Matches if any socket would receive the packet."""
IS_MARKED = f"ct mark & {MASQUERADE_MARK:#x} != 0"


class PlanScope(NamedTuple):
    """The frontends and the addresses that an update replaces."""

    frontends: Collection[Frontend]
    addresses: Collection[str]


@dataclass(frozen=True, slots=True)
class DnatPlan:
    """What the kernel does with the traffic of Services."""

    service_ports: Sequence[ServicePort] = ()
    virtual_addresses: Collection[str] = ()
    shared: Collection[Frontend] = ()
    local_relays: Mapping[Frontend, Frontend] = field(default_factory=dict)
    """Where the daemon listens for the programs of this machine, by shared frontend."""
    private: Collection[Frontend] = ()
    """The frontends that only this machine and its pods may use."""
    scope: PlanScope | None = None
    """If set, the service ports and virtual addresses outside the scope stay as they are. The other fields are always
    complete, and so are the service ports with ``endpoints_by_node``."""


@dataclass(frozen=True, slots=True)
class PodOrigin:
    """How the rules recognize the packets of this machine's pods."""

    ranges: Sequence[str] = ()
    """The networks of the pods; empty if they are unknown."""
    interface_matches: Sequence[str] = ()
    """Expressions of nftables, one of which matches the interface at which a pod's packet comes in."""


def build_service_ruleset(plan: DnatPlan, pods: Mapping[str, Collection[str]], origin: PodOrigin) -> Ruleset:
    """The whole table. ``pods`` holds the addresses of each node's pods."""
    forwarding = build_dnat_ruleset(plan.service_ports, pods, origin.ranges)
    lookups = {**_build_lookups(plan, IPV4), **_build_lookups(plan, IPV6), **forwarding.lookups}
    families = (IPV4, IPV6)
    dispatch = (
        *(f"{family.key} vmap @{family.prefix}fronts" for family in families),
        # Translating an address to itself keeps the rules of other programs from translating it.
        *(f"{keyword} daddr @{prefix}virtual dnat {keyword} to {keyword} daddr" for keyword, _, prefix in families),
    )
    shared = [f"{family.key} @{family.prefix}shared" for family in families if plan.shared]
    chains = {
        **forwarding.chains,
        "services": (
            *(f"{family.key} @{family.prefix}private jump admitting" for family in families),
            *(f"{match} fib daddr type local {HAS_LISTENER} accept" for match in shared),
            *dispatch,
        ),
        "admitting": (*(f"{match} return" for match in origin.interface_matches), "drop"),
        "local": ("fib daddr type != local accept", *(f"{match} accept" for match in shared), *dispatch),
        "refusing": ("ct status dnat accept", *_build_refusals(IPV4), *_build_refusals(IPV6)),
        "masquerading": (*_build_masquerading(IPV4), *_build_masquerading(IPV6)),
    }
    if not plan.local_relays:
        return Ruleset(HOOKS, chains, lookups)
    return Ruleset(HOOKS | RELAY_HOOKS, chains | _build_relay_chains(plan.local_relays), lookups)


def build_address_fragment(address: str) -> Ruleset:
    """What one virtual address adds to the table."""
    family = find_family(address)
    return Ruleset(lookups={f"{family.prefix}virtual": NftLookup(family.address, {address: ""})})


def _build_lookups(plan: DnatPlan, family: IpFamily) -> dict[str, NftLookup]:
    def build_frontend_set(frontends: Iterable[Frontend]) -> NftLookup:
        keys = (format_key(frontend) for frontend in frontends if find_family(frontend.address) is family)
        return NftLookup(family.frontend_type, dict.fromkeys(keys, ""))

    addresses = (address for address in plan.virtual_addresses if find_family(address) is family)
    return {
        f"{family.prefix}fronts": NftLookup(f"{family.frontend_type} : verdict"),
        f"{family.prefix}virtual": NftLookup(family.address, dict.fromkeys(addresses, "")),
        f"{family.prefix}served": NftLookup(family.frontend_type),
        f"{family.prefix}shared": build_frontend_set(plan.shared),
        f"{family.prefix}private": build_frontend_set(plan.private),
    }


def _build_masquerading(family: IpFamily) -> tuple[str, ...]:
    """Other programs, such as wg-quick, set the same bit of the mark. So the destination must be a Service too."""
    keyword = family.keyword
    destination = f"ct original {keyword} daddr . meta l4proto . ct original proto-dst"
    match = f"{IS_MARKED} ct status dnat meta l4proto {{ tcp, udp, sctp }} {destination} @{family.prefix}served"
    return (
        # Masquerading on the loopback interface would fail on a machine without a global address.
        f'{match} oifname "lo" snat {keyword} to {keyword} daddr',
        # Random source ports keep simultaneous connections from racing for the same port.
        f"{match} masquerade fully-random",
    )


def _build_refusals(family: IpFamily) -> tuple[str, ...]:
    match = f"ct state new ct original {family.keyword} daddr @{family.prefix}virtual"
    # The kernel limits the rate of ICMP errors, but not of resets.
    return f"{match} meta l4proto tcp reject with tcp reset", f"{match} meta l4proto {{ udp, sctp }} reject"


def _build_relay_chains(relays: Mapping[Frontend, Frontend]) -> dict[str, tuple[str, ...]]:
    pairs = sorted(relays.items())
    requests = (_build_rewrite(frontend, relay, "daddr", "dport") for frontend, relay in pairs)
    replies = (_build_rewrite(relay, frontend, "saddr", "sport") for frontend, relay in pairs)
    return {
        "to-relays": ('iifname != "lo" accept', f"{HAS_LISTENER} accept", "ct status dnat accept", *requests),
        "from-relays": ('oifname != "lo" accept', *replies),
    }


def _build_rewrite(old: Frontend, new: Frontend, address_field: str, port_field: str) -> str:
    address, port = f"{find_family(old.address).keyword} {address_field}", f"{old.protocol.lower()} {port_field}"
    return f"{address} {old.address} {port} {old.port} {address} set {new.address} {port} set {new.port} accept"
