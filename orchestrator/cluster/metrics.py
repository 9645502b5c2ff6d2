"""Measures resource usage: reads the counters of all kubelets and turns their growth into rates.

Samples are taken on request only. A request that finds no recent sample takes two, one second apart; regular requests
get the rate since the previous one.
"""

import asyncio
import math
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from typing import Any

from actors import Actor, ActorError, Ask, Ref
from orchestrator.api.usage import Measurement, ResourceAmount, Usage
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.client.nodes.usage import ContainerUsage, MachineUsage, NodeStats, NodeUsage

CACHE_SECONDS = 10.0
"""How long the computed resource usage is cached."""
MAX_SAMPLE_AGE_SECONDS = 120.0
"""The maximum age of a sample that is used to compute a current rate."""
SAMPLE_INTERVAL_SECONDS = 1.0
"""The interval between the two samples that are taken when there is no recent one."""
NODE_TIMEOUT_SECONDS = 5.0
"""A node that does not answer within this time is left out."""
MAX_CONCURRENT_REQUESTS = 64
"""The maximum number of kubelets that are asked for their usage at the same time."""
NODES_PER_TURN = 8
"""The number of nodes whose usage samples are read, or compared, in one turn of the event loop.

An API request needs many turns, so long turns would stall the API of a large cluster.
"""


class MeasureNow(Ask[Usage], wire_name="orchestrator.composition.metrics.MeasureNow"):
    """The usage of all pods and nodes."""


class UsageCollector(Actor):
    """Collects the usage of all nodes. ``nodes`` returns their names, and ``find_kubelet`` returns a node's kubelet."""

    def __init__(self, nodes: Callable[[], Iterable[str]], find_kubelet: Callable[[str], Ref[NodeRequest]]) -> None:
        self._list_nodes = nodes
        self._find_kubelet = find_kubelet
        self._sample: dict[str, NodeUsage] = {}
        self._unresponsive_nodes: set[str] = set()
        # Nodes that did not answer the last time.
        self._usage: Usage | None = None
        self._taken_at = -math.inf
        self._lock = asyncio.Lock()

    async def receive(self, message: MeasureNow) -> Any:
        return self.context.later(self._measure_usage(), "measure")

    async def _measure_usage(self) -> Usage:
        clock = self.context.clock
        async with self._lock:
            age = clock.monotonic() - self._taken_at
            if self._usage is not None and age < CACHE_SECONDS:
                return self._usage
            if age > MAX_SAMPLE_AGE_SECONDS:
                await self._take_sample()
                await clock.sleep(SAMPLE_INTERVAL_SECONDS)
            before = self._sample
            await self._take_sample()
            pods: dict[str, Measurement] = {}
            nodes: dict[str, Measurement] = {}
            async for names in _iter_chunks(list(self._sample)):
                part = compute_usage_between(before, {name: self._sample[name] for name in names})
                pods |= part.pods
                nodes |= part.nodes
            self._usage = Usage(pods, nodes)
            return self._usage

    async def _take_sample(self) -> None:
        limit = asyncio.Semaphore(MAX_CONCURRENT_REQUESTS)

        async def read_node_usage(name: str) -> NodeUsage | None:
            async with limit:
                try:
                    return await self._find_kubelet(name).ask(NodeStats(machine=True), NODE_TIMEOUT_SECONDS)
                except ActorError as failure:
                    if name not in self._unresponsive_nodes:  # A node's failure is logged once, not with each sample.
                        self.context.log.warning("a node gave no stats", node=name, reason=str(failure))
                    return None

        names = list(self._list_nodes())
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(read_node_usage(name)) async for chunk in _iter_chunks(names) for name in chunk]
        replies = [task.result() for task in tasks]
        self._unresponsive_nodes = {name for name, reply in zip(names, replies, strict=True) if reply is None}
        self._sample = {reply.node: reply for reply in replies if reply is not None}
        self._taken_at = self.context.clock.monotonic()


async def _iter_chunks(names: list[str]) -> AsyncIterator[list[str]]:
    for start in range(0, len(names), NODES_PER_TURN):
        if start:
            await asyncio.tasks.sleep(0)
        yield names[start : start + NODES_PER_TURN]


def compute_usage_between(before: Mapping[str, NodeUsage], after: Mapping[str, NodeUsage]) -> Usage:
    """The usage of nodes and pods between two samples, including containers that started between them. Pure."""
    pods: dict[str, Measurement] = {}
    nodes: dict[str, Measurement] = {}
    for name, current in after.items():
        previous = before.get(name)
        if previous is None or current.taken_at <= previous.taken_at:
            continue
        earlier = {(pod.uid, container.name): container for pod in previous.pods for container in pod.containers}
        window = round(
            current.taken_at - previous.taken_at, 6
        )  # a Unix time as a float is precise only to microseconds
        total: list[ResourceAmount] = []
        for pod in current.pods:
            amounts = {
                container.name: amount
                for container in pod.containers
                if (
                    amount := _compute_container_usage(
                        earlier.get((pod.uid, container.name)), container, window, current.taken_at
                    )
                )
                is not None
            }
            total += amounts.values()
            if amounts and len(amounts) == len(pod.containers):
                pods[f"{pod.namespace}/{pod.name}"] = Measurement(current.taken_at, window, amounts)
        node_amount = _compute_machine_usage(previous.machine, current.machine, window) or _sum_amounts(total)
        nodes[name] = Measurement(current.taken_at, window, {"": node_amount})
    return Usage(pods, nodes)


def _compute_container_usage(
    previous: ContainerUsage | None, current: ContainerUsage, window: float, taken_at: float
) -> ResourceAmount | None:
    """A container's CPU rate and memory; None if no time has passed.

    The counters of a restarted container begin at zero, so its rate is measured from its start.
    """
    used, seconds = current.cpu_nanoseconds, taken_at - current.started_at
    if previous is not None and previous.started_at == current.started_at and previous.cpu_nanoseconds <= used:
        used, seconds = used - previous.cpu_nanoseconds, window
    return ResourceAmount(round(used / seconds), current.memory_bytes) if seconds > 0 else None


def _compute_machine_usage(
    previous: MachineUsage | None, current: MachineUsage | None, window: float
) -> ResourceAmount | None:
    """A machine's CPU rate and memory, which its kubelet reports as the node's; None if it was not measured."""
    if current is None:
        return None
    used = 0 if previous is None else max(current.cpu_nanoseconds - previous.cpu_nanoseconds, 0)  # 0 after a reboot
    return ResourceAmount(round(used / window), current.memory_bytes)


def _sum_amounts(amounts: Sequence[ResourceAmount]) -> ResourceAmount:
    return ResourceAmount(
        sum(amount.cpu_nanocores for amount in amounts), sum(amount.memory_bytes for amount in amounts)
    )
