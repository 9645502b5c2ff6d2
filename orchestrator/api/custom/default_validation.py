"""The rules for the defaults of an otherwise valid schema: no unknown fields, valid metadata, and the CEL rules."""

from collections.abc import Iterator
from typing import Any

from orchestrator.api.custom.expressions import validate_default_by_rules
from orchestrator.api.custom.normalizing import EMBEDDED, PRESERVE_UNKNOWN_FIELDS
from orchestrator.api.custom.rule_fields import has_rules
from orchestrator.api.custom.structural_validation import iter_field_schemas
from orchestrator.api.custom.value_validation import validate_embedded_metadata
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, aggregate_errors, forbidden, invalid


def validate_default_contents(schema: Object, path: Path) -> Iterator[FieldError]:
    if (default := schema.get("default")) is not None:
        if _has_unknown_fields(default, schema):
            yield invalid(path.child("default"), default, "must not have unknown fields")
        elif has_rules(schema):
            yield from validate_default_by_rules(schema, path.child("default"))
    metadata_schema = (schema.get("properties") or {}).get("metadata") if schema.get(EMBEDDED) else None
    for child_schema, place in iter_field_schemas(schema, path):
        if child_schema is metadata_schema:
            yield from _validate_metadata_schema(child_schema, place, ())
        elif child_schema is not schema.get("additionalProperties"):  # Kubernetes does not look into these.
            yield from validate_default_contents(child_schema, place)


def _has_unknown_fields(value: Any, schema: Any, *, preserves: bool = False) -> bool:
    if not isinstance(schema, dict):
        return False
    preserves = preserves or bool(schema.get(PRESERVE_UNKNOWN_FIELDS))
    if isinstance(value, list):
        return any(_has_unknown_fields(item, schema.get("items"), preserves=preserves) for item in value)
    for name, child in value.items() if isinstance(value, dict) else ():
        if schema.get(EMBEDDED) and name in ("apiVersion", "kind", "metadata"):
            continue
        child_schema = (schema.get("properties") or {}).get(name, schema.get("additionalProperties"))
        if (child_schema is None and not preserves) or _has_unknown_fields(child, child_schema):
            return True
    return False


def _validate_metadata_schema(schema: Object, path: Path, keys: tuple[str, ...]) -> Iterator[FieldError]:
    """``keys`` lead from the metadata of an embedded resource to the field that has this schema."""
    if schema.get(EMBEDDED):
        yield forbidden(path.child(EMBEDDED), "must not be used inside of resource meta")
    if (metadata := schema.get("default")) is not None:
        for key in reversed(keys):
            metadata = {key: metadata}
        if errors := list(validate_embedded_metadata(metadata, Path("metadata"))):
            yield invalid(
                path.child("default"), schema["default"], f"must result in valid metadata: {aggregate_errors(errors)}"
            )
    if isinstance(additional := schema.get("additionalProperties"), dict) and additional.get("default") is not None:
        text = "must not be set inside additionalProperties applying to object metadata"
        yield forbidden(path.child("additionalProperties", "default"), text)
    for name, child_schema in (schema.get("properties") or {}).items():
        yield from _validate_metadata_schema(child_schema, path.child("properties").key(name), (*keys, name))
