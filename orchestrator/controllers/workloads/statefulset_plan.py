"""Decides which pods of a StatefulSet to create and delete next. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from orchestrator.client.view import View
from orchestrator.controllers.machinery.pods import RUNNING, available, pod
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.statefulset_pod import SetFacts, ordinal


class Plan(msgspec.Struct, frozen=True):
    """Ordinals to create and pods to delete now; further steps follow when these are done."""

    create: list[int] = []
    delete: list[View] = []
    again_seconds: float | None = None
    """Seconds until the next ready pod becomes available."""


class Snapshot(msgspec.Struct, frozen=True):
    """What a plan is made from: the pods by ordinal, and the names of the current and the update revision."""

    wanted: SetFacts
    pods: dict[int, View]
    current: str
    update: str
    now: float

    @property
    def condemned(self) -> list[View]:
        """Pods whose ordinal is out of range, highest first."""
        outside = [number for number in self.pods if number not in self.wanted.ordinals]
        return [self.pods[number] for number in sorted(outside, reverse=True)]

    def revision_for(self, number: int) -> str:
        """The revision for a new pod: below the partition the current one, otherwise the update revision."""
        below = self.wanted.rolling and number < self.wanted.start + self.wanted.partition
        return self.current if below else self.update


def by_ordinal(owner_name: str, pods: Iterable[View]) -> dict[int, View]:
    found: dict[int, View] = {}
    for view in pods:
        number = ordinal(owner_name, view.name)
        if number is not None:
            found[number] = view
    return found


def healthy(view: View) -> bool:
    held = pod(view)
    return held.phase == RUNNING and held.ready and not view.deleting


def is_available(view: View, wanted: SetFacts, now: float) -> bool:
    """Whether the pod has been healthy for at least ``minReadySeconds``."""
    return healthy(view) and available(pod(view), wanted.min_ready_seconds, now)


def plan(snapshot: Snapshot) -> Plan:
    made = _ordered(snapshot) if snapshot.wanted.ordered else _parallel(snapshot)
    if made is None:
        made = _update(snapshot)
    return msgspec.structs.replace(made, again_seconds=_seconds_until_available(snapshot))


def _ordered(snapshot: Snapshot) -> Plan | None:
    """The next step in order: create upwards, then delete downwards. None: all pods are available, none surplus."""
    wanted, now = snapshot.wanted, snapshot.now
    for number in wanted.ordinals:
        view = snapshot.pods.get(number)
        if view is None:
            return Plan(create=[number])
        if pod(view).finished:
            return Plan(delete=_not_deleting([view]))
        if not is_available(view, wanted, now):
            return Plan()
    return _shrink(snapshot, _first_unhealthy(snapshot))


def _first_unhealthy(snapshot: Snapshot) -> View | None:
    """The unhealthy pod with the lowest ordinal. A scale-down may delete it without waiting until it is available."""
    ordered = [snapshot.pods[number] for number in sorted(snapshot.pods)]
    return next((view for view in ordered if not healthy(view)), None)


def _shrink(snapshot: Snapshot, unhealthy: View | None) -> Plan | None:
    condemned = snapshot.condemned
    if not condemned:
        return None
    view = condemned[0]
    if view.deleting:
        return Plan()
    if not is_available(view, snapshot.wanted, snapshot.now) and view is not unhealthy and not pod(view).finished:
        return Plan()
    return Plan(delete=[view])


def _parallel(snapshot: Snapshot) -> Plan | None:
    """All creates and deletes at once. None: no pod is missing, finished or surplus."""
    missing = [number for number in snapshot.wanted.ordinals if number not in snapshot.pods]
    inside = [snapshot.pods[number] for number in snapshot.wanted.ordinals if number in snapshot.pods]
    gone = _not_deleting([view for view in inside if pod(view).finished]) + _not_deleting(snapshot.condemned)
    return Plan(create=missing, delete=gone) if missing or gone else None


def _not_deleting(views: Sequence[View]) -> list[View]:
    return [view for view in views if not view.deleting]


def _update(snapshot: Snapshot) -> Plan:
    """Delete outdated pods from the highest ordinal down to the partition, within maxUnavailable."""
    wanted = snapshot.wanted
    if not wanted.rolling:
        return Plan()
    gone: list[View] = []
    budget = wanted.max_unavailable
    for number in reversed(wanted.ordinals[wanted.partition :]):
        view = snapshot.pods.get(number)
        if view is None or view.deleting:
            budget -= 1
        elif view.labels.get(HASH_LABEL) != snapshot.update:
            gone.append(view)
            budget -= 1
        elif not is_available(view, wanted, snapshot.now):
            budget -= 1
        if budget <= 0:
            break
    return Plan(delete=gone)


def _seconds_until_available(snapshot: Snapshot) -> float | None:
    """Seconds until the next ready pod becomes available."""
    wanted, now = snapshot.wanted, snapshot.now
    waiting = [
        pod(view).ready_since + wanted.min_ready_seconds - now
        for view in snapshot.pods.values()
        if healthy(view) and pod(view).ready_since and not is_available(view, wanted, now)
    ]
    return min(waiting) if waiting else None
