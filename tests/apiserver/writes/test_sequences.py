"""What a write keeps of the earlier writes to its object. The expected values are those of kube-apiserver 1.37."""

import pytest

from orchestrator.client.protocol import PatchType
from tests.apiserver.harness import body_of, install_crd, pod, start_api_server
from tests.apiserver.writes.objects import (
    JOB,
    METADATA,
    TEMPLATE,
    VOLUME,
    WORKLOAD,
    apply,
    create,
    get_managed_fields,
    put_bare_status,
)

WIDGET = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}}
CLAIM = {"resources": {"requests": {"storage": "1Gi"}}, "accessModes": ["ReadWriteOnce"]}
TEXT = {"type": "string"}


def object_schema(**properties):
    return {"type": "object", "properties": properties}


async def install_widgets(api):
    backup = object_schema(schedule=TEXT)
    spec = object_schema(size=TEXT, backup=backup, optional=backup | {"nullable": True})
    schema = {"openAPIV3Schema": object_schema(spec=spec, status=object_schema(phase=TEXT))}
    version = {"name": "v1", "served": True, "storage": True, "subresources": {"status": {}}, "schema": schema}
    names = {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"}
    definition = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]}
    await install_crd(api, {"metadata": {"name": "widgets.example.com"}, "spec": definition})


async def test_a_status_write_keeps_the_metadata_of_a_custom_object_and_its_managers():
    async with start_api_server() as api:
        await install_widgets(api)
        before = await create(api, "widgets", {"size": "1"}, **WIDGET | {"metadata": METADATA | {"generateName": "a"}})
        after = await put_bare_status(api, "widgets", {"phase": "Ready"})
    assert after["status"] == {"phase": "Ready"}
    assert after["metadata"].items() >= (METADATA | {"generateName": "a"}).items()
    assert get_managed_fields(after) == get_managed_fields(before)


@pytest.mark.parametrize(("resource", "spec"), [("deployments", WORKLOAD), ("resourceclaims", {})])
async def test_labels_that_a_status_write_cannot_change_keep_their_manager(resource, spec):
    async with start_api_server() as api:
        await create(api, resource, spec)
        [fields] = get_managed_fields(await put_bare_status(api, resource, {}))
    assert "f:team" in fields["f:metadata"]["f:labels"]


@pytest.mark.parametrize(("resource", "spec"), [("jobs", JOB), ("replicationcontrollers", {"template": TEMPLATE})])
async def test_a_status_write_without_labels_leaves_those_of_the_template(resource, spec):
    async with start_api_server() as api:
        await create(api, resource, spec)
        assert (await put_bare_status(api, resource, {}))["metadata"]["labels"]["app"] == "a"


async def test_an_apply_that_empties_an_object_makes_it_null():
    spec = {"size": "1", "backup": {"schedule": "daily"}, "optional": {"schedule": "daily"}}
    async with start_api_server() as api:
        await install_widgets(api)
        await apply(api, "widgets", WIDGET | {"spec": spec})
        refused = body_of(await apply(api, "widgets", WIDGET | {"spec": spec | {"backup": {}}}))
        accepted = body_of(await apply(api, "widgets", WIDGET | {"spec": {"size": "1", "optional": {}}}))
    assert [cause["field"] for cause in refused["details"]["causes"]] == ["spec.backup"]
    assert accepted["spec"] == {"size": "1", "optional": None}


@pytest.mark.parametrize(
    ("resource", "spec", "change", "line"),
    [
        (
            "pods",
            pod()["spec"],
            {"containers": [{"name": "c", "image": "new", "workingDir": "/b"}]},
            "spec.containers[0].workingDir: none -> /b",
        ),
        ("persistentvolumes", VOLUME, {"hostPath": {"path": "/b"}}, "spec.hostPath.path: /a -> /b"),
        (
            "persistentvolumeclaims",
            CLAIM,
            {"accessModes": ["ReadWriteMany"]},
            "spec.accessModes[0]: ReadWriteOnce -> ReadWriteMany",
        ),
    ],
)
async def test_a_refused_update_lists_the_immutable_fields_that_it_changed(resource, spec, change, line):
    async with start_api_server() as api:
        await create(api, resource, spec)
        refusal = body_of(await api.patch(resource, "a", {"spec": change}, PatchType.STRATEGIC))
    assert refusal["message"].splitlines()[1:] == [f"  {line}"]


