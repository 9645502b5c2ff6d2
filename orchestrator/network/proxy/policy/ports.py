"""Converts the ports of a NetworkPolicy rule to nftables match expressions. Pure."""

from collections.abc import Iterable, Sequence

from orchestrator.apimachinery.encoded import Object

ALL_PORTS = (0, 65535)


def split_policy_ports(ports: Iterable[Object]) -> tuple[list[str], list[tuple[str, str]]]:
    """A match for each protocol's ports that are given by number, and the named ports as (protocol, name)."""
    numbers: dict[str, list[tuple[int, int]]] = {}
    named: dict[tuple[str, str], None] = {}
    for port in ports:
        protocol, value = port.get("protocol") or "TCP", port.get("port")
        if isinstance(value, str):
            named[protocol, value] = None
        elif value is None:
            numbers.setdefault(protocol, []).append(ALL_PORTS)
        else:
            numbers.setdefault(protocol, []).append((value, port.get("endPort") or value))
    # One set of ``meta l4proto . th dport`` cannot hold ranges: recent kernels refuse what nft 1.0.6 generates for it.
    matches = [
        f"{protocol.lower()} dport {{ {', '.join(_format_range(*ends) for ends in merge_port_ranges(ranges))} }}"
        for protocol, ranges in numbers.items()
    ]
    return matches, list(named)


def merge_port_ranges(ranges: Sequence[tuple[int, int]]) -> list[tuple[int, int]]:
    """Merge overlapping and adjacent port ranges, because an nftables set allows no overlaps."""
    merged: list[tuple[int, int]] = []
    for first, last in sorted(ranges):
        if merged and first <= merged[-1][1] + 1:
            merged[-1] = (merged[-1][0], max(merged[-1][1], last))
        else:
            merged.append((first, last))
    return merged


def _format_range(first: int, last: int) -> str:
    return str(first) if first == last else f"{first}-{last}"
