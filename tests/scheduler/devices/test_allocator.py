"""Which devices the claims of one pod get on one node."""

from __future__ import annotations

import itertools
import random
from dataclasses import replace
from typing import Any

import pytest

from orchestrator.api.groups.devices.allocation import allocation_results
from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.devices.extended import build_extended_requests
from orchestrator.scheduler.devices.state import FAILED, INVALID_POOLS, NO_DEVICES, TIMED_OUT, DeviceState
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.shape import DeviceClaims, shape_of
from tests.scheduler.devices.objects import DRIVER, claim, device, device_class, exactly, gpus, option, rule
from tests.scheduler.devices.objects import resource_slice as on

OWN = f'device.attributes["{DRIVER}"]'
SAME_NUMA = [{"matchAttribute": f"{DRIVER}/numa"}]


class Bench:
    """The node ``n`` in the rack ``a``. Allocations stay assumed."""

    def __init__(self, *slices: Object, **of_class: Any) -> None:
        self.devices = DeviceState()
        self.ids = random.Random(1)
        self.allocation: Object = {}
        self.devices.inventory.set_class("gpu", device_class(**of_class))
        for each in slices:
            self.devices.inventory.set_slice(each["metadata"]["name"], each["spec"])

    def ask(self, *requests: Object, **fields: Any) -> list[str] | str:
        """The names of the devices for a new claim, or why there are none."""
        name = f"c{len(self.devices.claims)}"
        self.devices.set_claim(f"ns/{name}", claim(name, *requests, **fields) | {"metadata": {"uid": name}})
        own = DeviceClaims("pod", "uid", (name,), frozenset(), True)
        shape = replace(shape_of({}, "ns", {}, None), device_claims=own)
        node = NodeInfo("n", {"rack": "a"}, (), False, {}, {})
        if reason := self.devices.refusal(shape) or next(self.devices.verdicts(shape, [node])).reason:
            return reason.removeprefix(FAILED)
        plan = self.devices.plan(shape, name, node, self.ids)
        self.devices.assume(plan)
        self.allocation = plan.uses[0].allocation
        return [each["device"] for each in allocation_results(self.allocation)]


def rack(name: str) -> Object:
    return {"nodeSelectorTerms": [{"matchExpressions": [{"key": "rack", "operator": "In", "values": [name]}]}]}


def test_a_device_is_given_once() -> None:
    bench = Bench(on("n", gpus(3)), on("other", gpus(3)))
    assert [bench.ask(exactly(count=2)), bench.ask(exactly(count=2)), bench.ask(), bench.ask()] == [
        ["gpu-0", "gpu-1"],
        NO_DEVICES,
        ["gpu-2"],
        NO_DEVICES,
    ]


@pytest.mark.parametrize(
    "expression",
    [
        f'{OWN}.model == "big"',
        f'{OWN}.firmware.isGreaterThan(semver("1.9.0"))',
        f'device.capacity["{DRIVER}"].memory.compareTo(quantity("40Gi")) >= 0',
        'device.attributes["example.org"].?fast.orValue(false)',
        'has(device.attributes["example.org"].fast)',
        f'cel.bind(own, {OWN}, own.model != "small")',
    ],
)
def test_selectors_read_attributes_and_capacities(expression: str) -> None:
    def described(name: str, firmware: str, memory: str, more: Object) -> Object:
        attributes = {"model": {"string": name}, "firmware": {"version": firmware}, **more}
        return {"name": name, "attributes": attributes, "capacity": {"memory": {"value": memory}}}

    big = described("big", "1.10.0", "80Gi", {"example.org/fast": {"bool": True}})
    assert Bench(on("n", [described("small", "1.2.0", "8Gi", {}), big])).ask(exactly("gpu", expression)) == ["big"]


def test_a_failing_selector_counts_only_for_a_device_that_is_reached() -> None:
    bench, request = Bench(on("n", [device("a", model="x"), device("b")])), exactly("gpu", f'{OWN}.model == "x"')
    assert bench.ask(request) == ["a"]
    assert str(bench.ask(request)).startswith(
        f"claim ns/c1: selector #0 on device {DRIVER}/n/b: CEL runtime error: no such key: model. consider using"
    )


