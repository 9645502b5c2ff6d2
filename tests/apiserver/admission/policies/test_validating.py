"""Validating policies refuse what their expressions do not allow."""

import json
from collections.abc import AsyncIterator
from functools import partial
from typing import Any

import pytest

from actors import System
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.server import ApiServer
from orchestrator.client.protocol import Options
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store
from tests.apiserver.admission.policies.builders import (
    RULE,
    create_bound_policy,
    create_validating_policy,
    status_message,
)
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, pod, start_api_server

DENIED = "ValidatingAdmissionPolicy 'p' with binding 'p-binding' denied request:"


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    async with start_api_server() as harness:
        yield harness


async def test_a_refusal_is_in_the_words_of_kubernetes(api: ApiServerHarness) -> None:
    await create_validating_policy(api, "object.metadata.name != 'forbidden'")
    refused = await api.create("configmaps", config_map("forbidden"), options=Options(dry_run=True))
    detail = f"{DENIED} failed expression: object.metadata.name != 'forbidden'"
    assert body_of(refused) == {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": f'configmaps "forbidden" is forbidden: {detail}',
        "reason": "Invalid",
        "details": {"name": "forbidden", "kind": "configmaps", "causes": [{"message": detail}]},
        "code": 422,
    }
    assert (await api.create("configmaps", config_map("allowed"))).code == 201


async def test_a_policy_refuses_a_create_before_its_resource_version_does(api: ApiServerHarness) -> None:
    await create_validating_policy(api, "object.metadata.name != 'forbidden'")
    for name, code, expected_text in (
        ("forbidden", 422, DENIED),
        ("allowed", 400, "resourceVersion should not be set"),
    ):
        refused = await api.create("configmaps", {"metadata": {"name": name, "resourceVersion": "7"}})
        assert (refused.code, expected_text in status_message(refused)) == (code, True)


@pytest.mark.parametrize(
    ("validation", "code", "said"),
    [
        ({"message": "not this"}, 422, "not this"),
        ({"message": "not this", "reason": "Forbidden"}, 403, "not this"),
        ({"message": "not this", "messageExpression": "'not ' + object.metadata.name"}, 422, "not a"),
        ({"message": "not this", "messageExpression": "string(object.nothing)"}, 422, "not this"),
        ({"messageExpression": "'two\\nlines'"}, 422, "failed expression: false"),
    ],
)
async def test_the_message_and_the_reason(
    api: ApiServerHarness, validation: dict[str, Any], code: int, said: str
) -> None:
    await create_bound_policy(api, "Validating", "p", {"validations": [{"expression": "false", **validation}]})
    refused = await api.create("configmaps", config_map("a"))
    assert (refused.code, status_message(refused)) == (code, f'configmaps "a" is forbidden: {DENIED} {said}')


@pytest.mark.parametrize(
    "expression",
    [
        "object.data.x == '1' && oldObject == null",
        "request.operation == 'CREATE' && request.namespace == 'default' && request.userInfo.username == 'admin'",
        "namespaceObject.metadata.name == 'default' && namespaceObject.status.phase == 'Active'",
        "authorizer.group('').resource('pods').namespace('default').check('create').allowed()",
        "authorizer.requestResource.check('create').allowed()",
        "variables.double == '11' && has(variables.single)",
        "!has(object.spec)",
        "object.data.all(k, v, k == 'x' && v == '1')",
        "quantity(object.data.x).isLessThan(quantity('1k'))",
    ],
)
async def test_expressions_see(api: ApiServerHarness, expression: str) -> None:
    variables = [
        {"name": "single", "expression": "object.data.x"},
        {"name": "unused", "expression": "object.data.nothing"},
        {"name": "double", "expression": "variables.single + variables.single"},
    ]
    await create_validating_policy(api, expression, variables=variables)
    response = await api.create("configmaps", config_map("a", x="1"))
    assert response.code == 201, status_message(response)


async def test_updates_and_deletes_see_the_old_object(api: ApiServerHarness) -> None:
    rules = [RULE | {"operations": ["UPDATE", "DELETE"]}]
    await create_validating_policy(
        api, "object != null && oldObject.data.x == '1'", matchConstraints={"resourceRules": rules}
    )
    await api.create("configmaps", config_map("a", x="1"))
    assert (await api.patch("configmaps", "a", {"data": {"x": "2"}})).code == 200
    assert (await api.patch("configmaps", "a", {"data": {"x": "3"}})).code == 422
    assert (await api.delete("configmaps", "a")).code == 422


