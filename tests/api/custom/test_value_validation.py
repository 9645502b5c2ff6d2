"""Validation of custom objects by their schemas, with Kubernetes' messages."""

# ruff: noqa: E501 (a table: one case a line)

from typing import Any

import pytest

from orchestrator.api.custom.value_validation import validate_unique_lists, validate_value
from orchestrator.apimachinery.field import Path

ROOT = Path("spec")


def value_errors(value: Any, **schema: Any) -> list[str]:
    return [str(error) for error in (*validate_value(value, schema, ROOT), *validate_unique_lists(value, schema, ROOT))]


@pytest.mark.parametrize(
    ("value", "schema", "text"),
    [
        ("x", {"type": "integer"}, 'spec: Invalid value: "string": spec in body must be of type integer: "string"'),
        (0, {"type": "integer", "minimum": 1}, "spec: Invalid value: 0: spec in body should be greater than or equal to 1"),
        (11, {"type": "integer", "maximum": 10}, "spec: Invalid value: 11: spec in body should be less than or equal to 10"),
        (1, {"type": "integer", "maximum": 1, "exclusiveMaximum": True}, "spec: Invalid value: 1: spec in body should be less than 1"),
        (7, {"type": "integer", "multipleOf": 2}, "spec: Invalid value: 7: spec in body should be a multiple of 2"),
        ("", {"type": "string", "minLength": 1}, 'spec: Invalid value: "": spec in body should be at least 1 chars long'),
        ("abc", {"type": "string", "maxLength": 2}, "spec: Too long: may not be more than 2 bytes"),
        ("b", {"type": "string", "pattern": "^a$"}, "spec: Invalid value: \"b\": spec in body should match '^a$'"),
        ("c", {"type": "string", "enum": ["a", "b"]}, 'spec: Unsupported value: "c": supported values: "a", "b"'),
        ("x", {"type": "string", "format": "date-time"}, 'spec: Invalid value: "x": spec in body must be of type date-time: "x"'),
        ([], {"type": "array", "minItems": 1}, "spec: Invalid value: 0: spec in body should have at least 1 items"),
        ([1, 2], {"type": "array", "maxItems": 1}, "spec: Too many: 2: must have at most 1 item"),
        ({}, {"type": "object", "required": ["a"]}, "spec.a: Required value"),
        ({}, {"type": "object", "minProperties": 1}, "spec: Invalid value: 0: spec in body should have at least 1 properties"),
        (1, {"type": "integer", "not": {"enum": [1]}}, 'spec: Invalid value: 1: "spec" must not validate the schema (not)'),
        (1, {"anyOf": [{"enum": [2]}]}, 'spec: Invalid value: 1: "spec" must validate at least one schema (anyOf)'),
        (
            1,
            {"oneOf": [{"enum": [1]}, {"minimum": 0}]},
            'spec: Invalid value: 1: "spec" must validate one and only one schema (oneOf). Found 2 valid alternatives',
        ),
        (True, {"x-kubernetes-int-or-string": True}, 'spec: Invalid value: "boolean": spec in body must be of type integer,string: "boolean"'),
    ],
)  # fmt: skip
def test_an_error_has_the_message_of_kubernetes(value: Any, schema: dict[str, Any], text: str) -> None:
    assert value_errors(value, **schema) == [text]


def test_places_below_are_named() -> None:
    schema = {
        "type": "object",
        "properties": {
            "list": {"type": "array", "items": {"type": "object", "properties": {"n": {"type": "integer"}}}}
        },
        "additionalProperties": {"type": "string"},
    }
    errors = value_errors({"list": [{"n": 1}, {"n": "x"}], "other": 1}, **schema)
    assert [error.partition(":")[0] for error in errors] == ["spec.list[1].n", "spec.other"]


def test_sets_and_maps_hold_nothing_twice() -> None:
    assert value_errors(["a", "b", "a"], type="array", **{"x-kubernetes-list-type": "set"}) == [
        'spec[2]: Duplicate value: "a"'
    ]
    keyed = {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]}
    assert value_errors([{"name": "a", "v": 1}, {"name": "a", "v": 2}], type="array", **keyed) == [
        'spec[1]: Duplicate value: {"name":"a"}'
    ]


def test_null_is_a_value_only_where_it_may_be() -> None:
    assert value_errors(None, type="string", nullable=True) == []
    assert value_errors(None, type="string") == [
        'spec: Invalid value: "null": spec in body must be of type string: "null"'
    ]


