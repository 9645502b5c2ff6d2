"""Decides which pods of a StatefulSet to create and delete next. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import PENDING, RUNNING, get_pod_info, is_pod_available
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL
from orchestrator.controllers.workloads.statefulset_pod import StatefulSetInfo, parse_ordinal


class StatefulSetPlan(msgspec.Struct, frozen=True):
    """Ordinals to create and pods to delete now; further steps follow when these are done."""

    create: list[int] = []
    delete: list[View] = []
    requeue_seconds: float | None = None
    """Seconds until the next ready pod becomes available."""
    reason: Reason | None = None
    """Why the plan does not proceed; None if nothing holds it back."""


class StatefulSetSnapshot(msgspec.Struct, frozen=True):
    """What a plan is made from: the pods by ordinal, and the names of the current and the update revision."""

    set_info: StatefulSetInfo
    pods: dict[int, View]
    current_revision: str
    update_revision: str
    now: float

    @property
    def condemned(self) -> list[View]:
        """Pods whose ordinal is out of range, highest first."""
        outside = [number for number in self.pods if number not in self.set_info.ordinals]
        return [self.pods[number] for number in sorted(outside, reverse=True)]

    @property
    def pods_to_recreate(self) -> list[View]:
        """The pods that must be gone before the strategy Recreate creates any pod, including terminating ones."""
        pods = self.pods.values() if self.set_info.recreates else ()
        return [pod for pod in pods if pod.labels.get(HASH_LABEL) != self.update_revision]

    def revision_for(self, number: int) -> str:
        """The revision for a new pod: below the partition the current one, otherwise the update revision."""
        below = self.set_info.rolling and number < self.set_info.start + self.set_info.partition
        return self.current_revision if below else self.update_revision


def index_by_ordinal(owner_name: str, pods: Iterable[View]) -> dict[int, View]:
    indexed: dict[int, View] = {}
    for view in pods:
        number = parse_ordinal(owner_name, view.name)
        if number is not None:
            indexed[number] = view
    return indexed


def is_healthy(view: View) -> bool:
    pod_info = get_pod_info(view)
    return pod_info.phase == RUNNING and pod_info.ready and not view.deleting


def is_available(view: View, wanted: StatefulSetInfo, now: float) -> bool:
    """Whether the pod has been healthy for at least ``minReadySeconds``."""
    return is_healthy(view) and is_pod_available(get_pod_info(view), wanted.min_ready_seconds, now)


def plan_statefulset(snapshot: StatefulSetSnapshot) -> StatefulSetPlan:
    step = _plan_recreation(snapshot)
    if step is None:
        step = _plan_ordered_step(snapshot) if snapshot.set_info.ordered else _plan_parallel_step(snapshot)
    if step is None:
        step = _plan_rolling_update(snapshot)
    reason = step.reason or (None if step.create or step.delete else _explain_outdated_pods(snapshot))
    return msgspec.structs.replace(step, requeue_seconds=_seconds_until_available(snapshot), reason=reason)


def _plan_recreation(snapshot: StatefulSetSnapshot) -> StatefulSetPlan | None:
    """Delete all outdated pods at once, and wait for their end. None: the strategy Recreate has no such pods."""
    outdated = snapshot.pods_to_recreate
    if not outdated:
        return None
    if running := _exclude_deleting(outdated):
        return StatefulSetPlan(delete=running)
    text = "creates no pod until all pods of older templates are gone"
    return StatefulSetPlan(reason=Reason(text, "spec.updateStrategy.type", awaited=f"pod/{outdated[0].name}"))


def _explain_outdated_pods(snapshot: StatefulSetSnapshot) -> Reason | None:
    """Why a plan without steps leaves pods at an older template; None if all pods are up to date."""
    wanted, field = snapshot.set_info, "spec.updateStrategy"
    pods = {number: pod for number, pod in snapshot.pods.items() if number in wanted.ordinals}
    outdated = [number for number, pod in pods.items() if pod.labels.get(HASH_LABEL) != snapshot.update_revision]
    if not outdated:
        return None
    if not wanted.rolling:
        text = f"keeps {len(outdated)} of {len(pods)} pods at an older template, because {field}.type is OnDelete"
        return Reason(text, f"{field}.type", remedy="Delete these pods, or set the type to RollingUpdate.")
    if max(outdated) < wanted.start + wanted.partition:
        text = f"keeps the pods below number {wanted.start + wanted.partition} at the older template"
        return Reason(text, f"{field}.rollingUpdate.partition", remedy="Set the partition to 0 to update them all.")
    awaited = _find_first_unhealthy(snapshot)
    text = f"updates no further pod while {wanted.max_unavailable} or more are unavailable"
    return Reason(text, f"{field}.rollingUpdate.maxUnavailable", awaited=f"pod/{awaited.name}" if awaited else "")


def _plan_ordered_step(snapshot: StatefulSetSnapshot) -> StatefulSetPlan | None:
    """The next step in order: create upwards, then delete downwards. None: all pods are available, none surplus."""
    wanted, now = snapshot.set_info, snapshot.now
    for number in wanted.ordinals:
        view = snapshot.pods.get(number)
        if view is None:
            return StatefulSetPlan(create=[number])
        if get_pod_info(view).finished:
            return StatefulSetPlan(delete=_exclude_deleting([view]))
        if not is_available(view, wanted, now):
            return _wait_in_order(view)
    return _plan_scale_down(snapshot, _find_first_unhealthy(snapshot))


def find_reached_ordinals(snapshot: StatefulSetSnapshot) -> set[int]:
    """The ordinals whose claims may get an owner now.

    An ordered StatefulSet stops at its first unavailable pod, and includes that pod only while the pod is pending.
    """
    reached: set[int] = set()
    for number in snapshot.set_info.ordinals if snapshot.set_info.ordered else ():
        pod = snapshot.pods.get(number)
        if pod is None:
            return reached
        if not is_available(pod, snapshot.set_info, snapshot.now):
            return reached | {number} if get_pod_info(pod).phase == PENDING else reached
        reached.add(number)
    return set(snapshot.pods)


def _wait_in_order(pod: View) -> StatefulSetPlan:
    text = f"handles its pods in order and waits for pod/{pod.name}"
    return StatefulSetPlan(reason=Reason(text, "spec.podManagementPolicy", awaited=f"pod/{pod.name}"))


def _find_first_unhealthy(snapshot: StatefulSetSnapshot) -> View | None:
    """The unavailable pod with the lowest ordinal. A scale-down may delete that pod without waiting for it."""
    ordered = [snapshot.pods[number] for number in sorted(snapshot.pods)]
    return next((view for view in ordered if not is_available(view, snapshot.set_info, snapshot.now)), None)


def _plan_scale_down(snapshot: StatefulSetSnapshot, unhealthy: View | None) -> StatefulSetPlan | None:
    condemned = snapshot.condemned
    if not condemned:
        return None
    view = condemned[0]
    if view.deleting:
        return _wait_in_order(view)
    if not is_available(view, snapshot.set_info, snapshot.now) and view is not unhealthy:
        return _wait_in_order(unhealthy or view)
    return StatefulSetPlan(delete=[view])


def _plan_parallel_step(snapshot: StatefulSetSnapshot) -> StatefulSetPlan | None:
    """All creates and deletes at once. None: no pod is missing, finished or surplus."""
    missing = [number for number in snapshot.set_info.ordinals if number not in snapshot.pods]
    in_range = [snapshot.pods[number] for number in snapshot.set_info.ordinals if number in snapshot.pods]
    to_delete = _exclude_deleting([view for view in in_range if get_pod_info(view).finished]) + _exclude_deleting(
        snapshot.condemned
    )
    return StatefulSetPlan(create=missing, delete=to_delete) if missing or to_delete else None


def _exclude_deleting(views: Sequence[View]) -> list[View]:
    return [view for view in views if not view.deleting]


def _plan_rolling_update(snapshot: StatefulSetSnapshot) -> StatefulSetPlan:
    """Delete outdated pods from the highest ordinal down to the partition, within maxUnavailable.

    Every unavailable pod counts against the limit, also below the partition. Outdated pods that are unavailable are
    replaced first, because their deletion takes nothing away. All ordinals have a pod when this step is planned.
    """
    wanted = snapshot.set_info
    if not wanted.rolling:
        return StatefulSetPlan()
    pods = [snapshot.pods[number] for number in wanted.ordinals]
    unavailable_uids = {view.uid for view in pods if not is_available(view, wanted, snapshot.now)}
    outdated = [
        view
        for view in _exclude_deleting(pods[wanted.partition :][::-1])
        if view.labels.get(HASH_LABEL) != snapshot.update_revision
    ]
    broken = [view for view in outdated if view.uid in unavailable_uids]
    serving = [view for view in outdated if view.uid not in unavailable_uids]
    return StatefulSetPlan(delete=broken + serving[: max(0, wanted.max_unavailable - len(unavailable_uids))])


def _seconds_until_available(snapshot: StatefulSetSnapshot) -> float | None:
    """Seconds until the next ready pod becomes available."""
    wanted, now = snapshot.set_info, snapshot.now
    waiting = [
        get_pod_info(view).ready_since + wanted.min_ready_seconds - now
        for view in snapshot.pods.values()
        if is_healthy(view) and get_pod_info(view).ready_since and not is_available(view, wanted, now)
    ]
    return min(waiting) if waiting else None
