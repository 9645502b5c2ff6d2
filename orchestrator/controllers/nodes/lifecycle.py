"""Node lifecycle: a node without heartbeats for 50 s becomes Ready=Unknown and tainted, and its pods not ready.

A heartbeat is a renewed Lease or a new node status. Its age is counted from the time when this controller saw it, so
that neither a wrong clock on the node nor a restart of the controller makes a node look dead. ``zones`` limits how fast
unready nodes get the taint that evicts their pods. While no node is ready, no node has that taint.
"""

import math
from collections.abc import Mapping
from sys import intern
from typing import Any, ClassVar

import msgspec

from actors import Tell, Timer
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import Index
from orchestrator.client.kinds import LEASES, NODES, PODS, Kind
from orchestrator.client.messages import Enqueue
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.recorder import NORMAL, InvolvedObject, build_event_record, build_involved_object
from orchestrator.client.requests import patch, patch_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
from orchestrator.controllers.framework.pods import BY_NODE, index_by_node
from orchestrator.controllers.nodes.health import (
    build_unknown_conditions,
    build_unready_patch,
    compute_beta_labels,
    compute_desired_taints,
    find_pods_still_ready,
    get_ready_status,
    has_eviction_taint,
)
from orchestrator.controllers.nodes.zones import NORMAL_INTERVAL_SECONDS, Zone, compute_taint_intervals, get_zone
from orchestrator.keepalive import get_keep_alives

GRACE_SECONDS = 50.0
"""Time without heartbeats after which a node counts as lost (kube-controller-manager's node-monitor-grace-period)."""
STARTUP_GRACE_SECONDS = 60.0
"""The same time for a new node that has not reported its Ready condition yet."""
PERIOD_SECONDS = 5.0
"""Interval at which the heartbeats of all nodes are checked."""
LEASE_NAMESPACE = "kube-node-lease"


class CheckHeartbeats(Tell, wire_name="orchestrator.controllers.nodes.lifecycle.Monitor"):
    """Check the heartbeats of all nodes."""


class ObservedHeartbeat(msgspec.Struct):
    """The last heartbeat of a node, and when this controller saw it."""

    lease: int
    status: bytes
    heartbeat: str
    """The Ready condition in ``status``, as ``_read_status_heartbeat`` returns it."""
    at: float


