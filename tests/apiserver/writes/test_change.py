"""What the store does for objects whose name or kind this server already uses."""

import pytest

from orchestrator.apimachinery.encoded import Object
from tests.apiserver.harness import ApiServerHarness, body_of, install_crd, start_api_server


def api_service(group: str, version: str, **fields: object) -> Object:
    spec = {"group": group, "version": version, "groupPriorityMinimum": 100, "versionPriority": 100, **fields}
    return {"metadata": {"name": f"{version}.{group}"}, "spec": spec}


async def test_the_api_service_of_a_metrics_server_does_not_exist_until_it_is_created() -> None:
    service = {"namespace": "kube-system", "name": "meter", "port": 443}
    metrics_service = api_service("metrics.k8s.io", "v1beta1", service=service)
    async with start_api_server() as api:
        assert (await api.get("apiservices", "v1beta1.metrics.k8s.io"))["code"] == 404
        assert (await api.create("apiservices", api_service("apps", "v1", service=service))).code == 409
        assert [(await api.create("apiservices", metrics_service)).code for _ in range(2)] == [201, 409]


async def install_widgets_as(api: ApiServerHarness, kind: str) -> None:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    names = {"plural": "widgets", "singular": "widget", "kind": kind, "listKind": f"{kind}List"}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": versions}
    await install_crd(api, {"metadata": {"name": "widgets.example.com"}, "spec": spec})


@pytest.mark.parametrize("kind", ["Namespace", "Pod", "Service"])
async def test_a_custom_kind_with_a_built_in_name_is_deleted_like_any_other(kind: str) -> None:
    content = {"spec": {"finalizers": ["own"]}, "status": {"phase": {"number": 1}}}
    async with start_api_server() as api:
        await install_widgets_as(api, kind)
        await api.create("widgets", {"metadata": {"name": "a"}, **content})
        assert body_of(await api.delete("widgets", "a"))["status"] == "Success"
        await api.create("widgets", {"metadata": {"name": "b", "finalizers": ["example.com/hold"]}, **content})
        await api.delete("widgets", "b")
        await api.patch("widgets", "b", {"metadata": {"finalizers": None}})
        assert (await api.get("widgets", "b"))["code"] == 404
