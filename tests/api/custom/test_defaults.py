"""Nulls and defaults in custom objects, as a structural schema decides."""

from typing import Any

import pytest

from orchestrator.api.custom.definition import build_served_resources
from orchestrator.api.custom.normalizing import PRESERVE_UNKNOWN_FIELDS, build_normalizer
from tests.api.custom.definitions import definition

TEXT: dict[str, Any] = {"type": "string"}
LID = {"type": "object", "properties": {"colour": TEXT}}


def normalize_value(value: dict[str, Any], **schema: Any) -> dict[str, Any]:
    build_normalizer({"type": "object", PRESERVE_UNKNOWN_FIELDS: True, **schema})(value)
    return value


@pytest.mark.parametrize(
    ("value", "schema", "left"),
    [
        ({"lid": None, "size": 1}, {"properties": {"lid": LID}}, {"size": 1}),
        ({"lid": None}, {"properties": {"lid": {**LID, "nullable": True}}}, {"lid": None}),
        ({"lid": None}, {"properties": {"lid": {**LID, "default": {"colour": "red"}}}}, {"lid": {"colour": "red"}}),
        ({"lid": {"colour": None}}, {"properties": {"lid": LID}}, {"lid": {}}),
        ({"a": None}, {"additionalProperties": TEXT}, {}),
        ({"a": None}, {"additionalProperties": {**TEXT, "default": "b"}}, {"a": "b"}),
        ({"a": None}, {"x-kubernetes-preserve-unknown-fields": True}, {"a": None}),
        ({"a": [{"colour": None}]}, {"properties": {"a": {"type": "array", "items": LID}}}, {"a": [{}]}),
        ({"a": [None]}, {"properties": {"a": {"type": "array", "items": TEXT}}}, {"a": [None]}),
        ({"a": [None]}, {"properties": {"a": {"type": "array", "items": {**TEXT, "default": "b"}}}}, {"a": ["b"]}),
    ],
)
def test_a_null_stays_only_where_the_schema_allows_it(
    value: dict[str, Any], schema: dict[str, Any], left: dict[str, Any]
) -> None:
    assert normalize_value(value, **schema) == left


def test_objects_of_a_kind_without_defaults_lose_their_nulls_too() -> None:
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": {"lid": LID}}}}
    rules = build_served_resources(definition(schema=schema))[0].rules
    metadata = {"name": "x", "namespace": "n"}
    obj = {"apiVersion": "stable.example.com/v1", "kind": "CronTab", "metadata": metadata, "spec": {"lid": None}}
    rules.default(obj)
    assert obj["spec"] == {}
    assert not rules.validate(obj)


def test_a_kind_without_columns_of_its_own_shows_name_and_age() -> None:
    crd = definition()
    del crd["spec"]["versions"][0]["additionalPrinterColumns"]
    rules = build_served_resources(crd)[0].rules
    assert [(column.name, column.type) for column in rules.columns] == [("Name", "string"), ("Age", "date")]
    metadata = {"name": "x", "creationTimestamp": "2026-01-01T00:00:00Z"}
    assert rules.row({"metadata": metadata}, 1767225600.0 + 300) == ["x", "5m"]


def test_a_column_shows_the_first_value_at_its_path() -> None:
    crd = definition()
    columns = [
        {"name": "Host", "type": "string", "jsonPath": ".spec.hosts[*]"},
        {"name": "Half", "type": "integer", "jsonPath": ".spec.half"},
        {"name": "When", "type": "date", "jsonPath": ".spec.when"},
    ]
    crd["spec"]["versions"][0]["additionalPrinterColumns"] = columns
    rules = build_served_resources(crd)[0].rules
    obj = {"metadata": {"name": "x"}, "spec": {"hosts": ["a", "b"], "half": 1.5, "when": "soon"}}
    assert rules.row(obj, 0.0) == ["x", "a", 1, "<invalid>"]
    assert rules.columns[1].description == "Custom resource definition column (in JSONPath format): .spec.hosts[*]"


@pytest.mark.parametrize(
    ("value", "schema", "left"),
    [
        ({"a": 1, "metadata": {"name": "x"}, "kind": "K"}, {}, {"metadata": {"name": "x"}, "kind": "K"}),
        ({"lid": {"colour": "red", "x": 1}, "y": 2}, {"properties": {"lid": LID}}, {"lid": {"colour": "red"}}),
        ({"lid": {"x": 1}}, {"properties": {"lid": {**LID, PRESERVE_UNKNOWN_FIELDS: True}}}, {"lid": {"x": 1}}),
        ({"lid": {"x": 1}}, {"additionalProperties": LID}, {"lid": {}}),
        (
            {"l": [{"x": 1, "in": {"y": 1}}]},
            {
                "properties": {
                    "l": {"type": "array", PRESERVE_UNKNOWN_FIELDS: True, "items": {**LID, "properties": {"in": LID}}}
                }
            },
            {"l": [{"x": 1, "in": {}}]},
        ),
        (
            {"pod": {"kind": "Pod", "metadata": {"a": 1}, "x": 1}},
            {"properties": {"pod": {"type": "object", "x-kubernetes-embedded-resource": True}}},
            {"pod": {"kind": "Pod", "metadata": {"a": 1}}},
        ),
        ({"lid": "text"}, {"properties": {"lid": LID}}, {"lid": "text"}),
    ],
)
def test_unknown_fields_are_pruned(value: dict[str, Any], schema: dict[str, Any], left: dict[str, Any]) -> None:
    build_normalizer({"type": "object", **schema})(value)
    assert value == left


def test_defaults_are_completed_and_conversions_set_none() -> None:
    inner = {**LID, "properties": {"colour": {**TEXT, "default": "red"}}, "default": {}}
    schema = {"type": "object", "properties": {"lid": inner}}
    value: dict[str, Any] = {}
    build_normalizer(schema, defaults=False)(value)
    assert value == {}
    build_normalizer(schema)(value)
    assert value == {"lid": {"colour": "red"}}
    value["lid"]["colour"] = "blue"
    assert inner["default"] == {}, "each object gets its own copy"
