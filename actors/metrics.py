"""Prometheus metrics of a system: ``registry.register(Metrics(system))``, or ``prometheus_client.REGISTRY``.

Values are summed by the class of the actors and read when they are scraped.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from threading import get_ident
from typing import Any

import msgspec
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from actors.statistics import Node
from actors.system import System

GAUGES = (
    ("actors", "Living actors."),
    ("mailbox_messages", "Messages that wait."),
    ("tasks", "Owned tasks that run."),
)
"""Name and help text of the gauges for each actor class, in the order in which ``_of_kinds`` computes them."""
COUNTERS = (
    ("handled_messages", "Messages handled."),
    ("dropped_messages", "Messages that an overflow policy dropped."),
    ("restarts", "Restarts of instances."),
    ("crashes", "Crashes of instances and owned tasks."),
    ("busy_seconds", "Time in handlers, waiting inside them included."),
)
"""Name and help text of the counters for each actor class, in the order of ``Totals``. They include ended actors."""
SCRAPE_SECONDS = 10.0
"""How long a scrape in another thread waits for the system's event loop: Prometheus' default timeout."""


class Metrics(Collector):
    """A ``prometheus_client`` collector. It may be scraped in any thread, and is empty until the system has started."""

    def __init__(self, system: System) -> None:
        self._system = system

    def collect(self) -> Iterable[Metric]:
        """All metrics with their current values."""
        system = self._system
        if not hasattr(system, "root"):
            return []
        if get_ident() == system.thread or not system.loop.is_running():
            return self._read()
        return asyncio.run_coroutine_threadsafe(self._read_in_loop(), system.loop).result(SCRAPE_SECONDS)

    async def _read_in_loop(self) -> list[Metric]:
        """Read the metrics in the system's event loop, because the supervision tree is not thread-safe."""
        return self._read()

    def _read(self) -> list[Metric]:
        return [*self._of_kinds(), *self._of_system()]

    def _of_kinds(self) -> Iterator[Metric]:
        living: dict[str, list[float]] = {}
        for node in _walk(self._system.tree()):
            held = living.setdefault(node.kind, [0] * len(GAUGES))
            for position, figure in enumerate((1, node.statistics.mailbox, node.statistics.tasks)):
                held[position] += figure
        totals = {kind: msgspec.structs.astuple(total) for kind, total in self._system.totals().items()}
        yield from self._family(GaugeMetricFamily, GAUGES, living)
        yield from self._family(CounterMetricFamily, COUNTERS, totals)

    def _family(
        self, family: Any, metrics: Sequence[tuple[str, str]], figures: Mapping[str, Sequence[float]]
    ) -> Iterator[Metric]:
        for position, (name, text) in enumerate(metrics):
            metric = family(f"actors_{name}", text, labels=["system", "kind"])
            for kind, found in figures.items():
                metric.add_metric([self._system.name, kind], found[position])
            yield metric

    def _of_system(self) -> Iterator[Metric]:
        found = self._system.statistics()
        name = [self._system.name]
        letters = CounterMetricFamily("actors_dead_letters", "Undeliverable frames.", labels=["system", "reason"])
        for reason, count in found.dead_letters.items():
            letters.add_metric([*name, reason], count)
        yield letters
        for metric, text, value in (
            ("asks_waiting", "Asks that wait for a reply.", found.asks),
            ("workers", "Tasks in which handlers run.", found.workers),
        ):
            gauge = GaugeMetricFamily(f"actors_{metric}", text, labels=["system"])
            gauge.add_metric(name, value)
            yield gauge
        spawned = CounterMetricFamily("actors_spawned", "Actors spawned.", labels=["system"])
        spawned.add_metric(name, found.spawned)
        yield spawned


def _walk(node: Node) -> Iterator[Node]:
    for child in node.children:
        yield child
        yield from _walk(child)
