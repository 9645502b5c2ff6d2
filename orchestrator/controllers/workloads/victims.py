"""Chooses the pods that a scale-down deletes, in the order of kube-controller-manager's ActivePodsWithRanks. Pure."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, partial

from orchestrator.client.view import View
from orchestrator.controllers.machinery.pods import PENDING, UNKNOWN, created_at, deletion_cost, pod

Order = tuple[int, ...]
_PHASES = {PENDING: 0, UNKNOWN: 1}


def victims(candidates: Sequence[View], related: Iterable[View], count: int, now: float) -> list[View]:
    """The ``count`` pods to delete. ``related``: pods of the whole workload; nodes with many lose pods first."""
    if count >= len(candidates):
        return list(candidates)
    ranks = Counter([pod(view).node for view in related])
    age = cache(partial(_age_bucket, now=now))
    alike: dict[Order, list[View]] = {}  # most pods differ only in their names, so sorting groups is faster
    for view in candidates:
        alike.setdefault(_order(view, ranks, age), []).append(view)
    chosen: list[View] = []
    for order in sorted(alike):
        if len(chosen) < count:
            chosen += sorted(alike[order], key=_name)
    return chosen[:count]


def _order(view: View, ranks: Mapping[str, int], age: Callable[[float], int]) -> Order:
    facts = pod(view)
    node = facts.node
    return (
        1 if node else 0,
        _PHASES.get(facts.phase, 2),
        1 if facts.ready else 0,
        deletion_cost(view),
        -ranks[node],
        age(facts.ready_since) if facts.ready else 0,
        -facts.restarts,
        age(created_at(view)),
    )


def _name(view: View) -> str:
    """The tie-breaker. kube-controller-manager uses the uid; the name is equally random, and stays the same in a forked
    cluster."""
    return view.meta.name


def _age_bucket(moment: float, now: float) -> int:
    """The logarithm of the age (KEP-2185): pods of similar age rank equally, so the choice is almost random."""
    age = now - moment
    return math.floor(math.log2(age)) if moment > 0 and age >= 1 else 0
