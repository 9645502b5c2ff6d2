"""The metrics of controllers and the scheduler, which ``/metrics`` and ``podium status`` report.

A component registers itself with its actor system and computes its samples only when they are requested. No message is
sent to the component, so a busy component is reported as quickly as an idle component.
"""

from bisect import bisect_left
from collections.abc import Iterable
from math import ceil, inf, log2
from typing import Protocol
from weakref import WeakKeyDictionary, WeakValueDictionary

import msgspec

from actors import Context, System
from orchestrator.health import count_missed_events

NATIVE_SCHEMA = 3
"""The resolution of native histograms, as in Kubernetes: 2**3 buckets for each doubling of the value."""
ZERO_THRESHOLD = 2.0**-128
"""A native histogram counts the values up to this one as zero."""


class Histogram(msgspec.Struct, gc=False):
    """The number of observations in each bucket, and their sum. The last bucket has no upper bound."""

    upper_bounds: tuple[float, ...]
    counts: list[int]
    total: float = 0.0
    native_counts: dict[int, int] = {}
    """The observations above zero, by the index of their bucket in a native histogram of Prometheus."""

    @classmethod
    def exponential(cls, first_bound: float, factor: float, bounds: int) -> Histogram:
        upper_bounds = tuple(float(f"{first_bound * factor**power:.12g}") for power in range(bounds))
        return cls(upper_bounds, [0] * (bounds + 1))

    def observe(self, value: float, times: int = 1) -> None:
        self.counts[bisect_left(self.upper_bounds, value)] += times
        self.total += value * times
        if ZERO_THRESHOLD < value < inf:
            index = ceil(log2(value) * 2**NATIVE_SCHEMA)
            self.native_counts[index] = self.native_counts.get(index, 0) + times

    def add(self, other: Histogram) -> None:
        """Add the observations of a histogram with the same buckets."""
        self.counts = [count + other_count for count, other_count in zip(self.counts, other.counts, strict=True)]
        self.total += other.total
        for index, count in other.native_counts.items():
            self.native_counts[index] = self.native_counts.get(index, 0) + count

    def copy(self) -> Histogram:
        return Histogram(self.upper_bounds, self.counts.copy(), self.total, self.native_counts.copy())


class Metric(msgspec.Struct, frozen=True):
    """The definition of a metric. A name that ends with ``_total`` denotes a counter."""

    name: str
    description: str
    labels: tuple[str, ...] = ()


class Sample(msgspec.Struct, frozen=True):
    metric: Metric
    label_values: tuple[str, ...]
    value: float | Histogram


class Workload(msgspec.Struct, frozen=True, rename="camel"):
    """The backlog and the cost of a component."""

    depth: int
    """The number of keys or pods that wait for the component."""
    oldest_seconds: float
    cpu_seconds: float


class ComponentMetrics(msgspec.Struct, frozen=True):
    path: str
    """The path of the component's actor; empty for the samples of a whole process."""
    workload: Workload
    samples: list[Sample]


class MeasuredComponent(Protocol):
    @property
    def context(self) -> Context: ...

    def measure_workload(self) -> Workload: ...

    def collect_samples(self) -> Iterable[Sample]: ...


MISSED_EVENTS = Metric(
    "podium_missed_events_total",
    "Number of times that a comparison with the real state found a change which no event had announced.",
    ("source", "process"),
)

_COMPONENTS: WeakKeyDictionary[System, WeakValueDictionary[str, MeasuredComponent]] = WeakKeyDictionary()


def register_component(component: MeasuredComponent) -> None:
    context = component.context
    if context.system not in _COMPONENTS:
        _COMPONENTS[context.system] = WeakValueDictionary()
    _COMPONENTS[context.system][context.path] = component


def unregister_component(component: MeasuredComponent) -> None:
    if components := _COMPONENTS.get(component.context.system):
        components.pop(component.context.path, None)


def list_components(system: System) -> list[MeasuredComponent]:
    return list(_COMPONENTS.get(system, {}).values())


def collect_local_metrics(system: System) -> list[ComponentMetrics]:
    """The metrics of the components that run in ``system``."""
    metrics = [
        ComponentMetrics(path, component.measure_workload(), list(component.collect_samples()))
        for path, component in list(_COMPONENTS.get(system, {}).items())
    ]
    if missed := count_missed_events(system):
        samples = [Sample(MISSED_EVENTS, (source, system.name), count) for source, count in missed.items()]
        metrics.append(ComponentMetrics("", Workload(0, 0.0, 0.0), samples))
    return metrics
