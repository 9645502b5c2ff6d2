"""Expands macros. Each generated node gets the position of the call's bracket, which error messages point to."""

from __future__ import annotations

from collections.abc import Callable

from orchestrator.api.cel.tree import Call, Fold, Listing, Literal, Mapping, Name, Node, Select

RESULT = "@result"
"""The accumulator's name, which no expression can contain."""
UNUSED = "#unused"


class MacroError(ValueError):
    """An argument that the macro cannot take."""

    def __init__(self, node: Node, message: str) -> None:
        super().__init__(message)
        self.at = node.at


Macro = Callable[[int, "Node | None", "list[Node]"], Node]


def _name(node: Node, message: str = "argument must be a simple name") -> str:
    if not isinstance(node, Name):
        raise MacroError(node, message)
    if node.name == "__result__":
        raise MacroError(node, "iteration variable overwrites accumulator variable")
    return node.name


def _names(arguments: list[Node], message: str) -> tuple[str, str]:
    """The names of a macro's one or two variables. ``message`` is the error if a sole variable is not a name."""
    if len(arguments) == 1:
        return _name(arguments[0], message), ""
    first, second = _name(arguments[0]), _name(arguments[1])
    if first == second:
        raise MacroError(arguments[1], f"duplicate variable name: {first}")
    return first, second


def _has(at: int, target: Node | None, arguments: list[Node]) -> Node:
    found = arguments[0]
    if not isinstance(found, Select) or found.tests:
        raise MacroError(found, "invalid argument to has() macro")
    return Select(at, found.operand, found.field, tests=True)


def _every(at: int, target: Node | None, arguments: list[Node]) -> Node:
    assert target is not None
    *names, body = arguments
    first, second = _names(names, "argument must be a simple name")
    result = Name(at, RESULT)
    condition = Call(at, "@not_strictly_false", None, [result])
    step = Call(at, "_&&_", None, [result, body])
    return Fold(at, "all", target, first, second, RESULT, Literal(at, True), condition, step, result, (body,))


def _some(at: int, target: Node | None, arguments: list[Node]) -> Node:
    assert target is not None
    *names, body = arguments
    first, second = _names(names, "argument must be a simple name")
    result = Name(at, RESULT)
    condition = Call(at, "@not_strictly_false", None, [Call(at, "!_", None, [result])])
    step = Call(at, "_||_", None, [result, body])
    return Fold(at, "exists", target, first, second, RESULT, Literal(at, False), condition, step, result, (body,))


def _one(at: int, target: Node | None, arguments: list[Node]) -> Node:
    assert target is not None
    *names, body = arguments
    first, second = _names(names, "argument must be a simple name")
    result = Name(at, RESULT)
    more = Call(at, "_+_", None, [result, Literal(at, 1)])
    step = Call(at, "_?_:_", None, [body, more, result])
    end = Call(at, "_==_", None, [result, Literal(at, 1)])
    return Fold(at, "exists_one", target, first, second, RESULT, Literal(at, 0), Literal(at, True), step, end, (body,))


def _made(at: int, macro: str, target: Node | None, names: tuple[str, str], body: list[Node], start: Node) -> Node:
    """A macro that makes a list or a map. ``body`` has the filter, if there is one, and what each item gives."""
    assert target is not None
    result = Name(at, RESULT)
    if macro == "map":
        step: Node = Call(at, "_+_", None, [result, Listing(at, [body[-1]])])
    else:
        key: list[Node] = [Name(at, names[0])] if macro == "transformMap" else []
        step = Call(at, "cel.@mapInsert", None, [result, *key, body[-1]])
    if len(body) == 2:
        step = Call(at, "_?_:_", None, [body[0], step, result])
    return Fold(at, macro, target, *names, RESULT, start, Literal(at, True), step, result, tuple(body))


def _map(at: int, target: Node | None, arguments: list[Node]) -> Node:
    names = _names(arguments[:1], "argument is not an identifier")
    return _made(at, "map", target, names, arguments[1:], Listing(at, []))


def _filter(at: int, target: Node | None, arguments: list[Node]) -> Node:
    names = _names(arguments[:1], "argument is not an identifier")
    return _made(at, "map", target, names, [arguments[1], arguments[0]], Listing(at, []))


def _transform_list(at: int, target: Node | None, arguments: list[Node]) -> Node:
    return _made(at, "map", target, _names(arguments[:2], ""), arguments[2:], Listing(at, []))


def _transform_map(at: int, target: Node | None, arguments: list[Node]) -> Node:
    return _made(at, "transformMap", target, _names(arguments[:2], ""), arguments[2:], Mapping(at, []))


def _transform_entry(at: int, target: Node | None, arguments: list[Node]) -> Node:
    return _made(at, "transformMapEntry", target, _names(arguments[:2], ""), arguments[2:], Mapping(at, []))


def _bind(at: int, name: str, value: Node, result: Node) -> Node:
    return Fold(at, "bind", Listing(at, []), UNUSED, "", name, value, Literal(at, False), Name(at, name), result)


def bind_macro(at: int, target: Node | None, arguments: list[Node]) -> Node:
    """``cel.bind(name, value, result)``, which only some environments have."""
    return _bind(at, _name(arguments[0], "cel.bind() variable names must be simple identifiers"), *arguments[1:])


def _optional_map(flat: bool) -> Macro:
    function = "optFlatMap" if flat else "optMap"

    def macro(at: int, target: Node | None, arguments: list[Node]) -> Node:
        assert target is not None
        name = _name(arguments[0], f"{function}() variable name must be a simple identifier")
        value = _bind(at, name, Call(at, "value", target, []), arguments[1])
        if not flat:
            value = Call(at, "optional.of", None, [value])
        return Call(at, "_?_:_", None, [Call(at, "hasValue", target, []), value, Call(at, "optional.none", None, [])])

    return macro


def _sort_by(at: int, target: Node | None, arguments: list[Node]) -> Node:
    assert target is not None
    if isinstance(target, (Literal, Mapping)):
        what = "a list, identifier, comprehension, call or select expression"
        raise MacroError(target, f"sortBy can only be applied to {what}")
    name = "@__sortBy_input__"
    keys = _map(at, Name(at, name), arguments)
    return _bind(at, name, target, Call(at, "@sortByAssociatedKeys", Name(at, name), [keys]))


MACROS: dict[tuple[str, int, bool], Macro] = {
    ("has", 1, False): _has,
    **{("all", count, True): _every for count in (2, 3)},
    **{("exists", count, True): _some for count in (2, 3)},
    **{(name, count, True): _one for name in ("exists_one", "existsOne") for count in (2, 3)},
    **{("map", count, True): _map for count in (2, 3)},
    ("filter", 2, True): _filter,
    **{("transformList", count, True): _transform_list for count in (3, 4)},
    **{("transformMap", count, True): _transform_map for count in (3, 4)},
    **{("transformMapEntry", count, True): _transform_entry for count in (3, 4)},
    ("optMap", 2, True): _optional_map(flat=False),
    ("optFlatMap", 2, True): _optional_map(flat=True),
    ("sortBy", 2, True): _sort_by,
}
"""The macros by name, number of arguments, and whether they are called as a method."""
