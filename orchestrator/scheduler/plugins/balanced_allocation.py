"""Prefers nodes whose resources the pod brings closer to equal utilization. The score is 75 if nothing changes."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from orchestrator.scheduler.framework import MAX_SCORE, Nodes, Scope, Score
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Snapshot

Floats = NDArray[np.float64]


class BalancedAllocation(Score):
    name = "NodeResourcesBalancedAllocation"
    scope = Scope.NODE

    def __init__(self, resources: tuple[str, ...] = ("cpu", "memory")) -> None:
        self._resources = resources

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return any(shape.requests.get(name) for name in self._resources)

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        names = [name for name in self._resources if name in ("cpu", "memory") or shape.requests.get(name)]
        capacity = np.array([nodes.allocatable(name) for name in names], np.float64)
        has_resource, divisor = capacity > 0, np.maximum(capacity, 1.0)
        used = np.array([nodes.used(name) for name in names])
        requested = np.array([shape.requests.get(name, 0) for name in names])[:, None]
        before, after = (_balance_score(amounts / divisor, has_resource) for amounts in (used, used + requested))
        half = MAX_SCORE // 2
        return half + ((half + after - before) >> 1)


def _balance_score(utilization: Floats, has_resource: NDArray[np.bool_]) -> Ints:
    """100 minus the standard deviation of the utilization in percent, over the resources that the node has."""
    utilization = np.minimum(utilization, 1.0)
    if len(utilization) == 2:
        deviation: Floats = np.abs(utilization[0] - utilization[1]) * 0.5
        deviation[~(has_resource[0] & has_resource[1])] = 0.0
    else:
        deviation = _standard_deviation(utilization * has_resource, has_resource, has_resource.sum(axis=0))
    return ((1 - deviation) * MAX_SCORE).astype(np.int64)


def _standard_deviation(utilization: Floats, has_resource: NDArray[np.bool_], count: Ints) -> Floats:
    divisor = np.maximum(count, 1)
    mean = utilization.sum(axis=0) / divisor
    squares = np.where(has_resource, (utilization - mean) ** 2, 0.0).sum(axis=0)
    return np.where(count > 1, np.sqrt(squares / divisor), 0.0)
