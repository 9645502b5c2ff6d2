"""DaemonSet: one pod on every node that its node selector, affinity and tolerations allow.

Each pod has a node affinity for its node, and the scheduler binds it. A rolling update deletes old pods within
maxUnavailable, or creates new ones next to them within maxSurge. Failed pods are replaced with exponential back-off.
"""

from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Any, ClassVar

import msgspec

from actors.delays import compute_delay
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import SelectorError, from_label_selector
from orchestrator.client.kinds import CONTROLLERREVISIONS, DAEMONSETS, NODES, PODS
from orchestrator.client.protocol import Response
from orchestrator.client.requests import create, delete, update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.adoption import change_owners
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.dependents import DependentsTracker, TrackingKeys
from orchestrator.controllers.framework.keys import WatchedKind, own_keys, workload_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.ownership import (
    ORPHANS,
    build_controller_reference,
    index_orphans,
    plan_ownership,
)
from orchestrator.controllers.framework.pods import SUCCEEDED, get_pod_info
from orchestrator.controllers.framework.slow_start import create_pods
from orchestrator.controllers.workloads.daemonset_plan import (
    DaemonSetPlan,
    DaemonSetSnapshot,
    compute_daemonset_status,
    plan_daemon_pods,
)
from orchestrator.controllers.workloads.daemonset_pod import (
    build_daemon_pod,
    get_daemonset_selector,
    get_target_node,
    read_daemonset_info,
)
from orchestrator.controllers.workloads.revision_writer import sync_history, truncate_history

BURST_PODS = 250
"""The most creates, and the most deletes, in one batch; the next batch waits until the cache contains this one."""
BACKOFF_SECONDS = 1.0
MAX_BACKOFF_SECONDS = 900.0
MAX_BACKOFFS = 16_384
"""Maximum of remembered back-offs; the oldest is dropped first."""


class NodeBackoff(msgspec.Struct, frozen=True):
    delay: float
    until: float


