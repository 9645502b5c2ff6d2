"""The plugin interface: a filter says which nodes cannot take a pod and why, a score rates the others.

A plugin evaluates many nodes at once, with numpy arrays in the order of the given ``Nodes``. To add one, declare an
entry point in the group ``podium.scheduler.plugins`` whose object is a ``Filter`` or ``Score`` class::

    class Quiet(Score):
        name, weight, scope = "Quiet", 2, Scope.STATIC

        def score(self, shape, nodes):
            return np.array([100 if "quiet" in labels else 0 for labels in nodes.labels()])
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import ClassVar, NamedTuple, Protocol

import numpy as np
from numpy.typing import NDArray

from orchestrator.api.reason import Reason
from orchestrator.scheduler.constraints.terms import SYSTEM_SPREADING, DefaultSpreading, Labels
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import PODS, Ints, Mask, Snapshot

MAX_SCORE = 100
"""The highest score that one plugin gives, before its weight is applied."""


class Scope(Enum):
    """What a plugin's result for a node depends on. The plugin is called again only when this may have changed."""

    STATIC = "static"
    """The Node object alone."""
    NODE = "node"
    """The node and the pods on it."""
    CLUSTER = "cluster"
    """Anything. The plugin is called again after each placed pod."""


class Normalize(Enum):
    """How raw scores are scaled to 0..100 over the feasible nodes."""

    NONE = "none"
    HIGHEST_IS_BEST = "highest"
    LOWEST_IS_BEST = "lowest"


class Block(NamedTuple):
    """Nodes that cannot take the pod, and why. ``resolvable``: they could if other pods were removed."""

    nodes: Mask
    reason: str
    resolvable: bool | Mask = True


class Nodes:
    """Some columns of the snapshot (None: all), as they would be with ``extra`` more pods of the shape on each."""

    def __init__(self, snapshot: Snapshot, shape: Shape, columns: Ints | None = None, extra: int | Ints = 0) -> None:
        self.snapshot = snapshot
        self.shape = shape
        self.columns = columns
        self.extra = extra

    def __len__(self) -> int:
        return self.snapshot.size if self.columns is None else len(self.columns)

    def cut[T: np.generic](self, array: NDArray[T]) -> NDArray[T]:
        """Selects the elements for these nodes from an array over all columns."""
        return array[: self.snapshot.size] if self.columns is None else array[self.columns]

    def allocatable(self, resource: str) -> Ints:
        amounts = self.snapshot.allocatable(resource)
        return amounts if self.columns is None else amounts[self.columns]

    def used(self, resource: str) -> Ints:
        """The requests of the pods on each node, without the pod that is being scheduled."""
        if self.columns is None and isinstance(self.extra, int) and not self.extra:
            return self.snapshot.used(resource).copy()
        requested = 1 if resource == PODS else self.shape.requests.get(resource, 0)
        used: Ints = self.cut(self.snapshot.used(resource)) + self.extra * requested
        return used

    def scored(self) -> tuple[Ints, Ints]:
        """(cpu, memory) requested on each node for scoring: containers without a request count with a default."""
        cpu, memory = self.shape.scored
        of_cpu: Ints = self.cut(self.snapshot.scored_cpu) + self.extra * cpu
        of_memory: Ints = self.cut(self.snapshot.scored_memory) + self.extra * memory
        return of_cpu, of_memory

    def indexes(self) -> Sequence[int]:
        columns: Sequence[int] = range(self.snapshot.size) if self.columns is None else self.columns.tolist()
        return columns

    def names(self) -> Iterator[str]:
        return (self.snapshot.names[column] for column in self.indexes())

    def labels(self) -> Iterator[Labels]:
        """The labels of each node; {} for a column without a node."""
        for column in self.indexes():
            info = self.snapshot.facts[column]
            yield info.labels if info is not None else {}

    def none(self) -> Mask:
        return np.zeros(len(self), np.bool_)

    def every(self) -> Mask:
        return np.ones(len(self), np.bool_)


class FilterSession(Protocol):
    """The state of a cluster-wide filter during a run of pods of one shape. ``placed`` is called for each placed
    pod."""

    def blocks(self) -> Sequence[Block]: ...
    def placed(self, column: int) -> None: ...


class ScoreSession(Protocol):
    """The state of a cluster-wide score during a run of pods of one shape. ``scores`` returns normalized scores."""

    def scores(self, feasible: Mask) -> Ints: ...
    def placed(self, column: int) -> None: ...


class Filter(ABC):
    name: ClassVar[str]
    scope: ClassVar[Scope] = Scope.CLUSTER

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        """Whether the filter must run. Return False if it currently accepts every node for pods of this shape."""
        return True

    def refuses(self, shape: Shape, snapshot: Snapshot) -> str:
        """Why no node can take the pod, whatever the nodes are like; "": the nodes must be checked."""
        return ""

    @abstractmethod
    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        """The nodes that cannot take the pod, by reason. A node may have several reasons."""

    def session(self, shape: Shape, snapshot: Snapshot) -> FilterSession | None:
        """For ``Scope.CLUSTER``: state that is kept during a run of pods. None: a run places only one pod."""
        return None

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        """The objects and fields because of which ``blocks`` rejected these nodes with ``reason``.

        Only ``podium why`` calls this method, so it may be slow.
        """
        return [Reason(f"{reason} (the scheduler plugin {self.name})")]


class Score(ABC):
    name: ClassVar[str]
    weight: ClassVar[int] = 1
    scope: ClassVar[Scope] = Scope.CLUSTER
    normalize: ClassVar[Normalize] = Normalize.NONE

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return True

    @abstractmethod
    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        """Raw scores. They are 0 to 100, unless ``normalize`` scales them."""

    def session(self, shape: Shape, snapshot: Snapshot) -> ScoreSession | None:
        return None


def normalized(raw: Ints, feasible: Mask, how: Normalize) -> Ints:
    """Scales the raw scores of the feasible nodes to 0..100."""
    if how is Normalize.NONE:
        return raw
    highest = int(raw[feasible].max(initial=0))
    if highest == 0:
        return np.full_like(raw, MAX_SCORE) if how is Normalize.LOWEST_IS_BEST else raw
    scaled = raw * MAX_SCORE // highest
    return MAX_SCORE - scaled if how is Normalize.LOWEST_IS_BEST else scaled


@dataclass(frozen=True, slots=True)
class Weighted:
    plugin: Score
    weight: int


@dataclass(frozen=True, slots=True)
class Candidates:
    """How many candidate nodes preemption evaluates: a percentage of all nodes, but at least ``least``."""

    percent: int = 10
    least: int = 100


@dataclass(frozen=True, slots=True)
class Profile:
    """The plugins of one ``schedulerName``, in the order in which they are called."""

    scheduler: str
    filters: tuple[Filter, ...]
    scores: tuple[Weighted, ...]
    spreading: DefaultSpreading = SYSTEM_SPREADING
    preemption: Candidates | None = field(default=Candidates())
    """How many candidate nodes preemption evaluates; None if pods of this profile never preempt others."""
    gates: bool = True
    """Whether scheduling gates hold pods back."""
    volume_seconds: float = 600.0
    """The time limit for binding a pod's volumes."""
    device_seconds: float | None = None
    """The time limit for the binding conditions of a pod's devices. None: the profile allocates no devices."""
    device_search_seconds: float = 10.0
    """The ``filterTimeout`` of the search for devices on one node. 0 asks for the highest limit."""