def test_the_class_must_exist_and_select_the_device() -> None:
    assert Bench().ask(exactly(deviceClassName="tpu")) == "request gpu: device class tpu does not exist"
    assert Bench(on("n", gpus(1), driver="other.example.com")).ask() == NO_DEVICES


def test_all_needs_one_device_and_every_device_free() -> None:
    every = exactly(allocationMode="All")
    assert Bench().ask(every) == NO_DEVICES
    assert Bench(on("n", gpus(2))).ask(every) == ["gpu-0", "gpu-1"]
    bench = Bench(on("n", gpus(2)))
    assert [bench.ask(), bench.ask(every)] == [["gpu-0"], NO_DEVICES]
    assert "adding 33 devices exceeds the claim limit of 32" in Bench(on("n", gpus(33))).ask(every)


def test_only_the_newest_generation_of_a_complete_pool_counts() -> None:
    old, half = on("n", [device("old")], "old"), on("n", [device("a")], "first", generation=2, of=2)
    assert Bench(old, half).ask() == NO_DEVICES
    assert "is currently being updated" in Bench(old, half).ask(exactly(allocationMode="All"))
    assert Bench(old, half, on("n", [device("b")], "second", 2, 2)).ask(exactly(allocationMode="All")) == ["a", "b"]
    assert Bench(half, on("n", [device("a")], "second", 2, 2)).ask() == INVALID_POOLS


