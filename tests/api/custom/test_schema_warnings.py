from typing import Any

from orchestrator.api.custom.schema_warnings import warn_ineffective_settings
from orchestrator.api.rules import find_rules
from tests.api.custom.definitions import definition

TEXT = {"type": "string", "format": "colour"}
SETS = "x-kubernetes-list-type: set for items of type {} is not supported by server-side apply or CEL validation rules"


def test_formats_that_nothing_checks_are_named_once() -> None:
    number = {"type": "integer", "format": "int8"}
    known = {"type": "string", "format": "date-time"}
    schema = {
        "properties": {"a": TEXT, "b": {"items": {"anyOf": [number, known]}}, "c": {"additionalProperties": TEXT}}
    }
    assert sorted(warn_ineffective_settings([schema, schema])) == [
        'unrecognized format "colour"',
        'unrecognized format "int8"',
    ]


def test_a_set_has_simple_items() -> None:
    lists = [{"x-kubernetes-list-type": "set", "items": {"type": kind}} for kind in ("object", "string", "array")]
    assert warn_ineffective_settings(lists) == [SETS.format('"array"'), SETS.format('"object"')]


def test_an_update_gets_warnings_only_for_what_it_adds() -> None:
    rules = find_rules("apiextensions.k8s.io", "CustomResourceDefinition")

    def make_definition(generation: int, **properties: Any) -> dict[str, Any]:
        obj = definition(schema={"type": "object", "properties": properties})
        obj["metadata"]["generation"] = generation
        return obj

    old = make_definition(1, a=TEXT)
    assert rules.warnings(old, None) == ['unrecognized format "colour"']
    assert rules.warnings(make_definition(2, a=TEXT, b={"type": "string"}), old) == []
    assert rules.warnings(make_definition(2, a=TEXT, b={"type": "number", "format": "int32"}), old) == [
        'unrecognized format "int32"'
    ]
