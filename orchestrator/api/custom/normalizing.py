"""Brings objects into the form of a structural schema: no unknown fields, no stray nulls, all defaults. Pure.

Each schema is compiled to functions that visit only what can need a change, because lists of stored objects pass here.
Source: ``apiextensions-apiserver/pkg/apiserver/schema`` (``pruning`` and ``defaulting``) in kubernetes/kubernetes.
"""

from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import beyond_limit
from orchestrator.apimachinery.limits import GrowthCounter, LimitError

Normalize = Callable[[Any], None]
"""Changes a value in place."""

PRESERVE_UNKNOWN_FIELDS = "x-kubernetes-preserve-unknown-fields"
EMBEDDED = "x-kubernetes-embedded-resource"
_TYPE_META = ("apiVersion", "kind", "metadata")
_SCALARS = frozenset(("string", "integer", "number", "boolean"))
_growth: ContextVar[GrowthCounter | None] = ContextVar("growth by defaults", default=None)


def build_normalizer(schema: Object, *, defaults: bool = True) -> Normalize:
    """The function that normalizes whole objects. It sets no defaults if ``defaults`` is false, as for conversions."""
    return _compile_normalizer({**schema, EMBEDDED: True}, defaults, preserve_unknown=False) or _leave_unchanged


def limit_defaults(normalize: Normalize) -> Normalize:
    """Wrap a normalizer for writes, so that it raises a 413 if the defaults are too large.

    Each item of a list gets its own copy of a default, so a small body can grow by the product of the two sizes.
    """

    def normalize_within_limits(obj: Any) -> None:
        token = _growth.set(GrowthCounter("the defaults of the schema"))
        try:
            normalize(obj)
        except LimitError as error:
            raise beyond_limit(error) from error
        finally:
            _growth.reset(token)

    return normalize_within_limits


def _copy_default(schema: Object) -> Any:
    if (growth := _growth.get()) is not None:
        growth.count_copy(schema["default"])
    return deep_copy(schema["default"])


def has_defaults(schema: Object) -> bool:
    """Whether the schema has a default at any depth."""
    if "default" in schema:
        return True
    children = [*(schema.get("properties") or {}).values(), schema.get("items"), schema.get("additionalProperties")]
    return any(isinstance(child, dict) and has_defaults(child) for child in children)


def _leave_unchanged(value: Any) -> None:
    """The normalizer for schemas whose values never need a change."""


def _compile_normalizer(schema: Object, defaults: bool, *, preserve_unknown: bool) -> Normalize | None:
    """Compiles the normalizer of a schema, or returns None if its values never need a change.

    ``preserve_unknown`` says that the enclosing list preserves unknown fields.
    """
    preserve_unknown = preserve_unknown or bool(schema.get(PRESERVE_UNKNOWN_FIELDS))
    if schema.get("type") in _SCALARS or schema.get("x-kubernetes-int-or-string"):
        return None
    if isinstance(schema.get("items"), dict):
        return _compile_list_normalizer(schema["items"], defaults, preserve_unknown)
    if preserve_unknown and not schema.get("properties") and not isinstance(schema.get("additionalProperties"), dict):
        return None
    return _compile_object_normalizer(schema, defaults, preserve_unknown)


def _is_null_defaulted(schema: Object) -> bool:
    """Whether a null value is replaced by the schema's default."""
    return "default" in schema and not schema.get("nullable")


def _compile_list_normalizer(schema: Object, defaults: bool, preserve_unknown: bool) -> Normalize | None:
    inner, fills_nulls = (
        _compile_normalizer(schema, defaults, preserve_unknown=preserve_unknown),
        defaults and _is_null_defaulted(schema),
    )
    if inner is None and not fills_nulls:
        return None

    def normalize(value: Any) -> None:
        if value.__class__ is not list:
            return
        if fills_nulls and None in value:
            value[:] = [_copy_default(schema) if item is None else item for item in value]
        if inner is not None:
            for item in value:
                inner(item)

    return normalize


def _compile_object_normalizer(schema: Object, defaults: bool, preserve_unknown: bool) -> Normalize:
    properties, rest = schema.get("properties") or {}, schema.get("additionalProperties")
    preserve_unknown = preserve_unknown or rest is True
    fields = {name: _compile_field(child_schema, defaults) for name, child_schema in properties.items()}
    if schema.get(EMBEDDED):
        fields |= dict.fromkeys(_TYPE_META, (None, False))
    others = _compile_field(rest, defaults) if isinstance(rest, dict) else None
    refilled = rest if isinstance(rest, dict) and defaults and _is_null_defaulted(rest) else None
    missing = [
        (name, child_schema) for name, child_schema in properties.items() if defaults and "default" in child_schema
    ]

    def normalize(value: Any) -> None:
        if value.__class__ is not dict:
            return
        pruned_names = []
        for name, item in value.items():
            field_entry = fields.get(name, others)
            if field_entry is None:
                if not preserve_unknown:
                    pruned_names.append(name)
            elif item is None:
                if field_entry[1]:
                    pruned_names.append(name)
            elif field_entry[0] is not None:
                field_entry[0](item)
        for name in pruned_names:
            del value[name]
        for name, child_schema in missing:
            if name not in value or (value[name] is None and not child_schema.get("nullable")):
                value[name] = default_value = _copy_default(child_schema)
                inner = fields[name][0]
                if inner is not None:
                    inner(default_value)
        if refilled is not None:
            for name in [name for name, item in value.items() if item is None and name not in fields]:
                value[name] = _copy_default(refilled)

    return normalize


def _compile_field(schema: Object, defaults: bool) -> tuple[Normalize | None, bool]:
    """Returns the field's normalizer, and whether the field is removed if it is null."""
    return _compile_normalizer(schema, defaults, preserve_unknown=False), not schema.get(
        "nullable"
    ) and "default" not in schema
