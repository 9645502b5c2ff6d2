"""The result of playing a trace: when and where each pod ran."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from orchestrator.bench.traces.pools import NodePool
from orchestrator.bench.traces.trace import TracePod

ReportProgress = Callable[[int], object]
"""Receives the number of pods that have ended. An exception ends the playback."""


@dataclass(frozen=True, slots=True)
class PodRun:
    """A pod that ran. ``start`` is when the scheduler bound the pod, in seconds from the first arrival."""

    pod: TracePod
    node: str
    start: float
    end: float

    @property
    def wait(self) -> float:
        return round(max(self.start - self.pod.arrival, 0.0), 1)


@dataclass(slots=True)
class Playback:
    """The result of playing a trace. ``rejected`` has each pod that could not run, with the reason."""

    nodes: Mapping[str, NodePool]
    runs: list[PodRun] = field(default_factory=list)
    rejected: list[tuple[TracePod, str]] = field(default_factory=list)
    backlog_since: float | None = None
    """The time from which waiting pods were kept in a ``Backlog`` instead of the scheduler's queue."""
