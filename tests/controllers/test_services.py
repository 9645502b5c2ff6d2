"""EndpointSlices and Endpoints: the pods of a Service."""

import random

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import ENDPOINTS, ENDPOINTSLICES, EVENTS, NODES, PODS, SERVICES
from orchestrator.controllers.services.endpoints import EndpointsController, build_entries, plan_endpoints
from orchestrator.controllers.services.endpointslice import EndpointSliceController
from orchestrator.controllers.services.zone_hints import allocate_zones
from tests.controllers.harness import ControllerHarness, bare_pod, ready_status, service
from tests.controllers.views import view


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


async def test_the_empty_slice_gets_the_first_endpoints() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        await harness.client.create(SERVICES, service())
        await harness.settle()
        (placeholder,) = await harness.objects(ENDPOINTSLICES)
        await create_ready_pods(harness, 2)
        await harness.settle()
        (endpoint_slice,) = await harness.objects(ENDPOINTSLICES)
        assert endpoint_slice["metadata"]["uid"] == placeholder["metadata"]["uid"]
        assert endpoint_slice["ports"] == [{"name": "", "port": 8080, "protocol": "TCP"}]
        assert len(endpoint_slice["endpoints"]) == 2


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
        assert harness.requests["update endpointslices"] <= 12  # The first pods are written at once.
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
            containers = [{"name": "c", "image": "web:1", "ports": [{"name": "web", "containerPort": number}]}]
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
        before = harness.requests["update endpointslices"]
        await harness.client.delete(PODS, "web-0", "default")
        await harness.settle()
        slices = await harness.objects(ENDPOINTSLICES)
        assert len(collect_addresses(slices)) == 2
        assert harness.requests["update endpointslices"] == before + 1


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


@pytest.mark.parametrize(("publish", "subsets"), [(True, 1), (False, 0)])
def test_publishing_unready_addresses_includes_terminating_pods(publish: bool, subsets: int) -> None:
    pod = bare_pod("web-0", {"app": "web"}) | {"status": ready_status(0.0)}
    pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    endpoints = build_entries(view(service(publishNotReadyAddresses=publish)), [view(pod)])
    assert len(list(endpoints)) == subsets


def test_endpoints_leave_out_a_pod_that_has_none_of_the_named_ports() -> None:
    pod = bare_pod("web-0", {"app": "web"}) | {"status": ready_status(0.0)}
    assert not list(build_entries(view(service(ports=[{"port": 80, "targetPort": "http"}])), [view(pod)]))


async def test_the_endpoints_of_a_user_wait_for_their_service_and_are_deleted_with_it() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointsController)
        await harness.client.create(ENDPOINTS, {"metadata": {"name": "web", "namespace": "default"}})
        await harness.settle()
        await harness.client.create(SERVICES, service(selector=None))
        await harness.settle()
        assert len(await harness.objects(ENDPOINTS)) == 1
        await harness.client.delete(SERVICES, "web", "default")
        await harness.settle()
        assert await harness.objects(ENDPOINTS) == []


async def test_a_recreated_service_gets_slices_of_its_own_and_an_emptied_slice_has_no_ports() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        await create_ready_pods(harness, 1)
        await harness.client.create(SERVICES, service())
        await harness.settle()
        await harness.client.delete(SERVICES, "web", "default")
        recreated = await harness.client.create(SERVICES, service())
        await harness.settle()
        (endpoint_slice,) = await harness.objects(ENDPOINTSLICES)
        assert endpoint_slice["metadata"]["ownerReferences"][0]["uid"] == recreated["metadata"]["uid"]
        await harness.client.patch(SERVICES, "web", "default", {"spec": {"selector": {"app": "none"}}})
        await harness.settle()
        (endpoint_slice,) = await harness.objects(ENDPOINTSLICES)
        assert (endpoint_slice["endpoints"], endpoint_slice["ports"]) == ([], [])


