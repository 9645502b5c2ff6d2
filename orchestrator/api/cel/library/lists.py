"""Functions for lists, sets and maps."""

from collections.abc import Callable
from itertools import pairwise
from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.arithmetic import OPERATORS
from orchestrator.api.cel.library.overloads import Overload, declare_function, declare_method
from orchestrator.api.cel.values import (
    NOTHING,
    Duration,
    Optional,
    Uint,
    are_equal,
    contains,
    count_steps,
    runtime_type,
    to_hashable,
)

MAX_RANGE = 1_000_000
_ORDERED = ("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes")
_ADDED = ("int", "uint", "double", "duration")


def _sum_items(items: list[Any]) -> Any:
    kind = runtime_type(items[0]).kind
    add = next(
        (
            overload.implementation
            for overload in OPERATORS
            if overload.function == "_+_" and overload.parameters[0].kind == kind
        ),
        None,
    )
    if add is None or kind not in _ADDED:
        raise EvaluationError("no such overload: sum(list)")
    total = items[0]
    for item in items[1:]:
        total = add(total, item)
    return total


def _make_sum_function(kind: str) -> Callable[[list[Any]], Any]:
    zero: Any = {"uint": Uint(0), "double": 0.0, "duration": Duration(0)}.get(kind, 0)
    return lambda items: _sum_items(items) if items else zero


def _make_extremum_function(name: str, choose: Callable[[list[Any]], Any]) -> Callable[[list[Any]], Any]:
    def find_extremum(items: list[Any]) -> Any:
        if not items:
            raise EvaluationError(f"{name} called on empty list")
        return choose(items)

    return find_extremum


def _is_sorted(items: list[Any]) -> bool:
    return all(left <= right for left, right in pairwise(items))


def _index_of(items: list[Any], item: Any) -> int:
    return next((index for index, candidate in enumerate(items) if are_equal(candidate, item)), -1)


def _last_index_of(items: list[Any], item: Any) -> int:
    return next((index for index in range(len(items) - 1, -1, -1) if are_equal(items[index], item)), -1)


def _includes_item(value: Any, item: Any) -> bool:
    return contains(value, item) if isinstance(value, list) else are_equal(value, item)


def _slice_list(items: list[Any], start: int, end: int) -> list[Any]:
    call = f"cannot slice({start}, {end})"
    if start < 0 or end < 0:
        raise EvaluationError(f"{call}, negative indexes not supported")
    if start > end:
        raise EvaluationError(f"{call}, start index must be less than or equal to end index")
    if end > len(items):
        raise EvaluationError(f"{call}, list is length {len(items)}")
    return items[start:end]


def _flatten_list(items: list[Any], depth: int = 1) -> list[Any]:
    if depth < 0:
        raise EvaluationError("level must be non-negative")
    flattened: list[Any] = []
    count_steps(len(items))
    for item in items:
        if isinstance(item, list) and depth:
            flattened += _flatten_list(item, depth - 1)
        else:
            flattened.append(item)
    return flattened


def _remove_duplicates(items: list[Any]) -> list[Any]:
    unique: dict[Any, Any] = {}
    for item in items:
        unique.setdefault(to_hashable(item), item)
    return list(unique.values())


def _build_range(count: int) -> list[int]:
    if count < 0:
        raise EvaluationError(f"lists.range: size must be non-negative, got {count}")
    if count > MAX_RANGE:
        raise EvaluationError(f"lists.range: size {count} exceeds maximum allowed ({MAX_RANGE})")
    return list(range(count))


def _sort_by_keys(items: list[Any], keys: list[Any]) -> list[Any]:
    if len({runtime_type(key).kind for key in keys}) > 1:
        raise EvaluationError("list elements must have the same type")
    return [items[index] for index in sorted(range(len(keys)), key=keys.__getitem__)]


def insert_map_entry(mapping: dict[Any, Any], key: Any, value: Any) -> None:
    if key in mapping:
        raise EvaluationError(f"insert failed: key {key} already exists")
    mapping[key] = value


def insert_map_entries(mapping: dict[Any, Any], entries: dict[Any, Any]) -> None:
    for key, value in entries.items():
        insert_map_entry(mapping, key, value)


def _stand_in_for_macro(*values: Any) -> Any:
    """Never called: it stands for ``insert_map_entry`` and ``insert_map_entries`` in the definition of macros."""
    raise AssertionError(values)


