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
        capacity = np.array([nodes.allocatable(name) for name in names])
        used = np.array([nodes.used(name) for name in names])
        requested = np.array([shape.requests.get(name, 0) for name in names])[:, None]
        half = MAX_SCORE // 2
        improvement = half + _balance_score(used + requested, capacity) - _balance_score(used, capacity)
        return half + improvement // 2


def _balance_score(used: Ints, capacity: Ints) -> Ints:
    """100 minus the standard deviation of the utilization in percent, over the resources that the node has."""
    has_resource = capacity > 0
    utilization = np.where(has_resource, np.minimum(used / np.where(has_resource, capacity, 1), 1.0), 0.0)
    count = has_resource.sum(axis=0)
    if len(utilization) == 2:
        deviation: Floats = np.where(count == 2, np.abs(utilization[0] - utilization[1]) / 2, 0.0)
    else:
        deviation = _standard_deviation(utilization, has_resource, count)
    return ((1 - deviation) * MAX_SCORE).astype(np.int64)


def _standard_deviation(utilization: Floats, has_resource: NDArray[np.bool_], count: Ints) -> Floats:
    divisor = np.maximum(count, 1)
    mean = utilization.sum(axis=0) / divisor
    squares = np.where(has_resource, (utilization - mean) ** 2, 0.0).sum(axis=0)
    return np.where(count > 1, np.sqrt(squares / divisor), 0.0)
