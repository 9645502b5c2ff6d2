"""Checks that a schema is structural: each field has a type, and junctors only add conditions on values. Pure.

Source: kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions (Specifying a structural
schema).
"""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.api.custom.normalizing import EMBEDDED, UNKNOWN
from orchestrator.api.custom.topology import KEYS, LIST_TYPE, MAP_TYPE, must_be
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, required

EITHER = "x-kubernetes-int-or-string"
ROOT, FIELD, ITEM = "at the root", "for specified object fields", "for specified array items"
"""The places of a schema, as messages name them."""
_INT_OR_STRING = [{"type": "integer"}, {"type": "string"}]
"""The only ``anyOf`` that may name types."""
_NOT_IN_JUNCTORS = {
    **dict.fromkeys(("type", "title", "description", KEYS, "x-kubernetes-validations"), "empty"),
    **dict.fromkeys(("additionalProperties", "default", LIST_TYPE, MAP_TYPE), "undefined"),
    **dict.fromkeys(("nullable", UNKNOWN, EMBEDDED, EITHER), "false"),
}
_TYPE_META = {"kind": "string", "apiVersion": "string", "metadata": "object"}
_FREE_IN_METADATA = ("type", "default", "properties", "example", "externalDocs")

Below = Iterator[tuple[Object, Path]]


def fields_of(schema: Object, path: Path) -> Below:
    """The schemas of the properties and items."""
    for name, below in (schema.get("properties") or {}).items():
        yield below, path.child("properties").key(name)
    for name in ("items", "additionalProperties"):
        if isinstance(schema.get(name), dict):
            yield schema[name], path.child(name)


def junctors_of(schema: Object, path: Path) -> Below:
    """The schemas in ``allOf``, ``anyOf``, ``oneOf`` and ``not``."""
    for name in ("allOf", "anyOf", "oneOf"):
        for position, each in enumerate(schema.get(name) or ()):
            yield each, path.child(name).index(position)
    if isinstance(schema.get("not"), dict):
        yield schema["not"], path.child("not")


def skeleton_errors(schema: Object, path: Path, place: str = ROOT) -> Iterator[FieldError]:
    """Why the schema, or one below it, is not structural."""
    yield from _typed(schema, path, place)
    if schema.get(EITHER):
        text = f"must be false if {EITHER} is true"
        yield from (invalid(path.child(name), True, text) for name in (UNKNOWN, EMBEDDED) if schema.get(name))
    if place == ROOT or schema.get(EMBEDDED):
        yield from _resource(schema, path, place)
    for each, inside in junctors_of(_without_int_or_string(schema), path):
        yield from _condition(each, inside)
        if place == ROOT:
            yield from _undeclared(each, inside, schema, path)
    for below, inside in fields_of(schema, path):
        yield from skeleton_errors(below, inside, ITEM if below is schema.get("items") else FIELD)


def _typed(schema: Object, path: Path, place: str) -> Iterator[FieldError]:
    kind = schema.get("type")
    if schema.get(EMBEDDED):
        yield from must_be(schema, "type", "object", path, f"{EMBEDDED} is true")
    elif not kind and not schema.get(EITHER) and not schema.get(UNKNOWN):
        yield required(path.child("type"), f"must not be empty {place}")
    if place == ROOT and kind and kind != "object":
        yield invalid(path.child("type"), kind, "must be object at the root")
    if kind == "array" and not isinstance(schema.get("items"), dict):
        yield required(path.child("items"), "must be specified")


def _resource(schema: Object, path: Path, place: str) -> Iterator[FieldError]:
    """The errors in the schema of a whole object, which has an apiVersion, a kind and metadata."""
    properties = schema.get("properties") or {}
    if schema.get("additionalProperties") is not None:
        if place == ROOT:
            yield forbidden(path.child("additionalProperties"), "must not be used at the root")
        if schema.get(EMBEDDED):
            yield forbidden(path.child("additionalProperties"), f"must not be used if {EMBEDDED} is set")
    for name, wanted in _TYPE_META.items():
        if name in properties and (found := properties[name].get("type") or "") != wanted:
            yield invalid(path.child("properties").key(name).child("type"), found, f"must be {wanted}")
    if schema.get(EMBEDDED) and not schema.get(UNKNOWN) and not properties:
        yield required(path.child("properties"), f"must not be empty if {EMBEDDED} is true without {UNKNOWN}")
    if place == ROOT and _restricts(properties.get("metadata") or {}):
        text = "must not specify anything other than name and generateName, but metadata is implicitly specified"
        yield forbidden(path.child("properties").key("metadata"), text)


def _restricts(metadata: Object) -> bool:
    """Whether the schema of the metadata is about more than the names."""
    others = (metadata.get("properties") or {}).keys() - {"name", "generateName"}
    return bool(others) or any(value for key, value in metadata.items() if key not in _FREE_IN_METADATA)


def _without_int_or_string(schema: Object) -> Object:
    """The schema without an ``anyOf`` of integer and string, which may also be in the first of ``allOf``."""
    if schema.get("anyOf") == _INT_OR_STRING:
        schema = {**schema, "anyOf": []}
    every = schema.get("allOf")
    if every and every[0].get("anyOf") == _INT_OR_STRING:
        schema = {**schema, "allOf": [{**every[0], "anyOf": []}, *every[1:]]}
    return schema


def _condition(schema: Object, path: Path) -> Iterator[FieldError]:
    """The errors in a schema inside a junctor."""
    for name, wanted in _NOT_IN_JUNCTORS.items():
        if schema.get(name) is not None if wanted == "undefined" else schema.get(name):
            yield forbidden(path.child(name), f"must be {wanted} to be structural")
    if "metadata" in (schema.get("properties") or {}):
        yield forbidden(path.child("properties").key("metadata"), "must not be specified in a nested context")
    for below, inside in (*junctors_of(schema, path), *fields_of(schema, path)):
        if below is not schema.get("additionalProperties"):
            yield from _condition(below, inside)


def _undeclared(condition: Object, inside: Path, schema: Object | None, path: Path) -> Iterator[FieldError]:
    """The errors for fields that only a junctor names. ``schema`` is the declaration of what ``condition`` is about."""
    if not isinstance(schema, dict):
        yield required(path, f"because it is defined in {inside}")
        return
    for each, deeper in junctors_of(condition, inside):
        yield from _undeclared(each, deeper, schema, path)
    if isinstance(condition.get("items"), dict):
        yield from _undeclared(condition["items"], inside.child("items"), schema.get("items"), path.child("items"))
    for name, each in (condition.get("properties") or {}).items():
        declared = (schema.get("properties") or {}).get(name)
        deeper = inside.child("properties").key(name)
        yield from _undeclared(each, deeper, declared, path.child("properties").key(name))
