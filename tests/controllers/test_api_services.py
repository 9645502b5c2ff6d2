"""Every group version that is served has an APIService, and it is available."""

from orchestrator.api.groups.apiregistration import build_local_api_service
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import APISERVICES, CUSTOMRESOURCEDEFINITIONS
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane

CONTROLLERS = ("apiservice-registration", "customresourcedefinition")
METRICS = "v1beta1.metrics.k8s.io"


def definition() -> Object:
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "mugs", "singular": "mug", "kind": "Mug", "listKind": "MugList"}
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]}
    return {"metadata": {"name": "mugs.example.com"}, "spec": spec}


async def get_api_services(harness: ControlPlaneHarness) -> dict[str, Object]:
    return {service["metadata"]["name"]: service for service in (await harness.client.list(APISERVICES)).objects()}


async def test_built_in_groups_are_available_from_the_start() -> None:
    async with start_control_plane() as harness:
        services = await get_api_services(harness)
        assert {"v1.", "v1.apps", "v2.autoscaling", "v1.networking.k8s.io"} <= services.keys()
        assert services["v1.apps"]["spec"] == {
            "group": "apps",
            "version": "v1",
            "groupPriorityMinimum": 17800,
            "versionPriority": 15,
        }
        for service in services.values():
            (condition,) = service["status"]["conditions"]
            assert (condition["type"], condition["status"], condition["reason"]) == ("Available", "True", "Local")
            assert condition["lastTransitionTime"]


async def test_a_deleted_one_comes_back() -> None:
    async with start_control_plane(*CONTROLLERS) as harness:
        await harness.settle()
        await harness.client.delete(APISERVICES, "v1.apps")
        await harness.settle()
        assert (await get_api_services(harness))["v1.apps"]["status"]["conditions"][0]["status"] == "True"


async def test_that_of_a_custom_kind_comes_and_goes_with_its_definition() -> None:
    async with start_control_plane(*CONTROLLERS) as harness:
        await harness.client.create(CUSTOMRESOURCEDEFINITIONS, definition())
        await harness.settle()
        assert (await get_api_services(harness))["v1.example.com"]["spec"]["versionPriority"] == 100
        await harness.client.delete(CUSTOMRESOURCEDEFINITIONS, "mugs.example.com")
        await harness.settle()
        assert "v1.example.com" not in await get_api_services(harness)


async def test_one_that_a_user_made_stays() -> None:
    async with start_control_plane(*CONTROLLERS) as harness:
        spec = {"group": "mine", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 100}
        service = {"name": "server", "namespace": "default"}
        await harness.client.create(
            APISERVICES, {"metadata": {"name": "v1.mine"}, "spec": {**spec, "service": service}}
        )
        await harness.settle()
        [condition] = (await get_api_services(harness))["v1.mine"]["status"]["conditions"]
        assert (condition["status"], condition["reason"]) == ("False", "ServiceNotFound")


async def test_the_entry_for_metrics_of_an_earlier_release_is_deleted() -> None:
    async with start_control_plane(*CONTROLLERS) as harness:
        await harness.client.create(APISERVICES, build_local_api_service("metrics.k8s.io", "v1beta1"))
        await harness.settle()
        assert METRICS not in await get_api_services(harness)


async def test_that_of_a_metrics_server_stays_until_it_is_uninstalled_and_does_not_come_back() -> None:
    applied_over_the_old_entry = build_local_api_service("metrics.k8s.io", "v1beta1")
    applied_over_the_old_entry["spec"]["service"] = {"name": "metrics-server", "namespace": "kube-system"}
    async with start_control_plane(*CONTROLLERS) as harness:
        await harness.client.create(APISERVICES, applied_over_the_old_entry)
        await harness.settle()
        assert METRICS in await get_api_services(harness)
        await harness.client.delete(APISERVICES, METRICS)
        await harness.settle()
        assert METRICS not in await get_api_services(harness)
