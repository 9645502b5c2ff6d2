"""Validates the schemas in a CustomResourceDefinition: structural, with valid defaults and rules that compile. Pure.

Source: kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions (Specifying a structural
schema).
"""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.api.custom.normalizing import EMBEDDED, UNKNOWN
from orchestrator.api.custom.rule_fields import ADVICE, has_rules
from orchestrator.api.custom.skeleton import fields_of, junctors_of, skeleton_errors
from orchestrator.api.custom.structural import duplicates, faults
from orchestrator.api.custom.topology import topology_errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import ErrorType, FieldError, Path, forbidden, invalid, not_supported

TYPES = ("array", "boolean", "integer", "number", "object", "string")
UNSUPPORTED = ("$ref", "definitions", "dependencies", "patternProperties", "id", "additionalItems")
_WITH_STATUS = (
    "Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum MaxLength MinLength Pattern "
    "MaxItems MinItems UniqueItems MultipleOf Required Items Properties ExternalDocs Example XPreserveUnknownFields "
    "XValidations"
)
"""The keywords that the root may have beside a status subresource, as the error message spells them."""
MAX_DEPTH = 64
"""Deeper schemas are refused. Upstream limits the depth only by the size of a request."""


def vet(schema: Object, path: Path) -> list[FieldError]:
    """The errors in the ``openAPIV3Schema`` of one version."""
    every = list(_walk(schema, path, 0))
    for _, place, depth in every:
        if depth > MAX_DEPTH:
            return [invalid(place, "", f"must not be nested deeper than {MAX_DEPTH}")]
    errors = list(_root(schema, path))
    if not any(_unsupported(each) or _has_tuple(each) for each, _, _ in every):
        errors += list(skeleton_errors(schema, path)) or list(_defaults(schema, path))
    for each, place, _ in every:
        errors += (*_keywords(each, place), *topology_errors(each, place))
    if not errors and any(each.get("$schema") for each, _, _ in every):
        errors.append(invalid(path, "", "OpenAPIV3Schema 'schema' is not supported"))
    if errors or not has_rules(schema):
        return errors
    from orchestrator.api.custom.rule_vetting import rule_errors

    return rule_errors(schema, path)


def status_errors(schema: Object, path: Path) -> list[FieldError]:
    """The error for keywords at the root that rule out validating the status apart from the rest."""
    allowed = {*(name[0].lower() + name[1:] for name in _WITH_STATUS.split()), UNKNOWN, "x-kubernetes-validations"}
    others = {name: value for name, value in schema.items() if value and name not in allowed}
    text = f"only [{_WITH_STATUS}] fields are allowed at the root of the schema if the status subresource is enabled"
    return [invalid(path, others, text)] if others else []


def _walk(schema: Object, path: Path, depth: int) -> Iterator[tuple[Object, Path, int]]:
    """The schema and all below it, down to the first level that is too deep."""
    yield schema, path, depth
    if depth <= MAX_DEPTH:
        for below, place in (*fields_of(schema, path), *junctors_of(schema, path)):
            yield from _walk(below, place, depth + 1)


def _root(schema: Object, path: Path) -> Iterator[FieldError]:
    if schema.get("nullable"):
        yield forbidden(path.child("nullable"), "nullable cannot be true at the root")
    for name, field in (schema.get("properties") or {}).items():
        if name not in ("apiVersion", "kind", "metadata"):
            continue
        for each, place, _ in _walk(field, path.child("properties").key(name), 0):
            if each.get("default") is not None:
                yield forbidden(place.child("default"), f"must not be set in top-level {name}")
            if each.get(EMBEDDED):
                yield forbidden(place.child(EMBEDDED), "must not be used inside of resource meta")


def _defaults(schema: Object, path: Path) -> Iterator[FieldError]:
    if "default" in schema:
        yield from faults(schema["default"], schema, path.child("default"))
        yield from duplicates(schema["default"], schema, path.child("default"))
    for below, place in fields_of(schema, path):
        yield from _defaults(below, place)


def _unsupported(schema: Object) -> list[str]:
    return [name for name in UNSUPPORTED if schema.get(name)]


def _has_tuple(schema: Object) -> bool:
    """Whether ``items`` has a schema for each position."""
    return isinstance(schema.get("items"), list) and bool(schema["items"])


def _keywords(schema: Object, path: Path) -> Iterator[FieldError]:
    """The errors in the keywords of one schema, wherever it is."""
    kind = schema.get("type")
    if kind and kind not in TYPES:
        yield not_supported(path.child("type"), kind, TYPES)
    if kind == "null":
        yield forbidden(path.child("type"), "type cannot be set to null, use nullable as an alternative")
    for name in _unsupported(schema):
        yield forbidden(path.child(name), f"{name} is not supported")
    if _has_tuple(schema):
        yield forbidden(path.child("items"), "items must be a schema object and not an array")
    if schema.get("uniqueItems"):
        text = "uniqueItems cannot be set to true since the runtime complexity becomes quadratic"
        yield forbidden(path.child("uniqueItems"), text)
    if schema.get("properties") and schema.get("additionalProperties") not in (None, True):
        yield forbidden(path.child("additionalProperties"), "additionalProperties and properties are mutual exclusive")
    if schema.get(UNKNOWN) is False:
        yield invalid(path.child(UNKNOWN), False, "must be true or undefined")
    if schema.get("pattern"):
        yield from _pattern_faults(schema["pattern"], path.child("pattern"))


def _pattern_faults(pattern: str, path: Path) -> Iterator[FieldError]:
    from orchestrator.api.cel.errors import EvaluationError
    from orchestrator.api.cel.library.patterns import compiled

    try:
        compiled(pattern)
    except EvaluationError as error:
        yield invalid(path, pattern, f"must be a valid regular expression, but isn't: {error}")


def is_cost_error(error: FieldError) -> bool:
    """Whether the error is that one rule costs too much."""
    return error.type is ErrorType.FORBIDDEN and error.detail.startswith("estimated ") and ADVICE in error.detail
