"""Which devices the claims of one pod get on one node."""

import itertools
import random
from dataclasses import replace
from typing import Any

import pytest

from orchestrator.api.groups.devices.allocation import allocation_results
from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.devices.extended import build_extended_requests
from orchestrator.scheduler.devices.inventory import DeviceInventory
from orchestrator.scheduler.devices.state import FAILED, INVALID_POOLS, NO_DEVICES, TIMED_OUT, DeviceState
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.shape import DeviceClaims, shape_of
from tests.scheduler.devices.objects import (
    DRIVER,
    claim,
    device,
    device_class,
    exact_request,
    gpus,
    subrequest,
    taint_rule,
)
from tests.scheduler.devices.objects import resource_slice as on

ATTRIBUTES = f'device.attributes["{DRIVER}"]'
SAME_NUMA = [{"matchAttribute": f"{DRIVER}/numa"}]


class AllocatorHarness:
    """The node ``n`` in the rack ``a``. Allocations stay assumed."""

    def __init__(self, *slices: Object, **class_spec: Any) -> None:
        self.devices = DeviceState({}, DeviceInventory(lambda nodes: None))
        self.ids = random.Random(1)
        self.allocation: Object = {}
        self.devices.inventory.set_class("gpu", device_class(**class_spec))
        for published in slices:
            self.devices.inventory.set_slice(published["metadata"]["name"], published["spec"])

    def ask(self, *requests: Object, **fields: Any) -> list[str] | str:
        """The names of the devices for a new claim, or why there are none."""
        name = f"c{len(self.devices.claims)}"
        self.devices.set_claim(f"ns/{name}", claim(name, *requests, **fields) | {"metadata": {"uid": name}})
        claims = DeviceClaims("pod", "uid", (name,), frozenset(), True)
        shape = replace(shape_of({}, "ns", {}, None), device_claims=claims)
        node = NodeInfo("n", {"rack": "a"}, (), False, {}, {})
        if reason := self.devices.refusal(shape) or next(self.devices.verdicts(shape, [node])).reason:
            return reason.removeprefix(FAILED)
        plan = self.devices.plan(shape, name, node, self.ids)
        self.devices.assume(plan)
        self.allocation = plan.uses[0].allocation
        return [result["device"] for result in allocation_results(self.allocation)]


def rack_selector(name: str) -> Object:
    return {"nodeSelectorTerms": [{"matchExpressions": [{"key": "rack", "operator": "In", "values": [name]}]}]}


def test_a_device_is_given_once() -> None:
    harness = AllocatorHarness(on("n", gpus(3)), on("other", gpus(3)))
    assert [harness.ask(exact_request(count=2)), harness.ask(exact_request(count=2)), harness.ask(), harness.ask()] == [
        ["gpu-0", "gpu-1"],
        NO_DEVICES,
        ["gpu-2"],
        NO_DEVICES,
    ]


@pytest.mark.parametrize(
    "expression",
    [
        f'{ATTRIBUTES}.model == "big"',
        f'{ATTRIBUTES}.firmware.isGreaterThan(semver("1.9.0"))',
        f'device.capacity["{DRIVER}"].memory.compareTo(quantity("40Gi")) >= 0',
        'device.attributes["example.org"].?fast.orValue(false)',
        'has(device.attributes["example.org"].fast)',
        f'cel.bind(own, {ATTRIBUTES}, own.model != "small")',
    ],
)
def test_selectors_read_attributes_and_capacities(expression: str) -> None:
    def described_device(name: str, firmware: str, memory: str, extra_attributes: Object) -> Object:
        attributes = {"model": {"string": name}, "firmware": {"version": firmware}, **extra_attributes}
        return {"name": name, "attributes": attributes, "capacity": {"memory": {"value": memory}}}

    big = described_device("big", "1.10.0", "80Gi", {"example.org/fast": {"bool": True}})
    assert AllocatorHarness(on("n", [described_device("small", "1.2.0", "8Gi", {}), big])).ask(
        exact_request("gpu", expression)
    ) == ["big"]