async def test_a_refused_change_of_an_ephemeral_container_names_the_field():
    async with start_api_server() as api:
        await api.create("pods", pod("a"))
        for image in ("old", "new"):
            change = {"spec": {"ephemeralContainers": [{"name": "debug", "image": image}]}}
            response = await api.patch("pods", "a", change, subresource="ephemeralcontainers")
    assert body_of(response)["message"].endswith("spec.ephemeralContainers[0].image: old -> new")


async def test_a_pod_keeps_the_observed_generations_that_a_status_write_omits():
    condition = {"type": "Ready", "status": "False"}
    observed = {"observedGeneration": 1, "conditions": [condition | {"observedGeneration": 1}]}
    async with start_api_server() as api:
        await api.create("pods", pod("a"))
        await put_bare_status(api, "pods", observed)
        status = (await put_bare_status(api, "pods", {"conditions": [condition]}))["status"]
    assert status["observedGeneration"] == status["conditions"][0]["observedGeneration"] == 1


async def test_a_pod_keeps_its_own_resources_if_an_update_omits_them():
    async with start_api_server() as api:
        created = await create(api, "pods", pod(resources={"limits": {"cpu": "4"}})["spec"])
        assert body_of(await api.patch("pods", "a", {"spec": {"resources": None}}))["spec"] == created["spec"]


async def test_a_resize_defaults_and_validates_the_resources_of_the_whole_pod():
    async def resize(spec):
        return body_of(await api.patch("pods", "a", {"spec": spec}, PatchType.STRATEGIC, subresource="resize"))

    async with start_api_server() as api:
        await create(api, "pods", pod(resources={"requests": {"cpu": "1"}})["spec"])
        resized = await resize({"resources": {"limits": {"memory": "1Gi"}}})
        refusal = await resize({"containers": [{"name": "c", "resources": {"requests": {"cpu": "2"}}}]})
    assert resized["spec"]["resources"]["requests"] == {"cpu": "1", "memory": "1Gi"}
    assert [cause["field"] for cause in refusal["details"]["causes"]] == ["spec.resources.requests[cpu]"]


async def test_a_volume_records_when_its_phase_changes():
    earlier = "2001-01-01T00:00:00Z"
    async with start_api_server() as api:
        await create(api, "persistentvolumes", VOLUME)
        await put_bare_status(api, "persistentvolumes", {"phase": "Available", "lastPhaseTransitionTime": earlier})
        same = await put_bare_status(api, "persistentvolumes", {"phase": "Available"})
        changed = await api.patch("persistentvolumes", "a", {"status": {"phase": "Failed"}}, subresource="status")
    assert same["status"]["lastPhaseTransitionTime"] == earlier
    assert body_of(changed)["status"]["lastPhaseTransitionTime"] > earlier


async def test_a_claim_keeps_its_source_if_an_update_omits_the_reference():
    source = {"apiGroup": "example.com", "kind": "Backup", "name": "b"}
    async with start_api_server() as api:
        created = await create(api, "persistentvolumeclaims", CLAIM | {"dataSourceRef": source})
        patched = body_of(await api.patch("persistentvolumeclaims", "a", {"spec": {"dataSourceRef": None}}))
    assert patched["spec"] == created["spec"]


