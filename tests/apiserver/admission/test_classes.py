"""The plugins that resolve the classes that objects name: RuntimeClass, IngressClass, StorageClass."""

from typing import Any

import pytest

from orchestrator.apiserver.admission.runtime_class import merge_tolerations
from orchestrator.client.protocol import Request, Response, Target, Verb
from tests.apiserver.harness import ApiServerHarness, body_of, encode, pod, start_api_server

DEFAULT_INGRESS = "ingressclass.kubernetes.io/is-default-class"
RESIZE = (
    "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize"
)


async def create_object(api: ApiServerHarness, group: str, plural: str, body: dict[str, Any]) -> Response:
    namespace = "default" if plural == "ingresses" else ""
    return await api.ask(Request(Verb.CREATE, Target(group, "v1", plural, namespace), encode(body)))


async def create_runtime_class(api: ApiServerHarness, **fields: Any) -> None:
    response = await create_object(
        api, "node.k8s.io", "runtimeclasses", {"metadata": {"name": "vm"}, "handler": "vm", **fields}
    )
    assert response.code == 201, body_of(response)


async def test_a_pod_cannot_name_a_runtime_class_that_does_not_exist() -> None:
    async with start_api_server() as api:
        status = body_of(await api.create("pods", pod("p", runtimeClassName="none")))
        assert status["message"] == 'pods "p" is forbidden: pod rejected: RuntimeClass "none" not found'


async def test_a_pod_gets_the_overhead_and_the_scheduling_of_its_runtime_class() -> None:
    async with start_api_server() as api:
        toleration = {"key": "vm", "operator": "Exists", "effect": "NoSchedule"}
        scheduling = {"nodeSelector": {"vm": "yes"}, "tolerations": [toleration]}
        await create_runtime_class(api, overhead={"podFixed": {"cpu": "250m"}}, scheduling=scheduling)
        spec = body_of(await api.create("pods", pod("p", runtimeClassName="vm", nodeSelector={"a": "b"})))["spec"]
        assert (spec["overhead"], spec["nodeSelector"]) == ({"cpu": "250m"}, {"a": "b", "vm": "yes"})
        assert toleration in spec["tolerations"]


@pytest.mark.parametrize(
    ("overhead", "spec", "why"),
    [
        (
            {"podFixed": {"cpu": "1"}},
            {"runtimeClassName": "vm", "overhead": {"cpu": "2"}},
            "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead",
        ),
        (
            None,
            {"runtimeClassName": "vm", "overhead": {"cpu": "2"}},
            "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead",
        ),
        (
            None,
            {"overhead": {"cpu": "2"}},
            "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead",
        ),
        (
            None,
            {"runtimeClassName": "vm", "nodeSelector": {"vm": "no"}},
            "conflict: runtimeClass.scheduling.nodeSelector[vm] = yes; pod.spec.nodeSelector[vm] = no",
        ),
    ],
)
async def test_a_pod_cannot_contradict_its_runtime_class(overhead: Any, spec: dict[str, Any], why: str) -> None:
    async with start_api_server() as api:
        fields = {} if overhead is None else {"overhead": overhead}
        await create_runtime_class(api, scheduling={"nodeSelector": {"vm": "yes"}}, **fields)
        response = await api.create("pods", pod("p", **spec))
        assert (response.code, body_of(response)["message"]) == (403, f'pods "p" is forbidden: {why}')


async def test_the_same_overhead_in_other_words_is_no_contradiction() -> None:
    async with start_api_server() as api:
        await create_runtime_class(api, overhead={"podFixed": {"cpu": "1"}})
        response = await api.create("pods", pod("p", runtimeClassName="vm", overhead={"cpu": "1000m"}))
        assert response.code == 201


async def test_a_runtime_class_is_validated() -> None:
    async with start_api_server() as api:
        body = {
            "metadata": {"name": "vm"},
            "handler": "vm",
            "overhead": {"podFixed": {"cpu": "-1"}},
            "scheduling": {"nodeSelector": {"a b": "c"}, "tolerations": [{"operator": "Equal"}]},
        }
        status = body_of(await create_object(api, "node.k8s.io", "runtimeclasses", body))
        fields = [cause["field"] for cause in status["details"]["causes"]]
        assert fields == ["overhead.limits[cpu]", "scheduling.nodeSelector", "scheduling.tolerations[0].operator"]


