"""Measures resource usage: reads the counters of all kubelets and turns their growth into rates.

Samples are taken on request only. A request that finds no recent sample takes two, one second apart; regular requests
get the rate since the previous one.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from typing import Any

from actors import Actor, ActorError, Ask, Ref
from orchestrator.api.usage import Amount, Measured, Usage
from orchestrator.client.node_requests import NodeRequest
from orchestrator.client.node_usage import ContainerUsage, NodeStats, NodeUsage

FRESH_SECONDS = 10.0
"""How long the computed resource usage is cached."""
OLDEST_SECONDS = 120.0
"""The maximum age of a sample that is used to compute a current rate."""
SHORT_SECONDS = 1.0
"""The interval between the two samples that are taken when there is no recent one."""
NODE_SECONDS = 5.0
"""A node that does not answer within this time is left out."""
MAX_ASKED = 64
"""The maximum number of kubelets that are asked for their usage at the same time."""
NODES_PER_TURN = 8
"""The number of nodes whose usage samples are read, or compared, in one turn of the event loop.

An API request needs many turns, so long turns would stall the API of a large cluster.
"""


class MeasureNow(Ask[Usage], wire_name="orchestrator.composition.metrics.MeasureNow"):
    """The usage of all pods and nodes."""


class Metrics(Actor):
    """Collects the usage of all nodes. ``nodes`` returns their names, and ``find`` returns a node's kubelet."""

    def __init__(self, nodes: Callable[[], Iterable[str]], find: Callable[[str], Ref[NodeRequest]]) -> None:
        self._nodes = nodes
        self._find = find
        self._sample: dict[str, NodeUsage] = {}
        self._mute: set[str] = set()
        # Nodes that did not answer the last time.
        self._usage: Usage | None = None
        self._taken_at = -math.inf
        self._lock = asyncio.Lock()

    async def receive(self, message: MeasureNow) -> Any:
        return self.context.later(self._measure(), "measure")

    async def _measure(self) -> Usage:
        clock = self.context.clock
        async with self._lock:
            age = clock.monotonic() - self._taken_at
            if self._usage is not None and age < FRESH_SECONDS:
                return self._usage
            if age > OLDEST_SECONDS:
                await self._take()
                await clock.sleep(SHORT_SECONDS)
            before = self._sample
            await self._take()
            pods: dict[str, Measured] = {}
            nodes: dict[str, Measured] = {}
            async for names in _in_turns(list(self._sample)):
                part = usage_between(before, {name: self._sample[name] for name in names})
                pods |= part.pods
                nodes |= part.nodes
            self._usage = Usage(pods, nodes)
            return self._usage

    async def _take(self) -> None:
        limit = asyncio.Semaphore(MAX_ASKED)

        async def ask(name: str) -> NodeUsage | None:
            async with limit:
                try:
                    return await self._find(name).ask(NodeStats(), NODE_SECONDS)
                except ActorError as failure:
                    if name not in self._mute:  # A node's failure is logged once, not with each sample.
                        self.context.log.warning("a node gave no figures", node=name, reason=str(failure))
                    return None

        names = list(self._nodes())
        async with asyncio.TaskGroup() as group:
            asked = [group.create_task(ask(name)) async for some in _in_turns(names) for name in some]
        answers = [task.result() for task in asked]
        self._mute = {name for name, answer in zip(names, answers, strict=True) if answer is None}
        self._sample = {answer.node: answer for answer in answers if answer is not None}
        self._taken_at = self.context.clock.monotonic()


async def _in_turns(names: list[str]) -> AsyncIterator[list[str]]:
    for start in range(0, len(names), NODES_PER_TURN):
        if start:
            await asyncio.sleep(0)
        yield names[start : start + NODES_PER_TURN]


def usage_between(before: Mapping[str, NodeUsage], after: Mapping[str, NodeUsage]) -> Usage:
    """The usage of nodes and pods between two samples, including containers that started between them. Pure."""
    pods: dict[str, Measured] = {}
    nodes: dict[str, Measured] = {}
    for name, now in after.items():
        then = before.get(name)
        if then is None or now.taken_at <= then.taken_at:
            continue
        earlier = {(pod.uid, one.name): one for pod in then.pods for one in pod.containers}
        window = round(now.taken_at - then.taken_at, 6)  # a Unix time as a float is precise only to microseconds
        total: list[Amount] = []
        for pod in now.pods:
            amounts = {
                one.name: amount
                for one in pod.containers
                if (amount := _amount(earlier.get((pod.uid, one.name)), one, window, now.taken_at)) is not None
            }
            total += amounts.values()
            if amounts and len(amounts) == len(pod.containers):
                pods[f"{pod.namespace}/{pod.name}"] = Measured(now.taken_at, window, amounts)
        nodes[name] = Measured(now.taken_at, window, {"": _sum(total)})
    return Usage(pods, nodes)


def _amount(then: ContainerUsage | None, now: ContainerUsage, window: float, taken_at: float) -> Amount | None:
    """A container's CPU rate and memory; None if no time has passed.

    The counters of a restarted container begin at zero, so its rate is measured from its start.
    """
    used, seconds = now.cpu_nanoseconds, taken_at - now.started_at
    if then is not None and then.started_at == now.started_at and then.cpu_nanoseconds <= used:
        used, seconds = used - then.cpu_nanoseconds, window
    return Amount(round(used / seconds), now.memory_bytes) if seconds > 0 else None


def _sum(amounts: Sequence[Amount]) -> Amount:
    return Amount(sum(one.cpu_nanocores for one in amounts), sum(one.memory_bytes for one in amounts))
