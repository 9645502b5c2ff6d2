"""Compiles a schema into a fast test that nearly all valid custom objects pass. Pure.

The test never accepts a value in which ``value_validation`` finds an error or a duplicate list element. It may reject
a valid value, such as the integer ``1.0``. Only a rejected value goes through ``value_validation``, which has the
messages and the rules for updates.
"""

from collections.abc import Callable
from operator import itemgetter
from typing import Any

from orchestrator.api.custom.formats import get_format_check
from orchestrator.api.custom.value_validation import (
    JUNCTORS,
    MAX_INTEGER,
    VALUE_MICROSECONDS,
    compile_pattern,
    validate_unique_lists,
    validate_value,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.work_budget import charge_work

ValidityTest = Callable[[Any], bool]

_ROOT = Path()
_UNCOMPILED_KEYWORDS = (*JUNCTORS, "x-kubernetes-embedded-resource", "multipleOf")
_KEY_TYPES = frozenset((str, int, bool))


def compile_validity_test(schema: Object) -> ValidityTest:
    """The test of a schema. The tests of an object's fields are compiled when a value first has the field."""
    compile_test = _COMPILERS.get(schema.get("type", ""))
    if compile_test is None or any(map(schema.get, _UNCOMPILED_KEYWORDS)) or schema.get("x-kubernetes-int-or-string"):
        return _make_general_test(schema)
    if "enum" in schema and schema["type"] != "string":
        return _make_general_test(schema)
    test = compile_test(schema)
    if schema.get("nullable") and "enum" not in schema:
        return lambda value: value is None or test(value)
    return test


def _make_general_test(schema: Object) -> ValidityTest:
    """A test that runs the general validation, for the rare keywords that are not compiled."""
    return lambda value: (
        next(validate_value(value, schema, _ROOT), None) is None
        and next(validate_unique_lists(value, schema, _ROOT), None) is None
    )


def _get_bounds(schema: Object, lower: str, upper: str, lowest: int = 0) -> tuple[float, float]:
    minimum, maximum = schema.get(lower), schema.get(upper)
    return lowest if minimum is None else minimum, MAX_INTEGER - 1 if maximum is None else maximum


def _compile_object_test(schema: Object) -> ValidityTest:
    properties, rest = schema.get("properties", {}), schema.get("additionalProperties")
    required = frozenset(schema.get("required", ()))
    minimum, maximum = _get_bounds(schema, "minProperties", "maxProperties")
    test_other = compile_validity_test(rest) if isinstance(rest, dict) else None
    tests: dict[str, ValidityTest] = {}

    def is_valid_object(value: Any) -> bool:
        if value.__class__ is not dict or not minimum <= len(value) <= maximum or not value.keys() >= required:
            return False
        for name, item in value.items():
            test = tests.get(name)
            if test is None and name in properties:
                test = tests[name] = compile_validity_test(properties[name])
            if (test := test or test_other) is not None and not test(item):
                return False
        return True

    return is_valid_object


def _compile_list_test(schema: Object) -> ValidityTest:
    if not isinstance(schema.get("items"), dict):
        return _make_general_test(schema)
    minimum, maximum = _get_bounds(schema, "minItems", "maxItems")
    test_item = compile_validity_test(schema["items"])
    list_type, keys = schema.get("x-kubernetes-list-type"), schema.get("x-kubernetes-list-map-keys", ())

    def is_valid_list(value: Any) -> bool:
        if value.__class__ is not list or not minimum <= len(value) <= maximum or not all(map(test_item, value)):
            return False
        if list_type == "set":
            return _KEY_TYPES.issuperset(map(type, value)) and len(set(value)) == len(value)
        return list_type != "map" or _has_distinct_keys(value, keys)

    return is_valid_list


def _has_distinct_keys(items: list[Any], keys: list[str]) -> bool:
    try:
        return len(set(map(itemgetter(*keys), items))) == len(items)
    except KeyError, TypeError:  # An item is no object, or a key is missing or no scalar.
        return False


def _compile_string_test(schema: Object) -> ValidityTest:
    test = _compile_plain_string_test(schema)
    if schema.get("pattern"):
        test = _add_text_check(test, compile_pattern(schema["pattern"]))
    if check_format := get_format_check(schema.get("format") or ""):
        test = _add_text_check(test, check_format)
    return test


def _add_text_check(test: ValidityTest, check_text: Callable[[str], object]) -> ValidityTest:
    def is_valid_string(value: Any) -> bool:
        charge_work(VALUE_MICROSECONDS)
        return test(value) and bool(check_text(value))

    return is_valid_string


def _compile_plain_string_test(schema: Object) -> ValidityTest:
    if schema.keys().isdisjoint(("minLength", "maxLength", "enum")):
        return lambda value: value.__class__ is str
    minimum, maximum = _get_bounds(schema, "minLength", "maxLength")
    if schema.get("enum") is None:
        return lambda value: value.__class__ is str and minimum <= len(value) <= maximum
    options = frozenset(option for option in schema["enum"] if isinstance(option, str))
    return lambda value: value.__class__ is str and value in options and minimum <= len(value) <= maximum


def _compile_number_test(schema: Object) -> ValidityTest:
    if schema.get("exclusiveMinimum") or schema.get("exclusiveMaximum"):
        return _make_general_test(schema)
    minimum, maximum = _get_bounds(schema, "minimum", "maximum", -MAX_INTEGER)
    minimum, maximum = max(minimum, -MAX_INTEGER), min(maximum, MAX_INTEGER - 1)
    classes = (int,) if schema["type"] == "integer" else (int, float)
    return lambda value: value.__class__ in classes and minimum <= value <= maximum


def _compile_boolean_test(schema: Object) -> ValidityTest:
    return lambda value: value.__class__ is bool


_COMPILERS: dict[str, Callable[[Object], ValidityTest]] = {
    "object": _compile_object_test,
    "array": _compile_list_test,
    "string": _compile_string_test,
    "integer": _compile_number_test,
    "number": _compile_number_test,
    "boolean": _compile_boolean_test,
}
