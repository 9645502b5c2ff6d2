"""What LimitRanger, Priority, ServiceAccount, PodResizeValidator and ResourceQuota refuse in less common requests."""

from typing import Any

import pytest

from orchestrator.api.quota_usage import compute_quota_usage
from orchestrator.client.protocol import PatchType, Response
from tests.apiserver.harness import ApiServerHarness, body_of, pod, start_api_server

CLAIMS = "persistentvolumeclaims"


def read_refusal(response: Response) -> str:
    assert response.code == 403, body_of(response)
    return body_of(response)["message"].partition(" is forbidden: ")[2]


async def create_limit_range(api: ApiServerHarness, *limits: dict[str, Any]) -> None:
    assert (await api.create("limitranges", {"metadata": {"name": "l"}, "spec": {"limits": list(limits)}})).code == 201


def build_claim(size: str) -> dict[str, Any]:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
    return {"metadata": {"name": "data"}, "spec": spec}


def build_container(name: str = "c", **resources: Any) -> dict[str, Any]:
    return {"name": name, "image": "nginx", "resources": resources}


async def test_a_limit_range_applies_to_updates_of_a_claim_until_it_is_deleted() -> None:
    async with start_api_server() as api:
        await api.create(CLAIMS, build_claim("5Gi"))
        await create_limit_range(api, {"type": "PersistentVolumeClaim", "max": {"storage": "2Gi"}})
        refusal = read_refusal(await api.patch(CLAIMS, "data", {"metadata": {"labels": {"a": "b"}}}))
        assert refusal == "maximum storage usage per PersistentVolumeClaim is 2Gi, but request is 5Gi"
        await api.delete(CLAIMS, "data")
        assert (await api.patch(CLAIMS, "data", {"metadata": {"finalizers": None}})).code == 200


async def test_the_requests_of_a_pod_may_not_exceed_the_maximum_although_its_limits_do_not() -> None:
    async with start_api_server() as api:
        await create_limit_range(api, {"type": "Pod", "max": {"cpu": "2"}})
        containers = [build_container("a", limits={"cpu": "1"}), build_container("b", requests={"cpu": "4"})]
        refusal = read_refusal(await api.create("pods", pod("p", containers=containers)))
        assert refusal == "maximum cpu usage per Pod is 2, but request is 5"


async def test_a_ratio_that_equals_the_maximum_is_allowed() -> None:
    async with start_api_server() as api:
        await create_limit_range(api, {"type": "Container", "maxLimitRequestRatio": {"cpu": "7"}})
        container = build_container(requests={"cpu": "300m"}, limits={"cpu": "2100m"})
        assert (await api.create("pods", pod("p", containers=[container]))).code == 201


async def test_only_one_priority_class_is_the_global_default() -> None:
    async with start_api_server() as api:
        await api.create("priorityclasses", {"metadata": {"name": "a"}, "value": 1, "globalDefault": True})
        await api.create("priorityclasses", {"metadata": {"name": "b"}, "value": 2})
        expected = "PriorityClass a is already marked as default. Only one default can exist"
        second = {"metadata": {"name": "c"}, "value": 3, "globalDefault": True}
        assert read_refusal(await api.create("priorityclasses", second)) == expected
        assert read_refusal(await api.patch("priorityclasses", "b", {"globalDefault": True})) == expected
        assert (await api.patch("priorityclasses", "a", {"description": "the default"})).code == 200


async def enforce_mountable_secrets(api: ApiServerHarness) -> None:
    metadata = {"annotations": {"kubernetes.io/enforce-mountable-secrets": "true"}}
    await api.patch("serviceaccounts", "default", {"metadata": metadata, "secrets": [{"name": "listed"}]})


@pytest.mark.parametrize(
    ("spec", "description"),
    [
        ({"volumes": [{"name": "v", "secret": {"secretName": "s"}}]}, 'volume with secret.secretName="s"'),
        ({"imagePullSecrets": [{"name": "listed"}]}, 'imagePullSecrets[0].name="listed"'),
        (
            {"initContainers": [build_container("i") | {"envFrom": [{"secretRef": {"name": "s"}}]}]},
            'init container i with envFrom referencing secret.secretName="s"',
        ),
    ],
)
async def test_an_account_can_restrict_the_secrets_of_its_pods(spec: dict[str, Any], description: str) -> None:
    async with start_api_server() as api:
        assert (await api.create("pods", pod("before", **spec))).code == 201
        await enforce_mountable_secrets(api)
        refusal = read_refusal(await api.create("pods", pod("after", **spec)))
        assert refusal.startswith(f"{description} is not allowed because service account default does not reference")


