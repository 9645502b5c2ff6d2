"""Functions for lists, sets and maps."""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise
from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.arithmetic import OPERATORS
from orchestrator.api.cel.library.declaring import Overload, function, method
from orchestrator.api.cel.values import NOTHING, Duration, Optional, contains, equal, hashable, runtime_type, spend

MAX_RANGE = 1_000_000
_ORDERED = ("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes")
_ADDED = ("int", "uint", "double", "duration")


def _total(items: list[Any]) -> Any:
    kind = runtime_type(items[0]).kind
    add = next((each.work for each in OPERATORS if each.function == "_+_" and each.parameters[0].kind == kind), None)
    if add is None or kind not in _ADDED:
        raise EvaluationError("no such overload: sum(list)")
    total = items[0]
    for item in items[1:]:
        total = add(total, item)
    return total


def _empty_total(kind: str) -> Callable[[list[Any]], Any]:
    zero: Any = {"double": 0.0, "duration": Duration(0)}.get(kind, 0)
    return lambda items: _total(items) if items else zero


def _extreme(name: str, choose: Callable[[list[Any]], Any]) -> Callable[[list[Any]], Any]:
    def found(items: list[Any]) -> Any:
        if not items:
            raise EvaluationError(f"{name} called on empty list")
        return choose(items)

    return found


def _is_sorted(items: list[Any]) -> bool:
    return all(left <= right for left, right in pairwise(items))


def _index_of(items: list[Any], item: Any) -> int:
    return next((place for place, each in enumerate(items) if equal(each, item)), -1)


def _last_index_of(items: list[Any], item: Any) -> int:
    return next((place for place in range(len(items) - 1, -1, -1) if equal(items[place], item)), -1)


def _includes(value: Any, item: Any) -> bool:
    return contains(value, item) if isinstance(value, list) else equal(value, item)


def _slice(items: list[Any], start: int, end: int) -> list[Any]:
    call = f"cannot slice({start}, {end})"
    if start < 0 or end < 0:
        raise EvaluationError(f"{call}, negative indexes not supported")
    if start > end:
        raise EvaluationError(f"{call}, start index must be less than or equal to end index")
    if end > len(items):
        raise EvaluationError(f"{call}, list is length {len(items)}")
    return items[start:end]


def _flatten(items: list[Any], depth: int = 1) -> list[Any]:
    if depth < 0:
        raise EvaluationError("level must be non-negative")
    made: list[Any] = []
    spend(len(items))
    for item in items:
        if isinstance(item, list) and depth:
            made += _flatten(item, depth - 1)
        else:
            made.append(item)
    return made


def _distinct(items: list[Any]) -> list[Any]:
    found: dict[Any, Any] = {}
    for item in items:
        found.setdefault(hashable(item), item)
    return list(found.values())


def _range(count: int) -> list[int]:
    if count < 0:
        raise EvaluationError(f"lists.range: size must be non-negative, got {count}")
    if count > MAX_RANGE:
        raise EvaluationError(f"lists.range: size {count} exceeds maximum allowed ({MAX_RANGE})")
    return list(range(count))


def _sorted_by(items: list[Any], keys: list[Any]) -> list[Any]:
    if len({runtime_type(key).kind for key in keys}) > 1:
        raise EvaluationError("list elements must have the same type")
    return [items[place] for place in sorted(range(len(keys)), key=keys.__getitem__)]


def insert(made: dict[Any, Any], key: Any, value: Any) -> None:
    if key in made:
        raise EvaluationError(f"insert failed: key {key} already exists")
    made[key] = value


def unite(made: dict[Any, Any], more: dict[Any, Any]) -> None:
    for key, value in more.items():
        insert(made, key, value)


def _macro(*values: Any) -> Any:
    """Never called: it stands for ``insert`` and ``unite`` in the definition of macros."""
    raise AssertionError(values)


def _contains_all(items: list[Any], others: list[Any]) -> bool:
    spend(len(items) + len(others))
    known = set(map(hashable, items))
    return all(hashable(each) in known for each in others)


def _equivalent(items: list[Any], others: list[Any]) -> bool:
    return _contains_all(items, others) and _contains_all(others, items)


def _intersects(items: list[Any], others: list[Any]) -> bool:
    spend(len(items) + len(others))
    return not set(map(hashable, others)).isdisjoint(map(hashable, items))


def _end(place: int) -> Callable[[list[Any]], Optional]:
    return lambda items: Optional(items[place]) if items else NOTHING


def _of_kinds(name: str, id: str, kinds: tuple[str, ...], work: Callable[..., Any], result: str = "") -> list[Overload]:
    """One overload for each item type in ``kinds``, which is inserted into ``id``. The result type is ``result``, or
    the item type if that is ""."""
    return [method(name, id.format(kind), f"list({kind}) -> {result or kind}", work) for kind in kinds]


LISTS = (
    *_of_kinds("isSorted", "list_{}_is_sorted_bool", _ORDERED, _is_sorted, "bool"),
    *(method("sum", f"list_{kind}_sum_{kind}", f"list({kind}) -> {kind}", _empty_total(kind)) for kind in _ADDED),
    *_of_kinds("max", "list_{0}_max_{0}", _ORDERED, _extreme("max", max)),
    *_of_kinds("min", "list_{0}_min_{0}", _ORDERED, _extreme("min", min)),
    method("indexOf", "list_a_index_of_int", "list(A) A -> int", _index_of),
    method("lastIndexOf", "list_a_last_index_of_int", "list(A) A -> int", _last_index_of),
    method("includes", "list_includes_dyn_dyn", "dyn dyn -> bool", _includes),
    method("slice", "list_slice", "list(A) int int -> list(A)", _slice),
    method("flatten", "list_flatten", "list(list(A)) -> list(A)", _flatten),
    method("flatten", "list_flatten_int", "list(dyn) int -> list(dyn)", _flatten),
    *(method("sort", f"list_{kind}_sort", f"list({kind}) -> list({kind})", sorted) for kind in _ORDERED),
    *(
        method(
            "@sortByAssociatedKeys",
            f"list_{kind}_sortByAssociatedKeys",
            f"list(A) list({kind}) -> list(A)",
            _sorted_by,
        )
        for kind in _ORDERED
    ),
    function("lists.range", "lists_range", "int -> list(int)", _range),
    method("reverse", "list_reverse", "list(A) -> list(A)", lambda items: items[::-1]),
    method("distinct", "list_distinct", "list(A) -> list(A)", _distinct),
    method("first", "list_first", "list(A) -> optional(A)", _end(0)),
    method("last", "list_last", "list(A) -> optional(A)", _end(-1)),
    function("sets.contains", "list_sets_contains_list", "list(A) list(A) -> bool", _contains_all),
    function("sets.equivalent", "list_sets_equivalent_list", "list(A) list(A) -> bool", _equivalent),
    function("sets.intersects", "list_sets_intersects_list", "list(A) list(A) -> bool", _intersects),
    function("cel.@mapInsert", "@mapInsert_map_key_value", "map(K,V) K V -> map(K,V)", _macro),
    function("cel.@mapInsert", "@mapInsert_map_map", "map(K,V) map(K,V) -> map(K,V)", _macro),
    *(
        function("size", f"size_{kind}", f"{given} -> int", len)
        for kind, given in (("bytes", "bytes"), ("list", "list(A)"), ("map", "map(A,B)"), ("string", "string"))
    ),
    *(
        method("size", f"{kind}_size", f"{given} -> int", len)
        for kind, given in (("bytes", "bytes"), ("list", "list(A)"), ("map", "map(A,B)"), ("string", "string"))
    ),
)
