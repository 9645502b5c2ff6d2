"""Why an applied configuration does not match its type, in the words of structured-merge-diff.

Server-side apply reports the shape of a configuration before its conflicts, and those before its values.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from orchestrator.apimachinery.field_sets import path_text
from orchestrator.apimachinery.layouts import Listed, is_open, layout
from orchestrator.apimachinery.leaf import LayoutError
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.shapes import Shape
from orchestrator.apimachinery.strategic_patch import go_text

_STRINGS: Final = frozenset(("string", "bytes"))
_NUMBERS: Final = frozenset(("int32", "int64", "number"))
_UNTYPED: Final = frozenset(("time", "micro_time", "quantity"))
"""Kinds for which any scalar passes here. An int-or-string has no type in OpenAPI, so every value passes."""
_MAPS: Final = frozenset(("object", "map"))
_GO: Final = {str: "string", bool: "bool", int: "int64", float: "float64", list: "[]interface {}"}


def misfit_text(value: Any, shape: Shape) -> str:
    """The error message for an applied configuration; "" if it matches its type."""
    found = [f"{path}: {text}" for path, text in _misfits(value, shape, "")]
    return found[0] if len(found) == 1 else "\n  ".join(("errors:", *found)) if found else ""


def _misfits(value: Any, shape: Shape, path: str) -> Iterator[tuple[str, str]]:
    if value is None:
        return
    if shape.kind in _MAPS:
        yield from _in_map(value, shape, path)
    elif shape.kind == "list":
        yield from _in_list(value, shape, path)
    elif text := _scalar_misfit(value, _scalar_kind(shape)):
        yield path, text


def _scalar_kind(shape: Shape) -> str:
    """A custom resource's string with a format is checked like a time."""
    formatted = shape.structural and shape.kind == "string" and shape.format not in ("", "byte")
    return "time" if formatted else shape.kind


def _in_map(value: Any, shape: Shape, path: str) -> Iterator[tuple[str, str]]:
    if not isinstance(value, dict):
        if not (shape.structural and shape.preserve_unknown):  # such a schema may have no type
            yield path, f"expected map, got &{{{_shown(value)}}}"
        return
    for name, item in value.items():
        field = shape.fields.get(name)
        inner = field.type if field is not None else shape.items
        if inner is not None:
            yield from _misfits(item, inner, f"{path}.{name}")
        elif not is_open(shape):
            yield f"{path}.{name}", "field not declared in schema"


def _in_list(value: Any, shape: Shape, path: str) -> Iterator[tuple[str, str]]:
    if not isinstance(value, list):
        yield path, f"expected list, got &{{{_shown(value)}}}"
        return
    assert shape.items is not None
    compiled = layout(shape, not shape.structural)
    seen: set[str] = set()
    for position, item in enumerate(value):
        place = f"[{position}]"
        if isinstance(compiled, Listed):
            try:
                key = compiled.element(item)
            except LayoutError as error:
                yield path, f"element {position}: {error}"
                return
            place = path_text((key,))
            if key in seen:
                yield path, f"duplicate entries for key {place}"
            seen.add(key)
        yield from _misfits(item, shape.items, path + place)


def _scalar_misfit(value: Any, kind: str) -> str:
    is_number = isinstance(value, int | float) and not isinstance(value, bool)
    if kind in _STRINGS and not isinstance(value, str):
        return f"expected string, got &value.valueUnstructured{{Value:{_syntax(value)}}}"
    if kind in _NUMBERS and not is_number:
        return f"expected numeric (int or float), got {_GO.get(type(value), 'map[string]interface {}')}"
    if kind == "boolean" and not isinstance(value, bool):
        return f"expected boolean, got &{{{_shown(value)}}}"
    if kind in _UNTYPED and isinstance(value, dict | list):
        return f"expected any scalar, got &{{{_shown(value)}}}"
    return ""


def _shown(value: Any) -> str:
    return value if isinstance(value, str) else go_text(value)


def _syntax(value: Any) -> str:
    """The value as a Go literal."""
    if isinstance(value, str):
        return quote(value)
    if isinstance(value, list):
        return "[]interface {}{" + ", ".join(map(_syntax, value)) + "}"
    if isinstance(value, dict):
        inner = ", ".join(f"{quote(key)}:{_syntax(value[key])}" for key in sorted(value))
        return "map[string]interface {}{" + inner + "}"
    return "interface {}(nil)" if value is None else go_text(value)
