"""Brings objects into the form of a structural schema: no unknown fields, no stray nulls, all defaults. Pure.

Each schema is compiled to functions that visit only what can need a change, because lists of stored objects pass here.
Source: ``apiextensions-apiserver/pkg/apiserver/schema`` (``pruning`` and ``defaulting``) in kubernetes/kubernetes.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from orchestrator.apimachinery.copying import deep
from orchestrator.apimachinery.encoded import Object

Normalize = Callable[[Any], None]
"""Changes a value in place."""

UNKNOWN = "x-kubernetes-preserve-unknown-fields"
EMBEDDED = "x-kubernetes-embedded-resource"
_TYPE_META = ("apiVersion", "kind", "metadata")
_SCALARS = frozenset(("string", "integer", "number", "boolean"))


def normalizer(schema: Object, *, defaults: bool = True) -> Normalize:
    """The function that normalizes whole objects. It sets no defaults if ``defaults`` is false, as for conversions."""
    return _normalizer({**schema, EMBEDDED: True}, defaults, kept=False) or _nothing


def has_defaults(schema: Object) -> bool:
    """Whether the schema has a default at any depth."""
    if "default" in schema:
        return True
    below = [*(schema.get("properties") or {}).values(), schema.get("items"), schema.get("additionalProperties")]
    return any(isinstance(each, dict) and has_defaults(each) for each in below)


def _nothing(value: Any) -> None:
    """The normalizer for schemas whose values never need a change."""


def _normalizer(schema: Object, defaults: bool, *, kept: bool) -> Normalize | None:
    """Returns None if values of this schema never need a change. ``kept``: the enclosing list keeps unknown fields."""
    kept = kept or bool(schema.get(UNKNOWN))
    if schema.get("type") in _SCALARS or schema.get("x-kubernetes-int-or-string"):
        return None
    if isinstance(schema.get("items"), dict):
        return _of_list(schema["items"], defaults, kept)
    if kept and not schema.get("properties") and not isinstance(schema.get("additionalProperties"), dict):
        return None
    return _of_object(schema, defaults, kept)


def _has_default(schema: Object) -> bool:
    """Whether a null value is replaced by the schema's default."""
    return "default" in schema and not schema.get("nullable")


def _of_list(schema: Object, defaults: bool, kept: bool) -> Normalize | None:
    inner, filled = _normalizer(schema, defaults, kept=kept), defaults and _has_default(schema)
    if inner is None and not filled:
        return None

    def normalize(value: Any) -> None:
        if value.__class__ is not list:
            return
        if filled and None in value:
            value[:] = [deep(schema["default"]) if item is None else item for item in value]
        if inner is not None:
            for item in value:
                inner(item)

    return normalize


def _of_object(schema: Object, defaults: bool, kept: bool) -> Normalize:
    properties, rest = schema.get("properties") or {}, schema.get("additionalProperties")
    kept = kept or rest is True
    fields = {name: _field(below, defaults) for name, below in properties.items()}
    if schema.get(EMBEDDED):
        fields |= dict.fromkeys(_TYPE_META, (None, False))
    others = _field(rest, defaults) if isinstance(rest, dict) else None
    refilled = rest if isinstance(rest, dict) and defaults and _has_default(rest) else None
    missing = [(name, below) for name, below in properties.items() if defaults and "default" in below]

    def normalize(value: Any) -> None:
        if value.__class__ is not dict:
            return
        gone = []
        for name, item in value.items():
            found = fields.get(name, others)
            if found is None:
                if not kept:
                    gone.append(name)
            elif item is None:
                if found[1]:
                    gone.append(name)
            elif found[0] is not None:
                found[0](item)
        for name in gone:
            del value[name]
        for name, below in missing:
            if name not in value or (value[name] is None and not below.get("nullable")):
                value[name] = made = deep(below["default"])
                inner = fields[name][0]
                if inner is not None:
                    inner(made)
        if refilled is not None:
            for name in [name for name, item in value.items() if item is None and name not in fields]:
                value[name] = deep(refilled["default"])

    return normalize


def _field(schema: Object, defaults: bool) -> tuple[Normalize | None, bool]:
    """Returns the field's normalizer, and whether the field is removed if it is null."""
    return _normalizer(schema, defaults, kept=False), not schema.get("nullable") and "default" not in schema