async def test_topology_aware_routing_follows_the_cpu_of_the_zones() -> None:
    async def add_node_and_list_hints(name: str, zone: str, cpu: str) -> list[str]:
        status = {"allocatable": {"cpu": cpu}, "conditions": [{"type": "Ready", "status": "True"}]}
        metadata = {"name": name, "labels": {"topology.kubernetes.io/zone": zone}}
        await harness.client.create(NODES, {"metadata": metadata, "status": status})
        await harness.settle()
        (endpoint_slice,) = await harness.objects(ENDPOINTSLICES)
        return sorted(
            entry["hints"]["forZones"][0]["name"] for entry in endpoint_slice["endpoints"] if "hints" in entry
        )

    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        manifest = service(trafficDistribution="PreferSameZone")
        manifest["metadata"]["annotations"] = {"service.kubernetes.io/topology-mode": "Auto"}
        await harness.client.create(SERVICES, manifest)
        await create_ready_pods(harness, 4)
        assert await add_node_and_list_hints("node-1", "a", "4") == []
        assert await add_node_and_list_hints("node-2", "b", "4") == ["a", "a", "b", "b"]
        assert await add_node_and_list_hints("node-3", "b", "8") == ["a", "b", "b", "b"]
        assert await add_node_and_list_hints("node-4", "", "4") == []
        reasons = [event["reason"] for event in await harness.objects(EVENTS)]
        assert set(reasons) == {"TopologyAwareHintsDisabled", "TopologyAwareHintsEnabled"}


@pytest.mark.parametrize(
    ("home_zones", "problem"),
    [("a", "Insufficient number"), ("aab", "Unable to allocate"), (["a", ""], "One or more endpoints")],
)
def test_endpoints_that_cannot_be_divided_fairly_get_no_hints(home_zones: str, problem: str) -> None:
    allocation = allocate_zones({str(number): zone for number, zone in enumerate(home_zones)}, {"a": 0.5, "b": 0.5})
    assert not allocation.zones
    assert allocation.problem.startswith(problem)


def test_truncated_endpoints_keep_the_ready_addresses_first(monkeypatch) -> None:
    monkeypatch.setattr("orchestrator.controllers.services.endpoints.MAX_ADDRESSES", 2)
    groups = {((), "notReadyAddresses"): {"2": {"ip": "2"}, "1": {"ip": "1"}}, ((), "addresses"): {"3": {"ip": "3"}}}
    endpoints = plan_endpoints(view(service()), groups, None, [])
    assert endpoints["subsets"] == [{"addresses": [{"ip": "3"}], "notReadyAddresses": [{"ip": "1"}]}]
    assert endpoints["metadata"]["annotations"] == {"endpoints.kubernetes.io/over-capacity": "truncated"}


@pytest.mark.parametrize("seed", range(3))
async def test_endpoints_follow_any_sequence_of_changes(seed) -> None:
    generator, pods, selected = random.Random(seed), {}, "web"
    async with ControllerHarness.start() as harness:
        client = harness.client
        await harness.start_controller(EndpointSliceController)
        await harness.start_controller(EndpointsController)
        await client.create(SERVICES, service())
        await harness.settle(2.0)
        for step in range(80):
            name, app, choice = f"pod-{generator.randrange(5)}", generator.choice(("web", "db")), generator.randrange(6)
            if name not in pods:
                pod = await client.create(PODS, bare_pod(name, {"app": app}, nodeName="node-1"))
                pods[name] = await client.update_status(PODS, {**pod, "status": ready_status(0.0, step)})
            elif choice == 0:
                await client.delete(PODS, pods.pop(name)["metadata"]["name"], "default")
            elif choice == 1:
                await client.patch(SERVICES, "web", "default", {"spec": {"selector": {"app": (selected := app)}}})
            elif choice == 2:
                await client.patch(ENDPOINTS, "web", "default", {"subsets": None})
            elif choice == 3:
                pods[name] = await client.update_status(PODS, {**pods[name], "status": ready_status(0.0, step)})
            else:
                pods[name] = await client.patch(PODS, name, "default", {"metadata": {"labels": {"app": app}}})
            if generator.random() < 0.5:
                await harness.settle(2.0)
                expected = {
                    pod["status"]["podIP"] for pod in pods.values() if pod["metadata"]["labels"]["app"] == selected
                }
                subsets = (await client.get(ENDPOINTS, "web", "default")).get("subsets", ())
                assert {address["ip"] for subset in subsets for address in subset["addresses"]} == expected
                assert collect_addresses(await harness.objects(ENDPOINTSLICES)) == expected


async def test_the_next_sync_gives_unchanged_pods_the_new_zone_of_their_node() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(EndpointSliceController)
        await harness.client.create(SERVICES, service())
        await create_ready_pods(harness, 2)
        await harness.settle(2.0)
        await harness.client.create(
            NODES, {"metadata": {"name": "node-1", "labels": {"topology.kubernetes.io/zone": "a"}}}
        )
        await harness.client.delete(PODS, "web-1", "default")
        await harness.settle(2.0)
        (endpoint_slice,) = await harness.objects(ENDPOINTSLICES)
        assert [endpoint["zone"] for endpoint in endpoint_slice["endpoints"]] == ["a"]
