"""Taint eviction: deletes pods from nodes with NoExecute taints once their toleration has run out."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import ClassVar

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import NODES, PODS
from orchestrator.client.requests import delete
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after, retry
from orchestrator.controllers.framework.pods import BY_NODE, get_pod_info, index_by_node
from orchestrator.controllers.nodes.disruption_target import build_disruption_patch
from orchestrator.controllers.nodes.taints import compute_toleration_seconds, list_no_execute_taints

REASON = "DeletionByTaintManager"
MESSAGE = "Taint manager: deleting due to NoExecute taint"


def compute_eviction_time(
    view: View, node: View, now: float, correct_timestamp: Callable[[float], float] = float
) -> float | None:
    """When the pod must be deleted; None if it may stay. Toleration counts from the newest taint."""
    no_execute_taints = node.memoize(list_no_execute_taints)
    if not no_execute_taints or view.deleting or get_pod_info(view).finished:
        return None
    seconds = compute_toleration_seconds(view.spec.get("tolerations") or (), no_execute_taints)
    if seconds is None:
        return None
    since = max((correct_timestamp(parse_time(added)) for _, _, added in no_execute_taints if added), default=now)
    return since + seconds if seconds else now


class TaintEvictionController(Controller, kind=PODS):
    """Deletes pods that no longer tolerate their node's taints."""

    workers: ClassVar[int] = 64

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(PODS, self._keys_for_pod, {BY_NODE: index_by_node}),
            WatchedKind(NODES, self._keys_for_node),
        ]

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        if new is None or new.deleting or (old is not None and old.encoded.rest == new.encoded.rest):
            return ()
        name = get_pod_info(new).node
        if not name or (old is not None and get_pod_info(old).node == name):
            return ()
        node = self.cache(NODES).get("", name)
        return (new.key,) if node is not None and node.memoize(list_no_execute_taints) else ()

    def _keys_for_node(self, old: View | None, new: View | None) -> Iterable[str]:
        before = old.memoize(list_no_execute_taints) if old is not None else ()
        if new is None or new.memoize(list_no_execute_taints) == before:
            return ()
        return [view.key for view in self.cache(PODS).by_index(BY_NODE, new.name)]

    async def reconcile(self, key: str) -> Outcome:
        view = self.cache(PODS).get_key(key)
        node = self.cache(NODES).get("", get_pod_info(view).node) if view is not None else None
        if view is None or node is None:
            return DONE
        evict_at = compute_eviction_time(view, node, self.now(), self.correct_timestamp)
        if evict_at is None:
            return DONE
        if evict_at > self.now():
            return requeue_after(evict_at - self.now())
        self.event(PODS, view, "TaintManagerEviction", f"Marking for deletion Pod {key}")
        await self.client.batch([build_disruption_patch(view, REASON, MESSAGE, self.now())])
        (response,) = await self.client.batch([delete(PODS, view.name, view.namespace, uid=view.uid)])
        return retry(f"delete answered {response.code}") if response.code >= 400 and response.code != 404 else DONE
