"""Validates custom objects by their structural schema, with the messages of Kubernetes' validator. Pure.

Rules that OpenAPI cannot express are in ``expressions``. A value of the wrong type gets only that one error. Source:
kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions (Validation).
"""

import json
from collections.abc import Callable, Iterator
from copy import deepcopy
from itertools import islice
from typing import Any

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.custom.formats import get_format_check
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import MAX_CAUSES
from orchestrator.apimachinery.field import ErrorType as Fault
from orchestrator.apimachinery.field import FieldError, Path, duplicate, invalid, not_supported, required
from orchestrator.apimachinery.meta import validate_object_meta
from orchestrator.apimachinery.names import check_dns_1035_label, check_path_segment
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.work_budget import charge_work

MAX_PATTERNS = 1024
"""The number of compiled patterns that are cached."""
MAX_INTEGER = 1 << 63
"""Integers have 64 bits."""
MAX_WHOLE = 1 << 53
"""A ``multipleOf`` check that uses floats fails if the quotient is this large or larger."""
FLOAT_TOLERANCE = 1e-9
JUNCTORS = ("allOf", "anyOf", "oneOf", "not")
PLACE = "body"
VALUE_MICROSECONDS = 4
"""The estimated time to check a value against one schema. A junctor checks a value against many."""


ABSENT: Any = object()
"""Marks that there is no old value, or that a list element cannot be matched to an old element."""


def validate_value(value: Any, schema: Object, path: Path, old: Any = ABSENT) -> Iterator[FieldError]:
    """The errors in ``value``, outermost first, except duplicate elements, which ``validate_unique_lists`` reports.

    ``old``: the value before an update. What was invalid before may stay as long as it does not change (KEP-4008).
    """
    if old is ABSENT:
        yield from _collect_value_errors(value, schema, path, ABSENT)
        return
    errors = list(islice(_collect_value_errors(value, schema, path, old), MAX_CAUSES))
    if errors and value != old:
        yield from errors


def _collect_value_errors(value: Any, schema: Object, path: Path, old: Any) -> Iterator[FieldError]:
    charge_work(VALUE_MICROSECONDS + len(schema.get("enum") or ()) / 20)
    if value is None and schema.get("nullable"):
        yield from _validate_enum(value, schema, path)
        return
    expected_type = schema.get("type", "")
    if schema.get("x-kubernetes-int-or-string"):
        if not (isinstance(value, str) or _has_json_type(value, "integer")):
            yield _build_type_error(value, "integer,string", path)
            return
    elif expected_type and not _has_json_type(value, expected_type) and not _passes_as_string(value, schema):
        yield _build_type_error(value, expected_type, path)
        return
    yield from _validate_enum(value, schema, path)
    if isinstance(value, dict):
        yield from _validate_object(value, schema, path, old)
    elif isinstance(value, list):
        yield from _validate_list(value, schema, path, old)
    elif isinstance(value, str):
        yield from _validate_string(value, schema, path)
    elif _has_json_type(value, "number"):
        yield from _validate_number(value, schema, path)
    yield from _validate_junctors(value, schema, path)


def json_type_name(value: Any) -> str:
    """The JSON type of ``value``."""
    match value:
        case None:
            return "null"
        case bool():
            return "boolean"
        case int():
            return "integer" if -MAX_INTEGER <= value < MAX_INTEGER else "number"
        case float():
            return "number"
        case str():
            return "string"
        case list():
            return "array"
    return "object"


def _has_json_type(value: Any, expected: str) -> bool:
    actual = json_type_name(value)
    if expected == "number":
        return actual in ("number", "integer")
    if expected == "integer" and actual == "number":
        return isinstance(value, float) and value.is_integer() and abs(value) < MAX_INTEGER
    return actual == expected


def _passes_as_string(value: Any, schema: Object) -> bool:
    """Kubernetes' validator does not check the type of an array where a string with a known format is expected."""
    return (
        isinstance(value, list)
        and schema["type"] == "string"
        and get_format_check(schema.get("format") or "") is not None
    )


def _build_type_error(value: Any, expected: str, path: Path) -> FieldError:
    actual = json_type_name(value)
    detail = f'{path} in {PLACE} must be of type {expected}: "{actual}"'
    return FieldError(Fault.TYPE_INVALID, str(path), actual, detail)


def _build_constraint_error(path: Path, value: Any, expectation: str) -> FieldError:
    return invalid(path, value, f"{path} in {PLACE} should {expectation}")


def _validate_enum(value: Any, schema: Object, path: Path) -> Iterator[FieldError]:
    enum = schema.get("enum")
    if enum is not None and value not in enum:
        yield not_supported(path, value, [option if isinstance(option, str) else json.dumps(option) for option in enum])