def test_a_failing_selector_counts_only_for_a_device_that_is_reached() -> None:
    harness, request = (
        AllocatorHarness(on("n", [device("a", model="x"), device("b")])),
        exact_request("gpu", f'{ATTRIBUTES}.model == "x"'),
    )
    assert harness.ask(request) == ["a"]
    assert str(harness.ask(request)).startswith(
        f"claim ns/c1: selector #0 on device {DRIVER}/n/b: CEL runtime error: no such key: model. consider using"
    )


def test_the_class_must_exist_and_select_the_device() -> None:
    assert (
        AllocatorHarness().ask(exact_request(deviceClassName="tpu")) == "request gpu: device class tpu does not exist"
    )
    assert AllocatorHarness(on("n", gpus(1), driver="other.example.com")).ask() == NO_DEVICES


def test_all_needs_one_device_and_every_device_free() -> None:
    all_devices = exact_request(allocationMode="All")
    assert AllocatorHarness().ask(all_devices) == NO_DEVICES
    assert AllocatorHarness(on("n", gpus(2))).ask(all_devices) == ["gpu-0", "gpu-1"]
    harness = AllocatorHarness(on("n", gpus(2)))
    assert [harness.ask(), harness.ask(all_devices)] == [["gpu-0"], NO_DEVICES]
    assert "adding 33 devices exceeds the claim limit of 32" in AllocatorHarness(on("n", gpus(33))).ask(all_devices)


def test_only_the_newest_generation_of_a_complete_pool_counts() -> None:
    old, half = on("n", [device("old")], "old"), on("n", [device("a")], "first", generation=2, slice_count=2)
    assert AllocatorHarness(old, half).ask() == NO_DEVICES
    assert "is currently being updated" in AllocatorHarness(old, half).ask(exact_request(allocationMode="All"))
    assert AllocatorHarness(old, half, on("n", [device("b")], "second", 2, 2)).ask(
        exact_request(allocationMode="All")
    ) == ["a", "b"]
    assert AllocatorHarness(half, on("n", [device("a")], "second", 2, 2)).ask() == INVALID_POOLS


