"""Schemas that are invalid in a CustomResourceDefinition."""

from __future__ import annotations

from typing import Any

import pytest

from orchestrator.api.custom.schema_validation import validate_schema
from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.field import Path
from tests.api.custom.definitions import SCHEMA, definition

AT = Path("schema")


def told(**properties: Any) -> list[str]:
    return [str(each) for each in validate_schema({"type": "object", "properties": properties}, AT)]


def test_the_schema_of_the_tests_is_well() -> None:
    assert validate_schema(SCHEMA, AT) == []


@pytest.mark.parametrize(
    ("schema", "text"),
    [
        ({}, "schema.type: Required value: must not be empty at the root"),
        ({"type": "string"}, 'schema.type: Invalid value: "string": must be object at the root'),
    ],
)
def test_the_root_is_an_object(schema: dict[str, Any], text: str) -> None:
    assert [str(each) for each in validate_schema(schema, AT)] == [text]


@pytest.mark.parametrize(
    ("given", "place"),
    [
        ({}, "schema.properties[a].type"),
        ({"type": "array"}, "schema.properties[a].items"),
        ({"type": "text"}, "schema.properties[a].type"),
        ({"type": "array", "items": {"type": "string"}, "uniqueItems": True}, "schema.properties[a].uniqueItems"),
        ({"type": "string", "$ref": "#/x"}, "schema.properties[a].$ref"),
        ({"type": "integer", "default": "x"}, "schema.properties[a].default"),
        (
            {"type": "integer", "x-kubernetes-validations": [{"rule": "self > nobody"}]},
            "schema.properties[a].x-kubernetes-validations[0].rule",
        ),
        (
            {"type": "integer", "x-kubernetes-validations": [{"rule": "self + 1"}]},
            "schema.properties[a].x-kubernetes-validations[0].rule",
        ),
    ],
)
def test_what_is_not_structural_is_refused_where_it_stands(given: dict[str, Any], place: str) -> None:
    assert [each.partition(": ")[0] for each in told(a=given)] == [place]


@pytest.mark.parametrize(
    "rule",
    [
        "isIP(self)",
        "ip(self).family() == 4",
        "isCIDR(self)",
        "cidr(self).prefixLength() > 8",
        "url(self).getScheme() == 'https'",
        "!format.dns1123Label().validate(self).hasValue()",
        "quantity(self).isGreaterThan(quantity('1Mi'))",
        "semver(self).major() > 0",
        "sets.contains(['a', 'b'], [self])",
        "[1, 2].all(i, v, i < v)",
    ],
)
def test_rules_may_use_the_libraries_of_kubernetes(rule: str) -> None:
    assert told(a={"type": "string", "maxLength": 1000, "x-kubernetes-validations": [{"rule": rule}]}) == []


def test_a_definition_is_vetted_when_it_is_made() -> None:
    bad = {"type": "object", "properties": {"a": {}}}
    found = find_rules("apiextensions.k8s.io", "CustomResourceDefinition").validate(definition(schema=bad))
    wanted = "spec.versions[0].schema.openAPIV3Schema.properties[a].type"
    selected = "spec.versions[0].selectableFields[0].jsonPath"  # a field that the bad schema lacks
    assert [each.field for each in found] == [wanted, selected]


@pytest.mark.parametrize("pattern", ["a**", "(?=b)", r"\C", r"(a)\1", "[a-z", "a{1001}"])
def test_a_pattern_has_to_be_one_of_go(pattern: str) -> None:
    text = {"type": "string", "pattern": pattern}
    declared = {"type": "object", "properties": {"a": {"type": "string"}}}
    nested = {**declared, "anyOf": [{"properties": {"a": {"pattern": pattern}}}]}
    for schema in ({"type": "object", "properties": {"a": text}}, nested):
        [fault] = validate_schema(schema, Path("schema"))
        assert fault.field.endswith("[a].pattern")
        assert "must be a valid regular expression, but isn't: error parsing regexp: " in fault.detail
