"""Validates the schemas in a CustomResourceDefinition: structural, with valid defaults and rules that compile. Pure.

Source: kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions (Specifying a structural
schema).
"""

from collections.abc import Iterator

from orchestrator.api.custom.default_validation import validate_default_contents
from orchestrator.api.custom.normalizing import EMBEDDED, PRESERVE_UNKNOWN_FIELDS
from orchestrator.api.custom.rule_fields import COST_ADVICE, has_rules
from orchestrator.api.custom.structural_validation import iter_field_schemas, iter_junctor_schemas, validate_structure
from orchestrator.api.custom.topology import validate_list_and_map_types
from orchestrator.api.custom.value_validation import validate_unique_lists, validate_value
from orchestrator.api.ratcheting import ratchet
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
_OPTIONAL_KEYWORDS = (
    "$ref",
    "additionalItems",
    "additionalProperties",
    "default",
    "maxProperties",
    "minProperties",
    "not",
    "x-kubernetes-list-type",
    "x-kubernetes-map-type",
)
"""The keywords outside ``_WITH_STATUS`` that count as set even with an empty value."""
MAX_DEPTH = 64
"""Deeper schemas are refused. Upstream limits the depth only by the size of a request."""


def validate_schema(schema: Object, path: Path) -> list[FieldError]:
    """The errors in the ``openAPIV3Schema`` of one version."""
    nodes = list(_walk_schema(schema, path, 0))
    for _, place, depth in nodes:
        if depth > MAX_DEPTH:
            return [invalid(place, "", f"must not be nested deeper than {MAX_DEPTH}")]
    errors = list(_validate_root_schema(schema, path))
    if not any(_prevents_structural_checks(node) for node, _, _ in nodes):
        errors += list(validate_structure(schema, path)) or list(_validate_defaults(schema, path))
    for node, place, _ in nodes:
        errors += (*_validate_keywords(node, place), *validate_list_and_map_types(node, place))
    if not errors and any(node.get("$schema") for node, _, _ in nodes):
        errors.append(invalid(path, "", "OpenAPIV3Schema 'schema' is not supported"))
    if not errors and has_rules(schema):
        from orchestrator.api.custom.rule_validation import validate_schema_rules

        errors = validate_schema_rules(schema, path)
    return errors or ratchet(validate_default_contents(schema, path))


def validate_status_root(schema: Object, path: Path) -> list[FieldError]:
    """The error for keywords at the root that rule out validating the status apart from the rest."""
    allowed = {
        *(name[0].lower() + name[1:] for name in _WITH_STATUS.split()),
        PRESERVE_UNKNOWN_FIELDS,
        "x-kubernetes-validations",
    }
    others = {name: value for name, value in schema.items() if value and name not in allowed}
    text = f"only [{_WITH_STATUS}] fields are allowed at the root of the schema if the status subresource is enabled"
    zeros = {name: schema[name] for name in _OPTIONAL_KEYWORDS if schema.get(name) is not None}
    return [invalid(path, others, text)] if others else ratchet([invalid(path, zeros, text)] if zeros else [])


def _walk_schema(schema: Object, path: Path, depth: int) -> Iterator[tuple[Object, Path, int]]:
    """The schema and all below it, down to the first level that is too deep."""
    yield schema, path, depth
    if depth <= MAX_DEPTH:
        for child_schema, place in (*iter_field_schemas(schema, path), *iter_junctor_schemas(schema, path)):
            yield from _walk_schema(child_schema, place, depth + 1)


def _validate_root_schema(schema: Object, path: Path) -> Iterator[FieldError]:
    if schema.get("nullable"):
        yield forbidden(path.child("nullable"), "nullable cannot be true at the root")
    for name, field in (schema.get("properties") or {}).items():
        if name not in ("apiVersion", "kind", "metadata"):
            continue
        for node, place, _ in _walk_schema(field, path.child("properties").key(name), 0):
            if node.get("default") is not None:
                yield forbidden(place.child("default"), f"must not be set in top-level {name}")
            if node.get(EMBEDDED):
                yield forbidden(place.child(EMBEDDED), "must not be used inside of resource meta")


def _validate_defaults(schema: Object, path: Path) -> Iterator[FieldError]:
    if "default" in schema:
        yield from validate_value(schema["default"], schema, path.child("default"))
        yield from validate_unique_lists(schema["default"], schema, path.child("default"))
    for child_schema, place in iter_field_schemas(schema, path):
        yield from _validate_defaults(child_schema, place)


def _prevents_structural_checks(schema: Object) -> bool:
    has_unsupported_keyword = bool(_find_unsupported_keywords(schema) or schema.get("$schema"))
    return has_unsupported_keyword or _has_tuple_items(schema) or schema.get(PRESERVE_UNKNOWN_FIELDS) is False


def _find_unsupported_keywords(schema: Object) -> list[str]:
    return [name for name in UNSUPPORTED if schema.get(name)]


def _has_tuple_items(schema: Object) -> bool:
    """Whether ``items`` has a schema for each position."""
    return isinstance(schema.get("items"), list) and bool(schema["items"])


def _validate_keywords(schema: Object, path: Path) -> Iterator[FieldError]:
    """The errors in the keywords of one schema, wherever it is."""
    kind = schema.get("type")
    if kind and kind not in TYPES:
        yield not_supported(path.child("type"), kind, TYPES)
    if kind == "null":
        yield forbidden(path.child("type"), "type cannot be set to null, use nullable as an alternative")
    for name in _find_unsupported_keywords(schema):
        yield forbidden(path.child(name), f"{name} is not supported")
    for name in ("$ref", "additionalItems"):
        if schema.get(name) in ("", False, {}):
            yield from ratchet([forbidden(path.child(name), f"{name} is not supported")])
    if _has_tuple_items(schema):
        yield forbidden(path.child("items"), "items must be a schema object and not an array")
    if schema.get("uniqueItems"):
        text = "uniqueItems cannot be set to true since the runtime complexity becomes quadratic"
        yield forbidden(path.child("uniqueItems"), text)
    if schema.get("properties") and schema.get("additionalProperties") not in (None, True):
        yield forbidden(path.child("additionalProperties"), "additionalProperties and properties are mutual exclusive")
    if schema.get(PRESERVE_UNKNOWN_FIELDS) is False:
        yield invalid(path.child(PRESERVE_UNKNOWN_FIELDS), False, "must be true or undefined")
    if schema.get("pattern"):
        yield from _validate_pattern(schema["pattern"], path.child("pattern"))


def _validate_pattern(pattern: str, path: Path) -> Iterator[FieldError]:
    from orchestrator.api.cel.errors import EvaluationError
    from orchestrator.api.cel.library.patterns import compile_regex

    try:
        compile_regex(pattern)
    except EvaluationError as error:
        yield invalid(path, pattern, f"must be a valid regular expression, but isn't: {error}")


def is_cost_error(error: FieldError) -> bool:
    """Whether the error is that one rule costs too much."""
    return error.type is ErrorType.FORBIDDEN and error.detail.startswith("estimated ") and COST_ADVICE in error.detail
