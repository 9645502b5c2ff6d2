"""Checks that a schema is structural: each field has a type, and junctors only add conditions on values. Pure.

Source: kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions (Specifying a structural
schema).
"""

from collections.abc import Iterator

from orchestrator.api.custom.normalizing import EMBEDDED, PRESERVE_UNKNOWN_FIELDS
from orchestrator.api.custom.topology import KEYS, LIST_TYPE, MAP_TYPE, require_keyword_value
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, required

INT_OR_STRING = "x-kubernetes-int-or-string"
ROOT, FIELD, ITEM = "at the root", "for specified object fields", "for specified array items"
"""The places of a schema, as messages name them."""
_INT_OR_STRING = [{"type": "integer"}, {"type": "string"}]
"""The only ``anyOf`` that may name types."""
_NOT_IN_JUNCTORS = {
    **dict.fromkeys(("type", "title", "description", KEYS, "x-kubernetes-validations"), "empty"),
    **dict.fromkeys(("additionalProperties", "default", LIST_TYPE, MAP_TYPE), "undefined"),
    **dict.fromkeys(("nullable", PRESERVE_UNKNOWN_FIELDS, EMBEDDED, INT_OR_STRING), "false"),
}
_TYPE_META = {"kind": "string", "apiVersion": "string", "metadata": "object"}
_FREE_IN_METADATA = ("type", "default", "properties", "example", "externalDocs")

Subschemas = Iterator[tuple[Object, Path]]


def iter_field_schemas(schema: Object, path: Path) -> Subschemas:
    """The schemas of the properties and items."""
    for name, child_schema in (schema.get("properties") or {}).items():
        yield child_schema, path.child("properties").key(name)
    for name in ("items", "additionalProperties"):
        if isinstance(schema.get(name), dict):
            yield schema[name], path.child(name)


def iter_junctor_schemas(schema: Object, path: Path) -> Subschemas:
    """The schemas in ``allOf``, ``anyOf``, ``oneOf`` and ``not``."""
    for name in ("allOf", "anyOf", "oneOf"):
        for position, branch in enumerate(schema.get(name) or ()):
            yield branch, path.child(name).index(position)
    if isinstance(schema.get("not"), dict):
        yield schema["not"], path.child("not")


def validate_structure(schema: Object, path: Path, place: str = ROOT) -> Iterator[FieldError]:
    """Why the schema, or one below it, is not structural."""
    yield from _validate_declared_type(schema, path, place)
    if schema.get(INT_OR_STRING):
        text = f"must be false if {INT_OR_STRING} is true"
        yield from (
            invalid(path.child(name), True, text) for name in (PRESERVE_UNKNOWN_FIELDS, EMBEDDED) if schema.get(name)
        )
    if place == ROOT or schema.get(EMBEDDED):
        yield from _validate_resource_schema(schema, path, place)
    for branch, child_path in iter_junctor_schemas(_without_int_or_string(schema), path):
        yield from _validate_junctor_schema(branch, child_path)
        if place == ROOT:
            yield from _validate_fields_declared(branch, child_path, schema, path)
    for child_schema, child_path in iter_field_schemas(schema, path):
        yield from validate_structure(child_schema, child_path, ITEM if child_schema is schema.get("items") else FIELD)


def _validate_declared_type(schema: Object, path: Path, place: str) -> Iterator[FieldError]:
    kind = schema.get("type")
    if schema.get(EMBEDDED):
        yield from require_keyword_value(schema, "type", "object", path, f"{EMBEDDED} is true")
    elif not kind and not schema.get(INT_OR_STRING) and not schema.get(PRESERVE_UNKNOWN_FIELDS):
        yield required(path.child("type"), f"must not be empty {place}")
    if place == ROOT and kind and kind != "object":
        yield invalid(path.child("type"), kind, "must be object at the root")
    if kind == "array" and not isinstance(schema.get("items"), dict):
        yield required(path.child("items"), "must be specified")


def _validate_resource_schema(schema: Object, path: Path, place: str) -> Iterator[FieldError]:
    """The errors in the schema of a whole object, which has an apiVersion, a kind and metadata."""
    properties = schema.get("properties") or {}
    if schema.get("additionalProperties") is not None:
        if place == ROOT:
            yield forbidden(path.child("additionalProperties"), "must not be used at the root")
        if schema.get(EMBEDDED):
            yield forbidden(path.child("additionalProperties"), f"must not be used if {EMBEDDED} is set")
    for name, expected in _TYPE_META.items():
        if name in properties and (actual := properties[name].get("type") or "") != expected:
            yield invalid(path.child("properties").key(name).child("type"), actual, f"must be {expected}")
    if schema.get(EMBEDDED) and not schema.get(PRESERVE_UNKNOWN_FIELDS) and not properties:
        yield required(
            path.child("properties"), f"must not be empty if {EMBEDDED} is true without {PRESERVE_UNKNOWN_FIELDS}"
        )
    if place == ROOT and _restricts_metadata(properties.get("metadata") or {}):
        text = "must not specify anything other than name and generateName, but metadata is implicitly specified"
        yield forbidden(path.child("properties").key("metadata"), text)


def _restricts_metadata(metadata: Object) -> bool:
    """Whether the schema of the metadata is about more than the names."""
    others = (metadata.get("properties") or {}).keys() - {"name", "generateName"}
    return bool(others) or any(value for key, value in metadata.items() if key not in _FREE_IN_METADATA)


def _without_int_or_string(schema: Object) -> Object:
    """The schema without an ``anyOf`` of integer and string, which may also be in the first of ``allOf``."""
    if schema.get("anyOf") == _INT_OR_STRING:
        schema = {**schema, "anyOf": []}
    all_of = schema.get("allOf")
    if all_of and all_of[0].get("anyOf") == _INT_OR_STRING:
        schema = {**schema, "allOf": [{**all_of[0], "anyOf": []}, *all_of[1:]]}
    return schema


def _validate_junctor_schema(schema: Object, path: Path) -> Iterator[FieldError]:
    """The errors in a schema inside a junctor."""
    for name, expected in _NOT_IN_JUNCTORS.items():
        if schema.get(name) is not None if expected == "undefined" else schema.get(name):
            yield forbidden(path.child(name), f"must be {expected} to be structural")
    if "metadata" in (schema.get("properties") or {}):
        yield forbidden(path.child("properties").key("metadata"), "must not be specified in a nested context")
    for child_schema, child_path in (*iter_junctor_schemas(schema, path), *iter_field_schemas(schema, path)):
        if child_schema is not schema.get("additionalProperties"):
            yield from _validate_junctor_schema(child_schema, child_path)


def _validate_fields_declared(
    condition: Object, condition_path: Path, schema: Object | None, path: Path
) -> Iterator[FieldError]:
    """The errors for fields that only a junctor names. ``schema`` is the declaration of what ``condition`` is about."""
    if not isinstance(schema, dict):
        yield required(path, f"because it is defined in {condition_path}")
        return
    for child_condition, child_path in iter_junctor_schemas(condition, condition_path):
        yield from _validate_fields_declared(child_condition, child_path, schema, path)
    if isinstance(condition.get("items"), dict):
        yield from _validate_fields_declared(
            condition["items"], condition_path.child("items"), schema.get("items"), path.child("items")
        )
    for name, child_condition in (condition.get("properties") or {}).items():
        declared = (schema.get("properties") or {}).get(name)
        child_path = condition_path.child("properties").key(name)
        yield from _validate_fields_declared(child_condition, child_path, declared, path.child("properties").key(name))
