"""A write that changes nothing runs its stages at most once, and gets the response of the general path."""

import asyncio
from functools import partial
from random import Random

import pytest

from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.server import ApiServer
from orchestrator.apiserver.writes import no_op_cache, stages
from orchestrator.client.protocol import Options, PatchType
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, install_crd, start_api_server
from tests.apiserver.writes import changing_settings as settings
from tests.apiserver.writes.clocks import FixedStartClock

MAP = {"apiVersion": "v1", "kind": "ConfigMap", **config_map("a", color="red")}


@pytest.fixture
def validations(monkeypatch):
    """The keys of the writes that reached validation."""
    keys, validate = [], stages.validate_write
    monkeypatch.setattr(
        stages, "validate_write", lambda write, kinds: (keys.append(write.key), validate(write, kinds))[1]
    )
    return keys


async def start_second_server(api, config):
    server = await api.system.spawn(partial(ApiServer, api.store, config), name="second")
    return ApiServerHarness(api.system, server)


async def apply_map(api, body=MAP):
    return await api.patch("configmaps", "a", body, PatchType.APPLY, options=Options(field_manager="a"))


async def change_something(api, random):
    match random.choice(["toggle", "schema", "security", "delete"]):
        case "toggle":
            await settings.toggle_object(api, random.choice(list(settings.TOGGLED)))
        case "schema":
            await settings.change_schema(api, random)
        case "security":
            await settings.change_pod_security(api, random)
        case "delete":
            await api.delete(settings.draw_object(random)[0], "a")


async def send_generated_writes(seed, rounds, *, reuse, local):
    """The responses to patches that two servers of one store get repeatedly, while objects and settings change."""
    config, random, responses = ServerConfig(reuse_equal_writes=reuse), Random(seed), []
    async with start_api_server(config, clock=FixedStartClock(), local=local) as first:
        second = await start_second_server(first, config)
        await settings.install_settings(first)
        for _ in range(rounds):
            patch = settings.draw_patch(random)
            for _ in range(8):
                server = random.choice([first, first, first, second])
                client = server.as_(random.choice(["ann", "ann", "ann", "bob"]), "system:authenticated")
                response = await client.patch(**(patch if random.random() < 0.9 else settings.draw_patch(random)))
                body = body_of(response)
                body["metadata"].pop("uid", None)
                responses.append((response.code, response.warnings, body))
                if random.random() < 0.15:
                    await change_something(random.choice([first, second]), random)
            await asyncio.sleep(1)
            for resource in ("validatingadmissionpolicybindings", "validatingwebhookconfigurations"):
                await first.delete(resource, "toggled")
            await first.create(
                "clusterrolebindings", {"metadata": {"name": "toggled"}, **settings.TOGGLED["clusterrolebindings"]}
            )
            await asyncio.sleep(1)
    return responses


@pytest.mark.slow
@pytest.mark.parametrize("local", [False, True])
async def test_generated_writes_get_the_same_responses_with_and_without_the_cache(validations, local):
    expected = await send_generated_writes(local, 40, reuse=False, local=False)
    general_count = len(validations)
    actual = await send_generated_writes(local, 40, reuse=True, local=local)
    assert actual == expected
    assert {200, 201, 403, 422, 500} <= {code for code, _, _ in expected}
    assert len(validations) - general_count < general_count * 0.9


@pytest.mark.parametrize("local", [False, True])
async def test_a_repeated_apply_is_validated_once_and_then_no_more(validations, local):
    async with start_api_server(local=local) as api:
        created = await apply_map(api)
        validations.clear()
        for _ in range(3):
            assert (await apply_map(api)).object == created.object
            await api.create("services", {"metadata": {"generateName": "a"}, "spec": {"ports": [{"port": 1}]}})
        assert validations.count("core/configmaps/default/a") == 1


async def test_a_remembered_apply_repairs_the_change_of_another_server():
    async with start_api_server() as api:
        second = await start_second_server(api, ServerConfig())
        for _ in range(3):
            await apply_map(api)
        await second.patch("configmaps", "a", {"data": {"color": None}})
        assert body_of(await apply_map(api))["data"] == {"color": "red"}
        assert (await second.get("configmaps", "a"))["data"] == {"color": "red"}


