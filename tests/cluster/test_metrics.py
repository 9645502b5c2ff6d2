"""The rates of resource usage, and when the counters of kubelets are read."""

import asyncio
from typing import Any

import msgspec
import pytest

from actors import Actor, System
from orchestrator.api.usage import ResourceAmount, Usage
from orchestrator.client.nodes.usage import ContainerUsage, MachineUsage, NodeStats, NodeUsage, PodUsage
from orchestrator.cluster.metrics import NODES_PER_TURN, MeasureNow, UsageCollector, compute_usage_between

SECOND = 1_000_000_000


def node_usage(
    taken_at: float, cpu_seconds: float, *, started_at: float = 0.0, name: str = "n"
) -> dict[str, NodeUsage]:
    container = ContainerUsage("c", int(cpu_seconds * SECOND), 1024, started_at)
    pods = [PodUsage("default", "p", "uid", [container])]
    return {name: NodeUsage(name, taken_at, container.cpu_nanoseconds, 1024, pods)}


def test_cpu_is_the_rate_between_two_samples() -> None:
    usage = compute_usage_between(node_usage(100, 10), node_usage(110, 15))
    assert usage.pods["default/p"].amounts == {"c": ResourceAmount(SECOND // 2, 1024)}
    assert usage.pods["default/p"].window_seconds == 10
    assert usage.nodes["n"].amounts == {"": ResourceAmount(SECOND // 2, 1024)}


def test_counters_of_a_restarted_container_begin_at_its_start() -> None:
    usage = compute_usage_between(node_usage(100, 10), node_usage(110, 1, started_at=106))
    assert usage.pods["default/p"].amounts["c"].cpu_nanocores == SECOND // 4


@pytest.mark.parametrize(("cpu_seconds", "cores"), [(520, 2), (3, 0)], ids=["running", "rebooted"])
def test_a_real_node_has_the_usage_of_its_machine(cpu_seconds: int, cores: int) -> None:
    before = msgspec.structs.replace(node_usage(100, 10)["n"], machine=MachineUsage(500 * SECOND, 4096))
    after = msgspec.structs.replace(node_usage(110, 15)["n"], machine=MachineUsage(cpu_seconds * SECOND, 8192))
    usage = compute_usage_between({"n": before}, {"n": after})
    assert usage.nodes["n"].amounts == {"": ResourceAmount(cores * SECOND, 8192)}
    assert usage.pods["default/p"].amounts == {"c": ResourceAmount(SECOND // 2, 1024)}


def test_a_node_with_one_sample_has_no_usage() -> None:
    assert compute_usage_between({}, node_usage(110, 15)) == Usage({}, {})


class FakeKubelet(Actor):
    """A kubelet whose pod uses one core; it counts the requests."""

    def __init__(self, request_times: list[float]) -> None:
        self._asked = request_times

    async def receive(self, message: Any) -> NodeUsage:
        assert message == NodeStats(machine=True)
        now = self.context.clock.time()
        self._asked.append(now)
        return node_usage(now, now)["n"]


async def test_a_reply_is_reused_for_a_short_time() -> None:
    request_times: list[float] = []
    async with System(seed=1) as system:
        await system.spawn(FakeKubelet, request_times, name="n")
        metrics = await system.spawn(UsageCollector, lambda: ["n"], system.ref, name="metrics")
        usage = await metrics.ask(MeasureNow())
        assert usage.pods["default/p"].window_seconds > 0
        assert await metrics.ask(MeasureNow()) == usage
        assert len(request_times) == 2


async def test_regular_requests_get_the_rate_since_the_previous_one() -> None:
    request_times: list[float] = []
    async with System(seed=1) as system:
        await system.spawn(FakeKubelet, request_times, name="n")
        metrics = await system.spawn(UsageCollector, lambda: ["n"], system.ref, name="metrics")
        await metrics.ask(MeasureNow())
        await system.clock.sleep(15.0)
        usage = await metrics.ask(MeasureNow())
        assert len(request_times) == 3
        assert round(usage.pods["default/p"].window_seconds) == 15


async def test_an_unreachable_node_is_left_out() -> None:
    async with System(seed=1) as system:
        await system.spawn(FakeKubelet, [], name="n")
        metrics = await system.spawn(UsageCollector, lambda: ["gone", "n"], system.ref, name="metrics")
        assert list((await metrics.ask(MeasureNow())).nodes) == ["n"]


async def test_an_unreachable_node_is_logged_once(capsys: pytest.CaptureFixture[str]) -> None:
    async with System(seed=1) as system:
        metrics = await system.spawn(UsageCollector, lambda: ["gone"], system.ref, name="metrics")
        for _ in range(5):
            await metrics.ask(MeasureNow())
            await system.clock.sleep(15.0)
    assert capsys.readouterr().out.count("a node gave no stats") == 1


async def test_other_work_goes_on_while_many_nodes_are_read() -> None:
    request_times: list[float] = []
    async with System(seed=1) as system:
        kubelet = await system.spawn(FakeKubelet, request_times)
        metrics = await system.spawn(UsageCollector, lambda: map(str, range(200)), lambda name: kubelet)
        measuring = asyncio.ensure_future(metrics.ask(MeasureNow()))
        while (before := len(request_times)) < 200:
            await asyncio.sleep(0)
            assert len(request_times) - before <= 3 * NODES_PER_TURN
        await measuring
