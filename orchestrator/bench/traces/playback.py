"""Plays a trace on an embedded cluster in virtual time, and records when and where each pod runs."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field

from actors.testing import loop as deterministic_loop
from orchestrator.apimachinery.encoded import Object
from orchestrator.bench.traces.pools import GPU_RESOURCE, NodePool, format_resources, list_nodes
from orchestrator.bench.traces.trace import TracePod
from orchestrator.client.kinds import NODES, PODS
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.goal import find_condition
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.kubelet.runtime.stage import Stage
from orchestrator.scheduler.configuration import SchedulerConfiguration
from orchestrator.scheduler.queue import UNSCHEDULABLE_SECONDS
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER

NAMESPACE = "default"
STALL_SECONDS = 2 * UNSCHEDULABLE_SECONDS
"""How long the remaining pods may wait in an empty cluster. The scheduler tries each pod again within this time."""


@dataclass(frozen=True, slots=True)
class PodRun:
    """A pod that ran. ``start`` is when the scheduler bound the pod, in seconds from the first arrival."""

    pod: TracePod
    node: str
    start: float
    end: float

    @property
    def wait(self) -> float:
        """Rounded, so that the milliseconds in which the scheduler collects a batch do not count as waiting."""
        return round(max(self.start - self.pod.arrival, 0.0), 1)


@dataclass(frozen=True, slots=True)
class Playback:
    """The result of playing a trace. ``rejected`` has each pod that could not run, with the reason."""

    nodes: Mapping[str, NodePool]
    runs: list[PodRun] = field(default_factory=list)
    rejected: list[tuple[TracePod, str]] = field(default_factory=list)


def play_trace(
    pods: Sequence[TracePod], pools: Sequence[NodePool], scheduler: SchedulerConfiguration, *, seed: int = 0
) -> Playback:
    """Run ``pods``, which are in the order of their arrival. The same arguments always give the same result."""
    playback = Playback(list_nodes(pools))
    fitting_pods = []
    for pod in pods:
        if any(pool.count and pool.can_hold(pod.requests) for pool in pools):
            fitting_pods.append(pod)
        else:
            amounts = ", ".join(f"{name}={amount}" for name, amount in format_resources(pod.requests).items())
            playback.rejected.append((pod, f"no node is large enough for {amounts}"))
    if fitting_pods:
        deterministic_loop.run(_play_on_cluster(fitting_pods, scheduler, playback), seed=seed, shuffle=False)
    return playback


async def _play_on_cluster(pods: Sequence[TracePod], scheduler: SchedulerConfiguration, playback: Playback) -> None:
    rules = [Rule(Behaviour(play=_run_container))]
    async with Cluster(0, scheduler=scheduler, behaviours=rules, normal_events=False) as cluster:
        for name, pool in playback.nodes.items():
            await cluster.client.create(NODES, _build_node(name, pool))
        await cluster.settle()
        names = [profile.scheduler for profile in scheduler.profiles]
        await TracePlayer(cluster, pods, playback).play(DEFAULT_SCHEDULER if DEFAULT_SCHEDULER in names else names[0])


async def _run_container(stage: Stage) -> None:
    await stage.sleep(float(stage.env["SECONDS"]))


class TracePlayer:
    """Creates each pod at its arrival, and adds the pod to ``playback`` when the pod has ended or cannot run."""

    def __init__(self, cluster: Cluster, pods: Sequence[TracePod], playback: Playback) -> None:
        self._cluster = cluster
        self._playback = playback
        self._origin = cluster.system.clock.monotonic()
        self._unfinished = {f"pod-{number}": pod for number, pod in enumerate(pods)}
        self._start_times: dict[str, float] = {}
        self._last_arrival = pods[-1].arrival

    async def play(self, scheduler_name: str) -> None:
        revision = (await self._cluster.client.list(PODS, NAMESPACE)).revision
        async with asyncio.TaskGroup() as group:
            group.create_task(self._create_pods(scheduler_name), name="arrivals")
            try:
                await self._follow_pods(revision)
            except TimeoutError:
                await self._reject_pending_pods()

    def _read_clock(self) -> float:
        return self._cluster.system.clock.monotonic() - self._origin

    async def _create_pods(self, scheduler_name: str) -> None:
        for name, pod in list(self._unfinished.items()):
            if (delay := pod.arrival - self._read_clock()) > 0:
                await self._cluster.pause(delay)
            await self._cluster.client.create(PODS, _build_pod(name, pod, scheduler_name), NAMESPACE)

    async def _follow_pods(self, revision: int) -> None:
        """Return when all pods have ended. Raises ``TimeoutError`` if the remaining pods will never start."""
        async with aclosing(self._cluster.watch("pods", revision=revision)) as events:
            while self._unfinished:
                stall_seconds = max(self._last_arrival - self._read_clock(), 0) + STALL_SECONDS
                async with asyncio.timeout(None if self._start_times else stall_seconds):
                    event = await anext(events)
                await self._record_change(event.object)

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


def _build_node(name: str, pool: NodePool) -> Object:
    capacity = format_resources(pool.capacity) | {"pods": str(pool.capacity.pods)}
    return {"metadata": {"name": name}, "status": {"capacity": capacity, "allocatable": capacity}}


def _build_pod(name: str, pod: TracePod, scheduler_name: str) -> Object:
    amounts = format_resources(pod.requests)
    container = {
        "name": "main",
        "image": "trace:1",
        "env": [{"name": "SECONDS", "value": str(pod.duration)}],
        "resources": {"requests": amounts, "limits": {GPU_RESOURCE: amounts[GPU_RESOURCE]} if pod.requests.gpu else {}},
    }
    return {
        "metadata": {"name": name},
        "spec": {
            "schedulerName": scheduler_name,
            "restartPolicy": "Never",
            "automountServiceAccountToken": False,
            "containers": [container],
        },
    }
