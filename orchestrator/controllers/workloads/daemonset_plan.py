"""Decides which pods of a DaemonSet to create and delete. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.controllers.machinery.pods import FAILED, available, created_at, pod
from orchestrator.controllers.nodes.fit import Fit, fit
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.daemonset_pod import DaemonFacts, node_of, scaled


class Plan(msgspec.Struct):
    """Pods to create and delete; filled step by step."""

    create: list[str] = []
    """Names of the nodes that get a pod."""
    delete: list[View] = []
    failed: list[View] = []
    """The failed pods among ``delete``. They are replaced with back-off."""
    again_seconds: float | None = None


class Snapshot(msgspec.Struct, frozen=True):
    """What a plan is made from: whether each node suits the DaemonSet, and the DaemonSet's pods by node."""

    wanted: DaemonFacts
    nodes: dict[str, Fit]
    pods: dict[str, list[View]]
    hash: str
    now: float

    @property
    def desired(self) -> int:
        return sum(one.start for one in self.nodes.values())

    def is_available(self, view: View) -> bool:
        return not view.deleting and available(pod(view), self.wanted.min_ready_seconds, self.now)

    def updated(self, view: View) -> bool:
        return view.labels.get(HASH_LABEL) == self.hash


def take_snapshot(
    wanted: DaemonFacts, nodes: Iterable[View], pods: Iterable[View], suffix: str, now: float
) -> Snapshot:
    placed: dict[str, list[View]] = {}
    for view in pods:
        placed.setdefault(node_of(view), []).append(view)
    for views in placed.values():
        views.sort(key=lambda view: (created_at(view), view.name))
    fits = {node.name: fit(wanted.spec, wanted.tolerations, node) for node in nodes}
    return Snapshot(wanted, fits, placed, suffix, now)


def plan(snapshot: Snapshot, backing_off: Mapping[str, float]) -> Plan:
    """One pod for each suitable node. ``backing_off``: seconds that a node still has to wait after failures."""
    made = Plan([], [], [])
    for name, placed in snapshot.pods.items():
        if name not in snapshot.nodes:
            made.delete += _not_deleting(placed)
    for name, node_fit in snapshot.nodes.items():
        placed = snapshot.pods.get(name, [])
        if node_fit.start and not placed:
            made.create.append(name)
        elif placed and not node_fit.stay:
            made.delete += _not_deleting(placed)
        elif placed:
            _keep_one(snapshot, name, placed, backing_off, made)
    if snapshot.wanted.rolling and not (made.create or made.delete):
        _roll(snapshot, made)
    _requeue_for_availability(snapshot, made)
    return made


def _not_deleting(placed: Sequence[View]) -> list[View]:
    return [view for view in placed if not view.deleting]


def _keep_one(snapshot: Snapshot, name: str, placed: list[View], backing_off: Mapping[str, float], made: Plan) -> None:
    """Replace finished pods. Of several running ones keep the oldest, or during a surge the oldest of each revision."""
    running: list[View] = []
    for view in placed:
        if view.deleting:
            continue
        if not pod(view).finished:
            running.append(view)
        elif pod(view).phase == FAILED and backing_off.get(name, 0.0) > 0:
            made.again_seconds = _shorter(made.again_seconds, backing_off[name])
        else:
            made.delete.append(view)
            if pod(view).phase == FAILED:
                made.failed.append(view)
    if len(running) < 2:
        return
    if not scaled(snapshot.wanted.max_surge, snapshot.desired):
        made.delete += running[1:]
        return
    new = [view for view in running if snapshot.updated(view)]
    old = [view for view in running if not snapshot.updated(view)]
    made.delete += new[1:] + old[1:]
    if new and old and (snapshot.is_available(new[0]) or not snapshot.is_available(old[0])):
        made.delete.append(old[0])


def _roll(snapshot: Snapshot, made: Plan) -> None:
    surge = scaled(snapshot.wanted.max_surge, snapshot.desired)
    if surge:
        _roll_with_surge(snapshot, surge, made)
    else:
        _roll_in_place(snapshot, max(1, scaled(snapshot.wanted.max_unavailable, snapshot.desired)), made)


def _roll_in_place(snapshot: Snapshot, budget: int, made: Plan) -> None:
    """Delete outdated pods: unavailable ones at once, the others within ``budget``."""
    candidates: list[View] = []
    for name, node_fit in snapshot.nodes.items():
        if not node_fit.start:
            continue
        alive = _not_deleting(snapshot.pods.get(name, []))
        if not alive:
            budget -= 1
        elif snapshot.updated(alive[0]):
            budget -= not snapshot.is_available(alive[0])
        elif snapshot.is_available(alive[0]):
            candidates.append(alive[0])
        else:
            made.delete.append(alive[0])
            budget -= 1
    made.delete += candidates[: max(0, budget)]


def _roll_with_surge(snapshot: Snapshot, budget: int, made: Plan) -> None:
    """Create new pods next to outdated ones, within ``budget``; an old pod is deleted when the new one is available."""
    candidates: list[str] = []
    for name, node_fit in snapshot.nodes.items():
        if not node_fit.start:
            continue
        alive = _not_deleting(snapshot.pods.get(name, []))
        new = [view for view in alive if snapshot.updated(view)]
        old = [view for view in alive if not snapshot.updated(view)]
        if new and old:
            budget -= 1
        elif old and snapshot.is_available(old[0]):
            candidates.append(name)
        elif old:
            made.create.append(name)
    made.create += candidates[: max(0, budget)]


def _requeue_for_availability(snapshot: Snapshot, made: Plan) -> None:
    for placed in snapshot.pods.values():
        for view in placed:
            held = pod(view)
            if held.ready and held.ready_since and not view.deleting and not snapshot.is_available(view):
                left = held.ready_since + snapshot.wanted.min_ready_seconds - snapshot.now
                made.again_seconds = _shorter(made.again_seconds, left)


def _shorter(one: float | None, other: float) -> float:
    return other if one is None else min(one, other)


def status_of(owner: View, snapshot: Snapshot, collisions: int) -> Object:
    current = misplaced = ready = available_count = updated = 0
    for name, node_fit in snapshot.nodes.items():
        placed = snapshot.pods.get(name, [])
        if not placed:
            continue
        if not node_fit.start:
            misplaced += 1
            continue
        current += 1
        shown = next((view for view in placed if pod(view).ready and not view.deleting), placed[0])
        ready += pod(shown).ready
        available_count += snapshot.is_available(shown)
        updated += any(snapshot.updated(view) for view in placed)
    status: Object = {
        "currentNumberScheduled": current,
        "numberMisscheduled": misplaced,
        "desiredNumberScheduled": snapshot.desired,
        "numberReady": ready,
        "observedGeneration": owner.generation,
    }
    counts = {
        "updatedNumberScheduled": updated,
        "numberAvailable": available_count,
        "numberUnavailable": max(0, snapshot.desired - available_count),
        "collisionCount": collisions,
    }
    status.update({name: count for name, count in counts.items() if count})
    if owner.status.get("conditions"):
        status["conditions"] = owner.status["conditions"]
    return status
