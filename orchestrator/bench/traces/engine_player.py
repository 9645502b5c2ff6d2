"""Plays a trace directly against the scheduler's engine, which sees the same events as in a whole cluster.

The engine's queue tries a waiting pod of each size whenever a pod ends, which takes quadratic time for many sizes.
After too many failed attempts, pods for which no node has room therefore wait in a ``Backlog`` until a node has room.
"""

import heapq
import math
import random
from collections.abc import Sequence
from functools import lru_cache

import numpy as np
from msgspec.structs import replace

from orchestrator.apimachinery.encoded import encode_part
from orchestrator.bench.traces.backlog import Backlog
from orchestrator.bench.traces.objects import NAMESPACE, build_node, build_pod_spec, choose_profile
from orchestrator.bench.traces.pools import GPU_RESOURCE
from orchestrator.bench.traces.records import Playback, PodRun, ReportProgress
from orchestrator.bench.traces.timing import STALL_SECONDS, compute_arrival_time, compute_end_time
from orchestrator.bench.traces.trace import Resources, TracePod
from orchestrator.client.view import PartDecoder
from orchestrator.scheduler.configuration import SchedulerConfiguration
from orchestrator.scheduler.engine import SchedulingEngine
from orchestrator.scheduler.node_info import read_node_info
from orchestrator.scheduler.plugins.fit import NodeResourcesFit
from orchestrator.scheduler.pod_info import PodInfo
from orchestrator.scheduler.profiles.builder import build_profiles
from orchestrator.scheduler.shapes import MAX_SHAPES
from orchestrator.scheduler.snapshot import PODS, Ints

SCHEDULER_PATH = "control-plane/scheduler"
"""The path of the scheduler's actor, from which a seeded cluster derives the random numbers that break ties."""
RESOURCE_NAMES = ("cpu", "memory", GPU_RESOURCE, PODS)
"""The scheduler's names for the fields of ``Resources``."""
MAX_FAILED_ATTEMPTS = 20_000
"""The backlog is used after this many failed attempts, plus one for each pod that has arrived."""