class NodeLifecycleController(Controller, kind=NODES):
    """Sets the conditions and taints of nodes."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._heartbeats: dict[str, ObservedHeartbeat] = {}
        self._silent_nodes: set[str] = set()
        self._unready_nodes: set[str] = set()
        """The nodes that were not ready when they were last reconciled."""
        self._ready_nodes: set[str] = set()
        """The nodes that were ready when they were last reconciled."""
        self._registered_nodes: dict[str, InvolvedObject] = {}
        """The nodes that have had the Event ``RegisteredNode``, by name."""
        self._nodes_to_evict: set[str] = set()
        """The unready nodes that the rate limit of their zone has allowed to get the NoExecute taint."""
        self._zone_tainted_at: dict[Zone, float] = {}
        self._is_cluster_down = False
        self._last_monitored = math.inf
        self._check_timer: Timer | None = None
        """The timer of the periodic check of all nodes' heartbeats. It runs only while there are nodes."""

    async def start(self) -> None:
        self._keep_alives = get_keep_alives(self.context.system)
        await super().start()
        self._start_check_timer()

    async def stop(self, exit: Any) -> None:
        self._keep_alives.forget(self._resume_checks)
        await super().stop(exit)

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(NODES, own_keys)]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {LEASES: {}, PODS: {BY_NODE: index_by_node}}

    workers: ClassVar[int] = 16

    async def receive(self, message: Enqueue | CheckHeartbeats) -> Any:
        if isinstance(message, CheckHeartbeats):
            if all(cache.synced for cache in self.caches.values()):
                self._check_all_heartbeats()
                self._stop_checks_if_paused()
            return None
        return await super().receive(message)

    def _start_check_timer(self) -> None:
        if self._check_timer is None:
            self._last_monitored = math.inf
            self._check_timer = self.context.send_every(PERIOD_SECONDS, CheckHeartbeats())

    def _stop_checks_if_paused(self) -> None:
        """While the heartbeats are paused, checks are needed only for nodes that do not count as alive."""
        keep_alives = self._keep_alives
        if keep_alives.is_paused and self._check_timer is not None:
            keep_alives.call_on_resume(self._resume_checks)
            if not self._unready_nodes and keep_alives.live_nodes.issuperset(self._heartbeats):
                self._check_timer.cancel()
                self._check_timer = None

    def _resume_checks(self) -> None:
        for name in self._keep_alives.live_nodes.intersection(self._heartbeats):
            self._heartbeats[name].at = self.context.clock.monotonic()
        self._start_check_timer()

    def _check_all_heartbeats(self) -> None:
        if not len(self.cache(NODES)) and not self._heartbeats and self._check_timer is not None:
            self._check_timer.cancel()
            self._check_timer = None
            return
        now = self.context.clock.monotonic()
        self._extend_deadlines_after_stall(now)
        nodes = self.cache(NODES)
        before = set(self._silent_nodes)
        for node in nodes.list():
            self._check_heartbeat(node, now)
        for name in [name for name in self._heartbeats if name not in nodes]:
            del self._heartbeats[name]
            self._silent_nodes.discard(name)
        for name in sorted(before ^ self._silent_nodes):
            self.queue.add(name)
        self._select_nodes_to_evict(now)
        self._report_added_and_removed_nodes()

    def _report_added_and_removed_nodes(self) -> None:
        nodes, registered = self.cache(NODES), self._registered_nodes
        records = []
        for name in [name for name in registered if name not in self._heartbeats]:
            text = f"Node {name} event: Removing Node {name} from Controller"
            records.append(build_event_record(registered.pop(name), NORMAL, "RemovingNode", text))
        for node in filter(None, (nodes.get_key(name) for name in self._heartbeats if name not in registered)):
            registered[node.name] = build_involved_object(NODES, node)
            text = f"Node {node.name} event: Registered Node {node.name} in Controller"
            records.append(build_event_record(registered[node.name], NORMAL, "RegisteredNode", text))
        self.recorder.events(records)
        if records and self._zone_tainted_at:
            zones = set(map(get_zone, nodes.list()))
            self._zone_tainted_at = {zone: time for zone, time in self._zone_tainted_at.items() if zone in zones}

    def _select_nodes_to_evict(self, now: float) -> None:
        """Let unready nodes get the NoExecute taint at the rate of their zones, and enqueue the nodes that change."""
        nodes, unready_names = self.cache(NODES), self._unready_nodes | self._silent_nodes
        intervals = compute_taint_intervals(nodes.list(), unready_names) if unready_names else {}
        self._is_cluster_down = intervals is None
        for node in filter(None, map(nodes.get_key, sorted(unready_names))):
            if intervals is None:
                self._nodes_to_evict.discard(node.name)
                if has_eviction_taint(node):
                    self.queue.add(node.name)
            elif node.name not in self._nodes_to_evict and not has_eviction_taint(node):
                zone = get_zone(node)
                interval = intervals.get(zone, NORMAL_INTERVAL_SECONDS)
                if interval < math.inf and now - self._zone_tainted_at.get(zone, -math.inf) >= interval:
                    self._zone_tainted_at[zone] = now
                    self._nodes_to_evict.add(node.name)
                    self.queue.add(node.name)

    def _extend_deadlines_after_stall(self, now: float) -> None:
        """A late check means that this process was stalled and received nothing: extend the deadline of all nodes."""
        lateness, self._last_monitored = now - self._last_monitored - PERIOD_SECONDS, now
        if lateness > PERIOD_SECONDS:
            for heartbeat in self._heartbeats.values():
                heartbeat.at += lateness

    def _check_heartbeat(self, node: View, now: float) -> None:
        lease_view = self.cache(LEASES).get(LEASE_NAMESPACE, node.name)
        lease_revision = lease_view.revision if lease_view is not None else 0
        previous = self._heartbeats.get(node.name)
        status = node.encoded.status
        reported = (
            previous.heartbeat if previous is not None and previous.status is status else _read_status_heartbeat(node)
        )
        if previous is None or previous.lease != lease_revision or reported not in ("", previous.heartbeat):
            self._heartbeats[node.name] = ObservedHeartbeat(lease_revision, status, reported, now)
            self._silent_nodes.discard(node.name)
            return
        previous.status, previous.heartbeat = status, reported
        if node.name in self._keep_alives.live_nodes:
            previous.at = now
        if now - previous.at >= GRACE_SECONDS and (
            get_ready_status(node) or now - previous.at >= STARTUP_GRACE_SECONDS
        ):
            self._silent_nodes.add(node.name)

    async def reconcile(self, key: str) -> Outcome:
        node = self.cache(NODES).get_key(key)
        if node is None:
            self._ready_nodes.discard(key)
            self._unready_nodes.discard(key)
            self._nodes_to_evict.discard(key)
            return DONE
        self._start_check_timer()
        now = self.now()
        self._check_heartbeat(node, self.context.clock.monotonic())
        changed = build_unknown_conditions(node, now) if key in self._silent_nodes else None
        if changed is not None:
            return await self._mark_node_unknown(node, changed)
        if labels := compute_beta_labels(node):
            change = {"metadata": {"uid": node.uid, "labels": labels}}
            return await self._write_or_retry(key, NODES, patch(NODES, key, "", change, want=ResponseDetail.REVISION))
        state = get_ready_status(node)
        self._report_lost_readiness(node, state)
        if failure := await self._update_taints(node, state, now):
            return retry(failure)
        # A kubelet that reports itself not ready, because its container runtime is down, still reports its pods.
        return await self._mark_pods_unready(key, now) if state == "Unknown" else DONE

    async def _mark_node_unknown(self, node: View, changed: list[Object]) -> Outcome:
        """Write the conditions of a silent node. They trigger the next reconcile, which sets the taints."""
        observed_revision = self._heartbeats[node.name].lease
        if await self._fetch_lease_revision(node.name) > observed_revision:
            return retry("the node has renewed its Lease, which is not in the cache yet")
        return await self._write_or_retry(node.name, NODES, _build_conditions_patch(node, changed))

    async def _fetch_lease_revision(self, name: str) -> int:
        try:
            lease = await self.client.get(LEASES, name, LEASE_NAMESPACE)
        except StatusError as error:
            if error.code != 404:
                raise
            return 0
        return int(lease["metadata"]["resourceVersion"])

    def _report_lost_readiness(self, node: View, state: str) -> None:
        if state == "True":
            self._ready_nodes.add(node.name)
        elif node.name in self._ready_nodes:
            self._ready_nodes.remove(node.name)
            self.event(NODES, node, "NodeNotReady", f"Node {node.name} status is now: NodeNotReady")

    async def _update_taints(self, node: View, state: str, now: float) -> str:
        """Write the taints that the node's conditions call for. Returns the message of an error, or ""."""
        if state in ("True", ""):
            self._unready_nodes.discard(node.name)
            self._nodes_to_evict.discard(node.name)
        else:
            self._unready_nodes.add(node.name)
        evict = not self._is_cluster_down and (node.name in self._nodes_to_evict or has_eviction_taint(node))
        taints = compute_desired_taints(node, state, now, evict=evict)
        if taints is None:
            return ""
        # The patch replaces the whole list, so without the resourceVersion it could drop a taint that a user added.
        change = {
            "metadata": {"uid": node.uid, "resourceVersion": str(node.revision)},
            "spec": {"taints": taints or None},
        }
        request = patch(NODES, node.name, "", change, want=ResponseDetail.REVISION)
        failures = list_failed_writes(await self.write(node.name, NODES, [request]))
        return failures[0][2] if failures and failures[0][1] not in ("NotFound", "Conflict") else ""

    async def _mark_pods_unready(self, key: str, now: float) -> Outcome:
        """Mark the pods of a silent node as not ready, because its kubelet cannot."""
        pods = find_pods_still_ready(self.cache(PODS).by_index(BY_NODE, key))
        for view in pods:
            self.event(PODS, view, "NodeNotReady", "Node is not ready", warning=True)
        patches = [patch_status(PODS, pod.name, pod.namespace, pod.uid, build_unready_patch(pod, now)) for pod in pods]
        if not patches:
            return DONE
        failures = [
            failure for failure in list_failed_writes(await self.write(key, PODS, patches)) if failure[1] != "NotFound"
        ]
        return retry(failures[0][2]) if failures else DONE


def _read_status_heartbeat(node: View) -> str:
    """Status and time of the Ready condition that the kubelet reported; "" when this controller set it."""
    for condition in node.status.get("conditions") or ():
        if condition.get("type") == "Ready" and condition.get("status") != "Unknown":
            return intern(f"{condition['status']} {condition.get('lastHeartbeatTime', '')}")
    return ""


def _build_conditions_patch(node: View, changed: list[Object]) -> Any:
    """The patch replaces all conditions, so it must fail if the cache lacks a newer status of the node."""
    change = {"metadata": {"uid": node.uid, "resourceVersion": str(node.revision)}, "status": {"conditions": changed}}
    return patch(NODES, node.name, "", change, subresource="status", want=ResponseDetail.REVISION)
