"""Why an applied configuration does not match its type, with the messages of structured-merge-diff.

Server-side apply reports the shape of a configuration before its conflicts, and those before its values.
"""

from typing import Any, Final

from orchestrator.apimachinery.managed_fields.field_sets import format_path
from orchestrator.apimachinery.managed_fields.layouts import ListLayout, allows_unknown_fields, get_layout
from orchestrator.apimachinery.managed_fields.leaf import LayoutError
from orchestrator.apimachinery.patch.strategic_patch import format_go_value
from orchestrator.apimachinery.quoting import quote, shorten_quotation
from orchestrator.apimachinery.shapes import Shape

MAX_MISMATCHES: Final = 100
"""The most mismatches in one message."""

_STRINGS: Final = frozenset(("string", "bytes"))
_NUMBERS: Final = frozenset(("int32", "int64", "number"))
_UNTYPED: Final = frozenset(("time", "micro_time", "quantity"))
"""Kinds for which any scalar passes here. An int-or-string has no type in OpenAPI, so every value passes."""
_MAPS: Final = frozenset(("object", "map"))
_MATCHING_SCALARS: Final = frozenset((("string", str), ("int32", int), ("int64", int), ("boolean", bool)))
"""The most frequent pairs of a kind and a class that need no further check."""
_GO: Final = {str: "string", bool: "bool", int: "int64", float: "float64", list: "[]interface {}"}


_Mismatches = list[tuple[str, str]]
"""Messages, each with its path below the checked value. A valid value therefore costs no formatting of paths."""


def describe_type_mismatches(value: Any, shape: Shape) -> str:
    """The error message for an applied configuration; "" if it matches its type."""
    messages = [f"{path}: {text}" for path, text in _find_mismatches(value, shape)[:MAX_MISMATCHES]]
    return messages[0] if len(messages) == 1 else "\n  ".join(("errors:", *messages)) if messages else ""


def _find_mismatches(value: Any, shape: Shape) -> _Mismatches:
    kind = shape.kind
    if value is None or (kind, value.__class__) in _MATCHING_SCALARS:
        return []
    if kind in _MAPS:
        return _find_map_mismatches(value, shape)
    if kind == "list":
        return _find_list_mismatches(value, shape)
    text = _describe_scalar_mismatch(value, _get_scalar_kind(shape))
    return [("", text)] if text else []


def _get_scalar_kind(shape: Shape) -> str:
    """The kind by which a scalar is checked. A custom resource's string with a format is checked like a time."""
    formatted = shape.structural and shape.kind == "string" and shape.format not in ("", "byte")
    return "time" if formatted else shape.kind


def _find_map_mismatches(value: Any, shape: Shape) -> _Mismatches:
    if not isinstance(value, dict):
        may_have_any_type = shape.structural and shape.preserve_unknown
        return [] if may_have_any_type else [("", f"expected map, got &{{{_format_value(value)}}}")]
    mismatches: _Mismatches = []
    for name, item in value.items():
        field = shape.fields.get(name)
        inner = field.type if field is not None else shape.items
        if inner is None:
            if not allows_unknown_fields(shape):
                mismatches.append((f".{name}", "field not declared in schema"))
        elif (inner.kind, item.__class__) in _MATCHING_SCALARS:
            continue
        elif inner_mismatches := _find_mismatches(item, inner):
            mismatches += [(f".{name}{path}", text) for path, text in inner_mismatches]
        if len(mismatches) >= MAX_MISMATCHES:
            break
    return mismatches


def _find_list_mismatches(value: Any, shape: Shape) -> _Mismatches:
    if not isinstance(value, list):
        return [("", f"expected list, got &{{{_format_value(value)}}}")]
    assert shape.items is not None
    layout = get_layout(shape, not shape.structural)
    mismatches: _Mismatches = []
    seen: set[str] = set()
    for position, item in enumerate(value):
        key = ""
        if isinstance(layout, ListLayout):
            try:
                key = layout.element_key(item)
            except LayoutError as error:
                return [*mismatches, ("", f"element {position}: {error}")]
            if key in seen:
                mismatches.append(("", f"duplicate entries for key {format_path((key,))}"))
            seen.add(key)
        if item_mismatches := _find_mismatches(item, shape.items):
            place = format_path((key,)) if key else f"[{position}]"
            mismatches += [(place + path, text) for path, text in item_mismatches]
        if len(mismatches) >= MAX_MISMATCHES:
            break
    return mismatches


def _describe_scalar_mismatch(value: Any, kind: str) -> str:
    if kind in _STRINGS and not isinstance(value, str):
        return f"expected string, got &value.valueUnstructured{{Value:{shorten_quotation(_format_go_literal(value))}}}"
    if kind in _NUMBERS and value.__class__ not in (int, float):
        return f"expected numeric (int or float), got {_GO.get(type(value), 'map[string]interface {}')}"
    if kind == "boolean" and not isinstance(value, bool):
        return f"expected boolean, got &{{{_format_value(value)}}}"
    if kind in _UNTYPED and isinstance(value, (dict, list)):
        return f"expected any scalar, got &{{{_format_value(value)}}}"
    return ""


def _format_value(value: Any) -> str:
    return shorten_quotation(format_go_value(value))


def _format_go_literal(value: Any) -> str:
    """The value as a Go literal."""
    if isinstance(value, str):
        return quote(value)
    if isinstance(value, list):
        return "[]interface {}{" + ", ".join(map(_format_go_literal, value)) + "}"
    if isinstance(value, dict):
        inner = ", ".join(f"{quote(key)}:{_format_go_literal(value[key])}" for key in sorted(value))
        return "map[string]interface {}{" + inner + "}"
    return "interface {}(nil)" if value is None else format_go_value(value)