def test_the_allocation_selects_the_nodes_that_reach_its_devices() -> None:
    by_name = {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n"]}]}]}
    apart = [device("far", {"nodeSelector": rack_selector("b")}), device("near", {"nodeSelector": rack_selector("a")})]
    for published, selector in (
        (on("n", gpus(1)), by_name),
        (on("", gpus(1), allNodes=True), None),
        (on("", [device("a", {"bindsToNode": True})], allNodes=True), by_name),
        (on("", gpus(1), nodeSelector=rack_selector("a")), rack_selector("a")),
        (on("", apart, perDeviceNodeSelection=True), rack_selector("a")),
    ):
        harness = AllocatorHarness(published)
        assert len(harness.ask()) == 1
        assert harness.allocation.get("nodeSelector") == selector
    assert AllocatorHarness(on("", gpus(1), nodeSelector=rack_selector("b"))).ask() == NO_DEVICES


def test_the_first_available_alternative_is_taken_with_its_configuration() -> None:
    def config(name: str, *requests: str) -> Object:
        return {"requests": list(requests), "opaque": {"driver": DRIVER, "parameters": {"for": name}}}

    harness = AllocatorHarness(on("n", gpus(2)), config=[{"opaque": config("class")["opaque"]}])
    either = {"name": "r", "firstAvailable": [subrequest("two", count=2), subrequest("one")]}
    assert harness.ask(either, exact_request(), config=[config("two", "r/two"), config("one", "r/one")]) == [
        "gpu-0",
        "gpu-1",
    ]
    assert [result["request"] for result in allocation_results(harness.allocation)] == ["r/one", "gpu"]
    assert harness.allocation["devices"]["config"] == [
        {"source": "FromClass", "opaque": config("class")["opaque"]},
        {"source": "FromClaim", **config("one", "r/one")},
    ]


def test_constraints_choose_equal_or_distinct_attributes() -> None:
    published = on("n", [device("none"), device("a", numa=0), device("b", numa=1), device("c", numa=1)])
    assert AllocatorHarness(published).ask(exact_request(count=2), constraints=SAME_NUMA) == ["b", "c"]
    distinct = [{"distinctAttribute": f"{DRIVER}/numa"}]
    assert AllocatorHarness(published).ask(exact_request(count=2), constraints=distinct) == ["a", "b"]
    assert AllocatorHarness(published).ask(exact_request(count=3), constraints=distinct) == NO_DEVICES
    only_for_x = [SAME_NUMA[0] | {"requests": ["x"]}]
    assert AllocatorHarness(published).ask(exact_request("x", count=2), exact_request("y"), constraints=only_for_x) == [
        "b",
        "c",
        "none",
    ]


def test_admin_access_sees_taken_devices_and_takes_none() -> None:
    harness, admin = AllocatorHarness(on("n", gpus(2))), exact_request(allocationMode="All", adminAccess=True)
    assert [harness.ask(), harness.ask(admin), harness.ask()] == [["gpu-0"], ["gpu-0", "gpu-1"], ["gpu-1"]]


def test_tainted_devices_need_a_toleration() -> None:
    taints = {"taints": [{"key": "broken", "effect": "NoSchedule"}]}
    harness = AllocatorHarness(on("n", [device("a", taints), device("b"), device("c")]))
    harness.devices.inventory.set_rule("b", taint_rule("b", "NoExecute", device="b")["spec"])
    harness.devices.inventory.set_rule("c", taint_rule("c", "None", device="c")["spec"])
    assert [harness.ask(), harness.ask()] == [["c"], NO_DEVICES]
    assert harness.ask(exact_request(count=2, tolerations=[{"key": "broken", "operator": "Exists"}])) == ["a", "b"]


def test_partitions_of_a_device_share_its_counters() -> None:
    def part(name: str, memory: str) -> Object:
        return device(name, {"consumesCounters": [{"counterSet": "card", "counters": {"memory": {"value": memory}}}]})

    counters = on(
        "n", [], "counters", slice_count=2, sharedCounters=[{"name": "card", "counters": {"memory": {"value": "8"}}}]
    )
    parts = on("n", [part("whole", "8"), part("left", "4"), part("right", "4")], slice_count=2)
    assert AllocatorHarness(counters, parts).ask(exact_request(count=2)) == ["left", "right"]
    harness = AllocatorHarness(counters, parts)
    assert [harness.ask(), harness.ask()] == [["whole"], NO_DEVICES]


def test_shares_of_a_device_are_rounded_up_and_fit_its_capacity() -> None:
    policy = {"default": "1G", "validRange": {"min": "1G", "step": "2G", "max": "7G"}}
    fields = {"allowMultipleAllocations": True, "capacity": {"rate": {"value": "10G", "requestPolicy": policy}}}
    harness = AllocatorHarness(on("n", [device("nic", fields)]))

    def share(rate: str) -> Object:
        return exact_request(capacity={"requests": {"rate": rate}})

    assert [harness.ask(share("8G")), harness.ask(share("4G"))] == [NO_DEVICES, ["nic"]]
    assert allocation_results(harness.allocation)[0]["consumedCapacity"] == {"rate": "5G"}
    assert [harness.ask(), harness.ask(share("4G")), harness.ask(share("3G"))] == [["nic"], NO_DEVICES, ["nic"]]


@pytest.mark.slow
def test_a_hopeless_search_ends() -> None:
    assert (
        AllocatorHarness(on("n", gpus(24))).ask(exact_request("a", count=12), exact_request("b", count=13))
        == NO_DEVICES
    )
    harness = AllocatorHarness(on("n", [device(f"d{index}", numa=index % 2) for index in range(40)]))
    assert harness.ask(exact_request(count=21), constraints=SAME_NUMA) == TIMED_OUT


@pytest.mark.parametrize(("seconds", "reason"), [(0.1, TIMED_OUT), (10.0, NO_DEVICES), (0.0, NO_DEVICES)])
def test_the_filter_timeout_limits_the_search(seconds: float, reason: str) -> None:
    harness = AllocatorHarness(on("n", [device(f"d{index}", numa=index % 2) for index in range(24)]))
    harness.devices.search_seconds = {"default-scheduler": seconds}
    assert harness.ask(exact_request(count=13), constraints=SAME_NUMA) == reason


def build_listing_device(name: str, *nodes: int) -> Object:
    return {"name": name, "attributes": {"numa": {"ints": list(nodes)}}}


def test_matching_lists_have_a_value_that_all_devices_share() -> None:
    overlapping = [build_listing_device("a", 0, 1), build_listing_device("b", 1, 2), build_listing_device("c", 2, 0)]
    assert AllocatorHarness(on("n", overlapping)).ask(exact_request(count=3), constraints=SAME_NUMA) == NO_DEVICES
    harness = AllocatorHarness(on("n", [*overlapping, device("d", numa="1"), device("e", numa=1)]))
    assert harness.ask(exact_request(count=3), constraints=SAME_NUMA) == ["a", "b", "e"]


def test_distinct_lists_share_no_value() -> None:
    devices = [build_listing_device("a", 0, 1), device("b", numa=1), device("c"), build_listing_device("d", 2, 3)]
    distinct = [{"distinctAttribute": f"{DRIVER}/numa"}]
    assert AllocatorHarness(on("n", devices)).ask(exact_request(count=2), constraints=distinct) == ["a", "d"]


def test_selectors_read_lists() -> None:
    devices = [{"name": name, "attributes": {"api": {"versions": ["1.0.0", f"{name}.0.0"]}}} for name in "23"]
    request = exact_request("gpu", f'{ATTRIBUTES}.api.includes(semver("3.0.0"))')
    assert AllocatorHarness(on("n", devices)).ask(request) == ["3"]


def test_a_request_is_rounded_up_to_a_fractional_step() -> None:
    policy = {"default": "100m", "validRange": {"min": "100m", "step": "250m"}}
    fields = {"allowMultipleAllocations": True, "capacity": {"cores": {"value": "1", "requestPolicy": policy}}}
    harness = AllocatorHarness(on("n", [device("a", fields)]))
    harness.ask(exact_request(capacity={"requests": {"cores": "400m"}}))
    assert [result["consumedCapacity"] for result in allocation_results(harness.allocation)] == [{"cores": "600m"}]


def test_an_allocation_names_the_operations_that_nodes_skip() -> None:
    harness = AllocatorHarness(on("n", gpus(1), skipNodeOperations=["*"]))
    harness.ask()
    assert [result["skipNodeOperations"] for result in allocation_results(harness.allocation)] == [["*"]]


def test_the_search_finds_the_first_of_all_valid_combinations() -> None:
    rng, successes = random.Random(7), 0
    for _ in range(150):
        kinds = [(rng.randrange(2), rng.randrange(3)) for _ in range(6)]
        demands = [(rng.randrange(3), rng.randint(1, 2)) for _ in range(rng.randint(1, 3))]
        constrained = rng.random() < 0.5
        choices = [itertools.combinations([i for i in range(6) if kinds[i][1] >= size], n) for size, n in demands]
        valid = (
            [f"d{index}" for index in chosen]
            for chosen in (sum(combination, ()) for combination in itertools.product(*choices))
            if len(set(chosen)) == len(chosen) and (not constrained or len({kinds[i][0] for i in chosen}) == 1)
        )
        harness = AllocatorHarness(
            on("n", [device(f"d{i}", numa=numa, size=size) for i, (numa, size) in enumerate(kinds)])
        )
        requests = [
            exact_request(f"r{i}", f"{ATTRIBUTES}.size >= {size}", count=n) for i, (size, n) in enumerate(demands)
        ]
        allocated = harness.ask(*requests, constraints=SAME_NUMA if constrained else [])
        assert allocated == next(valid, NO_DEVICES)
        successes += allocated != NO_DEVICES
    assert 40 < successes < 140


def test_init_containers_borrow_the_extended_resources_of_later_containers() -> None:
    def container_with_gpus(count: int) -> Object:
        return {"resources": {"requests": {"cpu": "1", "example.com/gpu": str(count)}}}

    spec = {"initContainers": [container_with_gpus(1), container_with_gpus(3)], "containers": [container_with_gpus(2)]}
    requests, served = build_extended_requests(spec, {"example.com/gpu": "gpu"})
    extra, main = "container-1-request-1", "container-2-request-1"
    assert [(request["name"], request["exactly"]["count"]) for request in requests] == [(extra, 1), (main, 2)]
    assert [(mapping.container, mapping.request) for mapping in served] == [(2, main), (0, main), (1, main), (1, extra)]
