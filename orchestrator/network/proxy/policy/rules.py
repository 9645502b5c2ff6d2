"""The nftables rules of NetworkPolicies, in fragments: the base, each policy, and each address of a pod. Pure.

Each direction has a base chain, which looks up the pod's address and jumps to the chain of the policies that isolate
the pod. That chain tries the rules of each policy and drops what none of them has accepted. The kernel calls the base
chain of egress first; accepting there leads on to that of ingress, so both ends must allow a connection.

A pod's traffic with its own node passes other hooks and is always allowed. So is a connection that a Service leads
back to the same pod.
"""

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.network.proxy.nftables.ruleset import ChainHook, NftLookup, Ruleset
from orchestrator.network.proxy.policy import ports
from orchestrator.network.proxy.policy.peers import PodSelection, expand_ip_block, parse_peer, select_named_port
from orchestrator.network.proxy.policy.pod import PolicyPod

MAX_NAME_LENGTH = 200
"""A longer chain name is cut to this length, and a digest is appended. The kernel allows 255 characters."""
KEYWORDS = {4: "ip", 6: "ip6"}
ADDRESS_TYPES = {4: "ipv4_addr", 6: "ipv6_addr"}
ACCEPT_ESTABLISHED = "ct state established,related accept"
ACCEPT_NEIGHBOUR_DISCOVERY = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept"
"""Pods may ask for each other's hardware address, as they do by ARP with IPv4."""
PRIORITIES = {"Egress": -12, "Ingress": -11}
"""The hook priorities of the base chains. They run before the filters of other programs, which have priority 0."""


class NetworkPolicy(msgspec.Struct, frozen=True):
    namespace: str
    name: str
    spec: Object


def list_fallbacks(part: NetworkPolicy | PolicyPod) -> list[NetworkPolicy | PolicyPod | None]:
    """What replaces a policy or a pod whose rules fail, best first.

    A policy still isolates its pods, and allows nothing. If even its selector fails, it isolates its whole namespace.
    An earlier version of the policy is no fallback, because that version may allow more.
    """
    if isinstance(part, PolicyPod):
        return [msgspec.structs.replace(part, ports=()), None]
    isolation = {field: part.spec.get(field) for field in ("podSelector", "policyTypes")}
    return [
        NetworkPolicy(part.namespace, f"{part.name}/closed", isolation),
        NetworkPolicy(part.namespace, "all/pods/closed", {"policyTypes": list(PRIORITIES)}),
    ]


class PodGroup(NamedTuple):
    """Pods that the rules treat alike: the members of a set, or the pods that the chain of a policy isolates."""

    name: str
    """The name of the set or of the chain."""
    version: int = 0
    """The IP version of a set."""
    port: tuple[str, str] | None = None
    """The protocol and the name of a port, if the set has each pod's number for that port."""
    direction: str = ""
    """The direction of a chain."""


def build_base_fragment(versions: Sequence[int]) -> Ruleset:
    hooks, chains, lookups = {}, {}, dict[str, NftLookup]()
    for direction, priority in PRIORITIES.items():
        base, side = direction.lower(), "saddr" if direction == "Egress" else "daddr"
        hooks[base] = ChainHook("filter", "forward", priority)
        rules = [ACCEPT_ESTABLISHED, *([ACCEPT_NEIGHBOUR_DISCOVERY] if 6 in versions else ())]
        for version in versions:
            name, keyword = f"{base}{version}", KEYWORDS[version]
            lookups |= _build_isolation_lookups(direction, version, {})
            rules.append(f"ct status dnat {keyword} saddr . {keyword} daddr @{name}/self accept")
            rules.append(f"{keyword} {side} vmap @{name}")
        chains[base] = tuple(rules)
    return Ruleset(hooks, chains, lookups)


def build_bridge_fragment(bridges: Iterable[str]) -> Ruleset:
    """Drop the packets between pods whose addresses no policy can name. Other bridges of the machine are left alone."""
    names = ", ".join(f'"{name}"' for name in sorted(bridges))
    is_bridged = f"iifname {{ {names} }} oifname {{ {names} }}"
    unnamed = "meta pkttype { broadcast, multicast }", "ip6 saddr fe80::/10", "ip6 daddr fe80::/10"
    rules = ACCEPT_NEIGHBOUR_DISCOVERY, *(f"{is_bridged} {match} drop" for match in unnamed)
    return Ruleset({"bridges": ChainHook("filter", "forward", PRIORITIES["Egress"] - 1)}, {"bridges": rules})


def format_address_key(address: str) -> tuple[str, str]:
    """The key of an address's fragment in an update."""
    return "address", address


def build_address_fragment(address: str, owners: Sequence[tuple[PolicyPod, Sequence[PodGroup]]]) -> Ruleset:
    """``owners`` has each pod that may have this address, with its groups.

    There are several pods while a status is out of date. The address then gets only the access that all of them have.
    """
    version, chains, lookups = _ip_version(address), {}, dict[str, NftLookup]()
    for direction in PRIORITIES:
        policies_by_pod = ({group.name for group in groups if group.direction == direction} for _, groups in owners)
        if isolating := list(filter(None, policies_by_pod)):
            policies = sorted(set.intersection(*isolating))
            name = f"isolated/{_short_hash(*policies)}"
            chains[name] = (*(f"jump {policy}" for policy in policies), "drop")
            lookups |= _build_isolation_lookups(direction, version, {address: f"jump {name}"})
    elements, *other_elements = (
        {group: _list_set_elements(address, pod, group) for group in groups if group.version == version}
        for pod, groups in owners
    )
    for other in other_elements:
        elements = {group: [key for key in keys if key in other.get(group, ())] for group, keys in elements.items()}
    return Ruleset({}, chains, lookups | {group.name: _build_set(group, keys) for group, keys in elements.items()})