@pytest.mark.parametrize(
    ("policy", "binding", "code"),
    [
        ({}, {}, 422),
        ({"objectSelector": {"matchLabels": {"a": "b"}}}, {}, 201),
        ({"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "default"}}}, {}, 422),
        ({"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "other"}}}, {}, 201),
        ({"resourceRules": [RULE | {"resourceNames": ["b"]}]}, {}, 201),
        ({"resourceRules": [RULE | {"resourceNames": ["a"]}]}, {}, 422),
        ({"excludeResourceRules": [RULE]}, {}, 201),
        ({"excludeResourceRules": [RULE | {"resourceNames": ["a"]}]}, {}, 201),
        ({"excludeResourceRules": [RULE | {"resourceNames": ["b"]}]}, {}, 422),
        ({}, {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "other"}}}, 201),
        ({}, {"resourceRules": [RULE | {"resources": ["secrets"]}]}, 201),
        ({}, {"resourceRules": [RULE]}, 422),
    ],
)
async def test_constraints_of_the_policy_and_of_the_binding(
    api: ApiServerHarness, policy: dict[str, Any], binding: dict[str, Any], code: int
) -> None:
    constraints = {"resourceRules": [RULE], **policy}
    await create_validating_policy(api, "false", matchConstraints=constraints, binding={"matchResources": binding})
    assert (await api.create("configmaps", config_map("a"))).code == code


@pytest.mark.parametrize(
    ("condition", "failure", "code"),
    [
        ("request.operation == 'UPDATE'", "Fail", 201),
        ("request.operation == 'CREATE'", "Fail", 422),
        ("object.nothing == 1", "Fail", 422),
        ("object.nothing == 1", "Ignore", 201),
    ],
)
async def test_match_conditions(api: ApiServerHarness, condition: str, failure: str, code: int) -> None:
    conditions = [{"name": "c", "expression": condition}]
    await create_validating_policy(api, "false", matchConditions=conditions, failurePolicy=failure)
    assert (await api.create("configmaps", config_map("a"))).code == code


async def test_an_expression_that_fails_denies_unless_failures_are_ignored(api: ApiServerHarness) -> None:
    await create_validating_policy(api, "object.data.nothing == 'x'")
    refused = await api.create("configmaps", config_map("a", x="1"))
    detail = "expression 'object.data.nothing == 'x'' resulted in error: no such key: nothing"
    assert status_message(refused) == f'configmaps "a" is forbidden: {DENIED} {detail}'
    await api.patch("validatingadmissionpolicies", "p", {"spec": {"failurePolicy": "Ignore"}})
    assert (await api.create("configmaps", config_map("a", x="1"))).code == 201


async def test_a_binding_may_warn(api: ApiServerHarness) -> None:
    await create_validating_policy(api, "false", binding={"validationActions": ["Warn", "Audit"]})
    response = await api.create("configmaps", config_map("a"))
    warning = "Validation failed for ValidatingAdmissionPolicy 'p' with binding 'p-binding': failed expression: false"
    assert (response.code, response.warnings) == (201, (warning,))


async def test_parameters_by_name_and_by_selector(api: ApiServerHarness) -> None:
    rules = [RULE | {"resources": ["pods"]}]
    kind = {"apiVersion": "v1", "kind": "ConfigMap"}
    await api.create("configmaps", config_map("limits", image="nginx"))
    await create_validating_policy(
        api,
        "object.spec.containers.all(c, c.image == params.data.image)",
        matchConstraints={"resourceRules": rules},
        paramKind=kind,
        binding={"paramRef": {"name": "limits", "parameterNotFoundAction": "Deny"}},
    )
    await api.create("configmaps", config_map("other"))
    assert (await api.create("pods", pod("a"))).code == 201
    await api.patch("configmaps", "limits", {"data": {"image": "busybox"}})
    assert (await api.create("pods", pod("b"))).code == 422
    await api.delete("configmaps", "limits")
    refused = await api.create("pods", pod("b"))
    assert status_message(refused).endswith(
        "failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction"
    )
    selector = {"paramRef": {"name": None, "selector": {"matchLabels": {"a": "b"}}, "parameterNotFoundAction": "Allow"}}
    await api.patch("validatingadmissionpolicybindings", "p-binding", {"spec": selector})
    assert (await api.create("pods", pod("b"))).code == 201
    labelled = config_map("one", image="busybox")
    labelled["metadata"]["labels"] = {"a": "b"}
    await api.create("configmaps", labelled)
    assert (await api.create("pods", pod("c"))).code == 422


async def test_an_unknown_kind_of_parameters_denies(api: ApiServerHarness) -> None:
    kind = {"apiVersion": "example.com/v1", "kind": "Limit"}
    await create_validating_policy(
        api, "true", paramKind=kind, binding={"paramRef": {"name": "x", "parameterNotFoundAction": "Deny"}}
    )
    refused = await api.create("configmaps", config_map("a"))
    assert status_message(refused).endswith(
        "ValidatingAdmissionPolicy 'p' denied request: failed to configure policy: "
        "failed to find resource referenced by paramKind: 'example.com/v1, Kind=Limit'"
    )


async def test_policies_do_not_cover_policies(api: ApiServerHarness) -> None:
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*"], "operations": ["*"]}
    await create_validating_policy(api, "false", matchConstraints={"resourceRules": [rule]})
    assert (await api.create("configmaps", config_map("a"))).code == 422
    assert (await api.delete("validatingadmissionpolicybindings", "p-binding")).code == 200
    assert (await api.create("configmaps", config_map("a"))).code == 201


async def test_equal_writes_of_others_are_evaluated_too(api: ApiServerHarness) -> None:
    constraints = {"resourceRules": [RULE | {"resources": ["pods"]}]}
    await create_validating_policy(api, "request.userInfo.username != 'bob'", matchConstraints=constraints)
    assert [(await api.create("pods", pod())).code for _ in range(3)] == [201, 201, 201]
    assert (await api.as_("bob", "system:masters").create("pods", pod())).code == 422


async def test_the_audit_record() -> None:
    recorded: list[dict[str, str] | None] = []
    async with System(seed=1) as system:
        store = await system.spawn(Store, MemoryLog(), name="store")
        auditors = [lambda write, response: recorded.append(write.annotations)]
        server = await system.spawn(partial(ApiServer, store, ServerConfig(), auditors=auditors), name="api")
        api = ApiServerHarness(system, server)
        annotations = [
            {"key": "size", "valueExpression": "string(size(object.data))"},
            {"key": "none", "valueExpression": "null"},
        ]
        actions = {"validationActions": ["Audit"]}
        await create_validating_policy(
            api, "true", "object.data.x == '2'", auditAnnotations=annotations, binding=actions
        )
        assert (await api.create("configmaps", config_map("a", x="1"))).code == 201
        assert recorded[-1] is not None
        assert recorded[-1].pop("p/size") == "1"
        assert json.loads(recorded[-1].pop("validation.policy.admission.k8s.io/validation_failure")) == [
            {
                "message": "failed expression: object.data.x == '2'",
                "policy": "p",
                "binding": "p-binding",
                "expressionIndex": 1,
                "validationActions": ["Audit"],
            }
        ]
        assert recorded[-1] == {}
        await system.stop_actor(server)


async def test_parameters_of_a_custom_kind_survive_a_restart() -> None:
    async with System(seed=1) as system:
        store = await system.spawn(Store, MemoryLog(), name="store")
        server = await system.spawn(partial(ApiServer, store, ServerConfig()), name="api")
        api = ApiServerHarness(system, server)
        kind = {"apiVersion": "example.com/v1", "kind": "Limit"}
        reference = {"name": "strict", "parameterNotFoundAction": "Deny"}
        text = "size(object.data) <= params.max"
        await create_validating_policy(api, text, paramKind=kind, binding={"paramRef": reference})
        await install_limit_crd(api)
        for _ in range(100):
            response = await api.create("limits", {"metadata": {"name": "strict"}, "max": 1})
            if response.code == 201:
                break
            await system.clock.sleep(0.01)
        assert response.code == 201, status_message(response)
        assert (await api.create("configmaps", config_map("a", x="1", y="2"))).code == 422
        await system.stop_actor(server)
        server = await system.spawn(partial(ApiServer, store, ServerConfig()), name="api-2")
        api = ApiServerHarness(system, server)
        assert (await api.create("configmaps", config_map("a", x="1", y="2"))).code == 422
        assert (await api.create("configmaps", config_map("a", x="1"))).code == 201
        await system.stop_actor(server)


async def install_limit_crd(api: ApiServerHarness) -> None:
    """Let the server serve the kind ``Limit``."""
    schema = {"type": "object", "properties": {"max": {"type": "integer"}}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    names = {"plural": "limits", "singular": "limit", "kind": "Limit", "listKind": "LimitList"}
    spec = {"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]}
    response = await api.create("customresourcedefinitions", {"metadata": {"name": "limits.example.com"}, "spec": spec})
    assert response.code == 201, status_message(response)
    conditions = [{"type": "Established", "status": "True", "reason": "x", "message": ""}]
    status = {"conditions": conditions, "acceptedNames": names, "storedVersions": ["v1"]}
    changed = await api.patch(
        "customresourcedefinitions", "limits.example.com", {"status": status}, subresource="status"
    )
    assert changed.code == 200, status_message(changed)
