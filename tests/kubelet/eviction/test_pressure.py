"""A machine that runs out of memory or disk space: the Node says so, and one pod after the other is evicted."""

import asyncio
from typing import Any

import pytest

from orchestrator.client.kinds import PODS
from orchestrator.kubelet.kubelet import REFRESH_SECONDS
from orchestrator.kubelet.runtime.runtime import RunState
from orchestrator.kubelet.settings import CRITICAL_PRIORITY
from tests.kubelet.eviction.harness import (
    MIB,
    PLENTY,
    EvictionHarness,
)
from tests.kubelet.pod_builders import container


def spec_requesting(memory: str) -> dict[str, Any]:
    return {"containers": [container(resources={"requests": {"memory": memory}})]}


async def test_the_pod_furthest_above_its_request_is_evicted_first(node: EvictionHarness) -> None:
    await node.run(modest=(900, spec_requesting("1000Mi")), greedy=(500, spec_requesting("100Mi")), small=(50, {}))
    assert await node.evicted() == {}
    node.runtime.memory = 50 * MIB
    await asyncio.sleep(REFRESH_SECONDS)
    text = "The node was low on resource: memory. Threshold quantity: 100Mi, available: 50Mi. "
    text += "Container app was using 500Mi, request is 100Mi, has larger consumption of memory. "
    assert await node.evicted() == {"greedy": text}
    assert await node.conditions() == {"Ready", "MemoryPressure"}
    node.runtime.memory = PLENTY
    await asyncio.sleep(3 * REFRESH_SECONDS)
    assert [*await node.evicted()] == ["greedy"]
    assert "MemoryPressure" in await node.conditions()
    await asyncio.sleep(300)
    assert await node.conditions() == {"Ready"}


async def test_a_full_disk_takes_the_least_important_pod_and_never_a_critical_one(node: EvictionHarness) -> None:
    critical = {"priority": CRITICAL_PRIORITY}
    await node.run(system=(5000, critical), important=(3000, {"priority": 10}), other=(10, {}))
    node.runtime.disk = 100 * MIB
    await asyncio.sleep(REFRESH_SECONDS)
    assert [*await node.evicted()] == ["other"]
    assert await node.conditions() == {"Ready", "DiskPressure"}
    await asyncio.sleep(5 * REFRESH_SECONDS)
    assert [*await node.evicted()] == ["important", "other"]


async def test_an_evicted_pod_is_a_disruption_and_leaves_nothing_on_the_disk(node: EvictionHarness) -> None:
    await node.run(writer=(3000, {}))
    node.runtime.disk = 100 * MIB
    await asyncio.sleep(REFRESH_SECONDS)
    node.runtime.disk = PLENTY
    await asyncio.sleep(REFRESH_SECONDS)
    assert await node.runtime.pods() == []
    status = (await node.client.get(PODS, "writer", "default"))["status"]
    [disruption] = [condition for condition in status["conditions"] if condition["type"] == "DisruptionTarget"]
    assert (disruption["reason"], disruption["message"]) == ("TerminationByKubelet", status["message"])
    assert "terminated" in status["containerStatuses"][0]["state"]


async def test_containers_of_ended_pods_go_before_a_pod_is_evicted(node: EvictionHarness) -> None:
    await node.run(done=(3000, {"activeDeadlineSeconds": 2}), web=(10, {}))
    await asyncio.sleep(2 * REFRESH_SECONDS)
    assert [pod.name for pod in await node.runtime.pods()] == ["done", "web"], "their logs stay while there is room"
    node.runtime.disk, node.runtime.freed = 100 * MIB, PLENTY
    await asyncio.sleep(2 * REFRESH_SECONDS)
    assert [pod.name for pod in await node.runtime.pods()] == ["web"]
    assert await node.evicted() == {}