def _build_isolation_lookups(direction: str, version: int, jumps: Mapping[str, str]) -> dict[str, NftLookup]:
    name, address_type = f"{direction.lower()}{version}", ADDRESS_TYPES[version]
    own_pairs = {f"{address} . {address}": "" for address in jumps}
    return {
        name: NftLookup(f"{address_type} : verdict", jumps),
        f"{name}/self": NftLookup(f"{address_type} . {address_type}", own_pairs),
    }


def _list_set_elements(address: str, pod: PolicyPod, group: PodGroup) -> list[str]:
    if group.port is None:
        return [address]
    named_ports = (port for port in pod.ports if (port.protocol, port.name) == group.port)
    return [f"{address} . {port.protocol.lower()} . {port.number}" for port in named_ports]


def _build_set(group: PodGroup, elements: Iterable[str]) -> NftLookup:
    port_type = " . inet_proto . inet_service" if group.port else ""
    return NftLookup(ADDRESS_TYPES[group.version] + port_type, dict.fromkeys(elements, ""))


class CompiledPolicy:
    """The ``fragment`` of one policy, whose sets are empty, and the ``groups`` of pods that its rules need."""

    def __init__(self, policy: NetworkPolicy, versions: Sequence[int]) -> None:
        self._versions = versions
        self.groups: dict[PodGroup, PodSelection] = {}
        spec, chains = policy.spec, {}
        isolated = PodSelection(from_label_selector(spec.get("podSelector") or {}), policy.namespace)
        for direction in spec.get("policyTypes") or ():
            name = _chain_name(direction.lower(), policy.namespace, policy.name)
            rules = spec.get(direction.lower()) or ()
            chains[name] = tuple(
                text for rule in rules for text in self._compile_rule(policy.namespace, direction, rule)
            )
            self.groups[PodGroup(name, direction=direction)] = isolated
        self.fragment = Ruleset(
            {}, chains, {group.name: _build_set(group, ()) for group in self.groups if group.version}
        )

    def _compile_rule(self, namespace: str, direction: str, rule: Object) -> Iterator[str]:
        key, side = ("to", "daddr") if direction == "Egress" else ("from", "saddr")
        peers = list(self._compile_peers(namespace, side, rule[key])) if rule.get(key) else [(0, "")]
        for version, peer in peers:
            for port in self._compile_ports(version, rule.get("ports") or ()):
                yield " ".join(part for part in (peer, port, "accept") if part)

    def _compile_peers(self, namespace: str, side: str, peers: Iterable[Object]) -> Iterator[tuple[int, str]]:
        """The matches for the peers' addresses, with the IP version."""
        for peer in peers:
            if peer.get("ipBlock"):
                version, cidrs = expand_ip_block(peer["ipBlock"])
                if cidrs and version in self._versions:
                    yield version, f"{KEYWORDS[version]} {side} {{ {', '.join(cidrs)} }}"
                continue
            scope = "" if peer.get("namespaceSelector") is not None else namespace
            digest = _short_hash(scope, msgspec.json.encode(peer, order="deterministic").decode())
            for version in self._versions:
                name = f"pods{version}/{digest}"
                self.groups[PodGroup(name, version)] = parse_peer(namespace, peer)
                yield version, f"{KEYWORDS[version]} {side} @{name}"

    def _compile_ports(self, version: int, policy_ports: Iterable[Any]) -> Iterator[str]:
        """The nftables matches for a policy rule's ports; "" matches all. ``version`` is the IP version, 0 for both."""
        if not policy_ports:
            yield ""
            return
        matches, named = ports.split_policy_ports(policy_ports)
        yield from matches
        for protocol, port in named:
            for ip_version in [version] if version else self._versions:
                yield (
                    f"{KEYWORDS[ip_version]} daddr . meta l4proto . "
                    f"th dport @{self._ensure_named_port_set(ip_version, protocol, port)}"
                )

    def _ensure_named_port_set(self, version: int, protocol: str, port: str) -> str:
        """The name of the nftables set for a named port.

        The set holds each pod's address with that pod's number for the port, because the number differs between pods.
        """
        name = f"port{version}/{protocol.lower()}/{port}"
        self.groups[PodGroup(name, version, (protocol, port))] = select_named_port(protocol, port)
        return name


def _ip_version(address: str) -> int:
    return 6 if ":" in address else 4


def _chain_name(direction: str, namespace: str, name: str) -> str:
    full_name = f"{direction}/{namespace}/{name}"
    return full_name if len(full_name) <= MAX_NAME_LENGTH else f"{full_name[:MAX_NAME_LENGTH]}/{_short_hash(full_name)}"


def _short_hash(*parts: str) -> str:
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:16]
