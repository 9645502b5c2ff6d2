"""A kubelet whose runtime takes time, and sometimes does not answer."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from orchestrator.client.kinds import PODS
from orchestrator.client.nodes.usage import NodeStats
from orchestrator.kubelet.node.skewed_clock import SkewedClock
from orchestrator.kubelet.probes.prober import ProbeResult
from tests.kubelet.slow_runtime import CRASH, START_SECONDS, SlowRuntimeHarness


class SlowProber:
    does_io = True
    seconds = 0.1
    healthy = True
    asked = 0

    async def run_probe(self, *probe: Any, **place: str) -> ProbeResult:
        self.asked += 1
        await asyncio.sleep(self.seconds)
        return ProbeResult(self.healthy)


@pytest.fixture
def prober() -> SlowProber:
    return SlowProber()


@pytest.fixture
async def node(prober: SlowProber) -> AsyncIterator[SlowRuntimeHarness]:
    async with SlowRuntimeHarness.start() as harness:
        harness.kubelet_clock = SkewedClock(harness.clock)
        await harness.start_kubelet(CRASH, prober=prober, clock=harness.kubelet_clock)
        yield harness


async def test_a_pod_that_is_deleted_before_its_start_is_not_started(node: SlowRuntimeHarness) -> None:
    await node.create("first", "second", "third")
    await asyncio.sleep(START_SECONDS / 2)
    await node.client.delete(PODS, "second", "default")
    await asyncio.sleep(5 * START_SECONDS)
    assert node.runtime.created == ["first", "third"]
    assert [pod.name for pod in await node.runtime.pods()] == ["first", "third"]


async def test_a_deleted_pod_that_ended_well_has_a_last_status(node: SlowRuntimeHarness) -> None:
    await node.create("web")
    await asyncio.sleep(2 * START_SECONDS)
    before = node.fake_api.requests["patch pods/status"]
    pod = await node.client.get(PODS, "web", "default")
    pod["metadata"] |= {"deletionTimestamp": "2026-01-01T00:00:34Z", "deletionGracePeriodSeconds": 30}
    node.fake_api._commit_object("core/pods/default/web", pod)  # the fake itself knows no grace period
    node.fake_api._publish_events()
    await asyncio.sleep(START_SECONDS)
    assert node.fake_api.requests["patch pods/status"] == before + 1
    assert await node.runtime.pods() == []


async def test_a_container_whose_stop_signal_is_late_has_its_whole_grace_period(
    node: SlowRuntimeHarness, monkeypatch
) -> None:
    times = []

    async def slow_stop(container_id: str) -> None:
        await asyncio.sleep(10)
        times.append(node.kubelet_clock.time())

    async def kill(container_id: str, kill=node.runtime.kill_container) -> None:
        times.append(node.kubelet_clock.time())
        await kill(container_id)

    monkeypatch.setattr(node.runtime, "stop_container", slow_stop)
    monkeypatch.setattr(node.runtime, "kill_container", kill)
    await node.create("web")
    await asyncio.sleep(2 * START_SECONDS)
    pod = await node.client.get(PODS, "web", "default")
    pod["metadata"] |= {"deletionTimestamp": "2026-01-01T00:00:09Z", "deletionGracePeriodSeconds": 5}
    node.fake_api._commit_object("core/pods/default/web", pod)
    node.fake_api._publish_events()
    await asyncio.sleep(20)
    signalled, killed = times
    assert killed - signalled == pytest.approx(5, abs=0.1)


async def test_a_slow_observation_does_not_use_up_the_grace_period(node: SlowRuntimeHarness, monkeypatch) -> None:
    signalled = []

    async def observe_slowly(uid: str, observe=node.runtime.observe):
        await asyncio.sleep(10)
        return await observe(uid)

    async def stop(container_id: str) -> None:
        signalled.append(container_id)

    await node.create("web")
    await asyncio.sleep(2 * START_SECONDS)
    monkeypatch.setattr(node.runtime, "observe", observe_slowly)
    monkeypatch.setattr(node.runtime, "stop_container", stop)
    pod = await node.client.get(PODS, "web", "default")
    pod["metadata"] |= {"deletionTimestamp": "2026-01-01T00:00:09Z", "deletionGracePeriodSeconds": 5}
    node.fake_api._commit_object("core/pods/default/web", pod)
    node.fake_api._publish_events()
    await asyncio.sleep(60)
    assert (len(signalled), await node.runtime.pods()) == (1, [])


async def test_a_runtime_that_does_not_answer_is_named_by_the_node(node: SlowRuntimeHarness) -> None:
    await asyncio.sleep(1)
    assert (await node.ready())[0] == "True"
    node.runtime.problem = "the engine does not answer"
    await node.create("web")
    await asyncio.sleep(11)
    assert await node.ready() == ("False", "container runtime is down: the engine does not answer")
    assert (await node.system.ref("kubelet").ask(NodeStats())).pods == []
    node.runtime.problem = ""
    await asyncio.sleep(11)
    assert (await node.ready())[0] == "True"
    assert (await node.client.get(PODS, "web", "default"))["status"]["phase"] == "Running"
    assert node.system.tree().statistics.restarts == 0


async def test_pods_run_again_after_the_engine_was_restarted(node: SlowRuntimeHarness) -> None:
    await node.create("one", "two")
    await asyncio.sleep(5 * START_SECONDS)
    lost = await node.pod("one")
    node.runtime.problem = "the engine does not answer"
    await node.runtime.kill_container(lost.containers[0].id)
    await asyncio.sleep(60)
    assert (await node.ready())[0] == "False"
    await node.runtime.recover()
    await asyncio.sleep(15)
    assert ((await node.ready())[0], await node.restarts("one"), await node.restarts("two")) == ("True", 1, 0)


async def test_a_pod_shows_container_creating_during_a_slow_start(node: SlowRuntimeHarness) -> None:
    await node.create("slow")
    await asyncio.sleep(START_SECONDS / 2)
    status = (await node.client.get(PODS, "slow", "default"))["status"]
    assert status["containerStatuses"][0]["state"] == {"waiting": {"reason": "ContainerCreating"}}


async def test_a_pod_that_was_removed_by_hand_runs_again(node: SlowRuntimeHarness) -> None:
    await node.create("one", "two")
    await asyncio.sleep(5 * START_SECONDS)
    lost = await node.pod("one")
    await node.runtime.remove_pod(lost.uid)
    node.runtime.tell(lost.uid)
    await asyncio.sleep(60)
    assert (await node.restarts("one"), await node.restarts("two")) == (1, 0)


@pytest.mark.parametrize("step", [-86400.0, 86400.0], ids=["back", "ahead"])
async def test_pods_do_not_notice_that_the_clock_is_set(node: SlowRuntimeHarness, step: float) -> None:
    await node.create("steady")
    await node.create("crashing", image="crash:1")
    await asyncio.sleep(40)
    before = await node.restarts("crashing")
    node.kubelet_clock.skew_seconds = step
    await node.create("late")
    await asyncio.sleep(60)
    assert await node.restarts("crashing") > before
    assert (await node.restarts("steady"), await node.restarts("late")) == (0, 0)
    assert (await node.ready())[0] == "True"


async def test_the_first_pods_of_a_burst_run_before_the_last_have_a_sandbox(node: SlowRuntimeHarness) -> None:
    await node.create(*(f"p{number:02}x" for number in range(20)))
    await asyncio.sleep(10 * START_SECONDS)
    assert len(node.runtime.created) < 20
    assert await node.restarts(node.runtime.created[0]) == 0


async def test_probes_cost_the_runtime_nothing_until_one_fails(node: SlowRuntimeHarness, prober: SlowProber) -> None:
    await node.create("web", livenessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 10, "failureThreshold": 2})
    await asyncio.sleep(3 * START_SECONDS)
    node.runtime.observed = prober.asked = 0
    await asyncio.sleep(100)
    assert (prober.asked, node.runtime.observed) == (10, 0)
    prober.healthy = False
    await asyncio.sleep(25)
    assert await node.restarts("web") == 1


async def test_a_probe_is_not_started_again_while_it_runs(node: SlowRuntimeHarness, prober: SlowProber) -> None:
    prober.seconds = 30
    await node.create("web", readinessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 1})
    await asyncio.sleep(50)
    assert prober.asked == 2
