"""Schemas that are invalid in a CustomResourceDefinition."""

from typing import Any

import pytest

from orchestrator.api.custom.schema_validation import validate_schema
from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.field import Path
from tests.api.custom.definitions import SCHEMA, definition

SCHEMA_PATH = Path("schema")


def schema_errors(**properties: Any) -> list[str]:
    return [str(error) for error in validate_schema({"type": "object", "properties": properties}, SCHEMA_PATH)]


def test_the_schema_of_the_tests_is_valid() -> None:
    assert validate_schema(SCHEMA, SCHEMA_PATH) == []


@pytest.mark.parametrize(
    ("schema", "text"),
    [
        ({}, "schema.type: Required value: must not be empty at the root"),
        ({"type": "string"}, 'schema.type: Invalid value: "string": must be object at the root'),
    ],
)
def test_the_root_is_an_object(schema: dict[str, Any], text: str) -> None:
    assert [str(error) for error in validate_schema(schema, SCHEMA_PATH)] == [text]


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
    assert [error.partition(": ")[0] for error in schema_errors(a=given)] == [place]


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
    assert schema_errors(a={"type": "string", "maxLength": 1000, "x-kubernetes-validations": [{"rule": rule}]}) == []


def test_a_definition_is_validated_when_it_is_created() -> None:
    bad = {"type": "object", "properties": {"a": {}}}
    errors = find_rules("apiextensions.k8s.io", "CustomResourceDefinition").validate(definition(schema=bad))
    type_field = "spec.versions[0].schema.openAPIV3Schema.properties[a].type"
    selectable_field = "spec.versions[0].selectableFields[0].jsonPath"  # a field that the bad schema lacks
    assert [error.field for error in errors] == [type_field, selectable_field]


@pytest.mark.parametrize("pattern", ["a**", "(?=b)", r"\C", r"(a)\1", "[a-z", "a{1001}"])
def test_a_pattern_has_to_be_one_of_go(pattern: str) -> None:
    text = {"type": "string", "pattern": pattern}
    declared = {"type": "object", "properties": {"a": {"type": "string"}}}
    nested = {**declared, "anyOf": [{"properties": {"a": {"pattern": pattern}}}]}
    for schema in ({"type": "object", "properties": {"a": text}}, nested):
        [error] = validate_schema(schema, Path("schema"))
        assert error.field.endswith("[a].pattern")
        assert "must be a valid regular expression, but isn't: error parsing regexp: " in error.detail