@pytest.mark.parametrize(("secret", "code"), [("listed", 200), ("other", 403)])
async def test_the_restriction_of_secrets_covers_ephemeral_containers(secret: str, code: int) -> None:
    async with start_api_server() as api:
        await api.create("pods", pod("p", imagePullSecrets=[{"name": "unlisted"}]))
        await enforce_mountable_secrets(api)
        variable = {"name": "KEY", "valueFrom": {"secretKeyRef": {"name": secret, "key": "k"}}}
        change = {"spec": {"ephemeralContainers": [{"name": "debug", "image": "busybox", "env": [variable]}]}}
        assert (await api.patch("pods", "p", change, subresource="ephemeralcontainers")).code == code


@pytest.mark.parametrize(
    ("source", "refusal"),
    [
        ({"secret": {"secretName": "s"}}, "reference secrets"),
        ({"projected": {"sources": [{"serviceAccountToken": {"path": "t"}}]}}, "use ServiceAccountToken"),
    ],
)
async def test_a_mirror_pod_gets_no_credentials(source: dict[str, Any], refusal: str) -> None:
    async with start_api_server() as api:
        mirror_pod = pod("p", nodeName="n", volumes=[{"name": "v", **source}])
        mirror_pod["metadata"]["annotations"] = {"kubernetes.io/config.mirror": "hash"}
        assert read_refusal(await api.create("pods", mirror_pod)).startswith(f"a mirror pod may not {refusal}")


async def test_a_pod_on_windows_cannot_be_resized() -> None:
    async with start_api_server() as api:
        await api.create("nodes", {"metadata": {"name": "n", "labels": {"kubernetes.io/os": "windows"}}})
        await api.create("pods", pod("p", nodeName="n", containers=[build_container(requests={"cpu": "1"})]))
        change = {"spec": {"containers": [build_container(requests={"cpu": "2"})]}}
        response = await api.patch("pods", "p", change, PatchType.STRATEGIC, subresource="resize")
        assert read_refusal(response) == 'pod resize is only supported on linux nodes, node "n" is "windows"'


async def test_a_quota_without_a_count_refuses_what_it_limits() -> None:
    async with start_api_server() as api:
        hard = {"hard": {"pods": "5"}}
        await api.create("resourcequotas", {"metadata": {"name": "q"}, "spec": hard})
        await api.patch("resourcequotas", "q", {"status": hard}, subresource="status")
        assert read_refusal(await api.create("pods", pod("p"))) == "status unknown for quota: q, resources: pods"
        assert (await api.create(CLAIMS, build_claim("1Gi"))).code == 201


async def test_storage_that_a_driver_has_allocated_is_charged_beyond_the_quota() -> None:
    async with start_api_server() as api:
        await api.create("resourcequotas", {"metadata": {"name": "q"}, "spec": {"hard": {"requests.storage": "2Gi"}}})
        await api.create(CLAIMS, build_claim("1Gi"))
        change = {"status": {"allocatedResources": {"storage": "3Gi"}}}
        assert (await api.patch(CLAIMS, "data", change, subresource="status")).code == 200
        assert (await api.get("resourcequotas", "q"))["status"]["used"] == {"requests.storage": "3Gi"}


def test_storage_is_charged_in_whole_bytes() -> None:
    assert str(compute_quota_usage(CLAIMS, build_claim("1500m"))["requests.storage"]) == "2"


@pytest.mark.parametrize(("refused_generation", "charge"), [(3, "1"), (2, "8")])
def test_a_resize_is_not_charged_once_it_is_refused_as_infeasible(refused_generation: int, charge: str) -> None:
    resized = pod("p", containers=[build_container(requests={"cpu": "8"})])
    resized["metadata"]["generation"] = 3
    resized["status"] = {
        "conditions": [{"type": "PodResizePending", "reason": "Infeasible", "observedGeneration": refused_generation}],
        "containerStatuses": [build_container(requests={"cpu": "1"})],
    }
    assert str(compute_quota_usage("pods", resized)["requests.cpu"]) == charge
