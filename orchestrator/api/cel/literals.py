"""Checks what the types do not show: the texts of literals, and that the items of a literal have one type."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.faults import Fault
from orchestrator.api.cel.library.formatting import ACCEPTED, clauses, refusal
from orchestrator.api.cel.library.patterns import compiled
from orchestrator.api.cel.library.times import parse_duration, parse_timestamp
from orchestrator.api.cel.tree import Call, Listing, Literal, Mapping, Node
from orchestrator.api.cel.types import Type, unwrapped

_PARSERS: dict[str, Callable[[str], object]] = {
    "duration": parse_duration,
    "timestamp": parse_timestamp,
    "matches": compiled,
}


def call_faults(call: Call) -> Iterator[Fault]:
    """Yields the errors in a call's constant arguments, such as a literal that the function cannot parse."""
    parse = _PARSERS.get(call.function)
    first = call.arguments[0] if call.arguments else None
    if parse is not None and isinstance(first, Literal):
        try:
            parse(first.value) if isinstance(first.value, str) else call.overloads[0].work(first.value)
        except (ValueError, EvaluationError):
            yield Fault(first.at, f"invalid {call.function} argument")
    elif call.function == "format" and isinstance(call.target, Literal) and isinstance(first, Listing):
        yield from _format_faults(call, call.target, first)


def _format_faults(call: Call, text: Literal, values: Listing) -> Iterator[Fault]:
    try:
        found = clauses(text.value)
    except EvaluationError as error:
        yield Fault(call.at, str(error))
        return
    if len(found) > len(values.items):
        yield Fault(call.at, f"index {len(values.items)} out of range")
        return
    for (_, letter), value in zip(found, values.items, strict=False):
        if value.type.kind != "dyn" and value.type.kind not in ACCEPTED[letter]:
            yield Fault(value.at, refusal(letter, value.type))
            return
    if len(found) < len(values.items):
        counts = f"(expected {len(found)}, got {len(values.items)})"
        yield Fault(call.at, f"too many arguments supplied to string.format {counts}")


def mixture_faults(literal: Listing | Mapping) -> Iterator[Fault]:
    """Yields errors for the items of a list or map literal whose type differs from that of the first item."""
    if isinstance(literal, Listing):
        types = [
            unwrapped(each.type) if place in literal.optional else each.type for place, each in enumerate(literal.items)
        ]
        yield from _mixed(literal.items, types, once=True)
        return
    yield from _mixed([each.key for each in literal.entries], [each.key.type for each in literal.entries])
    values = [unwrapped(each.value.type) if each.optional else each.value.type for each in literal.entries]
    yield from _mixed([each.value for each in literal.entries], values)


def _mixed(nodes: list[Node], types: list[Type], *, once: bool = False) -> Iterator[Fault]:
    for node, type in zip(nodes, types, strict=True):
        if type != types[0]:
            yield Fault(node.at, f"expected type '{types[0]}' but found '{type}'")
            if once:
                return
