"""What a scheduler plugin needs, and ``read``, which reads a KubeSchedulerConfiguration."""

from orchestrator.scheduler.configuration import API_VERSION, KIND, read
from orchestrator.scheduler.framework import MAX_SCORE, Block, Filter, Nodes, Scope, Score
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Snapshot

__all__ = [
    "API_VERSION",
    "KIND",
    "MAX_SCORE",
    "Block",
    "Filter",
    "Ints",
    "Nodes",
    "Scope",
    "Score",
    "Shape",
    "Snapshot",
    "read",
]
