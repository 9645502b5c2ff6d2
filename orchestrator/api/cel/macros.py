"""Expands macros. Each generated node gets the position of the call's bracket, which error messages point to."""

from collections.abc import Callable

from orchestrator.api.cel.tree import Call, Comprehension, ListLiteral, Literal, MapLiteral, Name, Node, Select

RESULT = "@result"
"""The accumulator's name, which no expression can contain."""
UNUSED = "#unused"


class MacroError(ValueError):
    """An argument that the macro cannot take."""

    def __init__(self, node: Node, message: str) -> None:
        super().__init__(message)
        self.at = node.at


Macro = Callable[[int, "Node | None", "list[Node]"], Node]


def _require_variable_name(node: Node, message: str = "argument must be a simple name") -> str:
    if not isinstance(node, Name):
        raise MacroError(node, message)
    if node.name == "__result__":
        raise MacroError(node, "iteration variable overwrites accumulator variable")
    return node.name


def _require_variable_names(arguments: list[Node], message: str) -> tuple[str, str]:
    """The names of a macro's one or two variables. ``message`` is the error if a sole variable is not a name."""
    if len(arguments) == 1:
        return _require_variable_name(arguments[0], message), ""
    first, second = _require_variable_name(arguments[0]), _require_variable_name(arguments[1])
    if first == second:
        raise MacroError(arguments[1], f"duplicate variable name: {first}")
    return first, second


def _expand_has(at: int, target: Node | None, arguments: list[Node]) -> Node:
    argument = arguments[0]
    if not isinstance(argument, Select) or argument.is_presence_test:
        raise MacroError(argument, "invalid argument to has() macro")
    return Select(at, argument.operand, argument.field, is_presence_test=True)


def _expand_all(at: int, target: Node | None, arguments: list[Node]) -> Node:
    assert target is not None
    *names, body = arguments
    first, second = _require_variable_names(names, "argument must be a simple name")
    result = Name(at, RESULT)
    condition = Call(at, "@not_strictly_false", None, [result])
    step = Call(at, "_&&_", None, [result, body])
    return Comprehension(at, "all", target, first, second, RESULT, Literal(at, True), condition, step, result, (body,))


def _expand_exists(at: int, target: Node | None, arguments: list[Node]) -> Node:
    assert target is not None
    *names, body = arguments
    first, second = _require_variable_names(names, "argument must be a simple name")
    result = Name(at, RESULT)
    condition = Call(at, "@not_strictly_false", None, [Call(at, "!_", None, [result])])
    step = Call(at, "_||_", None, [result, body])
    return Comprehension(
        at, "exists", target, first, second, RESULT, Literal(at, False), condition, step, result, (body,)
    )


def _expand_exists_one(at: int, target: Node | None, arguments: list[Node]) -> Node:
    assert target is not None
    *names, body = arguments
    first, second = _require_variable_names(names, "argument must be a simple name")
    result = Name(at, RESULT)
    incremented = Call(at, "_+_", None, [result, Literal(at, 1)])
    step = Call(at, "_?_:_", None, [body, incremented, result])
    end = Call(at, "_==_", None, [result, Literal(at, 1)])
    return Comprehension(
        at, "exists_one", target, first, second, RESULT, Literal(at, 0), Literal(at, True), step, end, (body,)
    )


def _build_transform(
    at: int, macro: str, target: Node | None, names: tuple[str, str], body: list[Node], start: Node
) -> Node:
    """A macro that makes a list or a map. ``body`` has the filter, if there is one, and what each item gives."""
    assert target is not None
    result = Name(at, RESULT)
    if macro == "map":
        step: Node = Call(at, "_+_", None, [result, ListLiteral(at, [body[-1]])])
    else:
        key: list[Node] = [Name(at, names[0])] if macro == "transformMap" else []
        step = Call(at, "cel.@mapInsert", None, [result, *key, body[-1]])
    if len(body) == 2:
        step = Call(at, "_?_:_", None, [body[0], step, result])
    return Comprehension(at, macro, target, *names, RESULT, start, Literal(at, True), step, result, tuple(body))