def _contains_all(items: list[Any], others: list[Any]) -> bool:
    count_steps(len(items) + len(others))
    present = set(map(to_hashable, items))
    return all(to_hashable(other) in present for other in others)


def _are_sets_equivalent(items: list[Any], others: list[Any]) -> bool:
    return _contains_all(items, others) and _contains_all(others, items)


def _do_sets_intersect(items: list[Any], others: list[Any]) -> bool:
    count_steps(len(items) + len(others))
    return not set(map(to_hashable, others)).isdisjoint(map(to_hashable, items))


def _make_item_getter(index: int) -> Callable[[list[Any]], Optional]:
    return lambda items: Optional(items[index]) if items else NOTHING


def _declare_for_item_types(
    name: str, id: str, kinds: tuple[str, ...], implementation: Callable[..., Any], result: str = ""
) -> list[Overload]:
    """One overload for each item type in ``kinds``, which is inserted into ``id``. The result type is ``result``, or
    the item type if that is ""."""
    return [
        declare_method(name, id.format(kind), f"list({kind}) -> {result or kind}", implementation) for kind in kinds
    ]


LISTS = (
    *_declare_for_item_types("isSorted", "list_{}_is_sorted_bool", _ORDERED, _is_sorted, "bool"),
    *(
        declare_method("sum", f"list_{kind}_sum_{kind}", f"list({kind}) -> {kind}", _make_sum_function(kind))
        for kind in _ADDED
    ),
    *_declare_for_item_types("max", "list_{0}_max_{0}", _ORDERED, _make_extremum_function("max", max)),
    *_declare_for_item_types("min", "list_{0}_min_{0}", _ORDERED, _make_extremum_function("min", min)),
    declare_method("indexOf", "list_a_index_of_int", "list(A) A -> int", _index_of),
    declare_method("lastIndexOf", "list_a_last_index_of_int", "list(A) A -> int", _last_index_of),
    declare_method("includes", "list_includes_dyn_dyn", "dyn dyn -> bool", _includes_item),
    declare_method("slice", "list_slice", "list(A) int int -> list(A)", _slice_list),
    declare_method("flatten", "list_flatten", "list(list(A)) -> list(A)", _flatten_list),
    declare_method("flatten", "list_flatten_int", "list(dyn) int -> list(dyn)", _flatten_list),
    *(declare_method("sort", f"list_{kind}_sort", f"list({kind}) -> list({kind})", sorted) for kind in _ORDERED),
    *(
        declare_method(
            "@sortByAssociatedKeys",
            f"list_{kind}_sortByAssociatedKeys",
            f"list(A) list({kind}) -> list(A)",
            _sort_by_keys,
        )
        for kind in _ORDERED
    ),
    declare_function("lists.range", "lists_range", "int -> list(int)", _build_range),
    declare_method("reverse", "list_reverse", "list(A) -> list(A)", lambda items: items[::-1]),
    declare_method("distinct", "list_distinct", "list(A) -> list(A)", _remove_duplicates),
    declare_method("first", "list_first", "list(A) -> optional(A)", _make_item_getter(0)),
    declare_method("last", "list_last", "list(A) -> optional(A)", _make_item_getter(-1)),
    declare_function("sets.contains", "list_sets_contains_list", "list(A) list(A) -> bool", _contains_all),
    declare_function("sets.equivalent", "list_sets_equivalent_list", "list(A) list(A) -> bool", _are_sets_equivalent),
    declare_function("sets.intersects", "list_sets_intersects_list", "list(A) list(A) -> bool", _do_sets_intersect),
    declare_function("cel.@mapInsert", "@mapInsert_map_key_value", "map(K,V) K V -> map(K,V)", _stand_in_for_macro),
    declare_function("cel.@mapInsert", "@mapInsert_map_map", "map(K,V) map(K,V) -> map(K,V)", _stand_in_for_macro),
    *(
        declare_function("size", f"size_{kind}", f"{parameter} -> int", len)
        for kind, parameter in (("bytes", "bytes"), ("list", "list(A)"), ("map", "map(A,B)"), ("string", "string"))
    ),
    *(
        declare_method("size", f"{kind}_size", f"{parameter} -> int", len)
        for kind, parameter in (("bytes", "bytes"), ("list", "list(A)"), ("map", "map(A,B)"), ("string", "string"))
    ),
)
