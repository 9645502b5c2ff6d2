"""The nftables rules (DNAT) that send traffic from pods to a Service address on to an endpoint. Pure.

The endpoint then sees the pod's own address, and so do the rules of NetworkPolicies. Programs of this machine connect
to the listeners of the userspace dataplane, as pods do for portals (Service addresses and ports) without such rules.

| name | kind | contents |
|---|---|---|
| ``fronts`` | map | where to go for each address and port |
| ``choose/N`` | chain | one of N endpoints, at random |
| ``at/I`` | chain, map | the endpoint with the number I of each address and port |
| ``own/I`` | set | detects a client pod that is itself endpoint I |
| ``service/...`` | chain | a Service with session affinity, or whose endpoints or admission depend on the client |
| ``pods/NODE`` | set | the addresses of a node's pods, where they matter |

So a usual Service has no chain of its own: the kernel loads map elements much faster. The names for IPv6 begin with
``six/``.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from orchestrator.proxy.nftables.ruleset import Hook, Lookup, Ruleset
from orchestrator.proxy.portals import Endpoint, Portal

HOOKS = {"services": Hook("nat", "prerouting", -100)}
"""The base chains, at nftables' standard priority for destination NAT."""
REMEMBERED = 16_384


class Family(NamedTuple):
    """How rules name an IP family. ``prefix`` begins the names of its chains, sets and maps."""

    keyword: str
    address: str
    prefix: str

    @property
    def key(self) -> str:
        return f"{self.keyword} daddr . meta l4proto . th dport"

    @property
    def front(self) -> str:
        """The nftables type of a lookup key that consists of address, protocol and port."""
        return f"{self.address} . inet_proto . inet_service"


IPV4, IPV6 = Family("ip", "ipv4_addr", ""), Family("ip6", "ipv6_addr", "six/")

Chains = tuple[tuple[str, tuple[str, ...]], ...]
Numbered = tuple[tuple[str, str], ...]
"""For each endpoint the address and port to send to, and the key in ``own/I``."""


def translation(portals: Iterable[Portal], pods: Mapping[str, Collection[str]] | None = None) -> Ruleset:
    """``pods``: the addresses of each node's pods. Without portals the rule set is empty."""
    every = list(portals)
    six = [portal for portal in every if ":" in portal.front.address]
    if not six:
        return _translation(every, pods or {}, IPV4)
    one = _translation([portal for portal in every if ":" not in portal.front.address], pods or {}, IPV4)
    other = _translation(six, pods or {}, IPV6)
    entry = (*one.chains.get("services", ()), *other.chains["services"])
    return Ruleset(HOOKS, {**one.chains, **other.chains, "services": entry}, {**one.lookups, **other.lookups})


def _translation(portals: Iterable[Portal], pods: Mapping[str, Collection[str]], family: Family) -> Ruleset:
    """The rules for portals of one IP family."""
    prefix = family.prefix
    fronts: dict[str, str] = {}
    targets: list[dict[str, str]] = []
    owners: list[dict[str, str]] = []
    chains: dict[str, tuple[str, ...]] = {}
    lookups: dict[str, Lookup] = {}
    for portal in portals:
        key, numbered = _elements(portal)
        if portal.affinity_seconds or portal.near or portal.sources:
            fronts[key] = f"goto {_name(portal)}"
            chains.update(_chains(portal))
            lookups.update(_clients(portal))
            for node, _ in portal.near:
                own = [address for address in pods.get(node, ()) if (":" in address) == (family is IPV6)]
                lookups[f"{prefix}pods/{node}"] = Lookup(family.address, dict.fromkeys(own, ""))
            continue
        fronts[key] = f"goto {prefix}choose/{len(numbered)}"
        while len(targets) < len(numbered):
            targets.append({})
            owners.append({})
        for at, (target, owner) in enumerate(numbered):
            targets[at][key] = target
            owners[at][owner] = ""
    if not fronts:
        return Ruleset()
    chains["services"] = (f"{family.key} vmap @{prefix}fronts",)
    choose = f"goto {prefix}choose/"
    for count in {int(to.removeprefix(choose)) for to in fronts.values() if to.startswith(choose)}:
        chains[f"{prefix}choose/{count}"] = _choice([f"{prefix}at/{at}" for at in range(count)])
    for at, held in enumerate(targets):
        chains[f"{prefix}at/{at}"] = (
            f"{family.keyword} saddr . {family.key} @{prefix}own/{at} return",
            f"meta l4proto {{ tcp, udp, sctp }} dnat {family.keyword} to {family.key} map @{prefix}at/{at}",
        )
        lookups[f"{prefix}at/{at}"] = Lookup(f"{family.front} : {family.address} . inet_service", held)
        lookups[f"{prefix}own/{at}"] = Lookup(f"{family.address} . {family.front}", owners[at])
    return Ruleset(HOOKS, chains, {f"{prefix}fronts": Lookup(f"{family.front} : verdict", fronts), **lookups})


