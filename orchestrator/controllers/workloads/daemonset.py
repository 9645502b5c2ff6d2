"""DaemonSet: one pod on every node that its node selector, affinity and tolerations allow.

Each pod has a node affinity for its node, and the scheduler binds it. A rolling update deletes old pods within
maxUnavailable, or creates new ones next to them within maxSurge. Failed pods are replaced with exponential back-off.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, ClassVar

import msgspec

from orchestrator.client.kinds import CONTROLLERREVISIONS, DAEMONSETS, NODES, PODS
from orchestrator.client.protocol import Response
from orchestrator.client.requests import create, delete, update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.adoption import change_owners
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys, owner_keys, workload_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.ownership import (
    build_controller_reference,
    claim_objects,
)
from orchestrator.controllers.framework.pods import ORPHANS, SUCCEEDED, get_pod_info, index_orphans
from orchestrator.controllers.framework.slow_start import create_pods
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.daemonset_plan import (
    DaemonSetPlan,
    compute_daemonset_status,
    plan_daemon_pods,
    take_snapshot,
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
        self._backoffs: dict[tuple[tuple[str, int], str], NodeBackoff] = {}
        """The back-off of each DaemonSet on each node, by the DaemonSet's uid and generation and the node's name."""

    workers: ClassVar[int] = 8

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(DAEMONSETS, own_keys),
            WatchedKind(
                PODS,
                workload_keys(DAEMONSETS, lambda: self.cache(DAEMONSETS), get_daemonset_selector),
                {ORPHANS: index_orphans},
            ),
            WatchedKind(CONTROLLERREVISIONS, owner_keys(DAEMONSETS), {ORPHANS: index_orphans}),
            WatchedKind(NODES, self._keys_for_node),
        ]

    def _keys_for_node(self, old: View | None, new: View | None) -> Iterable[str]:
        """All DaemonSets, when a node is added or removed or its labels or spec change."""
        if old is not None and new is not None and old.encoded.rest == new.encoded.rest and old.labels == new.labels:
            return ()
        return self.cache(DAEMONSETS).keys()

    async def reconcile(self, key: str) -> Outcome:
        owner = self.cache(DAEMONSETS).get_key(key)
        if owner is None or owner.deleting:
            return DONE
        daemon_info = owner.memoize(read_daemonset_info)
        pods = self.cache(PODS)
        claimed = claim_objects(
            owner, daemon_info.selector, pods.by_owner(owner.uid), pods.by_index(ORPHANS, owner.namespace)
        )
        if claimed.adopt or claimed.release:
            return await change_owners(self, key, PODS, owner, claimed)
        synced = await sync_history(self, key, owner, daemon_info.selector)
        owned_pods = claimed.owned
        now = self.now()
        snapshot = take_snapshot(daemon_info, self.cache(NODES).list(), owned_pods, synced.history.hash, now)
        planned = plan_daemon_pods(snapshot, self._compute_backoff_remaining(owner))
        failure = await self._perform_plan(key, owner, planned, snapshot.hash)
        await truncate_history(self, key, owner, synced, [view.labels.get(HASH_LABEL, "") for view in owned_pods])
        status = compute_daemonset_status(owner, snapshot, synced.collisions)
        if status != owner.status:
            failures = list_failed_writes(await self.write(key, DAEMONSETS, [update_status(DAEMONSETS, owner, status)]))
            if failures and failures[0][1] != "NotFound":
                return retry(failures[0][2])
        if failure:
            return retry(failure)
        return requeue_after(planned.requeue_seconds) if planned.requeue_seconds is not None else DONE

    def _compute_backoff_remaining(self, owner: View) -> dict[str, float]:
        now, current = self.context.clock.monotonic(), (owner.uid, owner.generation)
        return {node: backoff.until - now for (version, node), backoff in self._backoffs.items() if version == current}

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
        delay = BACKOFF_SECONDS if fresh or previous is None else min(previous.delay * 2, MAX_BACKOFF_SECONDS)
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
