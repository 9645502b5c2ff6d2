"""Chooses the pods that a scale-down deletes, in the order of kube-controller-manager's ActivePodsWithRanks. Pure."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator
from heapq import merge
from itertools import islice

from orchestrator.client.cache import Selector
from orchestrator.client.view import View
from orchestrator.controllers.framework.dependents import Dependents
from orchestrator.controllers.framework.pods import (
    PENDING,
    UNKNOWN,
    PodInfo,
    get_creation_time,
    get_deletion_cost,
    get_pod_info,
    is_pod_active,
)
from orchestrator.controllers.framework.sorted_sets import SortedGroups

PodOrder = tuple[tuple[int, ...], tuple[int, ...], str]
"""The criteria before the node's rank, those after the rank, and the pod's key as the tie-breaker."""
DeletionOrder = tuple[tuple[int, ...], int, tuple[int, ...], str]
_NODES = "nodes"
_PHASE_RANKS = {PENDING: 0, UNKNOWN: 1}
_INIT_STATUSES_KEY = b"initContainerStatuses"
"""Only an encoded status that contains this name needs to be decoded."""


class VictimQueue(Dependents):
    """The pods of a ReplicaSet in the order of deletion. The members include the pods of its sibling ReplicaSets.

    With ``ranks_nodes``, nodes with many members lose pods first. That rank changes for all pods of a node at once, so
    the pods are sorted within each node, and the nodes are sorted by their first pod.
    """

    def __init__(self, owner_uid: str, selector: Selector, ranks_nodes: bool) -> None:
        super().__init__()
        self._owner_uid = owner_uid
        self._owner_selector = selector
        self._ranks_nodes = ranks_nodes
        self._active_counts: Counter[str] = Counter()
        self._pods_by_node: SortedGroups[PodOrder] = SortedGroups()
        self._first_pods: SortedGroups[tuple[DeletionOrder, str]] = SortedGroups()
        self._changed_nodes: set[str] = set()

    def choose_pods(self, count: int) -> list[View]:
        for node in self._changed_nodes:
            if node in self._pods_by_node:
                self._first_pods.put(node, (next(self._iter_node(node)), node), (_NODES,))
            else:
                self._first_pods.discard(node)
            if not self._active_counts[node]:
                del self._active_counts[node]
        self._changed_nodes.clear()
        orders = merge(*[self._iter_node(node) for _, node in self._first_pods[_NODES][:count]])
        return [self.members[order[-1]] for order in islice(orders, count)]

    def _iter_node(self, node: str) -> Iterator[DeletionOrder]:
        rank = -self._active_counts[node] if self._ranks_nodes else 0
        return ((before, rank, after, key) for before, after, key in self._pods_by_node[node])

    def _index_object(self, key: str, old: View | None, new: View | None) -> None:
        for pod, difference in ((old, -1), (new, 1)):
            if pod is not None and is_pod_active(pod):
                node = get_pod_info(pod).node
                self._active_counts[node] += difference
                self._changed_nodes.add(node)
        if new is not None and self._is_owned(new) and is_pod_active(new) and self._owner_selector.matches(new.labels):
            self._pods_by_node.put(key, _compute_pod_order(new, self.now), (get_pod_info(new).node,))
        else:
            self._pods_by_node.discard(key)

    def _is_owned(self, pod: View) -> bool:
        return pod.owner is not None and pod.owner.uid == self._owner_uid

    def _find_expiry(self, view: View) -> float | None:
        """When the pod enters its next age bucket."""
        timestamps = (get_pod_info(view).ready_since, get_creation_time(view)) if self._is_owned(view) else ()
        return min((time + (2 << _age_bucket(time, self.now)) for time in timestamps if time > 0), default=None)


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


def _compute_pod_order(view: View, now: float) -> PodOrder:
    pod_info = get_pod_info(view)
    ready_age = _age_bucket(pod_info.ready_since, now) if pod_info.ready else 0
    return (
        (*_rank_state(pod_info), get_deletion_cost(view)),
        (ready_age, *_rank_restarts(view), _age_bucket(get_creation_time(view), now)),
        view.key,
    )


def _name_sort_key(view: View) -> str:
    """The tie-breaker. kube-controller-manager uses the uid; the name is equally random, and stays the same in a forked
    cluster."""
    return view.meta.name


def _age_bucket(timestamp: float, now: float) -> int:
    """The logarithm of the age (KEP-2185): pods of similar age rank equally, so the choice is almost random."""
    age = now - timestamp
    return math.floor(math.log2(age)) if timestamp > 0 and age >= 1 else 0
