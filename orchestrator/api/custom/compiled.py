"""The compiled form of the schema of one CustomResourceDefinition version, built at its first use. Pure.

Most kinds of a cluster with hundreds of definitions are never used, so discovery and routing do without this.
"""

from __future__ import annotations

import hashlib
from functools import cached_property
from itertools import islice
from typing import Any

import msgspec
import orjson

from orchestrator.api.custom.expressions import CelValidator
from orchestrator.api.custom.normalizing import Normalize, build_normalizer, has_defaults, limit_defaults
from orchestrator.api.custom.printing import build_printer_columns
from orchestrator.api.custom.rule_fields import has_rules
from orchestrator.api.custom.scaling import validate_scale_fields
from orchestrator.api.custom.validity import compile_validity_test
from orchestrator.api.custom.value_validation import ABSENT, has_unique_lists, validate_unique_lists, validate_value
from orchestrator.api.openapi.custom_types import build_type_from_openapi
from orchestrator.api.schema import Type
from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import MAX_CAUSES
from orchestrator.apimachinery.field import ErrorType, FieldError, Path, invalid
from orchestrator.apimachinery.jsonpath import PathError, find, format_value
from orchestrator.apimachinery.work_budget import charge_work

ANY_OBJECT_SCHEMA: Object = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
"""The schema of a version that has none: accepts any object."""
ROOT = Path()
SCHEMA_MICROSECONDS_PER_BYTE = 0.2
"""The estimated time to decode a schema and to compile one of its forms."""

BLOCKING = frozenset(
    (ErrorType.NOT_SUPPORTED, ErrorType.REQUIRED, ErrorType.TOO_LONG, ErrorType.TOO_MANY, ErrorType.TYPE_INVALID)
)
"""Schema errors that prevent the evaluation of the CEL rules."""
NOT_CHECKED = (
    "some validation rules were not checked because the object was invalid; "
    "correct the existing errors to complete validation"
)

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder().decode


def pack_definition(definition: Object) -> Object:
    """The definition with encoded schemas, which need a third of the memory. ``CompiledSchema`` decodes them."""
    versions = [_pack_version(version) for version in definition["spec"].get("versions") or ()]
    return {**definition, "spec": {**definition["spec"], "versions": versions}}


def _pack_version(version: Object) -> Object:
    schema = (version.get("schema") or {}).get("openAPIV3Schema")
    return {**version, "schema": {"openAPIV3Schema": _encode(schema)}} if isinstance(schema, dict) else version


def schema_of(version: Object) -> Object:
    """The OpenAPI schema of a definition's version, decoded if it is stored as bytes."""
    stored_schema: Any = (version.get("schema") or {}).get("openAPIV3Schema")
    if isinstance(stored_schema, bytes):
        charge_work(len(stored_schema) * SCHEMA_MICROSECONDS_PER_BYTE)
    schema: Object = _decode(stored_schema) if isinstance(stored_schema, bytes) else stored_schema or ANY_OBJECT_SCHEMA
    return schema


class CompiledSchema:
    """The compiled schema of one version of a definition. ``selectable`` are the fields for field selectors."""

    def __init__(self, definition: Object, version: Object, selectable: tuple[str, ...]) -> None:
        self._definition = definition
        self._version = version
        self._selectable = selectable

    @property
    def spec(self) -> Object:
        spec: Object = self._definition["spec"]
        return spec

    def decode_schema(self) -> Object:
        """The decoded schema, for callers that use it only briefly."""
        return schema_of(self._version)

    @cached_property
    def schema(self) -> Object:
        return self.decode_schema()

    @cached_property
    def type(self) -> Type:
        return build_type_from_openapi(self.schema)

    @cached_property
    def rules(self) -> Rules:
        return _build_custom_rules(self._definition, self._version, self.schema, self._selectable)

    @cached_property
    def normalize(self) -> Normalize:
        """A function that prunes a stored object to the fields of the schema, and sets the defaults."""
        return build_normalizer(self.decode_schema())

    @cached_property
    def prune(self) -> Normalize:
        """Like ``normalize``, but sets no defaults. Used for converted objects."""
        return build_normalizer(self.decode_schema(), defaults=False)

    @cached_property
    def has_defaults(self) -> bool:
        return has_defaults(self.decode_schema())

    @cached_property
    def fingerprint(self) -> str:
        """A hash of the schema."""
        return hashlib.sha256(orjson.dumps(self.decode_schema(), option=orjson.OPT_SORT_KEYS)).hexdigest()


class CustomRules(Rules):
    """Validates whole objects on every update, since the schema covers more than the spec."""

    __slots__ = ()

    def validate_update(self, new: Object, old: Object) -> list[FieldError]:
        return [*Rules.validate_status(self, new, old)]

    def wants_qualified_finalizers(self) -> bool:
        return False


def _build_custom_rules(definition: Object, version: Object, schema: Object, selectable: tuple[str, ...]) -> Rules:
    spec = definition["spec"]
    has_status = "status" in (version.get("subresources") or {})
    scale = (version.get("subresources") or {}).get("scale")
    columns, row = build_printer_columns(version)
    expressions = CelValidator(schema)

    unique, has_cel_rules = has_unique_lists(schema), has_rules(schema)
    is_certainly_valid = compile_validity_test(schema)

    def validate_object(obj: Object) -> list[FieldError]:
        return collect_errors(obj, None)

    def validate_against_old(new: Object, old: Object) -> list[FieldError]:
        return collect_errors(new, old)

    def collect_errors(new: Object, old: Object | None) -> list[FieldError]:
        errors: list[FieldError] = []
        if needs_validation := not is_certainly_valid(new):
            errors += islice(validate_value(new, schema, ROOT, ABSENT if old is None else old), MAX_CAUSES)
        if scale:
            errors += validate_scale_fields(scale, new, old)
        if needs_validation and unique and (old is None or not any(validate_unique_lists(old, schema, ROOT))):
            errors += validate_unique_lists(new, schema, ROOT)
        if not has_cel_rules:
            return errors
        if any(error.type in BLOCKING for error in errors):
            return [*errors, invalid("<nil>", None, NOT_CHECKED)]
        return errors + expressions.validate(new, old)

    def get_selectable_fields(obj: Object) -> dict[str, str]:
        return {path: _read_field_text(path, obj) for path in selectable}

    def get_initial_status(obj: Object) -> Object | None:
        return None

    return CustomRules(
        group=spec["group"],
        kind=spec["names"]["kind"],
        namespaced=spec["scope"] == "Namespaced",
        has_status=has_status,
        initial_status=get_initial_status,
        bumps_generation=_has_changed_outside_status if has_status else _has_changed_outside_metadata,
        default=limit_defaults(build_normalizer(schema)),
        check=validate_object,
        check_status=validate_against_old,
        selectable_fields=get_selectable_fields,
        columns=columns,
        row=row,
        unconditional_update=False,
    )


def _read_field_text(path: str, obj: Object) -> str:
    try:
        matches = find(path, obj)
    except PathError:
        return ""
    return format_value(matches[0]) if matches else ""


def _has_changed_outside_status(new: Object, old: Object) -> bool:
    """Whether anything but metadata and status changed."""
    return _omit_fields(new, ("metadata", "status")) != _omit_fields(old, ("metadata", "status"))


def _has_changed_outside_metadata(new: Object, old: Object) -> bool:
    return _omit_fields(new, ("metadata",)) != _omit_fields(old, ("metadata",))


def _omit_fields(obj: Object, without: tuple[str, ...]) -> dict[str, Any]:
    return {key: value for key, value in obj.items() if key not in (*without, "apiVersion")}
