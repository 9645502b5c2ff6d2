"""Writes with little or nothing in their bodies. The expected values are those of kube-apiserver 1.37."""

import json

import pytest

from orchestrator.apimachinery.managed_fields.apply import LAST_APPLIED
from orchestrator.apimachinery.managed_fields.deduced import DEDUCED
from orchestrator.client.protocol import Options, PatchType
from tests.apiserver.harness import body_of, config_map, pod, start_api_server
from tests.apiserver.writes.objects import (
    JOB,
    VOLUME,
    WORKLOAD,
    apply,
    create,
    get_managed_fields,
    put_bare_status,
)

CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap"}
SCALE = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": "a"}}


@pytest.mark.parametrize(
    ("resource", "spec", "status"), [("services", {"ports": [{"port": 80}]}, {"loadBalancer": {}}), ("jobs", JOB, {})]
)
async def test_a_status_write_without_a_status_stores_an_empty_one(resource, spec, status):
    async with start_api_server() as api:
        await create(api, resource, spec)
        patched = body_of(await api.patch(resource, "a", {"status": None}, PatchType.STRATEGIC, subresource="status"))
        assert patched["status"] == (await put_bare_status(api, resource, None))["status"] == status


async def test_an_applied_status_gets_the_zero_values_that_typed_clients_need():
    status = {"conditions": [{"type": "Available", "status": "True"}]}
    body = {"apiVersion": "apps/v1", "kind": "Deployment", "status": status}
    async with start_api_server() as api:
        await create(api, "deployments", WORKLOAD)
        [condition] = body_of(await apply(api, "deployments", body, "status"))["status"]["conditions"]
    assert condition["lastTransitionTime"] is None


async def test_a_status_write_that_removes_the_last_finalizer_returns_what_it_wrote():
    async with start_api_server() as api:
        await create(api, "persistentvolumes", VOLUME)
        await api.delete("persistentvolumes", "a")
        assert "finalizers" not in (await put_bare_status(api, "persistentvolumes", {}))["metadata"]


async def test_an_empty_apply_is_refused_and_removes_nothing():
    async with start_api_server() as api:
        await apply(api, "configmaps", CONFIG_MAP | config_map("a", x="1"))
        assert body_of(await apply(api, "configmaps", {}))["message"] == "invalid object type: /, Kind="
        assert (await api.get("configmaps", "a"))["data"] == {"x": "1"}


async def test_an_apply_creates_a_missing_object_whatever_revision_it_names():
    async with start_api_server() as api:
        response = await apply(api, "configmaps", CONFIG_MAP | {"metadata": {"name": "a", "resourceVersion": "1"}})
    assert response.code == 201


async def test_the_last_applied_annotation_has_the_configuration_as_it_was_sent():
    async with start_api_server() as api:
        await api.create("configmaps", {"metadata": {"name": "a", "annotations": {LAST_APPLIED: "{}"}}})
        response = await api.patch(
            "configmaps", "a", CONFIG_MAP, PatchType.APPLY, options=Options(field_manager="kubectl")
        )
    assert json.loads(body_of(response)["metadata"]["annotations"][LAST_APPLIED]) == CONFIG_MAP


async def test_an_empty_list_of_managers_resets_them():
    async with start_api_server() as api:
        for name in "ab":
            await api.create("configmaps", config_map(name, x="1"))
        patched = await api.patch("configmaps", "a", {"metadata": {"managedFields": []}})
        updated = await api.update("configmaps", {"metadata": {"name": "b", "managedFields": []}})
    assert "managedFields" not in body_of(patched)["metadata"] | body_of(updated)["metadata"]


async def test_the_first_apply_to_the_status_of_an_untracked_object_conflicts_with_earlier_writers():
    body = {"apiVersion": "v1", "kind": "Pod", "status": {"phase": "Running"}}
    async with start_api_server() as api:
        await create(api, "pods", pod()["spec"])
        await api.patch("pods", "a", {"metadata": {"managedFields": [{}]}})
        message = body_of(await apply(api, "pods", body, "status"))["message"]
    assert 'conflict with "before-first-apply" with subresource "status"' in message


async def test_an_apply_to_a_scale_is_an_apply_of_that_kind():
    async with start_api_server() as api:
        await create(api, "deployments", WORKLOAD)
        conflict = await apply(api, "deployments", SCALE | {"spec": {"replicas": 3}}, "scale")
        await apply(api, "deployments", SCALE | {"spec": {"replicas": 3}}, "scale", force=True)
        assert get_managed_fields(await api.get("deployments", "a"), "scale") == [{"f:spec": {"f:replicas": {}}}]
        assert body_of(await apply(api, "deployments", SCALE, "scale"))["spec"] == {}
    assert body_of(conflict)["message"].endswith("using autoscaling/v1: .spec.replicas")


async def test_an_unknown_field_of_a_scale_is_reported():
    async with start_api_server() as api:
        await create(api, "deployments", WORKLOAD)
        response = await api.patch("deployments", "a", {"spec": {"replica": 3}}, subresource="scale")
    assert list(response.warnings) == ['unknown field "spec.replica"']


def test_an_applied_null_leaves_a_map_without_a_schema():
    merged = DEDUCED.merge({"spec": {"a": 1}, "empty": {}}, {"spec": None, "empty": None})
    assert merged == {"spec": {"a": 1}, "empty": None}


async def test_a_service_that_becomes_an_external_name_keeps_no_empty_ports():
    body = {"metadata": {"name": "a"}, "spec": {"type": "ExternalName", "externalName": "example.com"}}
    async with start_api_server() as api:
        await create(api, "services", {"type": "NodePort", "ports": [{"port": 80}]})
        assert body_of(await api.update("services", body))["spec"] == body["spec"] | {"sessionAffinity": "None"}


async def test_an_apply_that_creates_is_refused_for_a_revision_that_is_no_number():
    async with start_api_server() as api:
        response = await apply(api, "configmaps", CONFIG_MAP | {"metadata": {"name": "a", "resourceVersion": "x"}})
    assert response.code == 400
