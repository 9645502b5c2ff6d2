"""Keeps the samples of each kubelet. They belong to the calling actor, as the reports of ``health`` do.

The parts of a kubelet therefore need no reference to a registry, and the samples outlive a restart of the actor.
Outside an actor nothing is recorded.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple
from weakref import WeakKeyDictionary

from actors import System
from actors._core import current
from orchestrator.client.metrics.components import Histogram, Metric, Sample

_Values = dict[tuple[Metric, tuple[str, ...]], float | Histogram]
_VALUES: WeakKeyDictionary[System, dict[str, _Values]] = WeakKeyDictionary()


class Counter(NamedTuple):
    """A counter, or a gauge that is changed by differences."""

    metric: Metric

    def add(self, *labels: str, amount: float = 1.0) -> None:
        values = _get_values()
        value = values.get((self.metric, labels), 0.0)
        assert not isinstance(value, Histogram)
        values[self.metric, labels] = value + amount


class Durations(NamedTuple):
    """A histogram of seconds."""

    metric: Metric
    upper_bounds: tuple[float, ...]

    def observe(self, seconds: float, *labels: str) -> None:
        values = _get_values()
        if not isinstance(histogram := values.get((self.metric, labels)), Histogram):
            histogram = values[self.metric, labels] = Histogram(self.upper_bounds, [0] * (len(self.upper_bounds) + 1))
        histogram.observe(seconds)

    @contextmanager
    def measure(self, *labels: str) -> Iterator[None]:
        """Observe the duration of the block, also if the block raises."""
        started_at = read_clock()
        try:
            yield
        finally:
            self.observe(read_clock() - started_at, *labels)


def read_clock() -> float:
    """The monotonic time of the calling actor."""
    cell = current.actor.get()
    return 0.0 if cell is None else cell.system.clock.monotonic()


def collect_samples() -> tuple[Sample, ...]:
    """A copy of the calling actor's samples."""
    return tuple(
        Sample(metric, labels, value.copy() if isinstance(value, Histogram) else value)
        for (metric, labels), value in _get_values().items()
    )


def _get_values() -> _Values:
    cell = current.actor.get()
    if cell is None or not isinstance(system := cell.system, System):
        return {}
    by_path = _VALUES.setdefault(system, {})
    if cell.path not in by_path:
        for path in [path for path in by_path if system.whereis(path) is None]:
            del by_path[path]
    return by_path.setdefault(cell.path, {})
