"""The nftables rules for all NetworkPolicies of a cluster. Pure.

Each direction has a base chain, which looks up the pod's address and jumps to the chain of the policies that isolate
the pod. That chain tries the rules of each policy and drops what none of them has accepted. The kernel calls the base
chain of egress first; accepting there leads on to that of ingress, so both ends must allow a connection.

A pod's traffic with its own node passes other hooks and is always allowed.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.proxy.nftables.ruleset import Hook, Lookup, Ruleset
from orchestrator.proxy.policy import ports
from orchestrator.proxy.policy.peers import Population, networks
from orchestrator.proxy.policy.pod import Pod

MAX_NAME = 200
"""A longer chain name is cut to this length, and a digest is appended. The kernel allows 255 characters."""
KEYWORDS = {4: "ip", 6: "ip6"}
TYPES = {4: "ipv4_addr", 6: "ipv6_addr"}
ESTABLISHED = "ct state established,related accept"
NEIGHBOURS = (
    "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept",
    "ip6 daddr { fe80::/10 } meta l4proto { tcp, udp, sctp } drop",
)
"""For IPv6: pods may ask for each other's hardware address, as they do by ARP with IPv4. They do not talk to link-local
addresses, which no policy names."""
PRIORITIES = {"Egress": -12, "Ingress": -11}
"""The hook priorities of the base chains. They run before the filters of other programs, which have priority 0."""


class Policy(msgspec.Struct, frozen=True):
    namespace: str
    name: str
    spec: Object


def compile_rules(
    policies: Iterable[Policy], pods: Iterable[Pod], namespaces: Mapping[str, Mapping[str, str]]
) -> Ruleset:
    """``namespaces`` has the labels of each namespace. Without policies the rule set is empty."""
    ordered = sorted(policies, key=lambda policy: (policy.namespace, policy.name))
    if not ordered:
        return Ruleset()
    made = _Compilation(list(pods), namespaces)
    for policy in ordered:
        made.add(policy)
    return made.finish()


class _Compilation:
    def __init__(self, pods: list[Pod], namespaces: Mapping[str, Mapping[str, str]]) -> None:
        self._pods = pods
        self._population = Population(pods, namespaces)
        self._versions = sorted({4} | {_version(address) for pod in pods for address in pod.addresses})
        self._chains: dict[str, tuple[str, ...]] = {}
        self._lookups: dict[str, Lookup] = {}
        self._isolating: dict[str, dict[str, list[str]]] = {"Egress": {}, "Ingress": {}}
        """The chains of the policies that apply to a pod, by direction and by the pod's address."""

    def add(self, policy: Policy) -> None:
        spec = policy.spec
        selected = list(self._population.selected(policy.namespace, from_label_selector(spec.get("podSelector") or {})))
        for direction in spec.get("policyTypes") or ():
            name = _chain_name(direction.lower(), policy.namespace, policy.name)
            rules = spec.get(direction.lower()) or ()
            self._chains[name] = tuple(text for rule in rules for text in self._rule(policy.namespace, direction, rule))
            for pod in selected:
                for address in pod.addresses:
                    self._isolating[direction].setdefault(address, []).append(name)

    def finish(self) -> Ruleset:
        hooks = {}
        for direction, priority in PRIORITIES.items():
            base = direction.lower()
            hooks[base] = Hook("filter", "forward", priority)
            looked_up = []
            for version in self._versions:
                name, side = f"{base}{version}", "saddr" if direction == "Egress" else "daddr"
                self._lookups[name] = Lookup(f"{TYPES[version]} : verdict", dict(self._isolated(direction, version)))
                looked_up.append(f"{KEYWORDS[version]} {side} vmap @{name}")
            self._chains[base] = (ESTABLISHED, *(NEIGHBOURS if 6 in self._versions else ()), *looked_up)
        return Ruleset(hooks, self._chains, self._lookups)

    def _isolated(self, direction: str, version: int) -> Iterator[tuple[str, str]]:
        """The pods' addresses, each with the jump to the chain of its policies."""
        for address, policies in self._isolating[direction].items():
            if _version(address) == version:
                name = f"isolated/{_digest(*policies)}"
                self._chains[name] = (*(f"jump {policy}" for policy in policies), "drop")
                yield address, f"jump {name}"

    def _rule(self, namespace: str, direction: str, rule: Object) -> Iterator[str]:
        key, side = ("to", "daddr") if direction == "Egress" else ("from", "saddr")
        peers = list(self._peers(namespace, side, rule[key])) if rule.get(key) else [(0, "")]
        for version, peer in peers:
            for port in self._ports(version, rule.get("ports") or ()):
                yield " ".join(part for part in (peer, port, "accept") if part)

    def _peers(self, namespace: str, side: str, peers: Iterable[Object]) -> Iterator[tuple[int, str]]:
        """The matches for the peers' addresses, with the IP version."""
        for peer in peers:
            if peer.get("ipBlock"):
                version, left = networks(peer["ipBlock"])
                if left and version in self._versions:
                    yield version, f"{KEYWORDS[version]} {side} {{ {', '.join(left)} }}"
                continue
            own = "" if peer.get("namespaceSelector") is not None else namespace
            digest = _digest(own, msgspec.json.encode(peer, order="deterministic").decode())
            for version in self._versions:
                name = f"pods{version}/{digest}"
                if name not in self._lookups:
                    found = list(self._population.peers(namespace, peer))
                    self._lookups[name] = Lookup(TYPES[version], dict.fromkeys(_addresses(found, version), ""))
                yield version, f"{KEYWORDS[version]} {side} @{name}"

    def _ports(self, version: int, wanted: Iterable[Any]) -> Iterator[str]:
        """The nftables matches for a policy rule's ports; "" matches all. ``version`` is the IP version, 0 for both."""
        if not wanted:
            yield ""
            return
        numbers, named = ports.split(wanted)
        if numbers:
            yield numbers
        for protocol, port in named:
            for each in [version] if version else self._versions:
                yield f"{KEYWORDS[each]} daddr . meta l4proto . th dport @{self._named(each, protocol, port)}"

    def _named(self, version: int, protocol: str, port: str) -> str:
        """The name of the nftables set for a named port.

        The set holds each pod's address with that pod's number for the port, because the number differs between pods.
        """
        name = f"port{version}/{protocol.lower()}/{port}"
        if name not in self._lookups:
            elements = (
                f"{address} . {protocol.lower()} . {one.number}"
                for pod in self._pods
                for one in pod.ports
                if (one.name, one.protocol) == (port, protocol)
                for address in _addresses([pod], version)
            )
            self._lookups[name] = Lookup(f"{TYPES[version]} . inet_proto . inet_service", dict.fromkeys(elements, ""))
        return name


def _addresses(pods: Iterable[Pod], version: int) -> Iterator[str]:
    return (address for pod in pods for address in pod.addresses if _version(address) == version)


def _version(address: str) -> int:
    return 6 if ":" in address else 4


def _chain_name(direction: str, namespace: str, name: str) -> str:
    whole = f"{direction}/{namespace}/{name}"
    return whole if len(whole) <= MAX_NAME else f"{whole[:MAX_NAME]}/{_digest(whole)}"


def _digest(*parts: str) -> str:
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:16]
