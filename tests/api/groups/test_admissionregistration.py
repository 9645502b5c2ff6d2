"""Validation of webhook configurations."""

from typing import Any

import pytest

from orchestrator.api.rules import find_rules

RULE = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]}
WEBHOOK = {
    "name": "a.example.com",
    "clientConfig": {"url": "https://127.0.0.1:1/check"},
    "rules": [RULE],
    "sideEffects": "None",
    "admissionReviewVersions": ["v1"],
}
FORMAT_HINT = "; desired format: https://host[/path]"


def webhook_errors(**changes: Any) -> list[str]:
    rules = find_rules("admissionregistration.k8s.io", "MutatingWebhookConfiguration")
    obj: dict[str, Any] = {"metadata": {"name": "a"}, "webhooks": [{**WEBHOOK, **changes}]}
    rules.default(obj)
    return [str(error).removeprefix("webhooks[0].") for error in rules.validate(obj)]


@pytest.mark.parametrize(
    ("changes", "fault"),
    [
        ({}, None),
        (
            {"timeoutSeconds": 31},
            "timeoutSeconds: Invalid value: 31: the timeout value must be between 1 and 30 seconds",
        ),
        ({"failurePolicy": "No"}, 'failurePolicy: Unsupported value: "No": supported values: "Fail", "Ignore"'),
        ({"matchPolicy": "No"}, 'matchPolicy: Unsupported value: "No": supported values: "Equivalent", "Exact"'),
        ({"sideEffects": "Some"}, 'sideEffects: Unsupported value: "Some": supported values: "None", "NoneOnDryRun"'),
        ({"admissionReviewVersions": []}, "admissionReviewVersions: Required value: must specify one of v1, v1beta1"),
        (
            {"clientConfig": {"url": "http://a"}},
            f"clientConfig.url: Invalid value: \"http\": 'https' is the only allowed URL scheme{FORMAT_HINT}",
        ),
        (
            {"clientConfig": {"url": "https://a?b"}},
            'clientConfig.url: Invalid value: "b": query parameters are not permitted in the URL',
        ),
        ({"clientConfig": {}}, "clientConfig: Required value: exactly one of url or service is required"),
        (
            {"clientConfig": {"service": {"name": "a", "namespace": "b", "path": "//"}}},
            'clientConfig.service.path: Invalid value: "//": segment[0] may not be empty',
        ),
        (
            {"clientConfig": {"service": {"name": "a", "namespace": "b", "port": 0}}},
            "clientConfig.service.port: Invalid value: 0: port is not valid: must be between 1 and 65535, inclusive",
        ),
        ({"rules": [RULE | {"operations": []}]}, "rules[0].operations: Required value"),
        (
            {"rules": [RULE | {"resources": ["pods/*", "pods/log"]}]},
            "rules[0].resources[1]: Invalid value: \"pods/log\": if 'pods/*' is present, must not specify pods/log",
        ),
        (
            {"rules": [RULE | {"scope": "All"}]},
            'rules[0].scope: Unsupported value: "All": supported values: "*", "Cluster", "Namespaced"',
        ),
        ({"matchConditions": [{"name": "a", "expression": " "}]}, "matchConditions[0].expression: Required value"),
        (
            {"matchConditions": [{"name": "a", "expression": "'a'"}]},
            "matchConditions[0].expression: Invalid value: \"'a'\": must evaluate to bool but got string",
        ),
    ],
)
def test_each_error_is_reported(changes: dict[str, Any], fault: str | None) -> None:
    assert webhook_errors(**changes) == ([] if fault is None else [fault])


def test_a_condition_that_does_not_compile_is_reported() -> None:
    (error,) = webhook_errors(matchConditions=[{"name": "a", "expression": "object.a +"}])
    assert error.startswith('matchConditions[0].expression: Invalid value: "object.a +": compilation failed: ERROR: ')
