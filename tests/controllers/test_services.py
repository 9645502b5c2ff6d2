"""EndpointSlices and Endpoints: the pods of a Service."""

from __future__ import annotations

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import ENDPOINTS, ENDPOINTSLICES, NODES, PODS, SERVICES
from orchestrator.controllers.services.endpoints import EndpointsController
from orchestrator.controllers.services.endpointslice import EndpointSliceController
from tests.controllers.harness import ControllerHarness, bare_pod, ready_status, service


async def create_ready_pods(harness: ControllerHarness, count: int, app: str = "web", **spec: object) -> None:
    for number in range(count):
        pod = await harness.client.create(PODS, bare_pod(f"{app}-{number}", {"app": app}, nodeName="node-1", **spec))
        status = ready_status(harness.system.clock.time(), number)
        await harness.client.update_status(PODS, {**pod, "status": status})


def collect_addresses(slices: list[Object]) -> set[str]:
    return {
        address
        for endpoint_slice in slices
        for endpoint in endpoint_slice["endpoints"]
        for address in endpoint["addresses"]
    }


async def test_a_slice_has_at_most_a_hundred_endpoints() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        await create_ready_pods(harness, 150)
        await harness.client.create(SERVICES, service())
        await harness.settle()
        slices = await harness.objects(ENDPOINTSLICES)
        assert sorted(len(endpoint_slice["endpoints"]) for endpoint_slice in slices) == [50, 100]
        assert len(collect_addresses(slices)) == 150
        first = slices[0]
        assert first["metadata"]["labels"]["kubernetes.io/service-name"] == "web"
        assert first["ports"] == [{"name": "", "port": 8080, "protocol": "TCP"}]
        assert first["endpoints"][0]["conditions"] == {"ready": True, "serving": True, "terminating": False}


async def test_a_service_without_pods_has_one_empty_slice() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        await harness.client.create(SERVICES, service())
        await harness.settle()
        (endpoint_slice,) = await harness.objects(ENDPOINTSLICES)
        assert endpoint_slice["endpoints"] == []


async def test_a_pod_that_fails_its_readiness_is_not_ready_in_its_slice() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        await harness.client.create(SERVICES, service())
        await create_ready_pods(harness, 2)
        await harness.settle()
        pod = await harness.client.get(PODS, "web-0", "default")
        pod["status"]["conditions"][0]["status"] = "False"
        await harness.client.update_status(PODS, pod)
        await harness.settle(0.3)
        (endpoint_slice,) = await harness.objects(ENDPOINTSLICES)
        ready = {
            endpoint["targetRef"]["name"]: endpoint["conditions"]["ready"] for endpoint in endpoint_slice["endpoints"]
        }
        assert ready == {"web-0": False, "web-1": True}


async def test_a_burst_of_pods_causes_few_slice_writes() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        await harness.client.create(SERVICES, service())
        await harness.settle()
        await create_ready_pods(harness, 100)
        await harness.settle()
        assert harness.fake_api.requests.get("update endpointslices", 0) <= 3
        assert len(collect_addresses(await harness.objects(ENDPOINTSLICES))) == 100


async def test_an_endpoint_has_the_zone_of_its_node() -> None:
    async with ControllerHarness.start() as harness:
        labels = {"topology.kubernetes.io/zone": "east"}
        await harness.client.create(
            NODES, {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-1", "labels": labels}}
        )
        await harness.start_controller(EndpointSliceController)
        await harness.client.create(SERVICES, service())
        await create_ready_pods(harness, 1)
        await harness.settle()
        (endpoint_slice,) = await harness.objects(ENDPOINTSLICES)
        assert endpoint_slice["endpoints"][0]["zone"] == "east"
        assert endpoint_slice["endpoints"][0]["nodeName"] == "node-1"


@pytest.mark.parametrize(
    ("distribution", "hints"),
    [
        ("PreferClose", {"forZones": [{"name": "east"}]}),
        ("PreferSameNode", {"forZones": [{"name": "east"}], "forNodes": [{"name": "node-1"}]}),
    ],
)
async def test_the_traffic_distribution_of_a_service_is_a_hint_in_its_slices(distribution: str, hints: Object) -> None:
    async with ControllerHarness.start() as harness:
        metadata = {"name": "node-1", "labels": {"topology.kubernetes.io/zone": "east"}}
        await harness.client.create(NODES, {"apiVersion": "v1", "kind": "Node", "metadata": metadata})
        await harness.start_controller(EndpointSliceController)
        manifest = service()
        manifest["spec"]["trafficDistribution"] = distribution
        await harness.client.create(SERVICES, manifest)
        await create_ready_pods(harness, 1)
        await harness.settle()
        (endpoint_slice,) = await harness.objects(ENDPOINTSLICES)
        assert endpoint_slice["endpoints"][0]["hints"] == hints


async def test_named_target_ports_are_resolved_for_each_pod() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        await harness.client.create(SERVICES, service(ports=[{"name": "http", "port": 80, "targetPort": "web"}]))
        for name, number in (("one", 8080), ("two", 9090)):
            containers = [{"name": "c", "ports": [{"name": "web", "containerPort": number}]}]
            pod = await harness.client.create(PODS, bare_pod(name, {"app": "web"}, containers=containers))
            await harness.client.update_status(PODS, {**pod, "status": ready_status(0, number)})
        await harness.settle()
        slices = await harness.objects(ENDPOINTSLICES)
        assert sorted(endpoint_slice["ports"][0]["port"] for endpoint_slice in slices) == [8080, 9090]


async def test_a_deleted_pod_is_removed_from_its_own_slice_only() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        await harness.client.create(SERVICES, service())
        await harness.client.create(SERVICES, service("other"))
        await create_ready_pods(harness, 2)
        await create_ready_pods(harness, 1, app="other")
        await harness.settle()
        before = harness.fake_api.requests.get("update endpointslices", 0)
        await harness.client.delete(PODS, "web-0", "default")
        await harness.settle()
        slices = await harness.objects(ENDPOINTSLICES)
        assert len(collect_addresses(slices)) == 2
        assert harness.fake_api.requests["update endpointslices"] == before + 1


async def test_endpoints_list_ready_and_unready_addresses_separately() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointsController)
        await harness.client.create(SERVICES, service())
        await create_ready_pods(harness, 2)
        pod = await harness.client.get(PODS, "web-0", "default")
        pod["status"]["conditions"][0]["status"] = "False"
        await harness.client.update_status(PODS, pod)
        await harness.settle(2.0)
        (subset,) = (await harness.client.get(ENDPOINTS, "web", "default"))["subsets"]
        assert [address["ip"] for address in subset["addresses"]] == ["10.0.0.2"]
        assert [address["ip"] for address in subset["notReadyAddresses"]] == ["10.0.0.1"]
        assert subset["ports"] == [{"port": 8080, "protocol": "TCP"}]


async def test_endpoints_are_deleted_with_their_service() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointsController)
        await harness.client.create(SERVICES, service())
        await harness.settle()
        assert len(await harness.objects(ENDPOINTS)) == 1
        await harness.client.delete(SERVICES, "web", "default")
        await harness.settle(2.0)
        assert await harness.objects(ENDPOINTS) == []