async def test_finalize_changes_the_metadata_of_a_namespace_and_validates_its_finalizers():
    body = {"metadata": {"name": "a", "labels": {"team": "b"}}, "spec": {"finalizers": ["example.com/a"]}}
    async with start_api_server() as api:
        await create(api, "namespaces", {})
        finalized = body_of(await api.update("namespaces", body, "finalize"))
        assert (await api.update("namespaces", body | {"spec": {"finalizers": ["bare"]}}, "finalize")).code == 422
    assert (finalized["metadata"]["labels"]["team"], finalized["spec"]) == ("b", body["spec"])


async def test_an_applied_scale_conflicts_with_the_manager_of_the_replicas():
    scale = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": "a"}, "spec": {"replicas": 4}}
    async with start_api_server() as api:
        await create(api, "deployments", WORKLOAD)
        assert (await apply(api, "deployments", scale, "scale")).code == 409
        assert (await apply(api, "deployments", scale, "scale", force=True)).code == 200
        scaled = await api.get("deployments", "a")
    assert scaled["spec"]["replicas"] == 4
    assert get_managed_fields(scaled, "scale") == [{"f:spec": {"f:replicas": {}}}]


async def test_a_scale_for_another_uid_is_refused():
    async with start_api_server() as api:
        await create(api, "deployments", WORKLOAD)
        scale = {"metadata": {"name": "a", "uid": "other"}, "spec": {"replicas": 4}}
        assert (await api.update("deployments", scale, "scale")).code == 409


async def test_a_binding_for_another_revision_of_its_pod_is_refused():
    async with start_api_server() as api:
        versions = [body_of(await api.create("pods", pod(name)))["metadata"]["resourceVersion"] for name in "ab"]
        codes = []
        for name in "ab":
            binding = {"metadata": {"name": name, "resourceVersion": versions[0]}, "target": {"name": "node"}}
            codes.append((await api.create("pods", binding, name=name, subresource="binding")).code)
    assert codes == [201, 409]


async def test_a_job_with_a_finalizer_orphans_its_pods_by_default():
    async with start_api_server() as api:
        await create(api, "jobs", JOB)
        assert body_of(await api.delete("jobs", "a"))["metadata"]["finalizers"] == ["example.com/wipe", "orphan"]


async def test_a_copy_of_a_job_is_refused_for_the_generated_labels_and_selector():
    async with start_api_server() as api:
        copy = {"metadata": {"name": "copy"}, "spec": (await create(api, "jobs", JOB))["spec"]}
        fields = {cause["field"] for cause in body_of(await api.create("jobs", copy))["details"]["causes"]}
    assert fields > {"spec.selector", "spec.template.metadata.labels[job-name]"}


async def test_a_restored_daemon_set_keeps_the_generation_of_its_template():
    annotations = {"deprecated.daemonset.template.generation": "4"}
    async with start_api_server() as api:
        created = await create(api, "daemonsets", WORKLOAD, metadata={"name": "a", "annotations": annotations})
    assert created["metadata"]["annotations"] == annotations


async def test_a_system_priority_class_cannot_be_deleted():
    async with start_api_server() as api:
        assert (await api.delete("priorityclasses", "system-node-critical")).code == 403


async def test_a_custom_object_gets_a_warning_when_a_finalizer_without_a_domain_is_added():
    async with start_api_server() as api:
        await install_widgets(api)
        created = await api.create("widgets", WIDGET | {"metadata": {"name": "a", "finalizers": ["wipe", "orphan"]}})
        patched = await api.patch("widgets", "a", {"spec": {"size": "2"}})
    assert [warning.partition(": prefer")[0] for warning in created.warnings] == ['metadata.finalizers: "wipe"']
    assert not patched.warnings


async def test_the_last_finalize_removes_the_namespace_and_returns_it_without_finalizers():
    async with start_api_server() as api:
        await create(api, "namespaces", {})
        await api.delete("namespaces", "a")
        assert body_of(await api.update("namespaces", {"metadata": {"name": "a"}}, "finalize"))["spec"] == {}
        assert (await api.get("namespaces", "a"))["code"] == 404