def validate_embedded_metadata(metadata: Any, path: Path) -> Iterator[FieldError]:
    """Validate the metadata of an embedded resource, which needs no name."""
    if not metadata or not isinstance(metadata, dict):
        return
    decoded = check_and_prune(
        deepcopy(metadata), load_schema().get_named_type("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta")
    )
    if decoded.errors:
        yield invalid(path, metadata, decoded.errors[0])
    else:
        named = decoded.obj | {"name": decoded.obj.get("name") or "unnamed"}
        yield from validate_object_meta(named, bool(named.get("namespace")), path, check_path_segment)


def _validate_embedded_resource(value: Object, path: Path) -> Iterator[FieldError]:
    """The errors in the ``apiVersion`` and ``kind`` of an embedded resource."""
    for name in ("apiVersion", "kind"):
        field_value, place = value.get(name), path.child(name)
        if name not in value:
            yield required(place)
        elif not isinstance(field_value, str):
            yield invalid(place, field_value, "must be a string")
        elif not field_value:
            yield invalid(place, field_value, "must not be empty")
        elif name == "apiVersion" and field_value.count("/") > 1:
            yield invalid(place, field_value, f"unexpected GroupVersion string: {field_value}")
        elif name == "kind" and (messages := check_dns_1035_label(field_value.lower())):
            yield invalid(place, field_value, f"may have mixed case, but should otherwise match: {','.join(messages)}")


def _validate_object(value: Object, schema: Object, path: Path, old: Any) -> Iterator[FieldError]:
    if schema.get("x-kubernetes-embedded-resource"):
        yield from _validate_embedded_resource(value, path)
        if not isinstance(old, dict) or old.get("metadata") != value.get("metadata"):
            yield from ratchet(validate_embedded_metadata(value.get("metadata"), path.child("metadata")))
    for name in schema.get("required", ()):
        if name not in value:
            yield required(path.custom_child(name))
    minimum, maximum = schema.get("minProperties"), schema.get("maxProperties")
    if minimum is not None and len(value) < minimum:
        yield _build_constraint_error(path, len(value), f"have at least {minimum} properties")
    if maximum is not None and len(value) > maximum:
        yield FieldError(
            Fault.TOO_MANY, str(path), len(value), f"must have at most {maximum} {_pluralize_item(maximum)}"
        )
    properties, rest = schema.get("properties", {}), schema.get("additionalProperties")
    before = old if isinstance(old, dict) else {}
    for name, item in value.items():
        if name in properties:
            yield from validate_value(item, properties[name], path.custom_child(name), before.get(name, ABSENT))
        elif isinstance(rest, dict):
            yield from validate_value(item, rest, Path(f"{path}.{name}"), before.get(name, ABSENT))


def _validate_list(value: list[Any], schema: Object, path: Path, old: Any) -> Iterator[FieldError]:
    minimum, maximum = schema.get("minItems"), schema.get("maxItems")
    if minimum is not None and len(value) < minimum:
        yield _build_constraint_error(path, len(value), f"have at least {minimum} items")
    if maximum is not None and len(value) > maximum:
        yield FieldError(
            Fault.TOO_MANY, str(path), len(value), f"must have at most {maximum} {_pluralize_item(maximum)}"
        )
    items = schema.get("items")
    if isinstance(items, dict):
        before = _index_by_map_keys(old, schema)
        for position, item in enumerate(value):
            old_item = before.get(_get_map_key(item, schema), ABSENT) if before else ABSENT
            yield from validate_value(item, items, path.index(position), old_item)


def _index_by_map_keys(old: Any, schema: Object) -> dict[str, Any]:
    """The elements of a list of type ``map`` by their key. Elements of other lists have no identity: returns {}."""
    if schema.get("x-kubernetes-list-type") != "map" or not isinstance(old, list):
        return {}
    return {_get_map_key(item, schema): item for item in old}


def _get_map_key(item: Any, schema: Object) -> str:
    keys = schema.get("x-kubernetes-list-map-keys", ())
    return json.dumps([item.get(key) for key in keys] if isinstance(item, dict) else item, sort_keys=True)


def _pluralize_item(count: int) -> str:
    return "item" if count == 1 else "items"


def has_unique_lists(schema: Object) -> bool:
    """Whether the schema has a list of type ``set`` or ``map`` at any depth."""
    if schema.get("x-kubernetes-list-type") in ("set", "map"):
        return True
    children = [*schema.get("properties", {}).values(), schema.get("items"), schema.get("additionalProperties")]
    return any(isinstance(child, dict) and has_unique_lists(child) for child in children)


def validate_unique_lists(value: Any, schema: Object, path: Path) -> Iterator[FieldError]:
    """Duplicate elements in lists of type ``set`` or ``map``, at every depth."""
    if isinstance(value, dict):
        properties, rest = schema.get("properties", {}), schema.get("additionalProperties")
        for name, item in value.items():
            if name in properties:
                yield from validate_unique_lists(item, properties[name], path.custom_child(name))
            elif isinstance(rest, dict):
                yield from validate_unique_lists(item, rest, path.key(name))
    elif isinstance(value, list):
        yield from _find_duplicate_items(value, schema, path)
        if isinstance(schema.get("items"), dict):
            for position, item in enumerate(value):
                yield from validate_unique_lists(item, schema["items"], path.index(position))


