"""``pods/resize``: what may change, and what the node and the namespace allow."""

from typing import Any

import pytest

from tests.apiserver.harness import ApiServerHarness, body_of, pod, start_api_server

REQUESTS = {"cpu": "100m", "memory": "64Mi"}
LIMITS = {"cpu": "200m", "memory": "128Mi"}


def container(name: str = "c", **fields: Any) -> dict[str, Any]:
    return {"name": name, "image": "nginx", "resources": {"requests": REQUESTS, "limits": LIMITS}, **fields}


async def resize(api: ApiServerHarness, *containers: dict[str, Any]) -> Any:
    """Resize the pod. Returns the resized pod, or the error status."""
    return body_of(await api.patch("pods", "web", {"spec": {"containers": containers}}, subresource="resize"))


async def resize_resources(api: ApiServerHarness, requests: dict[str, str], limits: dict[str, str]) -> Any:
    """Resize the pod to these requests and limits. Other resources stay as they are."""
    resources = {"requests": REQUESTS | requests, "limits": LIMITS | limits}
    return await resize(api, container(resources=resources))


async def create_node_and_pod(api: ApiServerHarness) -> None:
    await api.create("nodes", {"metadata": {"name": "n"}})
    status = {"allocatable": {"cpu": "2", "memory": "1Gi"}}
    await api.patch("nodes", "n", {"status": status}, subresource="status")
    response = await api.create("pods", pod("web", nodeName="n", containers=[container()]))
    assert response.code == 201, response


async def test_only_resources_change_and_the_generation_tells() -> None:
    async with start_api_server() as api:
        await create_node_and_pod(api)
        resources = {"requests": REQUESTS | {"cpu": "150m"}, "limits": LIMITS}
        resized = await resize(api, container(image="other", resources=resources))
        [resized_container] = resized["spec"]["containers"]
        assert (resized_container["image"], resized_container["resources"]["requests"]["cpu"]) == ("nginx", "150m")
        assert resized["metadata"]["generation"] == 2
        by_the_pod = await api.patch("pods", "web", {"spec": {"containers": [container()]}})
        assert by_the_pod.code == 422


@pytest.mark.parametrize(
    ("resources", "why"),
    [
        ({"requests": {"cpu": "300m"}, "limits": LIMITS}, "must be less than or equal to cpu limit"),
        ({"requests": LIMITS, "limits": LIMITS}, "Pod QOS Class may not change as a result of resizing"),
        ({"requests": REQUESTS, "limits": {"cpu": "200m"}}, "resource limits cannot be removed"),
        ({"requests": REQUESTS, "limits": {**LIMITS, "ephemeral-storage": "1Gi"}}, "only cpu and memory resources"),
    ],
)
async def test_a_resize_is_validated(resources: dict[str, Any], why: str) -> None:
    async with start_api_server() as api:
        await create_node_and_pod(api)
        error = await resize(api, container(resources=resources))
        assert error["code"] == 422
        assert why in error["message"]


async def test_containers_stay() -> None:
    async with start_api_server() as api:
        await create_node_and_pod(api)
        error = await resize(api, container(), container("d"))
        assert "containers may not be added or removed on resize" in error["message"]


async def test_a_node_that_is_too_small_for_ever_is_named_at_once() -> None:
    async with start_api_server() as api:
        await create_node_and_pod(api)
        error = await resize_resources(api, {"cpu": "3"}, {"cpu": "3"})
        detail = "node didn't have enough allocatable resources: cpu, requested: 3000, allocatable: 2000"
        assert (error["code"], error["details"]["causes"]) == (403, [{"reason": "NodeCapacity"}])
        assert error["message"].endswith(detail)


async def test_quotas_and_limit_ranges_hold_for_resizes() -> None:
    async with start_api_server() as api:
        await create_node_and_pod(api)
        limit = {"type": "Container", "min": {"cpu": "50m"}, "max": {"cpu": "1"}}
        await api.create("limitranges", {"metadata": {"name": "l"}, "spec": {"limits": [limit]}})
        error = await resize_resources(api, {"cpu": "1500m"}, {"cpu": "1500m"})
        assert "maximum cpu usage per Container is 1" in error["message"]
        error = await resize_resources(api, {"cpu": "10m"}, {"cpu": "20m"})
        detail = "minimum cpu usage per Container is 50m, but request is 10m"
        assert error["message"] == f'pods "web" is forbidden: {detail}'
        hard = {"requests.cpu": "500m"}
        await api.create("resourcequotas", {"metadata": {"name": "q"}, "spec": {"hard": hard}})
        status = {"hard": hard, "used": {"requests.cpu": "100m"}}
        await api.patch("resourcequotas", "q", {"status": status}, subresource="status")
        error = await resize_resources(api, {"cpu": "800m"}, {"cpu": "900m"})
        assert "exceeded quota: q, requested: requests.cpu=700m, used: requests.cpu=100m" in error["message"]
        assert (await resize_resources(api, {"cpu": "200m"}, {}))["metadata"]["generation"] == 2