def test_the_allocation_selects_the_nodes_that_reach_its_devices() -> None:
    by_name = {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n"]}]}]}
    apart = [device("far", {"nodeSelector": rack("b")}), device("near", {"nodeSelector": rack("a")})]
    for published, selector in (
        (on("n", gpus(1)), by_name),
        (on("", gpus(1), allNodes=True), None),
        (on("", [device("a", {"bindsToNode": True})], allNodes=True), by_name),
        (on("", gpus(1), nodeSelector=rack("a")), rack("a")),
        (on("", apart, perDeviceNodeSelection=True), rack("a")),
    ):
        bench = Bench(published)
        assert len(bench.ask()) == 1
        assert bench.allocation.get("nodeSelector") == selector
    assert Bench(on("", gpus(1), nodeSelector=rack("b"))).ask() == NO_DEVICES


def test_the_first_available_alternative_is_taken_with_its_configuration() -> None:
    def config(name: str, *requests: str) -> Object:
        return {"requests": list(requests), "opaque": {"driver": DRIVER, "parameters": {"for": name}}}

    bench = Bench(on("n", gpus(2)), config=[{"opaque": config("class")["opaque"]}])
    either = {"name": "r", "firstAvailable": [option("two", count=2), option("one")]}
    assert bench.ask(either, exactly(), config=[config("two", "r/two"), config("one", "r/one")]) == ["gpu-0", "gpu-1"]
    assert [each["request"] for each in allocation_results(bench.allocation)] == ["r/one", "gpu"]
    assert bench.allocation["devices"]["config"] == [
        {"source": "FromClass", "opaque": config("class")["opaque"]},
        {"source": "FromClaim", **config("one", "r/one")},
    ]


def test_constraints_choose_equal_or_distinct_attributes() -> None:
    published = on("n", [device("none"), device("a", numa=0), device("b", numa=1), device("c", numa=1)])
    assert Bench(published).ask(exactly(count=2), constraints=SAME_NUMA) == ["b", "c"]
    distinct = [{"distinctAttribute": f"{DRIVER}/numa"}]
    assert Bench(published).ask(exactly(count=2), constraints=distinct) == ["a", "b"]
    assert Bench(published).ask(exactly(count=3), constraints=distinct) == NO_DEVICES
    some = [SAME_NUMA[0] | {"requests": ["x"]}]
    assert Bench(published).ask(exactly("x", count=2), exactly("y"), constraints=some) == ["b", "c", "none"]


def test_admin_access_sees_taken_devices_and_takes_none() -> None:
    bench, admin = Bench(on("n", gpus(2))), exactly(allocationMode="All", adminAccess=True)
    assert [bench.ask(), bench.ask(admin), bench.ask()] == [["gpu-0"], ["gpu-0", "gpu-1"], ["gpu-1"]]


def test_tainted_devices_need_a_toleration() -> None:
    taints = {"taints": [{"key": "broken", "effect": "NoSchedule"}]}
    bench = Bench(on("n", [device("a", taints), device("b"), device("c")]))
    bench.devices.inventory.set_rule("b", rule("b", "NoExecute", device="b")["spec"])
    bench.devices.inventory.set_rule("c", rule("c", "None", device="c")["spec"])
    assert [bench.ask(), bench.ask()] == [["c"], NO_DEVICES]
    assert bench.ask(exactly(count=2, tolerations=[{"key": "broken", "operator": "Exists"}])) == ["a", "b"]


def test_partitions_of_a_device_share_its_counters() -> None:
    def part(name: str, memory: str) -> Object:
        return device(name, {"consumesCounters": [{"counterSet": "card", "counters": {"memory": {"value": memory}}}]})

    counters = on("n", [], "counters", of=2, sharedCounters=[{"name": "card", "counters": {"memory": {"value": "8"}}}])
    parts = on("n", [part("whole", "8"), part("left", "4"), part("right", "4")], of=2)
    assert Bench(counters, parts).ask(exactly(count=2)) == ["left", "right"]
    bench = Bench(counters, parts)
    assert [bench.ask(), bench.ask()] == [["whole"], NO_DEVICES]


def test_shares_of_a_device_are_rounded_up_and_fit_its_capacity() -> None:
    policy = {"default": "1G", "validRange": {"min": "1G", "step": "2G", "max": "7G"}}
    fields = {"allowMultipleAllocations": True, "capacity": {"rate": {"value": "10G", "requestPolicy": policy}}}
    bench = Bench(on("n", [device("nic", fields)]))

    def share(rate: str) -> Object:
        return exactly(capacity={"requests": {"rate": rate}})

    assert [bench.ask(share("8G")), bench.ask(share("4G"))] == [NO_DEVICES, ["nic"]]
    assert allocation_results(bench.allocation)[0]["consumedCapacity"] == {"rate": "5G"}
    assert [bench.ask(), bench.ask(share("4G")), bench.ask(share("3G"))] == [["nic"], NO_DEVICES, ["nic"]]


@pytest.mark.slow
def test_a_hopeless_search_ends() -> None:
    assert Bench(on("n", gpus(24))).ask(exactly("a", count=12), exactly("b", count=13)) == NO_DEVICES
    bench = Bench(on("n", [device(f"d{index}", numa=index % 2) for index in range(40)]))
    assert bench.ask(exactly(count=21), constraints=SAME_NUMA) == TIMED_OUT


def test_the_search_finds_the_first_of_all_valid_combinations() -> None:
    source, found = random.Random(7), 0
    for _ in range(150):
        kinds = [(source.randrange(2), source.randrange(3)) for _ in range(6)]
        asked = [(source.randrange(3), source.randint(1, 2)) for _ in range(source.randint(1, 3))]
        constrained = source.random() < 0.5
        choices = [itertools.combinations([i for i in range(6) if kinds[i][1] >= size], n) for size, n in asked]
        valid = (
            [f"d{index}" for index in chosen]
            for chosen in (sum(each, ()) for each in itertools.product(*choices))
            if len(set(chosen)) == len(chosen) and (not constrained or len({kinds[i][0] for i in chosen}) == 1)
        )
        bench = Bench(on("n", [device(f"d{i}", numa=numa, size=size) for i, (numa, size) in enumerate(kinds)]))
        requests = [exactly(f"r{i}", f"{OWN}.size >= {size}", count=n) for i, (size, n) in enumerate(asked)]
        answer = bench.ask(*requests, constraints=SAME_NUMA if constrained else [])
        assert answer == next(valid, NO_DEVICES)
        found += answer != NO_DEVICES
    assert 40 < found < 140


def test_init_containers_borrow_the_extended_resources_of_later_containers() -> None:
    def asking(count: int) -> Object:
        return {"resources": {"requests": {"cpu": "1", "example.com/gpu": str(count)}}}

    spec = {"initContainers": [asking(1), asking(3)], "containers": [asking(2)]}
    requests, served = build_extended_requests(spec, {"example.com/gpu": "gpu"})
    extra, main = "container-1-request-1", "container-2-request-1"
    assert [(each["name"], each["exactly"]["count"]) for each in requests] == [(extra, 1), (main, 2)]
    assert [(each.container, each.request) for each in served] == [(2, main), (0, main), (1, main), (1, extra)]
