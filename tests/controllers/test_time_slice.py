"""A controller shares the event loop, reports its backlog, and sends no status that changes nothing."""

import asyncio

import pytest

from orchestrator import Cluster, Controller, SetCondition, SetStatus
from orchestrator.cli.status_view import format_backlogs, format_queues
from orchestrator.client.metrics.components import collect_local_metrics
from orchestrator.controllers.framework.time_slice import PAUSE_SHARE, SLICE_SECONDS, TimeSlice
from orchestrator.testing import run


class ManualClock:
    now = 100.0

    def monotonic(self):
        return self.now


def build_config_maps(count):
    return [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"c{number}"}} for number in range(count)]


async def test_only_the_time_between_suspensions_counts_towards_a_pause():
    clock = ManualClock()
    time_slice = TimeSlice(clock)

    async def wait_long():
        asyncio.get_running_loop().call_soon(setattr, clock, "now", clock.now + 50)
        await asyncio.sleep(0)

    async def compute_long():
        clock.now += 2 * SLICE_SECONDS

    assert await time_slice.run_measured(wait_long())
    assert time_slice.compute_pause() == 0
    assert not await time_slice.run_measured(compute_long())
    assert time_slice.compute_pause() == pytest.approx(2 * SLICE_SECONDS * PAUSE_SHARE)
    clock.now += SLICE_SECONDS
    assert time_slice.compute_pause() == 0


async def test_a_cancellation_reaches_the_measured_work():
    started, steps = asyncio.Event(), []

    async def wait_forever():
        try:
            started.set()
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            steps.append("cleaned up")

    async def measure():
        await TimeSlice(ManualClock()).run_measured(wait_forever())

    task = asyncio.create_task(measure())
    await started.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert steps == ["cleaned up"]


def test_each_worker_yields_between_two_objects():
    planned = []

    class Counter(Controller, kind="configmaps"):
        def plan(self, config_map, observed, now):
            planned.append(config_map.name)

    async def main():
        async with Cluster(nodes=0, clock="virtual") as cluster:
            await cluster.apply(build_config_maps(50))
            starting, most_per_turn = asyncio.create_task(cluster.run(Counter)), 0
            while (before := len(planned)) < 50:
                await asyncio.sleep(0)
                most_per_turn = max(most_per_turn, len(planned) - before)
            await starting
            return most_per_turn

    assert run(main(), seed=1) <= 2 * Counter.workers  # The loop shuffles the callbacks of each iteration.


def test_the_backlog_of_a_stuck_controller_is_reported():
    class Stuck(Controller, kind="configmaps"):
        async def reconcile(self, key):
            await asyncio.Event().wait()

    async def main():
        async with Cluster(nodes=0, clock="virtual") as cluster:
            await cluster.apply(build_config_maps(20))
            existing = len((await cluster.client.list(Stuck.kind)).items)
            await cluster.run(Stuck)
            await cluster.advance(seconds=30)
            (stuck,) = [component for component in collect_local_metrics(cluster.system) if "stuck" in component.path]
            return existing, stuck

    existing, stuck = run(main(), seed=1)
    values = {sample.metric.name: sample.value for sample in stuck.samples}
    assert stuck.workload.depth == values["workqueue_depth"] == existing - Stuck.workers
    assert stuck.workload.oldest_seconds == pytest.approx(30, abs=1)
    assert values["workqueue_unfinished_work_seconds"] == pytest.approx(30 * Stuck.workers, abs=8)


def test_the_status_names_a_controller_that_is_behind():
    queues = {"idle": (0, 0.0, 2.5), "slow": (1200, 12.0, 0.25)}
    children = [
        {"name": name, "queue": dict(zip(("depth", "oldestSeconds", "cpuSeconds"), values, strict=True))}
        for name, values in queues.items()
    ]
    tree = {"name": "podium", "children": children}
    assert list(format_backlogs(tree)) == ["◐ slow is behind: 1 200 waiting, the oldest for 12.00 s"]
    assert list(format_queues(tree)) == [
        "BUSIEST QUEUES   WAITING    OLDEST       CPU",
        "slow               1 200   12.00 s    0.25 s",
        "idle                   0         -    2.50 s",
        "",
    ]


def test_a_status_is_written_only_when_it_changes_and_conditions_of_one_plan_add_up():
    status_writes = []

    class Reporter(Controller, kind="services"):
        def plan(self, service, observed, now):
            if service.name == "a":
                balancer = {"loadBalancer": {"ingress": ({"hostname": "a.example"},)}, "absent": None}
                return SetStatus(balancer), SetCondition("First", True, "Yes"), SetCondition("Second", True, "Yes")
            return None

        def expect(self, key, kind, revision):
            status_writes.append(revision)
            super().expect(key, kind, revision)

    async def main():
        async with Cluster(nodes=0, clock="virtual") as cluster:
            spec = {"type": "LoadBalancer", "loadBalancerClass": "example.com/other", "ports": [{"port": 80}]}
            await cluster.apply({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "a"}, "spec": spec})
            await cluster.run(Reporter)
            await cluster.advance(seconds=5)
            return await cluster.get("service/a")

    service = run(main(), seed=1)
    assert [condition.type for condition in service.status.conditions] == ["First", "Second"]
    assert len(status_writes) == 3
