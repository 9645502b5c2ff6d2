"""Plays a trace on an embedded cluster, where each pod passes the API server, the store and a kubelet."""

import asyncio
import math
from collections.abc import Sequence
from contextlib import aclosing

from actors.testing import loop as deterministic_loop
from orchestrator.apimachinery.conditions import (
    find_condition,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.bench.traces.engine_player import SCHEDULER_PATH
from orchestrator.bench.traces.objects import NAMESPACE, build_node, build_pod_spec, choose_profile
from orchestrator.bench.traces.records import Playback, PodRun, ReportProgress
from orchestrator.bench.traces.timing import STALL_SECONDS, compute_arrival_time, compute_end_time
from orchestrator.bench.traces.trace import Resources, TracePod
from orchestrator.client.kinds import NODES, PODS
from orchestrator.embedding.cluster import Cluster
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.kubelet.runtime.stage import Stage
from orchestrator.scheduler.configuration import SchedulerConfiguration

END_TURNS = 200
"""The end of a container reaches the scheduler within this many turns of the event loop. They take no virtual time."""


def play_on_cluster(
    pods: Sequence[TracePod],
    scheduler: SchedulerConfiguration,
    playback: Playback,
    *,
    seed: int,
    report_progress: ReportProgress,
) -> None:
    async def play() -> None:
        await ClusterPlayer(pods, scheduler, playback).play(report_progress)

    deterministic_loop.run(play(), seed=seed, shuffle=False)


class ClusterPlayer:
    """Creates each pod at its arrival, and adds the pod to ``playback`` when the pod has ended or cannot run."""

    def __init__(self, pods: Sequence[TracePod], scheduler: SchedulerConfiguration, playback: Playback) -> None:
        rules = [Rule(Behaviour(play=self._run_container))]
        self._cluster = Cluster(0, scheduler=scheduler, behaviours=rules, normal_events=False)
        self._scheduler_name = choose_profile(scheduler).scheduler
        self._playback = playback
        self._origin = 0
        self._group = asyncio.TaskGroup()
        self._ending: asyncio.Task[None] | None = None
        self._unfinished = {f"pod-{number}": pod for number, pod in enumerate(pods)}
        self._start_times: dict[str, float] = {}
        self._last_arrival = pods[-1].arrival

    async def play(self, report_progress: ReportProgress) -> None:
        async with self._cluster:
            await self._prepare_cluster()
            revision = (await self._cluster.client.list(PODS, NAMESPACE)).revision
            async with self._group:
                self._group.create_task(self._create_pods(), name="arrivals")
                try:
                    await self._follow_pods(revision, report_progress)
                except TimeoutError:
                    await self._reject_pending_pods()

    async def _prepare_cluster(self) -> None:
        cluster = self._cluster
        for name, pool in self._playback.nodes.items():
            await cluster.client.create(NODES, build_node(name, pool))
        # The scheduler pauses for some milliseconds when it first sees a request for a GPU, even of a gated pod.
        spec = build_pod_spec(Resources(0, 0, gpu=1), self._scheduler_name) | {"schedulingGates": [{"name": "closed"}]}
        await cluster.client.create(PODS, {"metadata": {"name": "warm-up"}, "spec": spec}, NAMESPACE)
        await cluster.settle()
        await cluster.client.delete(PODS, "warm-up", NAMESPACE)
        await cluster.settle()
        self._origin = math.ceil(self._read_clock())

    def _read_clock(self) -> float:
        return self._cluster.system.clock.monotonic() - self._origin

    async def _run_container(self, stage: Stage) -> None:
        now = self._read_clock()
        await stage.sleep(compute_end_time(now, float(stage.env.get("SECONDS", 0))) - now)
        if self._ending is None or self._ending.done():
            self._ending = self._group.create_task(self._hold_scheduler(), name="ends")

    async def _hold_scheduler(self) -> None:
        """Let the scheduler learn of all pods that end now together, however many turns of the loop each takes."""
        await asyncio.sleep(0)  # The scheduler's own timers come first.
        scheduler = self._cluster.system.cells[SCHEDULER_PATH]
        scheduler.hold_messages()
        for _ in range(END_TURNS):
            await asyncio.sleep(0)
        scheduler.release_messages()

    async def _create_pods(self) -> None:
        await self._cluster.pause(-self._read_clock())
        for name, pod in list(self._unfinished.items()):
            if (delay := compute_arrival_time(pod) - self._read_clock()) > 0:
                await self._cluster.pause(delay)
            spec = build_pod_spec(pod.requests, self._scheduler_name)
            spec["containers"][0]["env"] = [{"name": "SECONDS", "value": str(pod.duration)}]
            await self._cluster.client.create(PODS, {"metadata": {"name": name}, "spec": spec}, NAMESPACE)

    async def _follow_pods(self, revision: int, report_progress: ReportProgress) -> None:
        """Return when all pods have ended. Raises ``TimeoutError`` if the remaining pods will never start."""
        async with aclosing(self._cluster.watch("pods", revision=revision)) as events:
            while self._unfinished:
                stall_seconds = max(self._last_arrival - self._read_clock(), 0) + STALL_SECONDS
                async with asyncio.timeout(None if self._start_times else stall_seconds):
                    event = await anext(events)
                await self._record_change(event.object)
                report_progress(len(self._playback.runs))

    async def _record_change(self, pod: Object) -> None:
        name, node, status = pod["metadata"]["name"], pod["spec"].get("nodeName"), pod["status"]
        if not node or name not in self._unfinished:
            return
        now = round(self._read_clock(), 3)
        self._start_times.setdefault(name, now)
        if status["phase"] not in ("Succeeded", "Failed"):
            return
        trace_pod, start = self._unfinished.pop(name), self._start_times.pop(name)
        if status["phase"] == "Succeeded":
            self._playback.runs.append(PodRun(trace_pod, node, start, now))
        else:
            self._playback.rejected.append((trace_pod, status.get("message", "the pod failed")))
        await self._cluster.client.delete(PODS, name, NAMESPACE)

    async def _reject_pending_pods(self) -> None:
        for name, pod in self._unfinished.items():
            condition = find_condition(await self._cluster.client.get(PODS, name, NAMESPACE), "PodScheduled") or {}
            self._playback.rejected.append((pod, condition.get("message", "the scheduler did not place the pod")))