def _family(portal: Portal) -> Family:
    return IPV6 if ":" in portal.front.address else IPV4


@lru_cache(REMEMBERED)
def _elements(portal: Portal) -> tuple[str, Numbered]:
    """The portal's map key, and for each endpoint its target and its key in ``own/I``.

    ``own/I`` detects a pod that would be sent to itself. That pod goes to the userspace listener instead, because a
    bridge sends no packet back to its origin.
    """
    front = portal.front
    key = f"{front.address} . {front.protocol.lower()} . {front.port}"
    return key, tuple((f"{one.address} . {one.port}", f"{one.address} . {key}") for one in portal.endpoints)


def _choice(targets: Sequence[str]) -> tuple[str, ...]:
    if len(targets) == 1:
        return (f"goto {targets[0]}",)
    every = ", ".join(f"{at} : goto {target}" for at, target in enumerate(targets))
    return (f"numgen random mod {len(targets)} vmap {{ {every} }}",)


def _name(portal: Portal) -> str:
    front = portal.front
    return f"service/{portal.service}/{front.protocol.lower()}/{_in_name(front.address)}/{front.port}"


def _in_name(address: str) -> str:
    """The address as part of a chain or set name, which must not contain colons."""
    return address.replace(":", "_")


@lru_cache(REMEMBERED)
def _chains(portal: Portal) -> Chains:
    """The nftables chains of a Service port that cannot use the shared chains.

    As in kube-proxy, packets from pods whose node has no endpoint are dropped.
    """
    name = _name(portal)
    keyword, _, prefix = _family(portal)
    nodes = tuple(
        f"{keyword} saddr @{prefix}pods/{node} {f'goto {name}/{node}' if near else 'drop'}"
        for node, near in portal.near
    )
    limit = (f"{keyword} saddr != {{ {', '.join(portal.sources)} }} drop",) if portal.sources else ()
    every = {one for _, near in portal.near for one in near} | set(portal.endpoints)
    return (
        (name, (*limit, *nodes, *_remembered(portal, portal.endpoints))),
        *((f"{name}/{node}", _remembered(portal, near)) for node, near in portal.near if near),
        *((_endpoint_name(portal, one), tuple(_rules(portal, one))) for one in sorted(every)),
    )


def _remembered(portal: Portal, endpoints: Sequence[Endpoint]) -> tuple[str, ...]:
    """Rules that choose a random endpoint or, with session affinity, the endpoint that the client used before."""
    targets = [_endpoint_name(portal, one) for one in endpoints]
    held = (
        f"{_family(portal).keyword} saddr @{_client_set(portal, one)} goto {target}"
        for one, target in zip(endpoints, targets, strict=True)
        if portal.affinity_seconds
    )
    return (*held, *(_choice(targets) if targets else ()))


def _rules(portal: Portal, endpoint: Endpoint) -> Iterator[str]:
    protocol, keyword = portal.front.protocol.lower(), _family(portal).keyword
    if portal.affinity_seconds:
        yield f"update @{_client_set(portal, endpoint)} {{ {keyword} saddr }}"
    address = endpoint.address
    target = f"{f'[{address}]' if ':' in address else address}:{endpoint.port}"
    yield f"{keyword} saddr != {address} meta l4proto {protocol} dnat {keyword} to {target}"


def _endpoint_name(portal: Portal, endpoint: Endpoint) -> str:
    owner = f"{portal.service}/{portal.front.port}/" if portal.affinity_seconds else ""
    return f"endpoint/{owner}{portal.front.protocol.lower()}/{_in_name(endpoint.address)}/{endpoint.port}"


def _clients(portal: Portal) -> dict[str, Lookup]:
    """For session affinity, the clients of each endpoint; the kernel adds and removes them."""
    seconds = portal.affinity_seconds
    if not seconds:
        return {}
    kept = Lookup(f"{_family(portal).address}; flags dynamic, timeout; timeout {seconds}s")
    every = {one for _, near in portal.near for one in near} | set(portal.endpoints)
    return {_client_set(portal, endpoint): kept for endpoint in sorted(every)}


def _client_set(portal: Portal, endpoint: Endpoint) -> str:
    return f"clients{portal.affinity_seconds}/{_endpoint_name(portal, endpoint)}"