def test_a_format_that_nobody_checks_is_a_word_for_people() -> None:
    assert value_errors("anything", type="string", format="colour") == []


SERVICE = {
    "type": "object",
    "properties": {
        "name": {"type": "string", "maxLength": 3},
        "size": {"type": "integer", "maximum": 5},
        "ports": {
            "type": "array",
            "x-kubernetes-list-type": "map",
            "x-kubernetes-list-map-keys": ["port"],
            "items": {"type": "object", "properties": {"port": {"type": "integer"}, "name": {"enum": ["a"]}}},
        },
        "tags": {"type": "array", "items": {"type": "string", "maxLength": 1}},
    },
}


@pytest.mark.parametrize(
    ("new", "invalid"),
    [
        ({"name": "long", "size": 3}, []),
        ({"name": "longer"}, ["name"]),
        ({"name": "long", "size": 9}, ["size"]),
        ({"ports": [{"port": 2}, {"port": 1, "name": "b"}]}, []),
        ({"ports": [{"port": 2, "name": "b"}, {"port": 1, "name": "b"}]}, ["ports[0].name"]),
        ({"tags": ["xy"]}, []),
        ({"tags": ["xy", "z"]}, ["tags[0]"]),
    ],
)
def test_an_update_keeps_what_was_invalid_before(new: dict[str, Any], invalid: list[str]) -> None:
    old = {"name": "long", "ports": [{"port": 1, "name": "b"}], "tags": ["xy"]}
    assert [error.field.removeprefix("spec.") for error in validate_value(new, SERVICE, ROOT, old)] == invalid


@pytest.mark.parametrize(
    ("pattern", "good", "bad"),
    [
        ("^a$", "a", "a\n"),
        (r"^\d$", "1", "\N{ARABIC-INDIC DIGIT THREE}"),
        (r"^\w$", "a", "ä"),
        ("^[[:alpha:]]+$", "ab", "a1"),
        (r"^\p{L}$", "ä", "1"),
        (r"^\Qa.b\E$", "a.b", "axb"),
        ("^a{,2}$", "a{,2}", "a"),
        ("^(a|a)*$", "a" * 50, "a" * 50 + "b"),
    ],
)
def test_patterns_are_those_of_go(pattern: str, good: str, bad: str) -> None:
    assert value_errors(good, type="string", pattern=pattern) == []
    assert len(value_errors(bad, type="string", pattern=pattern)) == 1


@pytest.mark.parametrize(
    ("value", "unit", "fits"),
    [(0.3, 0.1, True), (0.35, 0.1, False), (9, 3, True), (10, 3, False), (2**60 + 1, 2, False), (1e300, 3, False)],
)
def test_fractions_are_multiples_despite_rounding(value: float, unit: float, fits: bool) -> None:
    assert (value_errors(value, type="number", multipleOf=unit) == []) == fits


def test_null_has_to_be_in_the_list_of_values_too() -> None:
    assert value_errors(None, type="string", nullable=True, enum=["a"]) == [
        'spec: Unsupported value: null: supported values: "a"'
    ]
    assert value_errors(None, type="string", nullable=True, enum=["a", None]) == []


def test_an_integer_has_64_bits() -> None:
    assert value_errors(2**63 - 1, type="integer") == []
    assert len(value_errors(2**63, type="integer")) == 1


def test_an_object_inside_another_says_what_it_is() -> None:
    schema = {"type": "object", "x-kubernetes-embedded-resource": True, "x-kubernetes-preserve-unknown-fields": True}
    assert value_errors({"apiVersion": "apps/v1", "kind": "Deployment"}, **schema) == []
    assert value_errors({}, **schema) == ["spec.apiVersion: Required value", "spec.kind: Required value"]
    wrong = value_errors({"apiVersion": "a/b/c", "kind": "pod!"}, **schema)
    assert wrong[0] == 'spec.apiVersion: Invalid value: "a/b/c": unexpected GroupVersion string: a/b/c'
    assert wrong[1].startswith('spec.kind: Invalid value: "pod!": may have mixed case, but should otherwise match: ')


def test_an_array_passes_as_a_string_only_if_the_string_has_a_known_format() -> None:
    assert value_errors(["a"], type="string", format="date-time") == []
    assert value_errors({"a": 1}, type="string", format="date-time") != []
    for schema in ({"type": "string"}, {"type": "string", "format": "colour"}, {"type": "integer", "format": "int32"}):
        assert value_errors(["a"], **schema) == [
            f'spec: Invalid value: "array": spec in body must be of type {schema["type"]}: "array"'
        ]
