"""Chooses the pods that a scale-down deletes, in the order of kube-controller-manager's ActivePodsWithRanks. Pure."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, partial

from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import PENDING, UNKNOWN, get_creation_time, get_deletion_cost, get_pod_info

DeletionOrder = tuple[int, ...]
_PHASE_RANKS = {PENDING: 0, UNKNOWN: 1}


def choose_pods_to_delete(candidates: Sequence[View], related: Iterable[View], count: int, now: float) -> list[View]:
    """The ``count`` pods to delete. ``related``: pods of the whole workload; nodes with many lose pods first."""
    if count >= len(candidates):
        return list(candidates)
    ranks = Counter([get_pod_info(view).node for view in related])
    age = cache(partial(_age_bucket, now=now))
    groups: dict[DeletionOrder, list[View]] = {}  # most pods differ only in their names, so sorting groups is faster
    for view in candidates:
        groups.setdefault(_deletion_sort_key(view, ranks, age), []).append(view)
    chosen: list[View] = []
    for order in sorted(groups):
        if len(chosen) < count:
            chosen += sorted(groups[order], key=_name_sort_key)
    return chosen[:count]


def _deletion_sort_key(view: View, ranks: Mapping[str, int], age: Callable[[float], int]) -> DeletionOrder:
    pod_info = get_pod_info(view)
    node = pod_info.node
    return (
        1 if node else 0,
        _PHASE_RANKS.get(pod_info.phase, 2),
        1 if pod_info.ready else 0,
        get_deletion_cost(view),
        -ranks[node],
        age(pod_info.ready_since) if pod_info.ready else 0,
        -pod_info.restarts,
        age(get_creation_time(view)),
    )


def _name_sort_key(view: View) -> str:
    """The tie-breaker. kube-controller-manager uses the uid; the name is equally random, and stays the same in a forked
    cluster."""
    return view.meta.name


def _age_bucket(timestamp: float, now: float) -> int:
    """The logarithm of the age (KEP-2185): pods of similar age rank equally, so the choice is almost random."""
    age = now - timestamp
    return math.floor(math.log2(age)) if timestamp > 0 and age >= 1 else 0
