"""Node lifecycle: a node without heartbeats for 40 s becomes Ready=Unknown and tainted, and its pods not ready.

A heartbeat is a renewed Lease or a new node status. Its age is counted from the moment when this controller saw it, so
that neither a wrong clock on the node nor a restart of the controller makes a node look dead. While no node is ready,
missing heartbeats lead to no evictions.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from sys import intern
from typing import Any, ClassVar

import msgspec

from actors import Tell, Timer
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import Index
from orchestrator.client.kinds import LEASES, NODES, PODS, Kind
from orchestrator.client.messages import Enqueue
from orchestrator.client.protocol import Want
from orchestrator.client.requests import patch
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry
from orchestrator.controllers.machinery.pods import BY_NODE, by_node
from orchestrator.controllers.nodes.health import ready, unknown_conditions, unready, unready_conditions, wanted_taints

GRACE_SECONDS = 40.0
"""Time without heartbeats after which a node counts as lost (kube-controller-manager's node-monitor-grace-period)."""
PERIOD_SECONDS = 5.0
"""Interval at which the heartbeats of all nodes are checked."""
LEASE_NAMESPACE = "kube-node-lease"


class Monitor(Tell, wire_name="orchestrator.controllers.nodes.lifecycle.Monitor"):
    """Check the heartbeats of all nodes."""


class Heartbeat(msgspec.Struct):
    """The last heartbeat of a node, and when this controller saw it."""

    lease: int
    status: bytes
    heartbeat: str
    """The Ready condition in ``status``, as ``_heartbeat`` returns it."""
    at: float


class NodeLifecycle(Controller, kind=NODES):
    """Sets the conditions and taints of nodes."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._heartbeats: dict[str, Heartbeat] = {}
        self._silent: set[str] = set()
        self._last_monitored = math.inf
        self._checks: Timer | None = None
        """The timer of the periodic check of all nodes' heartbeats. It runs only while there are nodes."""

    async def start(self) -> None:
        await super().start()
        self._begin_checks()

    def watches(self) -> list[Watched]:
        return [Watched(NODES, own_keys)]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {LEASES: {}, PODS: {BY_NODE: by_node}}

    workers: ClassVar[int] = 16

    async def receive(self, message: Enqueue | Monitor) -> Any:
        if isinstance(message, Monitor):
            if all(cache.synced for cache in self.caches.values()):
                self._monitor()
            return None
        return await super().receive(message)

    def _begin_checks(self) -> None:
        if self._checks is None:
            self._last_monitored = math.inf
            self._checks = self.context.send_every(PERIOD_SECONDS, Monitor())

    def _monitor(self) -> None:
        if not len(self.cache(NODES)) and not self._heartbeats and self._checks is not None:
            self._checks.cancel()
            self._checks = None
            return
        now = self.context.clock.monotonic()
        self._discount_stall(now)
        nodes = self.cache(NODES)
        before = set(self._silent)
        for node in nodes.list():
            self._check_heartbeat(node, now)
        for name in [name for name in self._heartbeats if name not in nodes]:
            del self._heartbeats[name]
            self._silent.discard(name)
        for name in sorted(before ^ self._silent):
            self.queue.add(name)

    def _discount_stall(self, now: float) -> None:
        """A late check means that this process was stalled and received nothing: extend the deadline of all nodes."""
        late, self._last_monitored = now - self._last_monitored - PERIOD_SECONDS, now
        if late > PERIOD_SECONDS:
            for held in self._heartbeats.values():
                held.at += late

    def _check_heartbeat(self, node: View, now: float) -> None:
        found = self.cache(LEASES).get(LEASE_NAMESPACE, node.name)
        lease = found.revision if found is not None else 0
        held = self._heartbeats.get(node.name)
        status = node.encoded.status
        reported = held.heartbeat if held is not None and held.status is status else _heartbeat(node)
        if held is None or held.lease != lease or reported not in ("", held.heartbeat):
            self._heartbeats[node.name] = Heartbeat(lease, status, reported, now)
            self._silent.discard(node.name)
            return
        held.status, held.heartbeat = status, reported
        if now - held.at >= GRACE_SECONDS:
            self._silent.add(node.name)

    async def reconcile(self, key: str) -> Outcome:
        node = self.cache(NODES).get_key(key)
        if node is None:
            return DONE
        self._begin_checks()
        now = self.now()
        self._check_heartbeat(node, self.context.clock.monotonic())
        changed = unknown_conditions(node, now) if key in self._silent else None
        if changed is not None:
            refused = refusals(await self.write(key, NODES, [_status(node, changed)]))
            if refused and refused[0][1] != "NotFound":
                return retry(refused[0][2])
            self.event(NODES, node, "NodeNotReady", f"Node {key} status is now: NodeNotReady")
        state = "Unknown" if key in self._silent else ready(node)
        wanted = wanted_taints(node, state, now, evict=state == "False" or self._any_node_ready())
        if wanted is not None:
            change = {"metadata": {"uid": node.uid}, "spec": {"taints": wanted or None}}
            refused = refusals(await self.write(key, NODES, [patch(NODES, key, "", change, want=Want.REVISION)]))
            if refused and refused[0][1] != "NotFound":
                return retry(refused[0][2])
        # A kubelet that reports itself not ready, because its container runtime is down, still reports its pods.
        return await self._mark_pods_unready(key, now) if state == "Unknown" else DONE

    def _any_node_ready(self) -> bool:
        return any(node.name not in self._silent and ready(node) == "True" for node in self.cache(NODES).list())

    async def _mark_pods_unready(self, key: str, now: float) -> Outcome:
        """Mark the pods of a silent node as not ready, because its kubelet cannot."""
        marks = [
            patch(
                PODS,
                view.name,
                view.namespace,
                {"metadata": {"uid": view.uid}, "status": {"conditions": unready_conditions(view, now)}},
                subresource="status",
                want=Want.REVISION,
            )
            for view in unready(self.cache(PODS).by_index(BY_NODE, key))
        ]
        if not marks:
            return DONE
        refused = [found for found in refusals(await self.write(key, PODS, marks)) if found[1] != "NotFound"]
        return retry(refused[0][2]) if refused else DONE


def _heartbeat(node: View) -> str:
    """Status and time of the Ready condition that the kubelet reported; "" when this controller set it."""
    for condition in node.status.get("conditions") or ():
        if condition.get("type") == "Ready" and condition.get("status") != "Unknown":
            return intern(f"{condition['status']} {condition.get('lastHeartbeatTime', '')}")
    return ""


def _status(node: View, changed: list[Object]) -> Any:
    change = {"metadata": {"uid": node.uid}, "status": {"conditions": changed}}
    return patch(NODES, node.name, "", change, subresource="status", want=Want.REVISION)
