"""The syntax tree of an expression.

``at`` is the position of a node's token in the source text; ``type`` is set by the checker.
"""

from typing import Any

import msgspec

from orchestrator.api.cel.types import ERROR, Type


class Literal(msgspec.Struct, eq=False):
    at: int
    value: Any
    type: Type = ERROR


class Name(msgspec.Struct, eq=False):
    """A variable, or the name of a type."""

    at: int
    name: str
    type: Type = ERROR


class Select(msgspec.Struct, eq=False):
    """A field selection: ``operand.field``, or ``has(operand.field)`` if ``is_presence_test`` is true. ``variable`` is
    set if the whole dotted name refers to a variable or a type."""

    at: int
    operand: Node
    field: str
    is_presence_test: bool = False
    type: Type = ERROR
    variable: str = ""


class Call(msgspec.Struct, eq=False):
    """An operator or a function. ``overloads`` are the ones that the types of the arguments allow."""

    at: int
    function: str
    target: Node | None
    arguments: list[Node]
    type: Type = ERROR
    overloads: tuple[Any, ...] = ()


class ListLiteral(msgspec.Struct, eq=False):
    """A list literal, ``[...]``. ``optional`` has the positions of the items with a ``?``."""

    at: int
    items: list[Node]
    optional: frozenset[int] = frozenset()
    type: Type = ERROR


class MapEntry(msgspec.Struct, eq=False):
    at: int
    key: Node
    value: Node
    optional: bool = False


class MapLiteral(msgspec.Struct, eq=False):
    """A map literal, ``{...}``."""

    at: int
    entries: list[MapEntry]
    type: Type = ERROR


class StructField(msgspec.Struct, eq=False):
    at: int
    name: str
    value: Node
    optional: bool = False


class StructLiteral(msgspec.Struct, eq=False):
    """An object literal, ``Name{...}``."""

    at: int
    name: str
    fields: list[StructField]
    type: Type = ERROR


class Comprehension(msgspec.Struct, eq=False):
    """A macro that goes through a list or a map, in the form that the language defines it by: for each item, while
    ``condition`` holds, ``accumulator`` becomes ``step``. ``macro`` and ``body`` are what was written.

    The macro ``bind`` has no items; it gives ``start`` a name within ``result``.
    """

    at: int
    macro: str
    range: Node
    variable: str
    second_variable: str
    """The name of the second variable of a macro, which holds the values while ``variable`` holds the keys or indices;
    "" if the macro has one variable."""
    accumulator: str
    start: Node
    condition: Node
    step: Node
    result: Node
    body: tuple[Node, ...] = ()
    """The filter, if there is one, and the expression for each item."""
    type: Type = ERROR


Node = Literal | Name | Select | Call | ListLiteral | MapLiteral | StructLiteral | Comprehension


def format_dotted_name(node: Node) -> str:
    """The node as a dotted name such as ``a.b.c``; "" for every other node."""
    parts: list[str] = []
    while isinstance(node, Select) and not node.is_presence_test:
        parts.append(node.field)
        node = node.operand
    return ".".join([node.name, *reversed(parts)]) if isinstance(node, Name) else ""