def _expand_map(at: int, target: Node | None, arguments: list[Node]) -> Node:
    names = _require_variable_names(arguments[:1], "argument is not an identifier")
    return _build_transform(at, "map", target, names, arguments[1:], ListLiteral(at, []))


def _expand_filter(at: int, target: Node | None, arguments: list[Node]) -> Node:
    names = _require_variable_names(arguments[:1], "argument is not an identifier")
    return _build_transform(at, "map", target, names, [arguments[1], arguments[0]], ListLiteral(at, []))


def _expand_transform_list(at: int, target: Node | None, arguments: list[Node]) -> Node:
    return _build_transform(
        at, "map", target, _require_variable_names(arguments[:2], ""), arguments[2:], ListLiteral(at, [])
    )


def _expand_transform_map(at: int, target: Node | None, arguments: list[Node]) -> Node:
    return _build_transform(
        at, "transformMap", target, _require_variable_names(arguments[:2], ""), arguments[2:], MapLiteral(at, [])
    )


def _expand_transform_map_entry(at: int, target: Node | None, arguments: list[Node]) -> Node:
    return _build_transform(
        at, "transformMapEntry", target, _require_variable_names(arguments[:2], ""), arguments[2:], MapLiteral(at, [])
    )


def _build_binding(at: int, name: str, value: Node, result: Node) -> Node:
    return Comprehension(
        at, "bind", ListLiteral(at, []), UNUSED, "", name, value, Literal(at, False), Name(at, name), result
    )


def expand_bind(at: int, target: Node | None, arguments: list[Node]) -> Node:
    """Expands ``cel.bind(name, value, result)``, which only some environments have."""
    return _build_binding(
        at, _require_variable_name(arguments[0], "cel.bind() variable names must be simple identifiers"), *arguments[1:]
    )


def _make_optional_map_macro(flat: bool) -> Macro:
    function = "optFlatMap" if flat else "optMap"

    def expand(at: int, target: Node | None, arguments: list[Node]) -> Node:
        assert target is not None
        name = _require_variable_name(arguments[0], f"{function}() variable name must be a simple identifier")
        value = _build_binding(at, name, Call(at, "value", target, []), arguments[1])
        if not flat:
            value = Call(at, "optional.of", None, [value])
        return Call(at, "_?_:_", None, [Call(at, "hasValue", target, []), value, Call(at, "optional.none", None, [])])

    return expand


def _expand_sort_by(at: int, target: Node | None, arguments: list[Node]) -> Node:
    assert target is not None
    if isinstance(target, (Literal, MapLiteral)):
        allowed = "a list, identifier, comprehension, call or select expression"
        raise MacroError(target, f"sortBy can only be applied to {allowed}")
    name = "@__sortBy_input__"
    keys = _expand_map(at, Name(at, name), arguments)
    return _build_binding(at, name, target, Call(at, "@sortByAssociatedKeys", Name(at, name), [keys]))


MACROS: dict[tuple[str, int, bool], Macro] = {
    ("has", 1, False): _expand_has,
    **{("all", count, True): _expand_all for count in (2, 3)},
    **{("exists", count, True): _expand_exists for count in (2, 3)},
    **{(name, count, True): _expand_exists_one for name in ("exists_one", "existsOne") for count in (2, 3)},
    **{("map", count, True): _expand_map for count in (2, 3)},
    ("filter", 2, True): _expand_filter,
    **{("transformList", count, True): _expand_transform_list for count in (3, 4)},
    **{("transformMap", count, True): _expand_transform_map for count in (3, 4)},
    **{("transformMapEntry", count, True): _expand_transform_map_entry for count in (3, 4)},
    ("optMap", 2, True): _make_optional_map_macro(flat=False),
    ("optFlatMap", 2, True): _make_optional_map_macro(flat=True),
    ("sortBy", 2, True): _expand_sort_by,
}
"""The macros by name, number of arguments, and whether they are called as a method."""