async def test_a_remembered_apply_follows_the_labels_of_its_namespace():
    async with start_api_server(local=True) as api:
        random = Random(0)
        while (patch := settings.draw_patch(random))["resource"] != "deployments" or patch["kind"] != PatchType.APPLY:
            pass
        patch["options"] = Options(field_manager="a")
        for _ in range(3):
            assert (await api.patch(**patch)).warnings == ()
        labels = {"pod-security.kubernetes.io/warn": "restricted"}
        await api.patch("namespaces", "default", {"metadata": {"labels": labels}})
        for _ in range(2):
            assert "would violate PodSecurity" in (await api.patch(**patch)).warnings[0]


async def test_a_large_object_is_remembered_too(validations):
    async with start_api_server() as api:
        body = MAP | {"data": {"text": "x" * 100_000}}
        responses = [await apply_map(api, body) for _ in range(4)]
        assert [response.code for response in responses] == [201, 200, 200, 200]
        assert validations.count("core/configmaps/default/a") == 2


async def apply_widget(api, **metadata):
    body = {
        "apiVersion": "example.com/v1",
        "kind": "Widget",
        "metadata": {"name": "a", **metadata},
        "spec": {"size": 1},
    }
    return await api.patch("widgets", "a", body, PatchType.APPLY, options=Options(field_manager="a"))


async def test_the_apply_that_changed_a_custom_object_is_remembered(validations):
    async with start_api_server(local=True) as api:
        await settings.install_settings(api)
        validations.clear()
        created, repeated = await apply_widget(api), await apply_widget(api)
        assert (created.code, repeated.code, repeated.object) == (201, 200, created.object)
        assert len(validations) == 1
        await api.patch("widgets", "a", {"spec": {"size": None}})
        assert body_of(await apply_widget(api))["spec"] == {"size": 1}


async def test_a_repeated_apply_with_a_resource_version_conflicts():
    async with start_api_server(local=True) as api:
        await settings.install_settings(api)
        metadata = {"resourceVersion": str((await apply_widget(api)).revision), "labels": {"a": "b"}}
        assert [(await apply_widget(api, **metadata)).code for _ in range(2)] == [200, 409]


async def test_a_transition_rule_sees_the_repeated_apply():
    async with start_api_server(local=True) as api:
        await settings.install_settings(api)
        rule = {"type": "integer", "x-kubernetes-validations": [{"rule": "self != oldSelf"}]}
        versions = settings.build_widget_definition(rule)["spec"]["versions"]
        await api.patch("customresourcedefinitions", "widgets.example.com", {"spec": {"versions": versions}})
        await asyncio.sleep(1)
        assert [(await apply_widget(api)).code for _ in range(2)] == [201, 422]


async def test_the_oldest_request_is_forgotten_when_the_cache_is_full(validations, api, monkeypatch):
    monkeypatch.setattr(no_op_cache, "MAX_NO_OPS", 1)
    await api.create("configmaps", MAP)
    validations.clear()
    for manager in "aabba":
        await api.patch("configmaps", "a", {}, options=Options(field_manager=manager))
    assert len(validations) == 3


async def test_a_request_with_long_warnings_is_not_remembered(validations, api):
    await api.create("configmaps", MAP)
    validations.clear()
    for _ in range(2):
        await api.patch("configmaps", "a", {letter * 200: 1 for letter in "abcdef"})
    assert len(validations) == 2


async def test_a_repeated_json_patch_of_a_custom_object_takes_effect_again(api):
    await install_crd(api, settings.build_widget_definition({"type": "array", "items": {"type": "integer"}}))
    await api.create("widgets", {"metadata": {"name": "a"}, "spec": {"size": []}})
    for expected in ([1], [1, 1]):
        response = await api.patch("widgets", "a", [{"op": "add", "path": "/spec/size/-", "value": 1}], PatchType.JSON)
        assert body_of(response)["spec"]["size"] == expected
