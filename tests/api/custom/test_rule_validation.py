"""Rules that a CustomResourceDefinition may not have. The numbers are those of kube-apiserver 1.37."""

from typing import Any

import pytest

from orchestrator.api.custom.schema_validation import is_cost_error, validate_schema
from orchestrator.apimachinery.field import Path

SCHEMA_PATH = Path("schema")
ADVICE = (
    "(try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are"
    " declared)"
)


def rule_errors(schema: dict[str, Any], **rule: Any) -> list[str]:
    """Return the errors of a rule on a field of this schema, without the path of the field."""
    validation = {"rule": "true", **rule}
    root = {"type": "object", "properties": {"a": {**schema, "x-kubernetes-validations": [validation]}}}
    prefix = "schema.properties[a].x-kubernetes-validations[0]."
    return [str(error).removeprefix(prefix) for error in validate_schema(root, SCHEMA_PATH)]


@pytest.mark.parametrize(
    ("rule", "fault"),
    [
        ({"rule": " "}, "rule: Required value: rule is not specified"),
        ({"message": " "}, 'message: Invalid value: " ": must be non-empty if specified'),
        ({"message": "a\nb"}, 'message: Invalid value: "a\\nb": must not contain line breaks'),
        ({"rule": "1 ==\n1"}, "message: Required value: message must be specified if rule contains line breaks"),
        (
            {"reason": "Other"},
            'reason: Unsupported value: "Other": supported values: "FieldValueDuplicate", "FieldValueForbidden", '
            '"FieldValueInvalid", "FieldValueRequired"',
        ),
        ({"fieldPath": ".nothing"}, 'fieldPath: Invalid value: ".nothing": must be a valid path'),
        (
            {"rule": "self + 1 < 2", "messageExpression": "1"},
            'messageExpression: Invalid value: {"Rule":"self + 1 \\u003c 2","Message":"","MessageExpression":"1",'
            '"Reason":null,"FieldPath":"","OptionalOldSelf":null}: messageExpression must evaluate to a string',
        ),
        (
            {"optionalOldSelf": True},
            "optionalOldSelf: Invalid value: true: may not be set if oldSelf is not used in rule",
        ),
    ],
)
def test_an_invalid_rule_is_reported(rule: dict[str, Any], fault: str) -> None:
    assert rule_errors({"type": "integer"}, **rule) == [fault]


def test_a_rule_gives_a_bool() -> None:
    [error] = rule_errors({"type": "integer"}, rule="self")
    assert error.endswith("}: cel expression must evaluate to a bool")


def test_old_items_of_a_list_are_known_only_by_their_keys() -> None:
    item = {"type": "object", "properties": {"k": {"type": "string"}}, "required": ["k"]}
    item["x-kubernetes-validations"] = [{"rule": "self == oldSelf"}]  # type: ignore[assignment]
    items = {"type": "array", "maxItems": 2, "items": item}
    keyed = {**items, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["k"]}
    [error] = validate_schema({"type": "object", "properties": {"a": items}}, SCHEMA_PATH)
    detail = "oldSelf cannot be used on the uncorrelatable portion of the schema within schema.properties[a]"
    assert str(error).endswith(f'rule: Invalid value: "self == oldSelf": {detail}')
    assert validate_schema({"type": "object", "properties": {"a": keyed}}, SCHEMA_PATH) == []


@pytest.mark.parametrize(
    ("schema", "rule", "factor"),
    [
        ({"type": "array", "items": {"type": "string"}}, "self.all(a, self.exists_one(b, a == b))", "more than 100x"),
        (
            {"type": "array", "maxItems": 10, "items": {"type": "string"}},
            "self.all(a, self.exists_one(b, a == b))",
            "3.1x",
        ),
        (
            {"type": "array", "maxItems": 10, "items": {"type": "string", "maxLength": 99}},
            "self.all(a, self.exists_one(b, a == b))",
            "",
        ),
        ({"type": "string"}, "self.matches('^[a-z]+$') && self.matches('^[a-z0-9]+$') && self != ''", ""),
        ({"type": "string"}, "!format.dns1123Label().validate(self).hasValue()", "1.006634x"),
    ],
)
def test_a_rule_that_could_cost_too_much(schema: dict[str, Any], rule: str, factor: str) -> None:
    cost_errors = [error for error in rule_errors(schema, rule=rule) if error.startswith("rule: Forbidden: estimated")]
    assert cost_errors == (
        [f"rule: Forbidden: estimated rule cost exceeds budget by factor of {factor} {ADVICE}"] if factor else []
    )


def test_rules_that_could_cost_too_much_together() -> None:
    rule = {"rule": "self.all(x, x.contains('abc'))"}
    names = {"type": "array", "maxItems": 29, "items": {"type": "string"}, "x-kubernetes-validations": [rule]}
    errors = validate_schema(
        {"type": "object", "properties": {f"f{number}": names for number in range(12)}}, SCHEMA_PATH
    )
    assert [error.field for error in errors[-5:]] == [
        *(f"schema.properties[f{number}].x-kubernetes-validations[0].rule" for number in range(4)),
        "schema",
    ]
    subject = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema"
    assert errors[-1].detail.startswith(f"{subject} exceeds budget by factor of 1.")
    assert not any(map(is_cost_error, errors))