async def test_low_memory_rejects_only_new_pods_without_requests(node: EvictionHarness) -> None:
    node.runtime.memory = 50 * MIB
    await asyncio.sleep(REFRESH_SECONDS + 1)
    tolerant = {"tolerations": [{"operator": "Exists"}]}
    await node.run(plain=(1, {}), sized=(1, spec_requesting("1Mi")), tolerant=(1, tolerant))
    assert await node.evicted() == {"plain": "Pod was rejected: The node had condition: [MemoryPressure]. "}


@pytest.mark.parametrize("node", [{"memory": "1Gi", "evictionHard": {"memory.available": "25%"}}], indirect=True)
async def test_a_node_that_is_a_part_of_its_machine_runs_out_of_its_own_memory(node: EvictionHarness) -> None:
    await node.run(one=(400, {}), two=(300, {}))
    await asyncio.sleep(REFRESH_SECONDS)
    assert await node.evicted() == {}
    node.runtime.used["two"] = 500 * MIB
    await asyncio.sleep(3 * REFRESH_SECONDS)
    assert [*await node.evicted()] == ["two"]


@pytest.mark.parametrize("node", [{"evictionHard": {"pid.available": "1G"}}], indirect=True)
async def test_few_process_ids_take_the_pod_of_the_lowest_priority(node: EvictionHarness) -> None:
    """No kernel has that many."""
    await node.run(important=(1, {"priority": 10}), other=(1, {}))
    await asyncio.sleep(REFRESH_SECONDS)
    [(name, message)] = (await node.evicted()).items()
    assert (name, message.partition(".")[0]) == ("other", "The node was low on resource: pids")
    assert await node.conditions() == {"Ready", "PIDPressure"}


SOFT = {"evictionSoft": {"memory.available": "1Gi"}, "evictionSoftGracePeriod": {"memory.available": "1m"}}


@pytest.mark.parametrize("node", [SOFT], indirect=True)
async def test_a_soft_threshold_evicts_only_after_its_grace_period_without_a_break(node: EvictionHarness) -> None:
    await node.run(greedy=(500, {}), small=(50, {}))
    for available, seconds in ((500 * MIB, 50), (PLENTY, 10), (500 * MIB, 50)):
        node.runtime.memory = available
        await asyncio.sleep(seconds)
        assert (await node.evicted(), await node.conditions()) == ({}, {"Ready", "MemoryPressure"})
    await asyncio.sleep(2 * REFRESH_SECONDS)
    [(name, message)] = (await node.evicted()).items()
    assert name == "greedy"
    assert "Threshold quantity: 1Gi, available: 500Mi" in message


@pytest.mark.parametrize("node", [SOFT], indirect=True)
async def test_a_hard_threshold_does_not_wait_for_a_soft_one(node: EvictionHarness) -> None:
    await node.run(greedy=(500, {}))
    node.runtime.memory = 50 * MIB
    await asyncio.sleep(REFRESH_SECONDS)
    assert "Threshold quantity: 100Mi" in (await node.evicted())["greedy"]


@pytest.mark.parametrize(
    ("node", "seconds"),
    [
        (SOFT | {"evictionMaxPodGracePeriod": max_grace_seconds}, seconds)
        for max_grace_seconds, seconds in ((0, 1), (20, 20), (90, 40), (-1, 40))
    ],
    indirect=["node"],
)
async def test_a_soft_eviction_limits_the_grace_period_of_the_pod(node: EvictionHarness, seconds: int) -> None:
    slow = container(lifecycle={"preStop": {"sleep": {"seconds": 40}}})
    await node.run(slow=(500, {"containers": [slow], "terminationGracePeriodSeconds": 40}))
    node.runtime.memory = 500 * MIB
    await asyncio.sleep(REFRESH_SECONDS + 60 - 1 + seconds - 0.5)
    assert [runtime_container.state for pod in await node.runtime.pods() for runtime_container in pod.containers] == [
        RunState.RUNNING
    ]
    await asyncio.sleep(3)
    assert [*await node.evicted()] == ["slow"]
