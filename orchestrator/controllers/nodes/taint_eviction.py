"""Taint eviction: deletes pods from nodes with NoExecute taints once their toleration has run out.

As in Kubernetes, ``tolerationSeconds`` counts from the moment when this controller sees the pod on the tainted node.
Most taints have no ``timeAdded``, and a pod can be younger than the taint.
"""

from collections.abc import Iterable
from typing import Any, ClassVar

from orchestrator.client.kinds import NODES, PODS
from orchestrator.client.recorder import NORMAL, InvolvedObject
from orchestrator.client.requests import delete
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after
from orchestrator.controllers.framework.pods import BY_NODE, get_pod_info, index_by_node
from orchestrator.controllers.nodes.disruption_target import build_disruption_patch
from orchestrator.controllers.nodes.taints import compute_toleration_seconds, list_no_execute_taints

REASON = "DeletionByTaintManager"
MESSAGE = "Taint manager: deleting due to NoExecute taint"


class TaintEvictionController(Controller, kind=PODS):
    """Deletes pods that no longer tolerate their node's taints."""

    workers: ClassVar[int] = 64

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._deadlines: dict[str, tuple[str, float]] = {}
        """By the key of a pod that awaits eviction: the pod's uid, and the monotonic time of the eviction."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(PODS, self._keys_for_pod, {BY_NODE: index_by_node}),
            WatchedKind(NODES, self._keys_for_node),
        ]

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        if new is None:
            return (old.key,) if old is not None and old.key in self._deadlines else ()
        if new.deleting or (old is not None and old.encoded.rest == new.encoded.rest and old.uid == new.uid):
            return ()
        name = get_pod_info(new).node
        if not name:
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
        if view is None or view.deleting:
            self.queue.cancel_delay(key)
            uid, deadline = self._deadlines.pop(key, ("", 0.0))
            if deadline > self.context.clock.monotonic():
                namespace, _, name = key.partition("/")
                about = InvolvedObject(PODS.api_version, PODS.kind, namespace, name, uid)
                self.recorder.event(about, NORMAL, "TaintManagerEviction", f"Cancelling deletion of Pod {key}")
            return DONE
        node = self.cache(NODES).get("", get_pod_info(view).node)
        taints = node.memoize(list_no_execute_taints) if node is not None else ()
        seconds = compute_toleration_seconds(view.spec.get("tolerations") or (), taints)
        if seconds is None:
            if self._deadlines.pop(key, None) is not None:
                self.event(PODS, view, "TaintManagerEviction", f"Cancelling deletion of Pod {key}")
            return DONE
        if seconds and (remaining := self._schedule_eviction(view, seconds)) > 0:
            return requeue_after(remaining)
        return await self._evict_pod(key, view)

    def _schedule_eviction(self, view: View, seconds: float) -> float:
        """Return the seconds until the pod's eviction. An eviction that is already scheduled keeps its time."""
        now = self.context.clock.monotonic()
        uid, deadline = self._deadlines.get(view.key, ("", 0.0))
        if uid != view.uid:
            deadline = now + seconds
            self._deadlines[view.key] = view.uid, deadline
        return deadline - now

    async def _evict_pod(self, key: str, view: View) -> Outcome:
        self.event(PODS, view, "TaintManagerEviction", f"Marking for deletion Pod {key}")
        # Without the condition, a Job would count the eviction as a failure of its pod.
        outcome = await self._write_or_retry(key, PODS, build_disruption_patch(view, REASON, MESSAGE, self.now()))
        if outcome.retry:
            return outcome
        return await self._write_or_retry(key, PODS, delete(PODS, view.name, view.namespace, uid=view.uid))
