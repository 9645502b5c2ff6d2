"""Evaluates the text of nftables rules for one packet, as far as Podium's rule sets use the language."""

import ipaddress
from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache

from orchestrator.network.proxy.nftables.ruleset import Ruleset


@dataclass(frozen=True)
class Packet:
    """The first packet of a connection."""

    source: str
    target: str
    protocol: str
    port: int
    is_translated: bool = False

    def value(self, field: str) -> str:
        family, _, name = field.partition(" ")
        address = {"saddr": self.source, "daddr": self.target}.get(name, "")
        if address:
            return address if (family == "ip6") == (":" in address) else ""
        if family in ("tcp", "udp", "sctp") and name == "dport":
            return str(self.port) if family == self.protocol else ""
        return {"meta l4proto": self.protocol, "th dport": str(self.port), "icmpv6 type": ""}[field]


def accepts(rules: Ruleset, packet: Packet) -> bool:
    """Whether the base chains, in the order of their priorities, let the packet pass."""
    ordered = sorted(rules.hooks, key=lambda name: rules.hooks[name].priority)
    return all(_evaluate_chain(rules, name, packet) != "drop" for name in ordered)


def _evaluate_chain(rules: Ruleset, name: str, packet: Packet) -> str:
    for rule in rules.chains[name]:
        verdict = _evaluate_rule(rules, rule, packet)
        if verdict.startswith("jump "):
            verdict = _evaluate_chain(rules, verdict.removeprefix("jump "), packet)
        if verdict:
            return verdict
    return ""


def _evaluate_rule(rules: Ruleset, text: str, packet: Packet) -> str:
    """The verdict, or "" if the rule does not match."""
    remaining = text.removeprefix("ct status dnat ")
    if remaining != text and not packet.is_translated:
        return ""
    while True:
        if remaining in ("accept", "drop") or remaining.startswith("jump "):
            return remaining
        field, _, remaining = _split_condition(remaining)
        if field == "ct state":
            return ""  # The first packet of a connection is in no established one.
        values = [packet.value(part) for part in field.split(" . ")]
        if remaining.startswith("vmap @"):
            return rules.lookups[remaining.removeprefix("vmap @")].elements.get(values[0], "") if values[0] else ""
        if remaining.startswith("@"):
            name, _, remaining = remaining[1:].partition(" ")
            elements: Iterable[str] = rules.lookups[name].elements
        else:
            inside, _, remaining = remaining.removeprefix("{ ").partition(" } ")
            elements = inside.split(", ")
        if not any(_element_matches(element, values) for element in elements):
            return ""


def _split_condition(text: str) -> tuple[str, str, str]:
    """Split before the first of ``@``, ``{``, ``vmap`` and a connection's state."""
    if text.startswith("ct state "):
        return "ct state", " ", text.removeprefix("ct state ")
    position = min(text.index(separator) for separator in (" vmap", " @", " {") if separator in text)
    return text[:position], " ", text[position + 1 :]


def _element_matches(element: str, values: list[str]) -> bool:
    parts = element.split(" . ")
    assert len(parts) == len(values), element
    return all(map(_part_matches, parts, values, strict=True))


@lru_cache(65536)
def _part_matches(part: str, value: str) -> bool:
    if not value:
        return False
    if "/" in part:
        return ipaddress.ip_address(value) in ipaddress.ip_network(part)
    if "-" in part:
        first, last = map(int, part.split("-"))
        return first <= int(value) <= last
    return part == value
