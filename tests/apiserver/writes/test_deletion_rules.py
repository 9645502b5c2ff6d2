"""The finalizers, grace periods and preconditions of a delete."""

import asyncio

import pytest

from orchestrator.api.features.selection import Features
from orchestrator.apimachinery.meta import parse_time
from orchestrator.apiserver.config import ServerConfig
from orchestrator.client.protocol import Options, Verb
from tests.apiserver.harness import body_of, config_map, install_crd, pod, request, start_api_server
from tests.apiserver.writes.changing_settings import build_widget_definition
from tests.apiserver.writes.objects import JOB

HOLD = "example.com/hold"


async def test_the_policy_outranks_stored_finalizers_which_outrank_the_default_of_a_job(api):
    for name, stored, policy, expected in (
        ("default", [], "", ["orphan"]),
        ("stored", ["foregroundDeletion"], "", ["foregroundDeletion"]),
        ("replaced", ["orphan"], "Foreground", ["foregroundDeletion"]),
        ("removed", ["orphan"], "Background", []),
    ):
        await api.create("jobs", {"metadata": {"name": name, "finalizers": [HOLD, *stored]}, "spec": JOB})
        response = await api.delete("jobs", name, propagation_policy=policy)
        metadata = body_of(response)["metadata"]
        assert (metadata["finalizers"], metadata["generation"]) == ([HOLD, *expected], 2)
        assert len(response.warnings) == (0 if policy else 1)
    assert not (await api.delete("cronjobs", "absent")).warnings


@pytest.mark.parametrize(("requested", "grace"), [(900, 600), (100, 100), (None, 600)])
async def test_a_second_delete_shortens_the_grace_period_only_on_request(api, requested, grace):
    created = body_of(await api.create("pods", pod("a", nodeName="n1")))["metadata"]["creationTimestamp"]
    await api.delete("pods", "a", grace_period_seconds=600)
    await asyncio.sleep(10)
    metadata = body_of(await api.delete("pods", "a", grace_period_seconds=requested))["metadata"]
    assert metadata["deletionGracePeriodSeconds"] == grace
    assert parse_time(metadata["deletionTimestamp"]) - parse_time(created) == grace


async def test_a_second_delete_can_change_the_policy_except_of_a_namespace(api):
    for resource, finalizers in (("configmaps", ["foregroundDeletion"]), ("namespaces", ["orphan"])):
        await api.create(resource, {"metadata": {"name": "a", "generation": 1}})
        await api.delete(resource, "a", propagation_policy="Orphan")
        metadata = body_of(await api.delete(resource, "a", propagation_policy="Foreground"))["metadata"]
        assert metadata["finalizers"] == finalizers
    assert metadata["generation"] == 1


async def test_a_finalized_namespace_and_an_ordinary_priority_class_are_removed(api):
    namespace = body_of(await api.create("namespaces", {"metadata": {"name": "a"}}))
    await api.update("namespaces", namespace | {"spec": {}}, "finalize")
    await api.create("priorityclasses", {"metadata": {"name": "a"}, "value": 1})
    await api.create("configmaps", config_map("system-node-critical"))
    for resource, name in (("namespaces", "a"), ("priorityclasses", "a"), ("configmaps", "system-node-critical")):
        assert (await api.delete(resource, name)).code == 200
        await api.delete(resource, name)
        assert (await api.get(resource, name))["code"] == 404


async def test_only_an_established_definition_waits_for_the_cleanup_of_its_objects(api):
    definition, target = build_widget_definition(None), ("customresourcedefinitions", "widgets.example.com")
    await api.create("customresourcedefinitions", definition)
    assert body_of(await api.delete(*target))["status"] == "Success"
    await install_crd(api, definition)
    for _ in range(2):
        assert body_of(await api.delete(*target))["metadata"]["finalizers"] == [
            "customresourcecleanup.apiextensions.k8s.io"
        ]


async def test_a_delete_of_another_revision_is_a_conflict(api):
    for resource, message in (("configmaps", "might have been modified"), ("namespaces", "Precondition failed")):
        await api.create(resource, {"metadata": {"name": "a"}})
        response = await api.ask(request(Verb.DELETE, resource, "a", body={"preconditions": {"resourceVersion": "1"}}))
        assert response.code == 409
        assert message in body_of(response)["message"]


async def test_the_delete_of_a_collection_reports_failures_but_not_objects_that_are_gone(api):
    await api.create("configmaps", config_map("a"))
    refused = await api.ask(request(Verb.DELETECOLLECTION, "configmaps", options=Options(precondition_uid="other")))
    assert refused.code == 409
    responses = await api.batch(*[request(Verb.DELETECOLLECTION, "configmaps")] * 2)
    assert [(response.code, len(response.items)) for response in responses] == [(200, 1), (200, 1)]


@pytest.mark.slow
async def test_the_status_of_a_removal_has_its_revision_since_kubernetes_1_38():
    async with start_api_server(ServerConfig(features=Features(minor=38))) as api:
        created = await api.create("configmaps", config_map("a"))
        assert body_of(await api.delete("configmaps", "a"))["metadata"] == {
            "resourceVersion": str(created.revision + 1)
        }
