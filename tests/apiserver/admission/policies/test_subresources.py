"""Policies see the object that a subresource brings."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from orchestrator.client.protocol import Verb
from tests.apiserver.admission.policies.builders import (
    RULE,
    create_mutating_policy,
    create_validating_policy,
    status_message,
)
from tests.apiserver.harness import ApiServerHarness, body_of, pod, request, start_api_server


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    async with start_api_server() as harness:
        await harness.create("pods", pod("p"))
        yield harness


def match_constraints(resource: str, operation: str, group: str = "") -> dict[str, Any]:
    resource_rule = RULE | {"apiGroups": [group], "resources": [resource], "operations": [operation]}
    return {"matchConstraints": {"resourceRules": [resource_rule]}}


async def create_deployment(api: ApiServerHarness) -> None:
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "nginx"}]}}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template}
    assert (await api.create("deployments", {"metadata": {"name": "d"}, "spec": spec})).code == 201


async def test_a_scale(api: ApiServerHarness) -> None:
    await create_deployment(api)
    await create_validating_policy(
        api, "object.kind == 'Scale' && object.spec.replicas < 5", **match_constraints("deployments/scale", "*", "apps")
    )
    assert (await api.patch("deployments", "d", {"spec": {"replicas": 4}}, subresource="scale")).code == 200
    assert (await api.patch("deployments", "d", {"spec": {"replicas": 5}}, subresource="scale")).code == 422
    assert (await api.patch("deployments", "d", {"spec": {"replicas": 5}})).code == 200


async def test_a_scale_is_mutated(api: ApiServerHarness) -> None:
    await create_deployment(api)
    await create_mutating_policy(
        api, "Object{spec: Object.spec{replicas: 3}}", **match_constraints("deployments/scale", "UPDATE", "apps")
    )
    response = await api.patch("deployments", "d", {"spec": {"replicas": 4}}, subresource="scale")
    assert body_of(response)["spec"] == {"replicas": 3}, status_message(response)
    assert (await api.get("deployments", "d"))["spec"]["replicas"] == 3


async def test_a_status(api: ApiServerHarness) -> None:
    await create_validating_policy(
        api, "object.status.phase != 'Running'", **match_constraints("pods/status", "UPDATE")
    )
    assert (await api.patch("pods", "p", {"status": {"phase": "Running"}}, subresource="status")).code == 422
    assert (await api.patch("pods", "p", {"status": {"phase": "Failed"}}, subresource="status")).code == 200


async def test_a_binding(api: ApiServerHarness) -> None:
    await create_validating_policy(
        api, "object.target.name == 'n' && oldObject == null", **match_constraints("pods/binding", "CREATE")
    )
    for node, code in (("m", 422), ("n", 201)):
        body = {"metadata": {"name": "p"}, "target": {"name": node}}
        bound = await api.ask(request(Verb.CREATE, "pods", "p", subresource="binding", body=body))
        assert bound.code == code, status_message(bound)


async def test_an_eviction(api: ApiServerHarness) -> None:
    await create_validating_policy(api, "false", **match_constraints("pods/eviction", "CREATE"))
    eviction = request(Verb.CREATE, "pods", "p", subresource="eviction", body={"metadata": {"name": "p"}})
    assert (await api.ask(eviction)).code == 422
