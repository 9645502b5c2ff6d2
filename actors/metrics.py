"""Prometheus metrics of a system: ``registry.register(Metrics(system))``, or ``prometheus_client.REGISTRY``.

Values are summed by the class of the actors and read when they are scraped.
"""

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
"""Name and help text of the gauges for each actor class, in the order in which ``_collect_per_class`` computes them."""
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
            return self._read_metrics()
        return asyncio.run_coroutine_threadsafe(self._read_in_loop(), system.loop).result(SCRAPE_SECONDS)

    async def _read_in_loop(self) -> list[Metric]:
        """Read the metrics in the system's event loop, because the supervision tree is not thread-safe."""
        return self._read_metrics()

    def _read_metrics(self) -> list[Metric]:
        return [*self._collect_per_class(), *self._collect_system_metrics()]

    def _collect_per_class(self) -> Iterator[Metric]:
        living: dict[str, list[float]] = {}
        for node in _walk_descendants(self._system.tree()):
            gauge_values = living.setdefault(node.kind, [0] * len(GAUGES))
            for position, value in enumerate((1, node.statistics.mailbox, node.statistics.tasks)):
                gauge_values[position] += value
        totals = {kind: msgspec.structs.astuple(total) for kind, total in self._system.totals().items()}
        yield from self._build_families(GaugeMetricFamily, GAUGES, living)
        yield from self._build_families(CounterMetricFamily, COUNTERS, totals)

    def _build_families(
        self, family: Any, metrics: Sequence[tuple[str, str]], values_by_kind: Mapping[str, Sequence[float]]
    ) -> Iterator[Metric]:
        for position, (name, help_text) in enumerate(metrics):
            metric = family(f"actors_{name}", help_text, labels=["system", "kind"])
            for kind, values in values_by_kind.items():
                metric.add_metric([self._system.name, kind], values[position])
            yield metric

    def _collect_system_metrics(self) -> Iterator[Metric]:
        statistics = self._system.statistics()
        name = [self._system.name]
        dead_letters = CounterMetricFamily("actors_dead_letters", "Undeliverable frames.", labels=["system", "reason"])
        for reason, count in statistics.dead_letters.items():
            dead_letters.add_metric([*name, reason], count)
        yield dead_letters
        failures = CounterMetricFamily(
            "actors_loop_failures", "Failures of the library's own loops.", labels=["system", "loop"]
        )
        for loop, count in statistics.loop_failures.items():
            failures.add_metric([*name, loop], count)
        yield failures
        for metric, help_text, value in (
            ("asks_waiting", "Asks that wait for a reply.", statistics.asks),
            ("workers", "Handlers that are suspended.", statistics.workers),
        ):
            gauge = GaugeMetricFamily(f"actors_{metric}", help_text, labels=["system"])
            gauge.add_metric(name, value)
            yield gauge
        spawned = CounterMetricFamily("actors_spawned", "Actors spawned.", labels=["system"])
        spawned.add_metric(name, statistics.spawned)
        yield spawned


def _walk_descendants(node: Node) -> Iterator[Node]:
    for child in node.children:
        yield child
        yield from _walk_descendants(child)
