"""Room for the pod's requests, and a score by utilization: least, most or requested-to-capacity."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum
from itertools import pairwise

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.framework import MAX_SCORE, Block, Filter, Nodes, Scope, Score
from orchestrator.scheduler.profiles.plugin_args import CUSTOM_MAX_SCORE, LEAST_ALLOCATED, MOST_ALLOCATED, RATIO
from orchestrator.scheduler.requests import format_amount
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import PODS, Ints

TOO_MANY_PODS = "Too many pods"


class NodeResourcesFit(Filter):
    """Gives a separate reason for each insufficient resource of a node."""

    name = "NodeResourcesFit"
    scope = Scope.NODE

    def __init__(self, ignored: Sequence[str] = (), ignored_groups: Sequence[str] = ()) -> None:
        self._ignored = frozenset(ignored)
        self._ignored_groups = frozenset(ignored_groups)
        self._with_devices = False

    def skip_device_resources(self) -> None:
        """For a profile with DynamicResources: a node needs no extended resource that a DeviceClass provides."""
        self._with_devices = True

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        blocks = [Block(nodes.used(PODS) >= nodes.allocatable(PODS), TOO_MANY_PODS)]
        devices = nodes.snapshot.devices if self._with_devices else None
        for name, amount in shape.requests.items():
            if self.is_ignored(name):
                continue
            allocatable = nodes.allocatable(name)
            insufficient = allocatable - nodes.used(name) < amount
            if devices is not None and name in devices.inventory.extended:
                insufficient &= allocatable > 0  # DynamicResources checks the nodes that lack this resource
            if np.count_nonzero(insufficient):
                blocks.append(Block(insufficient, f"Insufficient {name}", allocatable >= amount))
        return blocks

    def is_ignored(self, name: str) -> bool:
        group, slash, _ = name.partition("/")
        return bool(slash) and (name in self._ignored or group in self._ignored_groups)

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        if reason != TOO_MANY_PODS:
            return [_explain_shortage(reason.removeprefix("Insufficient "), shape, nodes)]
        owner = format_names(f"node/{name}" for name in nodes.names())
        return [Reason("each node runs as many pods as it may", "status.allocatable.pods", owner, "Add a node.")]


class FitStrategy(Enum):
    LEAST = LEAST_ALLOCATED
    MOST = MOST_ALLOCATED
    RATIO = RATIO


@dataclass(frozen=True, slots=True)
class FitScoring:
    """How utilization becomes a score. ``points`` are (utilization percent, score 0..10) for the ratio strategy."""

    strategy: FitStrategy = FitStrategy.LEAST
    resources: tuple[tuple[str, int], ...] = (("cpu", 1), ("memory", 1))
    points: tuple[tuple[int, int], ...] = ((0, 0), (100, CUSTOM_MAX_SCORE))


class FitScore(Score):
    name = "NodeResourcesFit"
    scope = Scope.NODE

    def __init__(self, scoring: FitScoring | None = None) -> None:
        self.scoring = scoring or FitScoring()

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        total = np.zeros(len(nodes), np.int64)
        weights: Ints | int = 0
        ratio = self.scoring.strategy is FitStrategy.RATIO
        for name, weight in self.scoring.resources:
            requested, capacity = requested_and_capacity(name, shape, nodes)
            if not ratio and np.count_nonzero(capacity) == len(capacity):  # The resource counts on every node.
                total += self._score_utilization(requested, capacity) * weight
                weights += weight
                continue
            counts = capacity > 0
            points = self._score_utilization(requested, np.maximum(capacity, 1))
            if ratio:
                counts &= points > 0
            counted_weight = counts * weight
            total += points * counted_weight
            weights += counted_weight
        divisor = np.maximum(weights, 1)
        scores: Ints = np.floor(total / divisor + 0.5).astype(np.int64) if ratio else total // divisor
        return scores

    def _score_utilization(self, requested: Ints, capacity: Ints) -> Ints:
        match self.scoring.strategy:
            case FitStrategy.LEAST:
                unused: Ints = capacity - np.minimum(requested, capacity)
                return unused * MAX_SCORE // capacity
            case FitStrategy.MOST:
                return np.minimum(requested, capacity) * MAX_SCORE // capacity
            case FitStrategy.RATIO:
                return self._interpolate_score(np.where(requested > capacity, 100, requested * 100 // capacity))

    def _interpolate_score(self, utilization: Ints) -> Ints:
        """Interpolates linearly between the points. Integer division truncates towards zero, as in Go."""
        points = [(percent, score * (MAX_SCORE // CUSTOM_MAX_SCORE)) for percent, score in self.scoring.points]
        result = np.full(len(utilization), points[-1][1], np.int64)
        for (start, low), (end, high) in reversed(list(pairwise(points))):
            rise = (high - low) * (utilization - start)
            interpolated = low + np.sign(rise) * (np.abs(rise) // (end - start))
            result = np.where(utilization <= end, interpolated, result)
        return np.where(utilization <= points[0][0], points[0][1], result)


def requested_and_capacity(name: str, shape: Shape, nodes: Nodes) -> tuple[Ints, Ints]:
    """(requested with this pod, capacity) of a resource for scoring. Capacity is 0 where the resource does not
    count."""
    capacity = nodes.allocatable(name)
    if name == "cpu":
        return nodes.cut(nodes.snapshot.scored_cpu) + (nodes.extra + 1) * shape.scored[0], capacity
    if name == "memory":
        return nodes.cut(nodes.snapshot.scored_memory) + (nodes.extra + 1) * shape.scored[1], capacity
    amount = shape.requests.get(name, 0)
    if not amount and name != "ephemeral-storage":
        return capacity, np.zeros_like(capacity)
    return nodes.used(name) + amount, capacity


def _explain_shortage(resource: str, shape: Shape, nodes: Nodes) -> Reason:
    names, allocatable, field = list(nodes.names()), nodes.allocatable(resource), "resources.requests"
    is_subset = len(nodes) < nodes.snapshot.node_count
    if not allocatable.any():
        text = f"it asks for {resource}, which {'none of them' if is_subset else 'no node'} has"
        return Reason(text, field, remedy="Install the device plugin that offers it, or remove the request.")
    request = f"it asks for {format_amount(resource, shape.requests[resource])} {resource} ({field})"
    if overhead := (shape.spec.get("overhead") or {}).get(resource):
        request += f", including {overhead} for its RuntimeClass (spec.overhead)"
    if shape.requests[resource] > allocatable.max():
        largest = f"the largest {'of them' if is_subset else 'node'}, {names[int(allocatable.argmax())]}"
        text = f"{request}, and {largest}, has {format_amount(resource, int(allocatable.max()))}"
        return Reason(text, field, remedy="Lower the request, or add a larger node.")
    free = np.where(allocatable >= shape.requests[resource], np.maximum(allocatable - nodes.used(resource), 0), -1)
    pods = nodes.snapshot.on_node[nodes.indexes()[int(free.argmax())]].values()
    users = format_names(f"pod/{pod.name}" for pod in pods if pod.shape.requests.get(resource))
    room = f"{names[int(free.argmax())]}, has {format_amount(resource, int(free.max()))} left beside {users}"
    text = f"{request}, and the node with the most room, {room}"
    return Reason(text, field, remedy="Lower requests, scale something down, or add a node.")
