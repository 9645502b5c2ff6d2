"""Strategic merge patch: a merge patch that merges lists by key, as declared by their type.

Directives: ``$patch`` (delete, replace, merge) in a map or a list element, ``$retainKeys``,
``$deleteFromPrimitiveList/<field>``, ``$setElementOrder/<field>``.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.patch.json_patch import PatchError
from orchestrator.apimachinery.quoting import shorten_quotation
from orchestrator.apimachinery.shapes import OMIT_EMPTY, Shape

DIRECTIVE = "$patch"
RETAIN_KEYS = "$retainKeys"
DELETE_PREFIX = "$deleteFromPrimitiveList/"
ORDER_PREFIX = "$setElementOrder/"
_DIRECTIVES = (DIRECTIVE, RETAIN_KEYS, ORDER_PREFIX, DELETE_PREFIX)
"""Other keys that begin with a dollar sign are data, such as ``$ref`` in a schema."""


def apply(doc: Object, patch: Object, type: Shape) -> Object:
    """The patched document. Changes neither argument. Raises ``PatchError``."""
    return _merge_map(doc, patch, type)


def _merge_map(original: Object, patch: Object, type: Shape | None) -> Object:
    directive = patch.get(DIRECTIVE)
    if directive is not None:
        if directive == "replace":
            replaced: Object = _strip_directives({key: value for key, value in patch.items() if key != DIRECTIVE})
            return replaced
        if directive == "delete":
            return {}
        if directive != "merge":
            raise PatchError(f"unknown patch type: {quote_go_value(directive)} in map: {quote_go_value(patch)}")
    result = _apply_retain_keys(original, patch)
    orders = {key[len(ORDER_PREFIX) :]: value for key, value in patch.items() if key.startswith(ORDER_PREFIX)}
    for key, order in orders.items():
        _validate_element_order(patch.get(key, []), order, _get_field_type(type, key))
    for key, value in patch.items():
        if key in (DIRECTIVE, RETAIN_KEYS) or key.startswith(ORDER_PREFIX):
            continue
        if key.startswith(DELETE_PREFIX):
            _delete_primitives(result, key[len(DELETE_PREFIX) :], value)
        else:
            _merge_field(result, key, value, type, orders.pop(key, None))
    for key, order in orders.items():
        _apply_element_order(result, key, order, type)
    return result


def _validate_element_order(elements: Any, order: Any, type: Shape | None) -> None:
    """Raises ``PatchError`` unless ``order`` has the elements of the patch's list in the same order.

    Kubernetes makes the same check. Without it, elements that repeat a merge key would silently replace each other.
    """
    if not isinstance(order, list) or not isinstance(elements, list):
        raise PatchError("invalid patch format of setElementOrder")
    if not order or not elements or type is None:
        return
    read_key = _make_key_reader(type.merge_key) if type.merge_key else _make_hashable
    remaining = deque(map(read_key, order))
    for item in elements:
        directive = item.get(DIRECTIVE) if isinstance(item, dict) else None
        if directive == "delete":
            continue
        while directive is None and remaining and remaining[0] != read_key(item):
            remaining.popleft()
        if not remaining:
            lists = f"{quote_go_value(elements)}\n doesn't match $setElementOrder list:\n{quote_go_value(order)}"
            raise PatchError(f"The order in patch list:\n{lists}\n")
        if directive is None:
            remaining.popleft()


def _apply_retain_keys(original: Object, patch: Object) -> Object:
    """A copy of ``original``. If the patch has a ``$retainKeys`` directive, the copy has only the listed keys."""
    keep = patch.get(RETAIN_KEYS)
    if keep is None:
        return dict(original)
    if not isinstance(keep, list):
        raise PatchError("invalid patch format of retainKeys")
    keep = set(map(_make_hashable, keep))
    stray = [key for key, value in patch.items() if not key.startswith("$") and value is not None and key not in keep]
    if stray:
        raise PatchError("invalid patch format of retainKeys")
    return {key: value for key, value in original.items() if key in keep}


def _get_field_type(type: Shape | None, key: str) -> Shape | None:
    if type is None:
        return None
    field = type.fields.get(key)
    if field is not None:
        return field.type
    return type.items if type.kind == "map" else None


def _merge_field(result: Object, key: str, value: Any, type: Shape | None, order: list[Any] | None) -> None:
    if value is None:
        result.pop(key, None)
        return
    existing = result.get(key)
    field_type = _get_field_type(type, key)
    if isinstance(existing, dict) and isinstance(value, dict):
        if field_type is not None and "replace" in field_type.strategies:
            result[key] = {name: item for name, item in value.items() if not name.startswith(_DIRECTIVES)}
        else:
            result[key] = _merge_map(existing, value, field_type)
    elif isinstance(value, list) and isinstance(existing, list):
        result[key] = _merge_list(existing, value, field_type, order)
    else:
        result[key] = _strip_directives(value)
        if order is not None and field_type is not None and "merge" in field_type.strategies:
            _apply_element_order(result, key, order, type)


def _merge_list(original: list[Any], patch: list[Any], type: Shape | None, order: list[Any] | None) -> list[Any]:
    if type is None or "merge" not in type.strategies:
        return [item if not isinstance(item, dict) else _strip_directives(item) for item in patch]
    if not any(isinstance(item, dict) for item in (*patch, *original)):
        _require_one_scalar_type(original, patch)
        merged = list({_make_hashable(item): item for item in reversed([*original, *patch])}.values())[::-1]
        return _order_elements(merged, patch if order is None else order, original, _make_hashable)
    key = type.merge_key
    if not key:
        raise PatchError("cannot merge lists of maps without a merge key")
    replaced, rest, patch = _apply_element_directives(original, patch, key)
    if replaced:
        return _order_elements(_strip_directives(patch), order or patch, [], _make_key_reader(key))
    _require_merge_keys(rest, key, type.items)
    merged = _merge_elements(rest, patch, key, type.items)
    if order is None:
        return _order_elements(merged, patch, original, _make_key_reader(key))
    # Kubernetes merges in place, so as many new elements as were deleted count as the end of the stored list.
    return _order_elements(merged, order, merged[: len(original)], _make_key_reader(key))


def _require_one_scalar_type(original: list[Any], patch: list[Any]) -> None:
    if original and len(set(map(type, (*original, *patch)))) > 1:
        raise PatchError(f"list element types are not identical: {quote_go_value([original, patch])}")


def _make_key_reader(key: str) -> Callable[[Any], Any]:
    """Returns a function that reads the merge key of a list element, in a hashable form."""

    def read_key(item: Any) -> Any:
        if not isinstance(item, dict):
            raise PatchError(f"expected a map with the merge key {key}, found {quote_go_value(item)}")
        return _make_hashable(item.get(key))

    return read_key


def _apply_element_directives(original: list[Any], patch: list[Any], key: str) -> tuple[bool, list[Any], list[Any]]:
    """Process ``$patch`` directives in list elements.

    Returns whether to replace the list, the original without deleted elements, and the patch without directives.
    """
    deleted_keys, items, replaced = set(), [], False
    for item in patch:
        if not isinstance(item, dict):
            raise PatchError(f"list element types are not identical: {quote_go_value([original, patch])}")
        directive = item.get(DIRECTIVE)
        if directive is None:
            items.append(item)
        elif directive == "replace":
            replaced = True
        elif directive == "delete":
            deleted_keys.add(_make_hashable(_get_merge_key(item, key)))
        elif directive == "merge":
            raise PatchError("merging not yet supported")
        else:
            raise PatchError(f"unknown patch type: {quote_go_value(directive)} in map: {quote_go_value(item)}")
    read_key = _make_key_reader(key)
    rest = [item for item in original if read_key(item) not in deleted_keys or key not in item]
    return replaced, rest, items


def _get_merge_key(item: Object, key: str) -> Any:
    if key not in item:
        raise PatchError(f"map: {quote_go_value(item)} does not contain declared merge key: {key}")
    return item[key]


def _require_merge_keys(original: list[Any], key: str, type: Shape | None) -> None:
    """Checks that each stored element has its merge key, and raises ``PatchError`` otherwise. A key that Go writes even
    when empty is never missing."""
    field = type.fields.get(key) if type is not None else None
    if field is not None and field.flags & OMIT_EMPTY:
        for item in original:
            _get_merge_key(item, key)


def _merge_elements(original: list[Any], patch: list[Any], key: str, type: Shape | None) -> list[Any]:
    merged = list(original)
    positions = {_make_hashable(item[key]): index for index, item in reversed(list(enumerate(merged))) if key in item}
    for item in patch:
        position = positions.setdefault(_make_hashable(_get_merge_key(item, key)), len(merged))
        if position < len(merged):
            merged[position] = _merge_map(merged[position], item, type)
        else:
            merged.append(_strip_directives(item))
    return merged


def _order_elements(merged: list[Any], order: list[Any], live: list[Any], key_of: Callable[[Any], Any]) -> list[Any]:
    """Sort merged elements: those in ``order`` in that order, the others between them by their position in ``live``."""
    order_keys = [key_of(item) for item in order]
    rank = {key: position for position, key in reversed(list(enumerate(order_keys)))}
    live_positions = {key_of(item): position for position, item in reversed(list(enumerate(live)))}
    ordered = sorted((item for item in merged if key_of(item) in rank), key=lambda item: rank[key_of(item)])
    others = sorted(
        (item for item in merged if key_of(item) not in rank),
        key=lambda item: live_positions.get(key_of(item), len(live_positions)),
    )
    result: list[Any] = []
    other_index = ordered_index = 0
    while other_index < len(others) and ordered_index < len(ordered):
        first, second = (
            live_positions.get(key_of(others[other_index])),
            live_positions.get(key_of(ordered[ordered_index])),
        )
        if first is not None and second is not None and first < second:
            result.append(others[other_index])
            other_index += 1
        else:
            result.append(ordered[ordered_index])
            ordered_index += 1
    return [*result, *others[other_index:], *ordered[ordered_index:]]


def _make_hashable(key: Any) -> Any:
    """A hashable form of a merge key: a list or map becomes text. Such keys are invalid, and are refused later."""
    return format_go_value(key) if isinstance(key, (list, dict)) else key


def _apply_element_order(result: Object, key: str, order: Any, type: Shape | None) -> None:
    """Apply ``$setElementOrder`` to a list that the patch does not change otherwise."""
    existing = result.get(key)
    field_type = _get_field_type(type, key)
    if not isinstance(existing, list) or not isinstance(order, list) or field_type is None:
        return
    merge_key = field_type.merge_key
    if merge_key:
        result[key] = _order_elements(existing, order, existing, _make_key_reader(merge_key))
    else:
        result[key] = _order_elements(existing, order, existing, _make_hashable)


def _delete_primitives(result: Object, key: str, values: Any) -> None:
    if not isinstance(values, list):
        raise PatchError("invalid patch format of primitive list")
    existing = result.get(key)
    if isinstance(existing, list):
        deleted = set(map(_make_hashable, values))
        result[key] = [item for item in existing if _make_hashable(item) not in deleted]


def _strip_directives(value: Any) -> Any:
    """A value of the patch without directives and nulls, for a field that is new or replaced."""
    if isinstance(value, dict):
        if value.get(DIRECTIVE) == "delete":
            return {}
        return {
            key: _strip_directives(item)
            for key, item in value.items()
            if item is not None and not key.startswith(_DIRECTIVES)
        }
    if isinstance(value, list):
        return [_strip_directives(item) for item in value if not (isinstance(item, dict) and DIRECTIVE in item)]
    return value


def quote_go_value(value: Any) -> str:
    """The beginning of a value, for an error message."""
    return shorten_quotation(format_go_value(value))


def format_go_value(value: Any) -> str:
    """Format a value like Go's ``%v``: ``map[a:1 b:[x y]]``."""
    if isinstance(value, dict):
        return f"map[{' '.join(f'{key}:{format_go_value(value[key])}' for key in sorted(value))}]"
    if isinstance(value, list):
        return f"[{' '.join(map(format_go_value, value))}]"
    if value is None:
        return "<nil>"
    return str(value).lower() if isinstance(value, bool) else str(value)