class EnginePlayer:
    """Adds each pod to ``playback`` when the pod has ended or cannot run. A pod's uid is its index in ``pods``."""

    def __init__(
        self, pods: Sequence[TracePod], scheduler: SchedulerConfiguration, playback: Playback, *, seed: int
    ) -> None:
        self._pods, self._playback = pods, playback
        self._scheduler_name = name = choose_profile(scheduler).scheduler
        self._engine = SchedulingEngine(random.Random(f"{seed}/{SCHEDULER_PATH}"), lambda *_: None, scheduler)
        self._encode_spec = lru_cache(MAX_SHAPES)(
            lambda requests: encode_part({"spec": build_pod_spec(requests, name)})
        )
        self._parts = PartDecoder()
        self._now = self._last_event = 0.0
        self._arrived = self._failed_attempts = 0
        self._waiting: dict[int, tuple[PodInfo, str]] = {}
        """The pods in the engine's queue, with the message of their last attempt."""
        self._running: list[tuple[float, int, PodRun]] = []
        """A heap of the end time, the number and the record of each running pod."""
        self._backlog = Backlog()
        self._may_use_backlog = _checks_all_requests(scheduler, name)

    def play(self, report_progress: ReportProgress) -> None:
        for name, pool in self._playback.nodes.items():
            self._engine.update_node(name, read_node_info(build_node(name, pool)), self._now)
        while self._play_next_event():
            report_progress(len(self._playback.runs))
        self._playback.rejected += [(self._pods[number], why) for number, (_, why) in sorted(self._waiting.items())]

    def _play_next_event(self) -> bool:
        """Returns False if no pod will start or end any more."""
        arrival = compute_arrival_time(self._pods[self._arrived]) if self._arrived < len(self._pods) else math.inf
        end = self._running[0][0] if self._running else math.inf
        delay = self._engine.seconds_until_next_cycle(self._now)
        deadline = self._last_event + STALL_SECONDS if arrival == end == math.inf else min(arrival, end)
        if delay is not None and self._now + delay <= deadline:
            self._now += delay
            self._run_cycles()
        elif end < arrival:
            self._now = self._last_event = end
            self._end_pods()
        elif arrival < math.inf:
            self._now = self._last_event = arrival
            self._arrived += 1
            self._submit_pod(self._arrived - 1)
        else:
            return False
        return True

    def _submit_pod(self, number: int) -> None:
        pod, name = self._pods[number], f"pod-{number}"
        info = PodInfo(
            key=f"{NAMESPACE}/{name}",
            uid=str(number),
            namespace=NAMESPACE,
            name=name,
            labels={},
            owner=None,
            node="",
            scheduler=self._scheduler_name,
            nominated="",
            finished=False,
            terminating=False,
            created=pod.arrival,
            started=0.0,
            rest=self._encode_spec(pod.requests),
            parts=self._parts,
        )
        self._waiting[number] = (info, "")
        self._engine.update_pod(info.key, info, self._now)
        self._run_cycles()

    def _end_pods(self) -> None:
        columns = set()
        while self._running and self._running[0][0] == self._now:
            _, number, run = heapq.heappop(self._running)
            self._playback.runs.append(run)
            self._engine.update_pod(f"{NAMESPACE}/pod-{number}", None, self._now)
            columns.add(self._engine.snapshot.columns[run.node])
        self._run_cycles()
        if self._playback.backlog_since is not None:
            freed_columns = np.array(list(columns))
            while (oldest := self._backlog.pop_oldest_fitting(self._measure_room(freed_columns))) is not None:
                self._submit_pod(oldest)

    def _run_cycles(self) -> None:
        while self._engine.seconds_until_next_cycle(self._now) == 0:
            outcome = self._engine.schedule(self._now)
            for assignment in outcome.assignments:
                self._start_pod(int(assignment.uid), assignment.node)
            for unschedulable in outcome.unschedulable:
                self._keep_waiting(int(unschedulable.uid), unschedulable.message)

    def _start_pod(self, number: int, node: str) -> None:
        pod, (info, _) = self._pods[number], self._waiting.pop(number)
        self._engine.update_pod(info.key, replace(info, node=node, started=self._now), self._now)
        end = compute_end_time(self._now, pod.duration)
        heapq.heappush(self._running, (end, number, PodRun(pod, node, round(self._now, 3), round(end, 3))))

    def _keep_waiting(self, number: int, message: str) -> None:
        info, requests = self._waiting[number][0], self._pods[number].requests
        self._waiting[number] = (info, message)
        self._failed_attempts += 1
        is_overloaded = self._may_use_backlog and self._failed_attempts > MAX_FAILED_ATTEMPTS + self._arrived
        if is_overloaded and self._playback.backlog_since is None:
            self._playback.backlog_since = round(self._now, 3)
        if self._playback.backlog_since is not None and not self._has_room(requests):
            del self._waiting[number]
            self._engine.update_pod(info.key, None, self._now)
            self._backlog.add(number, requests)

    def _has_room(self, requests: Resources) -> bool:
        return bool((self._measure_room(slice(None)) >= np.array(requests)[:, None]).all(axis=0).any())

    def _measure_room(self, columns: Ints | slice) -> Ints:
        snapshot = self._engine.snapshot
        return np.array([snapshot.allocatable(name)[columns] - snapshot.used(name)[columns] for name in RESOURCE_NAMES])


def _checks_all_requests(scheduler: SchedulerConfiguration, name: str) -> bool:
    """Whether the profile never places a pod on a node without room. Only then may the backlog hold a pod back."""
    filters = next(profile.filters for profile in build_profiles(scheduler) if profile.scheduler == name)
    return any(isinstance(plugin, NodeResourcesFit) and not plugin.is_ignored(GPU_RESOURCE) for plugin in filters)
