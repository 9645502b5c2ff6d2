"""Set operations on field sets in the ``fieldsV1`` format (structured-merge-diff's ``fieldpath``).

A set is a tree: ``{"f:spec": {"f:replicas": {}}}`` contains ``.spec.replicas``. A node is a member of the set if it is
empty or has the key ``"."``. Other keys are children: ``f:<field>``, ``k:<keys of a list element>``, ``v:<set value>``.
Sets are immutable; results share unchanged subtrees with the arguments.
"""

import json
from bisect import bisect_left
from collections.abc import Iterator
from typing import Any

FieldSet = dict[str, Any]
MEMBER: FieldSet = {}
"""A node that is a member without children. Immutable."""


def is_member(node: FieldSet) -> bool:
    return not node or "." in node


def sort_field_set(fields: FieldSet) -> FieldSet:
    """The set with its keys sorted, as Kubernetes writes it: fields by name, list elements by their keys."""
    keys = sorted(fields)
    if bisect_left(keys, "k;") - bisect_left(keys, "k:") > 1:
        keys.sort(key=_element_sort_key)
    return {key: sort_field_set(node) if (node := fields[key]) else node for key in keys}


def _element_sort_key(key: str) -> tuple[str, Any]:
    """The sort key for a key of a field set. Numbers in the keys of list elements are compared as numbers."""
    kind, _, rest = key.partition(":")
    if kind != "k":
        return kind, rest
    values = sorted(json.loads(rest).items())
    return kind, [(name, *_value_sort_key(value)) for name, value in values]


def _value_sort_key(value: Any) -> tuple[int, Any]:
    """Numbers come first, then strings, then all other values."""
    if isinstance(value, int | float):
        return 0, value
    return (1, value) if isinstance(value, str) else (2, _format_value(value))


def union(left: FieldSet, right: FieldSet) -> FieldSet:
    """The members of either set."""
    if left is right or not right:
        return left
    if not left:
        return right
    result = dict(left)
    for key, node in right.items():
        existing = result.get(key)
        result[key] = node if existing is None else _union_node(existing, node)
    return result


def _union_node(left: FieldSet, right: FieldSet) -> FieldSet:
    if not left:
        return right if is_member(right) else {".": MEMBER, **right}
    if not right:
        return left if is_member(left) else {".": MEMBER, **left}
    return union(left, right)


def difference(left: FieldSet, right: FieldSet) -> FieldSet:
    """The members of ``left`` that are not in ``right``; ``left`` itself if the sets are disjoint."""
    if not right or not left:
        return left
    changed: FieldSet | None = None
    keys = right if len(right) < len(left) else left
    for key in keys:
        if key not in right or key not in left:
            continue
        node = left[key]
        rest = _difference_node(node, right[key])
        if rest is node:
            continue
        if changed is None:
            changed = dict(left)
        if rest is None:
            del changed[key]
        else:
            changed[key] = rest
    return left if changed is None else changed


def _difference_node(left: FieldSet, right: FieldSet) -> FieldSet | None:
    """The difference of two nodes; None if it is empty."""
    if not left:
        return None if is_member(right) else MEMBER
    member = "." in left and not is_member(right)
    children = dict(left)
    children.pop(".", None)
    rest = difference(children, right) if children else children
    if not rest:
        return MEMBER if member else None
    if rest is children and member == is_member(left):
        return left
    return {".": MEMBER, **rest} if member else rest


def remove_subtrees(left: FieldSet, right: FieldSet) -> FieldSet:
    """Returns ``left`` without the members of ``right`` and without all their descendants."""
    if left.keys().isdisjoint(right):
        return left
    result: FieldSet = {}
    for key, node in left.items():
        other = right.get(key)
        if other is None:
            result[key] = node
        elif not is_member(other):
            rest = remove_subtrees(node, other)
            if rest or not node:
                result[key] = rest
    return result


def intersection(left: FieldSet, right: FieldSet) -> FieldSet:
    """The members of both sets."""
    result: FieldSet = {}
    small, large = (left, right) if len(left) <= len(right) else (right, left)
    for key, node in small.items():
        other = large.get(key)
        if other is None or key == ".":
            continue
        both = _intersection_node(node, other)
        if both is not None:
            result[key] = both
    return result


def _intersection_node(left: FieldSet, right: FieldSet) -> FieldSet | None:
    member = is_member(left) and is_member(right)
    children = intersection(left, right) if left and right else MEMBER
    if not children:
        return MEMBER if member else None
    return {".": MEMBER, **children} if member else children


def iter_member_paths(fields: FieldSet, prefix: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    """Yield the path of every member as a tuple of keys: a node's direct members, sorted, before its deeper ones."""
    keys = sorted(key for key in fields if key != ".")
    for key in keys:
        if is_member(fields[key]):
            yield (*prefix, key)
    for key in keys:
        if fields[key]:
            yield from iter_member_paths(fields[key], (*prefix, key))


def format_path(path: tuple[str, ...]) -> str:
    """Format a path: ``.spec.ports[port=80,protocol="TCP"].name``."""
    return "".join(map(_format_path_element, path))


def _format_path_element(key: str) -> str:
    kind, _, rest = key.partition(":")
    if kind == "f":
        return f".{rest}"
    if kind == "k":
        keys = json.loads(rest)
        return f"[{','.join(f'{name}={_format_value(value)}' for name, value in sorted(keys.items()))}]"
    if kind == "v":
        return f"[={_format_value(json.loads(rest))}]"
    return f"[{rest}]"


def _format_value(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))
