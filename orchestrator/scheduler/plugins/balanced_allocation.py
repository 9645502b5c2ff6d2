"""Prefers nodes whose resources the pod brings closer to equal utilization. The score is 75 if nothing changes."""

import numpy as np
from numpy.typing import NDArray

from orchestrator.scheduler.framework import MAX_SCORE, Nodes, Scope, Score
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Snapshot

Floats = NDArray[np.float64]

NEUTRAL_SCORE = 75


class BalancedAllocation(Score):
    name = "NodeResourcesBalancedAllocation"
    scope = Scope.NODE

    def __init__(self, resources: tuple[str, ...] = ("cpu", "memory")) -> None:
        self._resources = resources

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return any(shape.requests.get(name) for name in self._resources)

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        names = [name for name in self._resources if name in ("cpu", "memory") or shape.requests.get(name)]
        capacities = [nodes.allocatable(name) for name in names]
        has_all = all(np.count_nonzero(capacity) == len(capacity) for capacity in capacities)
        utilization = np.empty((len(names), 2, len(nodes)))  # for each resource, without the pod and with the pod
        for name, capacity, rows in zip(names, capacities, utilization, strict=True):
            rows[0] = used = nodes.used(name)
            rows[1] = used + shape.requests.get(name, 0)
            rows /= (capacity if has_all else np.maximum(capacity, 1)).astype(np.float64)
        utilization[utilization > 1.0] = 1.0
        if len(names) == 2:
            deviation: Floats = np.abs(utilization[0] - utilization[1]) * 0.5
            if not has_all:
                deviation *= np.minimum(*capacities) > 0
        else:
            deviation = _compute_standard_deviation(utilization, np.array(capacities)[:, None] > 0)
        balance = ((1 - deviation) * MAX_SCORE).astype(np.int64)
        scores: Ints = (balance[1] - balance[0] + 2 * NEUTRAL_SCORE) >> 1
        return scores


def _compute_standard_deviation(utilization: Floats, has_resource: NDArray[np.bool_]) -> Floats:
    """The standard deviation over the resources that each node has."""
    count = has_resource.sum(axis=0)
    divisor = np.maximum(count, 1)
    mean = (utilization * has_resource).sum(axis=0) / divisor
    squares = np.where(has_resource, (utilization - mean) ** 2, 0.0).sum(axis=0)
    deviations: Floats = np.where(count > 1, np.sqrt(squares / divisor), 0.0)
    return deviations
