"""Back-offs, retries and wake-up times, also across a jump of the clock."""

import asyncio

import pytest

from actors import LoopClock
from orchestrator.kubelet.pods.action import DeletePod, KillContainer, RemovePod
from orchestrator.kubelet.pods.backoff import Backoff, increase_backoff, next_attempt_time
from orchestrator.kubelet.pods.clock_shift import shift_deadlines
from orchestrator.kubelet.pods.observed import ContainerState, ObservedPod, StartFailure, StopProgress
from orchestrator.kubelet.pods.resize import ResizeState
from orchestrator.kubelet.pods.retries import Retry, add_retry, select_due_actions
from orchestrator.kubelet.pods.wake_queue import WakeQueue
from orchestrator.kubelet.probes.schedule import ProbeKind, ProbeState, ProbingState
from tests.kubelet.pod_builders import build_pod_state, manifest


@pytest.mark.parametrize(("now", "next_attempt", "next_delay"), [(600, 640, 80), (601, 0, 10)])
def test_a_back_off_is_forgotten_after_ten_minutes(now, next_attempt, next_delay):
    assert next_attempt_time(Backoff(40, 0), now) == next_attempt
    assert increase_backoff(Backoff(40, 0), now).seconds == next_delay


@pytest.mark.parametrize(("now", "due"), [(2, 4.5), (60, 70), (61, 61.5)])
def test_the_delay_of_a_retry_grows_until_a_minute_passes_without_a_failure(now, due):
    assert add_retry({RemovePod(): Retry(0, 1)}, RemovePod(), now)[RemovePod()].due == due


def test_a_failed_action_delays_the_later_actions_except_signals():
    actions, retries = [RemovePod(), DeletePod(), KillContainer("app")], {RemovePod(): Retry(0, 5)}
    assert select_due_actions(actions, retries, 4) == ([KillContainer("app")], [5])
    assert select_due_actions(actions, retries, 5) == (actions, [])


def test_a_jump_of_the_clock_moves_every_time_that_is_set():
    def build_state(now):
        app = ContainerState(Backoff(10, now), Backoff(20, now), StartFailure("", "", now, retry_at=now + 2))
        app.stopping = StopProgress(now, now + 30, killed_at=now + 31)
        app.probing = ProbingState((ProbeState(ProbeKind.LIVENESS, now + 10),), True, True)
        resize = ResizeState({}, {}, retry_at=now + 3)
        return ObservedPod(now, container_states={"app": app}, terminating_since=now, stop_by=now + 9, resize=resize)

    shift_deadlines(state := build_state(5000), -3600)
    assert state == build_state(1400)


async def test_a_pod_wakes_only_at_its_latest_time_and_a_stopped_queue_wakes_none():
    clock, woken = LoopClock(), []
    start, pods = clock.time(), {uid: build_pod_state(manifest(uid=uid)) for uid in ("moved", "gone", "early", "late")}
    queue = WakeQueue(
        clock, lambda: woken.extend((round(clock.time() - start), pod.uid) for pod in queue.pop_due(pods))
    )
    for uid, seconds in (("late", 9), ("moved", 2), ("moved", 4), ("gone", 3), ("early", 1)):
        pods[uid].wake_at = start + seconds
        queue.schedule(pods[uid])
    del pods["gone"]
    await asyncio.sleep(5)
    queue.stop()
    await asyncio.sleep(5)
    assert woken == [(1, "early"), (4, "moved")]
