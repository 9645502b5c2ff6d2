"""Pod garbage collection: deletes pods that no kubelet can end, and the oldest finished pods above a limit.

No kubelet can end the pods of removed or out-of-service nodes, and deleted pods that were never bound to a node.
"""

from collections.abc import Iterable, Sequence
from typing import Any, ClassVar

import msgspec

from actors import Tell, Timer
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import Cache
from orchestrator.client.kinds import NODES, PODS
from orchestrator.client.messages import Enqueue
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import delete, patch
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, retry
from orchestrator.controllers.framework.pods import BY_NODE, FAILED, get_creation_time, get_pod_info, index_by_node
from orchestrator.controllers.nodes.disruption_target import build_disruption_patch
from orchestrator.controllers.nodes.health import get_ready_status
from orchestrator.controllers.nodes.taints import OUT_OF_SERVICE, get_taints

PERIOD_SECONDS = 20.0
QUARANTINE_SECONDS = 40.0
"""How long a node must be missing before its pods are deleted."""
MAX_FINISHED_PODS = 12_500
"""Number of finished pods that are kept (kube-controller-manager's terminated-pod-gc-threshold)."""
FINISHED = "finished"
REASON = "DeletionByPodGC"


class SweepPods(Tell, wire_name="orchestrator.controllers.nodes.pod_gc.Sweep"):
    """Look for pods of removed nodes and for surplus finished pods."""


class DeletionReason(msgspec.Struct, frozen=True):
    """Why a pod is deleted; with a ``message``, the pod's status gets the condition DisruptionTarget first."""

    message: str = ""


def index_finished_pods(view: View) -> Iterable[str]:
    """Index: finished pods."""
    return (FINISHED,) if get_pod_info(view).finished else ()


def is_out_of_service(node: View) -> bool:
    """Whether an administrator has declared an unready node shut down. The taint means nothing on a ready node."""
    return any(taint["key"] == OUT_OF_SERVICE for taint in get_taints(node)) and get_ready_status(node) != "True"


def find_deletion_reason(view: View, node: View | None, *, node_lost: bool) -> DeletionReason | None:
    """Pure: why this pod must be deleted; None if it may stay."""
    pod_info = get_pod_info(view)
    if not pod_info.node:
        return DeletionReason() if view.deleting else None
    if node is None:
        return DeletionReason("PodGC: node no longer exists") if node_lost else None
    return DeletionReason() if view.deleting and is_out_of_service(node) else None


def select_surplus_pods(pods: Sequence[View], limit: int = MAX_FINISHED_PODS) -> list[View]:
    """The finished pods above the limit: evicted pods first, then the oldest."""
    excess = len(pods) - limit
    return sorted(pods, key=_rank_finished_pod)[:excess] if excess > 0 else []


def _rank_finished_pod(view: View) -> tuple[bool, float, str]:
    return view.status.get("reason") != "Evicted", get_creation_time(view), view.name