def test_a_toleration_that_another_covers_is_left_out() -> None:
    universal = {"operator": "Exists"}
    short = {"key": "a", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 5}
    longer = {**short, "tolerationSeconds": 9}
    equal = {"key": "a", "operator": "Equal", "value": "b", "effect": "NoExecute"}
    assert merge_tolerations([short, universal]) == [universal]
    assert merge_tolerations([short, longer]) == [longer]
    assert merge_tolerations([short, dict(short)]) == [short]
    assert merge_tolerations([short, equal]) == [short, equal]


def ingress(**spec: Any) -> dict[str, Any]:
    backend = {"service": {"name": "s", "port": {"number": 80}}}
    return {"metadata": {"name": "i"}, "spec": {"defaultBackend": backend, **spec}}


async def create_ingress_class(api: ApiServerHarness, name: str, default: str) -> None:
    metadata = {"name": name, "annotations": {DEFAULT_INGRESS: default}}
    body = {"metadata": metadata, "spec": {"controller": "example.com/c"}}
    assert (await create_object(api, "networking.k8s.io", "ingressclasses", body)).code == 201


async def test_an_ingress_without_class_gets_the_newest_default_one() -> None:
    async with start_api_server() as api:
        await create_ingress_class(api, "old", "true")
        await api.system.clock.sleep(2)
        for name, default in (("newer", "true"), ("new", "true"), ("none", "false")):
            await create_ingress_class(api, name, default)
        created = body_of(await create_object(api, "networking.k8s.io", "ingresses", ingress()))
        assert created["spec"]["ingressClassName"] == "new"


async def test_an_installed_default_ingress_class_wins_over_the_built_in_class_of_the_same_second():
    async with start_api_server() as api:
        for name in ("podium", "traefik"):
            await create_ingress_class(api, name, "true")
        created = body_of(await create_object(api, "networking.k8s.io", "ingresses", ingress()))
        assert created["spec"]["ingressClassName"] == "traefik"


@pytest.mark.parametrize(
    ("spec", "annotations"), [({"ingressClassName": "mine"}, {}), ({}, {"kubernetes.io/ingress.class": "mine"})]
)
async def test_an_ingress_keeps_the_class_that_it_names(spec: dict[str, Any], annotations: dict[str, str]) -> None:
    async with start_api_server() as api:
        await create_ingress_class(api, "default", "true")
        body = ingress(**spec)
        body["metadata"]["annotations"] = annotations
        created = body_of(await create_object(api, "networking.k8s.io", "ingresses", body))
        assert created["spec"].get("ingressClassName") == spec.get("ingressClassName")


async def create_claim(api: ApiServerHarness, phase: str = "Bound", **storage_class: Any) -> dict[str, Any]:
    body = {"metadata": {"name": "fast"}, "provisioner": "example.com/p", **storage_class}
    await create_object(api, "storage.k8s.io", "storageclasses", body)
    resources = {"requests": {"storage": "1Gi"}}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": resources, "storageClassName": "fast", "volumeName": "v"}
    created = body_of(await api.create("persistentvolumeclaims", {"metadata": {"name": "c"}, "spec": spec}))
    created["status"] = {"phase": phase}
    bound: dict[str, Any] = body_of(await api.update("persistentvolumeclaims", created, "status"))
    return bound


def resize_patch(size: str) -> dict[str, Any]:
    return {"spec": {"resources": {"requests": {"storage": size}}}}


@pytest.mark.parametrize("allowed", [None, False])
async def test_a_claim_grows_only_where_its_class_allows_it(allowed: bool | None) -> None:
    async with start_api_server() as api:
        await create_claim(api, **({} if allowed is None else {"allowVolumeExpansion": allowed}))
        status = body_of(await api.patch("persistentvolumeclaims", "c", resize_patch("2Gi")))
        assert status["message"] == f'persistentvolumeclaims "c" is forbidden: {RESIZE}'
        assert (await api.patch("persistentvolumeclaims", "c", resize_patch("1024Mi"))).code == 200


async def test_a_bound_claim_of_an_expandable_class_grows() -> None:
    async with start_api_server() as api:
        await create_claim(api, allowVolumeExpansion=True)
        grown = body_of(await api.patch("persistentvolumeclaims", "c", resize_patch("2Gi")))
        assert grown["spec"]["resources"]["requests"]["storage"] == "2Gi"


async def test_a_claim_that_is_not_bound_cannot_grow() -> None:
    async with start_api_server() as api:
        await create_claim(api, phase="Pending", allowVolumeExpansion=True)
        status = body_of(await api.patch("persistentvolumeclaims", "c", resize_patch("2Gi")))
        assert "spec is immutable after creation except resources.requests" in status["message"]