class DaemonSetController(Controller, kind=DAEMONSETS):
    """Maintains one pod on each suitable node."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._snapshots: DependentsTracker[DaemonSetSnapshot] = DependentsTracker(PODS, self.caches)
        self._node_positions: dict[str, int] = {}
        """Numbers the nodes in the order in which they were first seen."""
        self._next_positions = count()
        self._backoffs: dict[tuple[tuple[str, int], str], NodeBackoff] = {}
        """The back-off of each DaemonSet on each node, by the DaemonSet's uid and generation and the node's name."""

    workers: ClassVar[int] = 8

    def watches(self) -> list[WatchedKind]:
        keys = workload_keys(DAEMONSETS, lambda: self.cache(DAEMONSETS), get_daemonset_selector)
        return [
            WatchedKind(DAEMONSETS, own_keys),
            WatchedKind(PODS, TrackingKeys(keys, self._snapshots), {ORPHANS: index_orphans}),
            WatchedKind(CONTROLLERREVISIONS, keys, {ORPHANS: index_orphans}),
            WatchedKind(NODES, self._keys_for_node),
        ]

    def _keys_for_node(self, old: View | None, new: View | None) -> Iterable[str]:
        """The affected DaemonSets, when a node is added or removed or its labels or spec change."""
        if old is not None and new is not None and old.encoded.rest == new.encoded.rest and old.labels == new.labels:
            return ()
        node = new or old
        assert node is not None
        if old is None:
            self._node_positions[node.name] = next(self._next_positions)
        elif new is None:
            self._node_positions.pop(node.name, None)
        return [key for key in self.cache(DAEMONSETS).keys() if self._record_node_change(key, node)]  # noqa: SIM118

    def _record_node_change(self, key: str, node: View) -> bool:
        """Mark the node for the DaemonSet's next reconcile. Returns False if the node cannot affect the DaemonSet."""
        snapshot = self._snapshots.find_summary(key)
        if snapshot is None:
            return True
        is_selected = (snapshot.daemon_info.spec.get("nodeSelector") or {}).items() <= node.labels.items()
        if not (is_selected or node.key in snapshot.nodes or node.key in snapshot.pods):
            return False
        snapshot.changed_nodes.add(node.key)
        return True

    def _find_node(self, name: str) -> tuple[int, View] | None:
        node = self.cache(NODES).get_key(name)
        return None if node is None else (self._node_positions.get(name, 0), node)

    def _list_selected_nodes(self, pod_spec: Object) -> Iterable[str]:
        nodes = self.cache(NODES)
        if labels := pod_spec.get("nodeSelector"):
            with suppress(SelectorError):  # An earlier release may have stored invalid labels.
                return [node.name for node in nodes.select(from_label_selector({"matchLabels": labels}))]
        return nodes.keys()

    async def reconcile(self, key: str) -> Outcome:
        owner = self.cache(DAEMONSETS).get_key(key)
        if owner is None or owner.deleting:
            self._snapshots.forget(key)
            self.queue.cancel_delay(key)
            return DONE
        daemon_info = owner.memoize(read_daemonset_info)
        snapshot = self._snapshots.refresh(key, (owner.uid,), self.now(), DaemonSetSnapshot, daemon_info)
        claimed = plan_ownership(self.cache(PODS), owner, daemon_info.selector, snapshot.mismatched.values())
        if claimed.adopt or claimed.release:
            return await change_owners(self, key, PODS, owner, claimed)
        synced = await sync_history(self, key, owner, daemon_info.selector)
        list_nodes = partial(self._list_selected_nodes, daemon_info.spec)
        snapshot.classify_nodes(synced.history.hash, list_nodes, self._find_node)
        planned = plan_daemon_pods(snapshot, partial(self._compute_backoff_remaining, owner))
        failure = await self._perform_plan(key, owner, planned, snapshot.hash)
        await truncate_history(self, key, owner, synced, snapshot.revisions)
        status = compute_daemonset_status(owner, snapshot, synced.collisions)
        if status != owner.status:
            failures = list_failed_writes(await self.write(key, DAEMONSETS, [update_status(DAEMONSETS, owner, status)]))
            if failures and failures[0][1] != "NotFound":
                return retry(failures[0][2])
        if failure:
            return retry(failure)
        return requeue_after(planned.requeue_seconds) if planned.requeue_seconds is not None else DONE

    def _compute_backoff_remaining(self, owner: View, node: str) -> float:
        backoff = self._backoffs.get(((owner.uid, owner.generation), node))
        return 0.0 if backoff is None else backoff.until - self.context.clock.monotonic()

    async def _perform_plan(self, key: str, owner: View, planned: DaemonSetPlan, suffix: str) -> str:
        """Write the next batch of the plan. Returns the message of the first refused create or delete, or ""."""
        reference = build_controller_reference(owner)
        nodes, deleted = planned.create[:BURST_PODS], planned.delete[:BURST_PODS]
        creates = [create(PODS, build_daemon_pod(owner, suffix, node, reference), owner.namespace) for node in nodes]
        deletes = [delete(PODS, view.name, view.namespace, uid=view.uid) for view in deleted]
        for view in planned.failed:
            self._record_pod_failure(owner, view)
        for view in deleted:
            if get_pod_info(view).phase == SUCCEEDED:
                text = f"Found succeeded daemon pod {view.key} on node {get_target_node(view)}, will try to delete it"
                self.event(DAEMONSETS, owner, "SucceededDaemonPod", text)
        created = await create_pods(self, key, creates)
        changed = await self.write(key, PODS, deletes) if deletes else []
        return self._record_events(owner, len(created), deleted, [*created, *changed])

    def _record_pod_failure(self, owner: View, view: View) -> None:
        node, now = get_target_node(view), self.context.clock.monotonic()
        backoff_key = (owner.uid, owner.generation), node
        previous = self._backoffs.pop(backoff_key, None)
        fresh = previous is None or now > previous.until + MAX_BACKOFF_SECONDS
        delay = BACKOFF_SECONDS if fresh or previous is None else compute_delay(previous.delay, MAX_BACKOFF_SECONDS, 1)
        self._backoffs[backoff_key] = NodeBackoff(delay, now + delay)
        while len(self._backoffs) > MAX_BACKOFFS:
            del self._backoffs[next(iter(self._backoffs))]
        text = f"Found failed daemon pod {view.key} on node {node}, will try to kill it"
        self.event(DAEMONSETS, owner, "FailedDaemonPod", text, warning=True)

    def _record_events(self, owner: View, created: int, deleted: list[View], responses: list[Response]) -> str:
        """Record Events about the writes. Returns the message of the first error that needs a retry."""
        first_error = ""
        failures = {position: (reason, message) for position, reason, message in list_failed_writes(responses)}
        for position, response in enumerate(responses[: created + len(deleted)]):
            reason, message = failures.get(position, ("", ""))
            if position < created:
                if reason:
                    first_error = first_error or message
                    self.event(DAEMONSETS, owner, "FailedCreate", f"Error creating: {message}", warning=True)
                elif response.object is not None:
                    name = response.object.decode_metadata()["name"]
                    self.event(DAEMONSETS, owner, "SuccessfulCreate", f"Created pod: {name}")
            elif not reason:
                self.event(DAEMONSETS, owner, "SuccessfulDelete", f"Deleted pod: {deleted[position - created].name}")
            elif reason != "NotFound":
                first_error = first_error or message
                self.event(DAEMONSETS, owner, "FailedDelete", f"Error deleting: {message}", warning=True)
        return first_error
