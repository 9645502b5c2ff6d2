"""Why an applied configuration does not match its type, with the messages of structured-merge-diff.

Server-side apply reports the shape of a configuration before its conflicts, and those before its values.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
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
_GO: Final = {str: "string", bool: "bool", int: "int64", float: "float64", list: "[]interface {}"}


def describe_type_mismatches(value: Any, shape: Shape) -> str:
    """The error message for an applied configuration; "" if it matches its type."""
    messages = [f"{path}: {text}" for path, text in islice(_find_mismatches(value, shape, ""), MAX_MISMATCHES)]
    return messages[0] if len(messages) == 1 else "\n  ".join(("errors:", *messages)) if messages else ""


def _find_mismatches(value: Any, shape: Shape, path: str) -> Iterator[tuple[str, str]]:
    if value is None:
        return
    if shape.kind in _MAPS:
        yield from _find_map_mismatches(value, shape, path)
    elif shape.kind == "list":
        yield from _find_list_mismatches(value, shape, path)
    elif text := _describe_scalar_mismatch(value, _get_scalar_kind(shape)):
        yield path, text


def _get_scalar_kind(shape: Shape) -> str:
    """The kind by which a scalar is checked. A custom resource's string with a format is checked like a time."""
    formatted = shape.structural and shape.kind == "string" and shape.format not in ("", "byte")
    return "time" if formatted else shape.kind


def _find_map_mismatches(value: Any, shape: Shape, path: str) -> Iterator[tuple[str, str]]:
    if not isinstance(value, dict):
        if not (shape.structural and shape.preserve_unknown):  # such a schema may have no type
            yield path, f"expected map, got &{{{_format_value(value)}}}"
        return
    for name, item in value.items():
        field = shape.fields.get(name)
        inner = field.type if field is not None else shape.items
        if inner is not None:
            yield from _find_mismatches(item, inner, f"{path}.{name}")
        elif not allows_unknown_fields(shape):
            yield f"{path}.{name}", "field not declared in schema"


def _find_list_mismatches(value: Any, shape: Shape, path: str) -> Iterator[tuple[str, str]]:
    if not isinstance(value, list):
        yield path, f"expected list, got &{{{_format_value(value)}}}"
        return
    assert shape.items is not None
    compiled = get_layout(shape, not shape.structural)
    seen: set[str] = set()
    for position, item in enumerate(value):
        place = f"[{position}]"
        if isinstance(compiled, ListLayout):
            try:
                key = compiled.element_key(item)
            except LayoutError as error:
                yield path, f"element {position}: {error}"
                return
            place = format_path((key,))
            if key in seen:
                yield path, f"duplicate entries for key {place}"
            seen.add(key)
        yield from _find_mismatches(item, shape.items, path + place)


def _describe_scalar_mismatch(value: Any, kind: str) -> str:
    is_number = isinstance(value, int | float) and not isinstance(value, bool)
    if kind in _STRINGS and not isinstance(value, str):
        return f"expected string, got &value.valueUnstructured{{Value:{shorten_quotation(_format_go_literal(value))}}}"
    if kind in _NUMBERS and not is_number:
        return f"expected numeric (int or float), got {_GO.get(type(value), 'map[string]interface {}')}"
    if kind == "boolean" and not isinstance(value, bool):
        return f"expected boolean, got &{{{_format_value(value)}}}"
    if kind in _UNTYPED and isinstance(value, dict | list):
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
