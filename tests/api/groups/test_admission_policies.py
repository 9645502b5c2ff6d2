"""Validation of admission policies and their bindings."""

from typing import Any

import pytest

from orchestrator.api.rules import find_rules

RULE = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]}
CONSTRAINTS = {"resourceRules": [RULE]}
VALIDATING = {"matchConstraints": CONSTRAINTS, "validations": [{"expression": "true"}]}
PATCH = {"patchType": "JSONPatch", "jsonPatch": {"expression": "[JSONPatch{op: 'remove', path: '/x'}]"}}
MUTATING = {"matchConstraints": CONSTRAINTS, "mutations": [PATCH], "reinvocationPolicy": "Never"}


def validation_errors(kind: str, spec: dict[str, Any]) -> list[str]:
    rules = find_rules("admissionregistration.k8s.io", kind)
    obj: dict[str, Any] = {"metadata": {"name": "a"}, "spec": spec}
    rules.default(obj)
    return [str(error).removeprefix("spec.") for error in rules.validate(obj)]


def test_a_policy_needs_constraints_and_validations() -> None:
    text = "validations or auditAnnotations must contain at least one item"
    assert validation_errors("ValidatingAdmissionPolicy", {}) == [
        "matchConstraints: Required value",
        f"validations: Required value: {text}",
        f"auditAnnotations: Required value: {text}",
    ]


@pytest.mark.parametrize(
    ("changes", "fault"),
    [
        ({}, None),
        ({"failurePolicy": "No"}, 'failurePolicy: Unsupported value: "No": supported values: "Fail", "Ignore"'),
        ({"matchConstraints": {}}, "matchConstraints.resourceRules: Required value"),
        (
            {"matchConstraints": {"resourceRules": [RULE | {"resourceNames": ["a", "a"]}]}},
            'matchConstraints.resourceRules[0].resourceNames[1]: Duplicate value: "a"',
        ),
        ({"validations": [{}]}, "validations[0].expression: Required value: expression is not specified"),
        (
            {"validations": [{"expression": "object.a +"}]},
            'validations[0].expression: Invalid value: "object.a +": compilation failed: ERROR: <input>:1:11: ',
        ),
        (
            {"validations": [{"expression": "params.x"}]},
            'validations[0].expression: Invalid value: "params.x": compilation failed: '
            "ERROR: <input>:1:1: undeclared reference to 'params' (in container '')",
        ),
        (
            {"validations": [{"expression": "params.x > 1"}], "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"}},
            None,
        ),
        ({"paramKind": {"apiVersion": "v1"}}, "paramKind.kind: Required value"),
        (
            {"validations": [{"expression": "'a'"}]},
            "validations[0].expression: Invalid value: \"'a'\": must evaluate to bool but got string",
        ),
        (
            {"validations": [{"expression": "true", "messageExpression": "1"}]},
            'validations[0].messageExpression: Invalid value: "1": must evaluate to string but got int',
        ),
        (
            {"validations": [{"expression": "true", "message": "a\nb"}]},
            'validations[0].message: Invalid value: "a\\nb": message must not contain line breaks',
        ),
        (
            {"validations": [{"expression": "variables.b"}], "variables": [{"name": "a", "expression": "1"}]},
            'validations[0].expression: Invalid value: "variables.b": compilation failed: ERROR: <input>:1:10: undef',
        ),
        (
            {"variables": [{"name": "a-b", "expression": "1"}]},
            'variables[0].name: Invalid value: "a-b": name is not a valid CEL identifier',
        ),
        (
            {"matchConditions": [{"name": "a", "expression": "1"}]},
            'matchConditions[0].expression: Invalid value: "1": must evaluate to bool but got int',
        ),
        (
            {"auditAnnotations": [{"key": "a b", "valueExpression": "'x'"}]},
            'auditAnnotations[0].key: Invalid value: "a/a b": name part must consist of',
        ),
    ],
)
def test_validating_policies(changes: dict[str, Any], fault: str | None) -> None:
    errors = validation_errors("ValidatingAdmissionPolicy", VALIDATING | changes)
    assert len(errors) == (fault is not None), errors
    assert fault is None or errors[0].startswith(fault), errors


@pytest.mark.parametrize(
    ("changes", "fault"),
    [
        ({}, None),
        ({"mutations": []}, "mutations: Required value: mutations must contain at least one item"),
        ({"reinvocationPolicy": None}, "reinvocationPolicy: Required value"),
        ({"mutations": [{"patchType": "JSONPatch"}]}, "mutations[0].jsonPatch: Required value: must be specified when"),
        (
            {"mutations": [{"patchType": "Merge"}]},
            'mutations[0].patchType: Unsupported value: "Merge": supported values: "ApplyConfiguration", "JSONPatch"',
        ),
        (
            {"mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "'a'"}}]},
            "mutations[0].applyConfiguration.expression: Invalid value: \"'a'\": must evaluate to Object",
        ),
        (
            {"matchConstraints": {"resourceRules": [RULE | {"operations": ["DELETE"]}]}},
            'matchConstraints.resourceRules.operations: Unsupported value: "DELETE": supported values: "*", ',
        ),
    ],
)
def test_mutating_policies(changes: dict[str, Any], fault: str | None) -> None:
    errors = validation_errors("MutatingAdmissionPolicy", MUTATING | changes)
    assert len(errors) == (fault is not None), errors
    assert fault is None or errors[0].startswith(fault), errors


@pytest.mark.parametrize(
    ("changes", "fault"),
    [
        ({}, None),
        ({"policyName": ""}, "policyName: Required value"),
        ({"validationActions": []}, "validationActions: Required value"),
        (
            {"validationActions": ["Deny", "Warn"]},
            'validationActions: Invalid value: ["Deny","Warn"]: must not contain both',
        ),
        ({"paramRef": {"name": "a"}}, "paramRef.parameterNotFoundAction: Required value"),
        (
            {"paramRef": {"parameterNotFoundAction": "Deny"}},
            "paramRef: Required value: one of name or selector must be",
        ),
        ({"paramRef": {"selector": {}, "parameterNotFoundAction": "Allow"}}, None),
    ],
)
def test_bindings(changes: dict[str, Any], fault: str | None) -> None:
    errors = validation_errors(
        "ValidatingAdmissionPolicyBinding", {"policyName": "p", "validationActions": ["Deny"], **changes}
    )
    assert len(errors) == (fault is not None), errors
    assert fault is None or errors[0].startswith(fault), errors