class PodGarbageCollector(Controller, kind=PODS):
    """Marks pods as failed and deletes them with a grace period of 0, which no kubelet has to confirm."""

    workers: ClassVar[int] = 64

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._node_missing_since: dict[str, float] = {}
        """By name of a node that pods refer to: since when the node has been missing."""
        self._surplus_keys: set[str] = set()
        self._sweep_timer: Timer | None = None
        """Stops after a sweep that finds nothing, and starts again with the next pod that may need a sweep."""

    async def start(self) -> None:
        await super().start()
        self._sweep_timer = self.context.send_every(PERIOD_SECONDS, SweepPods())

    async def receive(self, message: Enqueue | SweepPods) -> Any:
        if isinstance(message, SweepPods):
            is_synced = all(cache.synced for cache in self.caches.values())
            if is_synced and not self._enqueue_collectable_pods() and self._sweep_timer is not None:
                self._sweep_timer.cancel()
                self._sweep_timer = None
            return None
        return await super().receive(message)

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(PODS, self._keys_for_pod, {BY_NODE: index_by_node, FINISHED: index_finished_pods}),
            WatchedKind(NODES, self._keys_for_node),
        ]

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        if new is None:
            return ()
        pod = get_pod_info(new)
        has_no_kubelet = pod.node not in self.cache(NODES) if pod.node else new.deleting
        may_be_surplus = pod.finished and len(self.cache(PODS)) > MAX_FINISHED_PODS
        return (new.key,) if has_no_kubelet or may_be_surplus else ()

    def _keys_for_node(self, old: View | None, new: View | None) -> Iterable[str]:
        node = new or old
        if node is None or (new is not None and not is_out_of_service(new)):
            return ()
        return [view.key for view in self.cache(PODS).by_index(BY_NODE, node.name)]

    def _enqueue_collectable_pods(self) -> bool:
        """Returns whether another sweep is needed."""
        now = self.context.clock.monotonic()
        pods: Cache = self.cache(PODS)
        missing = [name for name in pods.values(BY_NODE) if name not in self.cache(NODES)]
        self._node_missing_since = {name: self._node_missing_since.get(name, now) for name in missing}
        for name, since in self._node_missing_since.items():
            if now - since >= QUARANTINE_SECONDS:
                for view in pods.by_index(BY_NODE, name):
                    self.queue.add(view.key)
        out_of_service = [node for node in self.cache(NODES).list() if is_out_of_service(node)]
        for node in out_of_service:  # its pods may have been deleted after the taint was added
            for view in pods.by_index(BY_NODE, node.name):
                self.queue.add(view.key)
        for view in select_surplus_pods(pods.by_index(FINISHED, FINISHED)):
            self._surplus_keys.add(view.key)
            self.queue.add(view.key)
        return bool(missing or out_of_service or self._surplus_keys)

    async def reconcile(self, key: str) -> Outcome:
        if self._sweep_timer is None:
            self._sweep_timer = self.context.send_every(PERIOD_SECONDS, SweepPods())
        view = self.cache(PODS).get_key(key)
        is_surplus = key in self._surplus_keys
        self._surplus_keys.discard(key)
        if view is None:
            return DONE
        name = get_pod_info(view).node
        now = self.context.clock.monotonic()
        lost = now - self._node_missing_since.get(name, now) >= QUARANTINE_SECONDS
        reason = (
            DeletionReason()
            if is_surplus
            else find_deletion_reason(view, self.cache(NODES).get("", name), node_lost=lost)
        )
        if reason is None:
            return DONE
        if reason.message and await self._node_exists(name):
            return DONE
        if not get_pod_info(view).finished:
            # A finalizer may keep the pod, and its owner may wait for a terminal phase.
            (response,) = await self.client.batch([_build_failed_patch(view, reason, self.now())])
            if response.code >= 400 and response.code != 404:
                return retry(f"patch answered {response.code}")
        (response,) = await self.client.batch([_build_force_delete(view)])
        return retry(f"delete answered {response.code}") if response.code >= 400 and response.code != 404 else DONE

    async def _node_exists(self, name: str) -> bool:
        """Ask the server, because a stale cache must not cost a node its pods."""
        try:
            await self.client.get(NODES, name)
        except StatusError as error:
            if error.code != 404:
                raise
            return False
        return True


def _build_failed_patch(view: View, reason: DeletionReason, now: float) -> Request:
    if reason.message:
        return build_disruption_patch(view, REASON, reason.message, now, phase=FAILED)
    change = {"metadata": {"uid": view.uid}, "status": {"phase": FAILED, "observedGeneration": view.generation}}
    return patch(PODS, view.name, view.namespace, change, subresource="status", want=ResponseDetail.REVISION)


def _build_force_delete(view: View) -> Request:
    return delete(PODS, view.name, view.namespace, uid=view.uid, grace_seconds=0, want=ResponseDetail.REVISION)
