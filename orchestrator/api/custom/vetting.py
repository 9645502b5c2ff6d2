"""Validates the schemas in a CustomResourceDefinition: structural, with valid defaults and rules that compile. Pure.

Source: kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions (Specifying a structural
schema).
"""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.api.custom.rule_fields import ADVICE, has_rules
from orchestrator.api.custom.structural import duplicates, faults
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import ErrorType, FieldError, Path, forbidden, invalid, not_supported, required

TYPES = ("array", "boolean", "integer", "number", "object", "string")
UNKNOWN = "x-kubernetes-preserve-unknown-fields"
EITHER = "x-kubernetes-int-or-string"
MAX_DEPTH = 64
"""Deeper schemas are refused. Upstream limits the depth only by the size of a request."""


def vet(schema: Object, path: Path) -> list[FieldError]:
    """The errors in the ``openAPIV3Schema`` of one version."""
    kind = schema.get("type")
    if not kind:
        return [required(path.child("type"), "must not be empty at the root")]
    if kind != "object":
        return [invalid(path.child("type"), kind, "must be object at the root")]
    errors = list(_vet(schema, path, 0))
    if errors or not has_rules(schema):
        return errors
    from orchestrator.api.custom.rule_vetting import rule_errors

    return rule_errors(schema, path)


def _vet(schema: Object, path: Path, depth: int) -> Iterator[FieldError]:
    if depth > MAX_DEPTH:
        yield invalid(path, "", f"must not be nested deeper than {MAX_DEPTH}")
        return
    yield from _shape(schema, path, depth)
    yield from _forbidden(schema, path)
    if "default" in schema:
        yield from faults(schema["default"], schema, path.child("default"))
        yield from duplicates(schema["default"], schema, path.child("default"))
    for name, below in (schema.get("properties") or {}).items():
        yield from _vet(below, path.child("properties").key(name), depth + 1)
    for name in ("items", "additionalProperties"):
        if isinstance(schema.get(name), dict):
            yield from _vet(schema[name], path.child(name), depth + 1)


def _pattern_faults(pattern: str, path: Path) -> Iterator[FieldError]:
    from orchestrator.api.cel.errors import EvaluationError
    from orchestrator.api.cel.library.patterns import compiled

    try:
        compiled(pattern)
    except EvaluationError as error:
        yield invalid(path, pattern, f"must be a valid regular expression, but isn't: {error}")


def _shape(schema: Object, path: Path, depth: int) -> Iterator[FieldError]:
    kind = schema.get("type") or ""
    if kind and kind not in TYPES:
        yield not_supported(path.child("type"), kind, TYPES)
    elif not kind and depth and not schema.get(UNKNOWN) and not schema.get(EITHER):
        yield required(path.child("type"), "must not be empty for specified object fields")
    if kind == "array" and not isinstance(schema.get("items"), dict):
        yield required(path.child("items"), "must be specified")
    if schema.get("properties") and schema.get("additionalProperties"):
        yield forbidden(path.child("additionalProperties"), "additionalProperties and properties are mutual exclusive")
    if schema.get("x-kubernetes-list-type") == "map" and not schema.get("x-kubernetes-list-map-keys"):
        text = "must not be empty if x-kubernetes-list-type is map"
        yield required(path.child("x-kubernetes-list-map-keys"), text)


def _forbidden(schema: Object, path: Path) -> Iterator[FieldError]:
    if schema.get("uniqueItems"):
        text = "uniqueItems cannot be set to true since the runtime complexity becomes quadratic"
        yield forbidden(path.child("uniqueItems"), text)
    for name in ("$ref", "definitions", "dependencies", "patternProperties", "id", "additionalItems"):
        if schema.get(name):
            yield forbidden(path.child(name), f"{name} is not supported")
    if schema.get("pattern"):
        yield from _pattern_faults(schema["pattern"], path.child("pattern"))
    for name in ("allOf", "anyOf", "oneOf"):
        for position, each in enumerate(schema.get(name) or ()):
            yield from _nested(each, path.child(name).index(position))
    if isinstance(schema.get("not"), dict):
        yield from _nested(schema["not"], path.child("not"))


def _nested(schema: Object, path: Path) -> Iterator[FieldError]:
    """Reports forbidden keywords at any depth of a schema inside ``allOf``, ``anyOf``, ``oneOf`` or ``not``."""
    yield from _forbidden(schema, path)
    for name, below in (schema.get("properties") or {}).items():
        yield from _nested(below, path.child("properties").key(name))
    if isinstance(schema.get("items"), dict):
        yield from _nested(schema["items"], path.child("items"))


def is_cost_error(error: FieldError) -> bool:
    """Whether the error is that one rule costs too much."""
    return error.type is ErrorType.FORBIDDEN and error.detail.startswith("estimated ") and ADVICE in error.detail
