"""The expressions of admission webhooks and policies."""

from typing import Any

import pytest

from orchestrator.api.admission.environment import create_activation, get_admission_compiler
from orchestrator.api.admission.expressions import BOOL, PATCH, TEXT, OutOfBudget, PolicyScope, ResultTypes
from orchestrator.api.cel.errors import CelError

REQUEST = {
    "kind": {"group": "apps", "version": "v1", "kind": "Deployment"},
    "requestResource": {"group": "apps", "version": "v1", "resource": "deployments"},
    "name": "web",
    "namespace": "shop",
    "operation": "CREATE",
    "userInfo": {"username": "ann", "groups": ["dev"]},
}
VALUES: dict[str, Any] = {
    "object": {"metadata": {"name": "web", "labels": {"a-b": "c"}}, "spec": {"replicas": 3, "x-y": 1}},
    "oldObject": None,
    "request": REQUEST,
    "namespaceObject": {"metadata": {"name": "shop", "labels": {"team": "a"}}},
}


class RecordingAuthorizer:
    """Records access checks. Only reading is allowed."""

    def __init__(self) -> None:
        self.checks: list[dict[str, Any]] = []

    def __call__(self, check: dict[str, Any]) -> str | None:
        self.checks.append(check)
        return "may read" if check["verb"] == "get" else None


def evaluate_expression(
    text: str,
    scope: PolicyScope | None = None,
    returns: ResultTypes = (),
    authorizer: RecordingAuthorizer | None = None,
) -> Any:
    value, error = create_activation(scope, VALUES, authorizer or RecordingAuthorizer()).evaluate(text, returns)
    return error or value


@pytest.mark.parametrize(
    "text",
    [
        "object.spec.replicas == 3 && oldObject == null && request.operation == 'CREATE'",
        "object.spec.x__dash__y == 1 && object.metadata.labels['a-b'] == 'c' && has(object.spec.x__dash__y)",
        "'dev' in request.userInfo.groups && request.kind.kind == 'Deployment' && !has(request.subResource)",
        "namespaceObject.metadata.labels.team == 'a'",
        "authorizer.group('apps').resource('deployments').namespace('shop').check('get').allowed()",
        "authorizer.requestResource.check('get').reason() == 'may read'",
        "!authorizer.path('/healthz').check('post').allowed()",
        "!authorizer.serviceAccount('shop', 'robot').group('').resource('pods').check('list').allowed()",
    ],
)
def test_what_expressions_see(text: str) -> None:
    assert evaluate_expression(text) is True


def test_the_check_of_the_request_is_about_its_object() -> None:
    authorizer = RecordingAuthorizer()
    evaluate_expression(
        "authorizer.requestResource.subresource('scale').check('update').allowed()", authorizer=authorizer
    )
    [check] = authorizer.checks
    assert check == {
        "group": "apps",
        "version": "v1",
        "resource": "deployments",
        "subresource": "scale",
        "namespace": "shop",
        "name": "web",
        "verb": "update",
    }


def test_variables_are_evaluated_once_and_only_if_they_are_needed() -> None:
    authorizer = RecordingAuthorizer()
    variables = (
        ("may", "authorizer.path('/x').check('get').allowed()"),
        ("both", "variables.may && variables.may"),
        ("wrong", "object.nothing"),
    )
    scope = PolicyScope(variables=variables)
    assert (
        evaluate_expression(
            "variables.both && variables.may && (true || variables.wrong == 1)", scope, authorizer=authorizer
        )
        is True
    )
    assert len(authorizer.checks) == 1
    error = 'composited variable "wrong" fails to evaluate: no such key: nothing'
    assert (
        evaluate_expression("variables.wrong == 1", scope)
        == f"expression 'variables.wrong == 1' resulted in error: {error}"
    )


@pytest.mark.parametrize(
    ("text", "returns", "message"),
    [
        ("1", BOOL, "must evaluate to bool but got int"),
        ("object.x", TEXT, "must evaluate to string but got dyn"),
        ("[1]", PATCH, r"must evaluate to list\(JSONPatch\) but got list\(int\)"),
        ("request.uid", (), "compilation failed: ERROR: <input>:1:8: undefined field 'uid'"),
        ("authorizer.path('/x').check('get').reason()", TEXT, "undeclared reference to 'authorizer'"),
        ("Object{}", BOOL, "undeclared reference to 'Object'"),
    ],
)
def test_what_does_not_compile(text: str, returns: ResultTypes, message: str) -> None:
    with pytest.raises(CelError, match=message):
        get_admission_compiler(PolicyScope()).compile(text, returns)


def test_patches_are_json() -> None:
    value = "Object.spec{n: 1u, ?m: object.?nothing}"
    text = f"[JSONPatch{{op: 'add', path: '/a/' + jsonpatch.escapeKey('x/y'), value: {value}}}]"
    assert evaluate_expression(text, PolicyScope(), PATCH) == [{"op": "add", "path": "/a/x~1y", "value": {"n": 1}}]


def test_all_expressions_together_may_not_cost_too_much() -> None:
    evaluation = create_activation(None, VALUES, RecordingAuthorizer())
    text = "authorizer.path('/x').check('get').allowed()"
    for _ in range(28):
        assert evaluation.evaluate(text, BOOL) == (True, "")
    with pytest.raises(OutOfBudget, match="running out of cost budget"):
        evaluation.evaluate(text, BOOL)


def test_one_expression_makes_two_access_checks_at_most() -> None:
    check = "authorizer.path('/x').check('get').allowed()"
    assert evaluate_expression(f"{check} && {check}") is True
    assert evaluate_expression(f"{check} && {check} && {check}").endswith(
        "operation cancelled: actual cost limit exceeded"
    )


def test_the_last_of_two_variables_with_one_name_holds() -> None:
    assert evaluate_expression("variables.n", PolicyScope(False, (("n", "1"), ("n", "2")))) == 2
    assert "depends on itself" in evaluate_expression(
        "variables.n", PolicyScope(False, (("n", "1"), ("n", "variables.n + 1")))
    )