def _find_duplicate_items(value: list[Any], schema: Object, path: Path) -> Iterator[FieldError]:
    kind, keys = schema.get("x-kubernetes-list-type"), schema.get("x-kubernetes-list-map-keys", ())
    seen: set[str] = set()
    for position, item in enumerate(value):
        if kind == "set":
            identity = item
        elif kind == "map" and isinstance(item, dict):
            identity = {key: item[key] for key in keys if key in item}
        elif kind == "map" and item is not None:
            yield invalid(path.index(position), item, "must be an object for an array of list-type map")
            return
        else:
            continue
        text = json.dumps(identity, sort_keys=True)
        if text in seen:
            yield duplicate(path.index(position), identity)
        seen.add(text)


def _validate_string(value: str, schema: Object, path: Path) -> Iterator[FieldError]:
    minimum, maximum = schema.get("minLength"), schema.get("maxLength")
    if minimum is not None and len(value) < minimum:
        yield _build_constraint_error(path, value, f"be at least {minimum} chars long")
    if maximum is not None and len(value) > maximum:
        unit = "byte" if maximum == 1 else "bytes"
        yield FieldError(Fault.TOO_LONG, str(path), "<value omitted>", f"may not be more than {maximum} {unit}")
    pattern = schema.get("pattern")
    if pattern and not compile_pattern(pattern)(value):
        yield _build_constraint_error(path, value, f"match '{pattern}'")
    name = schema.get("format")
    check = get_format_check(name) if name else None
    if check is not None and not check(value):
        yield FieldError(
            Fault.TYPE_INVALID, str(path), value, f"{path} in {PLACE} must be of type {name}: {quote(value)}"
        )


@bounded_cache(MAX_PATTERNS)
def compile_pattern(pattern: str) -> Callable[[str], bool]:
    """Returns a test for texts. An invalid pattern, which an old definition may have, matches everything."""
    from orchestrator.api.cel.errors import EvaluationError
    from orchestrator.api.cel.library.patterns import make_regex_matcher

    try:
        return make_regex_matcher(pattern)
    except EvaluationError:
        return lambda text: True


def _validate_number(value: float, schema: Object, path: Path) -> Iterator[FieldError]:
    minimum, maximum, unit = schema.get("minimum"), schema.get("maximum"), schema.get("multipleOf")
    if minimum is not None:
        if schema.get("exclusiveMinimum") and value <= minimum:
            yield _build_constraint_error(path, value, f"be greater than {minimum:g}")
        elif value < minimum:
            yield _build_constraint_error(path, value, f"be greater than or equal to {minimum:g}")
    if maximum is not None:
        if schema.get("exclusiveMaximum") and value >= maximum:
            yield _build_constraint_error(path, value, f"be less than {maximum:g}")
        elif value > maximum:
            yield _build_constraint_error(path, value, f"be less than or equal to {maximum:g}")
    if unit and not _is_multiple(value, unit):
        yield _build_constraint_error(path, value, f"be a multiple of {unit:g}")


def _is_multiple(value: float, unit: float) -> bool:
    """Whether ``value`` is a multiple of ``unit``, within Go's tolerance for floats: 0.3 is a multiple of 0.1."""
    if isinstance(value, int) and float(unit).is_integer():
        return not value % int(unit)
    times = value / unit if unit >= 1 else 1 / unit * value
    return abs(times) < MAX_WHOLE and abs(times - round(times)) <= FLOAT_TOLERANCE * abs(round(times))


def _validate_junctors(value: Any, schema: Object, path: Path) -> Iterator[FieldError]:
    if schema.get("allOf") and any(not _is_valid(value, branch, path) for branch in schema["allOf"]):
        yield invalid(path, value, f'"{path}" must validate all the schemas (allOf)')
    if schema.get("anyOf") and not any(_is_valid(value, branch, path) for branch in schema["anyOf"]):
        yield invalid(path, value, f'"{path}" must validate at least one schema (anyOf)')
    if schema.get("oneOf"):
        count = sum(_is_valid(value, branch, path) for branch in schema["oneOf"])
        if count != 1:
            summary = "Found none valid" if not count else f"Found {count} valid alternatives"
            yield invalid(path, value, f'"{path}" must validate one and only one schema (oneOf). {summary}')
    if schema.get("not") and _is_valid(value, schema["not"], path):
        yield invalid(path, value, f'"{path}" must not validate the schema (not)')


def _is_valid(value: Any, schema: Object, path: Path) -> bool:
    return next(validate_value(value, schema, path), None) is None
