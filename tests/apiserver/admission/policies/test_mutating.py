"""Mutating policies change objects before they are validated."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.apiserver.admission.policies.builders import (
    RULE,
    create_bound_policy,
    create_mutating_policy,
    status_message,
)
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, pod, start_api_server


@pytest.fixture
async def api() -> AsyncIterator[ApiServerHarness]:
    async with start_api_server() as harness:
        yield harness


@pytest.mark.parametrize(
    ("expression", "data"),
    [
        ("Object{data: {'y': '2'}}", {"x": "1", "y": "2"}),
        ("Object{data: {'x': Object{a: 'b'}.a + JSONPatch{op: 'add'}.op}}", {"x": "badd"}),
        ("Object{data: object.data.x == '1' ? {'x': 'one'} : {}}", {"x": "one"}),
        ("[JSONPatch{op: 'add', path: '/data/y', value: '2'}]", {"x": "1", "y": "2"}),
        ("[JSONPatch{op: 'replace', path: '/data', value: {'z': '3'}}]", {"z": "3"}),
        ("[JSONPatch{op: 'test', path: '/data/x', value: '2'}, JSONPatch{op: 'remove', path: '/data/x'}]", {"x": "1"}),
    ],
)
async def test_mutations(api: ApiServerHarness, expression: str, data: dict[str, str]) -> None:
    await create_mutating_policy(api, expression)
    response = await api.create("configmaps", config_map("a", x="1"))
    assert body_of(response).get("data") == data, status_message(response)


async def test_a_deployment_gets_an_annotation(api: ApiServerHarness) -> None:
    rule = RULE | {"apiGroups": ["apps"], "resources": ["deployments"]}
    text = """
        Object{
            metadata: Object.metadata{
                annotations: {
                    "mutated-by": "admission-policy"  // the policy
                }
            }
        }"""
    await create_mutating_policy(api, text, matchConstraints={"resourceRules": [rule]})
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "nginx"}]}}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template}
    created = body_of(await api.create("deployments", {"metadata": {"name": "d"}, "spec": spec}))
    assert created["metadata"]["annotations"] == {"mutated-by": "admission-policy"}


async def test_new_containers_get_defaults_and_pass_the_built_in_plugins(api: ApiServerHarness) -> None:
    container = 'Object.spec.initContainers{name: "proxy", image: "envoy", restartPolicy: "Always"}'
    text = f"Object{{spec: Object.spec{{initContainers: [{container}]}}}}"
    await create_mutating_policy(api, text, matchConstraints={"resourceRules": [RULE | {"resources": ["pods"]}]})
    (proxy,) = body_of(await api.create("pods", pod("p")))["spec"]["initContainers"]
    assert proxy["imagePullPolicy"] == "Always"
    assert [mount["mountPath"] for mount in proxy["volumeMounts"]] == ["/var/run/secrets/kubernetes.io/serviceaccount"]


async def test_policies_run_by_name_and_again_if_needed(api: ApiServerHarness) -> None:
    def append(name: str) -> str:
        return f"Object{{data: {{'x': object.data.x + '{name}'}}}}"

    await create_mutating_policy(api, append("a"), "a", reinvocationPolicy="IfNeeded")
    await create_mutating_policy(api, append("b"), "b")
    assert body_of(await api.create("configmaps", config_map("c", x="-")))["data"] == {"x": "-aba"}


@pytest.mark.parametrize(
    ("expression", "why"),
    [
        (
            "Object{metadata: Object.metadata{ownerReferences: [Object.metadata.ownerReferences{uid: 1}]}}",
            "error applying patch: failed to convert patch object to typed object: ",
        ),
        ("Object{nothing: 1}", "error applying patch: failed to convert patch object to typed object: unknown field"),
        ("Object{data: {'x': object.nothing}}", "expression 'Object{data: {'x': object.nothing}}' resulted in error: "),
        ("[JSONPatch{op: 'remove', path: '/data/nothing'}]", "JSON Patch: "),
        ("[JSONPatch{op: 'remove', path: '/data/test failed'}]", "JSON Patch: "),
        ("Object{metadata: Object.meta{}}", "expression 'Object{metadata: Object.meta{}}' resulted in error: type mis"),
    ],
)
async def test_a_mutation_that_does_not_fit(api: ApiServerHarness, expression: str, why: str) -> None:
    await create_mutating_policy(api, expression)
    refused = await api.create("configmaps", config_map("a", x="1"))
    assert refused.code == 403
    assert status_message(refused).startswith(f"policy 'm' with binding 'm-binding' denied request: {why}")
    await api.patch("mutatingadmissionpolicies", "m", {"spec": {"failurePolicy": "Ignore"}})
    assert (await api.create("configmaps", config_map("a", x="1"))).code == 201


async def test_atomic_lists_are_not_replaced(api: ApiServerHarness) -> None:
    rules = [RULE | {"resources": ["pods"]}]
    text = "Object{spec: Object.spec{containers: [Object.spec.containers{name: 'c', command: ['sh']}]}}"
    await create_mutating_policy(api, text, matchConstraints={"resourceRules": rules})
    assert status_message(await api.create("pods", pod("p"))).endswith(
        "invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: .spec.containers[0].command"
    )


async def test_validating_policies_see_what_mutating_ones_made(api: ApiServerHarness) -> None:
    await create_mutating_policy(api, "Object{data: {'x': '2'}}")
    checks: dict[str, Any] = {"validations": [{"expression": "object.data.x == '2'"}]}
    await create_bound_policy(api, "Validating", "v", checks)
    assert (await api.create("configmaps", config_map("a", x="1"))).code == 201


async def test_a_policy_that_asks_for_it_runs_again_after_its_own_mutation(api: ApiServerHarness) -> None:
    await create_mutating_policy(api, "Object{data: {'x': object.data.x + 'a'}}", reinvocationPolicy="IfNeeded")
    assert body_of(await api.create("configmaps", config_map("c", x="-")))["data"] == {"x": "-aa"}


async def test_a_selector_does_not_see_the_labels_of_an_earlier_policy(api: ApiServerHarness) -> None:
    await create_mutating_policy(api, "Object{metadata: Object.metadata{labels: {'team': 'blue'}}}", "a")
    constraints = {"resourceRules": [RULE], "objectSelector": {"matchLabels": {"team": "blue"}}}
    await create_mutating_policy(api, "Object{data: {'x': 'changed'}}", "b", matchConstraints=constraints)
    assert body_of(await api.create("configmaps", config_map("c", x="-")))["data"] == {"x": "-"}


@pytest.mark.parametrize(
    ("operation", "code"),
    [
        ("op: 'replace', path: '/metadata/namespace', value: 'kube-system'", 400),
        ("op: 'remove', path: '/metadata/namespace'", 201),
        ("op: 'add', path: '/date', value: {}", 500),
    ],
)
async def test_a_patch_keeps_the_namespace_and_the_schema(api: ApiServerHarness, operation: str, code: int) -> None:
    await create_mutating_policy(api, f"[JSONPatch{{{operation}}}]", failurePolicy="Ignore")
    response = await api.create("configmaps", config_map("c"))
    assert response.code == code
    assert code != 201 or body_of(response)["metadata"]["namespace"] == "default"
