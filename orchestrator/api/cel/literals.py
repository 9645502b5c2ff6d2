"""Checks what the types do not show: the texts of literals, and that the items of a literal have one type."""

from collections.abc import Callable, Iterator

from orchestrator.api.cel.diagnostics import Diagnostic
from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.formatting import ACCEPTED, describe_clause_mismatch, parse_clauses
from orchestrator.api.cel.library.patterns import compile_regex
from orchestrator.api.cel.library.times import parse_duration, parse_timestamp
from orchestrator.api.cel.tree import Call, ListLiteral, Literal, MapLiteral, Node
from orchestrator.api.cel.types import Type, unwrap_optional_type

_PARSERS: dict[str, Callable[[str], object]] = {
    "duration": parse_duration,
    "timestamp": parse_timestamp,
    "matches": compile_regex,
}


def check_constant_arguments(call: Call) -> Iterator[Diagnostic]:
    """Yields the errors in a call's constant arguments, such as a literal that the function cannot parse."""
    parse = _PARSERS.get(call.function)
    first = call.arguments[0] if call.arguments else None
    if parse is not None and isinstance(first, Literal):
        try:
            parse(first.value) if isinstance(first.value, str) else call.overloads[0].implementation(first.value)
        except ValueError, EvaluationError:
            yield Diagnostic(first.at, f"invalid {call.function} argument")
    elif call.function == "format" and isinstance(call.target, Literal) and isinstance(first, ListLiteral):
        yield from _check_format_arguments(call, call.target, first)


def _check_format_arguments(call: Call, text: Literal, values: ListLiteral) -> Iterator[Diagnostic]:
    try:
        format_clauses = parse_clauses(text.value)
    except EvaluationError as error:
        yield Diagnostic(call.at, str(error))
        return
    if len(format_clauses) > len(values.items):
        yield Diagnostic(call.at, f"index {len(values.items)} out of range")
        return
    for (_, conversion), value in zip(format_clauses, values.items, strict=False):
        if value.type.kind != "dyn" and value.type.kind not in ACCEPTED[conversion]:
            yield Diagnostic(value.at, describe_clause_mismatch(conversion, value.type))
            return
    if len(format_clauses) < len(values.items):
        counts = f"(expected {len(format_clauses)}, got {len(values.items)})"
        yield Diagnostic(call.at, f"too many arguments supplied to string.format {counts}")


def check_homogeneous_literal(literal: ListLiteral | MapLiteral) -> Iterator[Diagnostic]:
    """Yields errors for the items of a list or map literal whose type differs from that of the first item."""
    if isinstance(literal, ListLiteral):
        types = [
            unwrap_optional_type(element.type) if index in literal.optional else element.type
            for index, element in enumerate(literal.items)
        ]
        yield from _check_same_type(literal.items, types, once=True)
        return
    yield from _check_same_type([entry.key for entry in literal.entries], [entry.key.type for entry in literal.entries])
    values = [
        unwrap_optional_type(entry.value.type) if entry.optional else entry.value.type for entry in literal.entries
    ]
    yield from _check_same_type([entry.value for entry in literal.entries], values)


def _check_same_type(nodes: list[Node], types: list[Type], *, once: bool = False) -> Iterator[Diagnostic]:
    for node, type in zip(nodes, types, strict=True):
        if type != types[0]:
            yield Diagnostic(node.at, f"expected type '{types[0]}' but found '{type}'")
            if once:
                return
