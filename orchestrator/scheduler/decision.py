"""The result of scheduling a pod: a node, or the reasons why none fits, with kube-scheduler's messages."""

from collections.abc import Iterable
from dataclasses import dataclass, field

import numpy as np

from orchestrator.scheduler.framework import Block
from orchestrator.scheduler.snapshot import Mask

NO_NODES = "no nodes available to schedule pods"


@dataclass(slots=True)
class Diagnosis:
    """Why no node can take the pod: the number of nodes for each reason, and the plugins that gave them."""

    nodes: int
    reasons: dict[str, int] = field(default_factory=dict)
    plugins: set[str] = field(default_factory=set)
    """Filters that rejected some node. Only events that one of them waits for can help the pod."""
    resolvable: Mask | None = None
    """Nodes where preemption could make room."""
    prefilter: str = ""
    """A reason that holds for all nodes, found before any node was checked (upstream's PreFilter)."""

    def message(self) -> str:
        if not self.nodes:
            return NO_NODES
        prefix = f"0/{self.nodes} nodes are available:"
        if self.prefilter:
            return f"{prefix} {self.prefilter}."
        return f"{prefix} {format_reason_counts(self.reasons.items())}."


def format_reason_counts(reasons: Iterable[tuple[str, int]]) -> str:
    """Format reasons with their node counts: ``1 Insufficient cpu, 2 node(s) were unschedulable``.

    The entries are sorted as strings, as upstream does.
    """
    return ", ".join(sorted(f"{count} {reason}" for reason, count in reasons))


class FilterResults:
    """Collects the results of filters in order. A node counts only for the first filter that rejects it."""

    def __init__(self, present: Mask) -> None:
        self.feasible: Mask = present.copy()
        self.diagnosis = Diagnosis(int(np.count_nonzero(present)), resolvable=present.copy())

    def reject_all(self, plugin: str, reason: str) -> None:
        """Rejects all nodes. Preemption would not help."""
        self.diagnosis.plugins.add(plugin)
        self.diagnosis.prefilter = reason
        self.diagnosis.resolvable = np.zeros_like(self.feasible)
        self.feasible = np.zeros_like(self.feasible)

    def add_blocks(self, plugin: str, blocks: Iterable[Block]) -> None:
        still_feasible = self.feasible.copy()
        for block in blocks:
            rejected = block.nodes & self.feasible
            count = int(np.count_nonzero(rejected))
            if not count:
                continue
            reasons = self.diagnosis.reasons
            reasons[block.reason] = reasons.get(block.reason, 0) + count
            self.diagnosis.plugins.add(plugin)
            assert self.diagnosis.resolvable is not None
            if block.resolvable is not True:
                self.diagnosis.resolvable &= ~rejected | block.resolvable
            still_feasible &= ~rejected
        self.feasible = still_feasible
