"""Chooses the pods that a scale-down deletes, in the order of kube-controller-manager's ActivePodsWithRanks. Pure."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, partial

from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import (
    PENDING,
    UNKNOWN,
    PodInfo,
    get_creation_time,
    get_deletion_cost,
    get_pod_info,
)

DeletionOrder = tuple[int, ...]
_PHASE_RANKS = {PENDING: 0, UNKNOWN: 1}
_INIT_STATUSES_KEY = b"initContainerStatuses"
"""Only an encoded status that contains this name needs to be decoded."""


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


def sort_by_progress(pods: Iterable[View]) -> list[View]:
    """The pods of a Job, beginning with the pod whose deletion loses the least work. Costs and nodes do not count."""

    def build_sort_key(view: View) -> tuple[float, ...]:
        pod_info = get_pod_info(view)
        ready_since = (pod_info.ready_since or math.inf) if pod_info.ready else 0.0
        return (*_rank_state(pod_info), -ready_since, *_rank_restarts(view), -get_creation_time(view))

    return sorted(sorted(pods, key=_name_sort_key), key=build_sort_key)


def _rank_state(pod_info: PodInfo) -> tuple[int, int, int]:
    return 1 if pod_info.node else 0, _PHASE_RANKS.get(pod_info.phase, 2), 1 if pod_info.ready else 0


def _rank_restarts(view: View) -> tuple[int, int]:
    """The restarts of regular containers count first, then those of sidecars."""
    sidecar_restarts = 0
    if _INIT_STATUSES_KEY in view.encoded.status:
        init_containers = view.spec.get("initContainers") or ()
        sidecars = {container["name"] for container in init_containers if container.get("restartPolicy") == "Always"}
        statuses = [status for status in view.status.get("initContainerStatuses") or () if status["name"] in sidecars]
        sidecar_restarts = max((status.get("restartCount", 0) for status in statuses), default=0)
    return -get_pod_info(view).restarts, -sidecar_restarts


def _deletion_sort_key(view: View, ranks: Mapping[str, int], age: Callable[[float], int]) -> DeletionOrder:
    pod_info = get_pod_info(view)
    return (
        *_rank_state(pod_info),
        get_deletion_cost(view),
        -ranks[pod_info.node],
        age(pod_info.ready_since) if pod_info.ready else 0,
        *_rank_restarts(view),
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
