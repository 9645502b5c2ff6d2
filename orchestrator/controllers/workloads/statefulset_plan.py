"""Decides which pods of a StatefulSet to create and delete next. Pure."""

from itertools import islice

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import PENDING, RUNNING, get_pod_info, is_pod_available
from orchestrator.controllers.workloads.statefulset_members import (
    ALIVE,
    EXISTING,
    FINISHED,
    OUTDATED,
    OUTDATED_BROKEN,
    OUTDATED_SERVING,
    UNHEALTHY,
    StatefulSetMembers,
)
from orchestrator.controllers.workloads.statefulset_pod import StatefulSetInfo


class StatefulSetPlan(msgspec.Struct, frozen=True):
    """Ordinals to create and pods to delete now; further steps follow when these are done."""

    create: list[int] = []
    delete: list[View] = []
    requeue_seconds: float | None = None
    """Seconds until the next ready pod becomes available."""
    reason: Reason | None = None
    """Why the plan does not proceed; None if nothing holds it back."""


class StatefulSetSnapshot(msgspec.Struct, frozen=True):
    """What a plan is made from: the pods, and the names of the current and the update revision."""

    set_info: StatefulSetInfo
    pods: StatefulSetMembers
    current_revision: str
    update_revision: str
    now: float

    def __post_init__(self) -> None:
        self.pods.set_update_revision(self.update_revision)

    @property
    def all_ordinals(self) -> range:
        """A range that includes every pod."""
        return range(self.pods.groups[EXISTING][-1] + 1 if self.pods.by_ordinal else 0)

    @property
    def condemned_ordinals(self) -> tuple[range, range]:
        """The ordinals above and below the wanted ordinals."""
        return range(self.set_info.ordinals.stop, self.all_ordinals.stop), range(self.set_info.start)

    @property
    def has_pods_to_recreate(self) -> bool:
        """Whether pods, including terminating pods, must be gone before the strategy Recreate creates any pod."""
        return self.set_info.recreates and OUTDATED in self.pods.groups

    def revision_for(self, number: int) -> str:
        """The revision for a new pod: below the partition the current one, otherwise the update revision."""
        below = self.set_info.rolling and number < self.set_info.start + self.set_info.partition
        return self.current_revision if below else self.update_revision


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
    delay = snapshot.pods.compute_availability_delay(is_healthy)
    return msgspec.structs.replace(step, requeue_seconds=delay, reason=reason)


def plan_terminating_statefulset(snapshot: StatefulSetSnapshot) -> StatefulSetPlan:
    """A terminating StatefulSet creates and deletes no pods, but its status still counts the available pods."""
    return StatefulSetPlan(requeue_seconds=snapshot.pods.compute_availability_delay(is_healthy))


def _plan_recreation(snapshot: StatefulSetSnapshot) -> StatefulSetPlan | None:
    """Delete all outdated pods at once, and wait for their end. None: the strategy Recreate has no such pods."""
    if not snapshot.has_pods_to_recreate:
        return None
    pods, groups = snapshot.pods.by_ordinal, snapshot.pods.groups
    if running := sorted(groups[OUTDATED_SERVING] + groups[OUTDATED_BROKEN]):
        return StatefulSetPlan(delete=[pods[number] for number in running])
    awaited = pods[groups[OUTDATED][0]]
    text = "creates no pod until all pods of older templates are gone"
    return StatefulSetPlan(reason=Reason(text, "spec.updateStrategy.type", awaited=f"pod/{awaited.name}"))


def _explain_outdated_pods(snapshot: StatefulSetSnapshot) -> Reason | None:
    """Why a plan without steps leaves pods at an older template; None if all pods are up to date."""
    wanted, pods, field = snapshot.set_info, snapshot.pods, "spec.updateStrategy"
    if OUTDATED not in pods.groups or not (outdated_count := pods.count_pods(OUTDATED, wanted.ordinals)):
        return None
    if not wanted.rolling:
        count = pods.count_pods(EXISTING, wanted.ordinals)
        text = f"keeps {outdated_count} of {count} pods at an older template, because {field}.type is OnDelete"
        return Reason(text, f"{field}.type", remedy="Delete these pods, or set the type to RollingUpdate.")
    if not pods.count_pods(OUTDATED, wanted.ordinals[wanted.partition :]):
        text = f"keeps the pods below number {wanted.start + wanted.partition} at the older template"
        return Reason(text, f"{field}.rollingUpdate.partition", remedy="Set the partition to 0 to update them all.")
    awaited = _find_first_unhealthy(snapshot)
    text = f"updates no further pod while {wanted.max_unavailable} or more are unavailable"
    return Reason(text, f"{field}.rollingUpdate.maxUnavailable", awaited=f"pod/{awaited.name}" if awaited else "")


def _plan_ordered_step(snapshot: StatefulSetSnapshot) -> StatefulSetPlan | None:
    """The next step in order: create upwards, then delete downwards. None: all pods are available, none surplus."""
    number = next(snapshot.pods.healthy_ordinals.iter_missing(snapshot.set_info.ordinals), None)
    if number is None:
        return _plan_scale_down(snapshot, _find_first_unhealthy(snapshot))
    view = snapshot.pods.by_ordinal.get(number)
    if view is None:
        return StatefulSetPlan(create=[number])
    if get_pod_info(view).finished:
        return StatefulSetPlan(delete=[] if view.deleting else [view])
    return _wait_in_order(view)


def find_reached_ordinals(snapshot: StatefulSetSnapshot) -> range:
    """The ordinals whose claims may get an owner now.

    An ordered StatefulSet stops at its first unavailable pod, and includes that pod only while the pod is pending.
    """
    wanted = snapshot.set_info
    number = next(snapshot.pods.healthy_ordinals.iter_missing(wanted.ordinals), None) if wanted.ordered else None
    if number is None:
        return snapshot.all_ordinals
    pod = snapshot.pods.by_ordinal.get(number)
    return range(wanted.start, number + (pod is not None and get_pod_info(pod).phase == PENDING))


def _wait_in_order(pod: View) -> StatefulSetPlan:
    text = f"handles its pods in order and waits for pod/{pod.name}"
    return StatefulSetPlan(reason=Reason(text, "spec.podManagementPolicy", awaited=f"pod/{pod.name}"))


def _find_first_unhealthy(snapshot: StatefulSetSnapshot) -> View | None:
    """The unavailable pod with the lowest ordinal. A scale-down may delete that pod without waiting for it."""
    pods = snapshot.pods
    return pods.by_ordinal[pods.groups[UNHEALTHY][0]] if UNHEALTHY in pods.groups else None


def _plan_scale_down(snapshot: StatefulSetSnapshot, unhealthy: View | None) -> StatefulSetPlan | None:
    view = next(snapshot.pods.iter_descending(EXISTING, *snapshot.condemned_ordinals), None)
    if view is None:
        return None
    if view.deleting:
        return _wait_in_order(view)
    if not is_available(view, snapshot.set_info, snapshot.now) and view is not unhealthy:
        return _wait_in_order(unhealthy or view)
    return StatefulSetPlan(delete=[view])


def _plan_parallel_step(snapshot: StatefulSetSnapshot) -> StatefulSetPlan | None:
    """All creates and deletes at once. None: no pod is missing, finished or surplus."""
    pods, ordinals = snapshot.pods, snapshot.set_info.ordinals
    missing = list(pods.ordinals.iter_missing(ordinals))
    to_delete = list(pods.iter_descending(FINISHED, ordinals))[::-1]
    to_delete += pods.iter_descending(ALIVE, *snapshot.condemned_ordinals)
    return StatefulSetPlan(create=missing, delete=to_delete) if missing or to_delete else None


def _plan_rolling_update(snapshot: StatefulSetSnapshot) -> StatefulSetPlan:
    """Delete outdated pods from the highest ordinal down to the partition, within maxUnavailable.

    Every unavailable pod counts against the limit, also below the partition. Outdated pods that are unavailable are
    replaced first, because their deletion takes nothing away. All ordinals have a pod when this step is planned.
    """
    wanted, pods = snapshot.set_info, snapshot.pods
    if not wanted.rolling or OUTDATED not in pods.groups:
        return StatefulSetPlan()
    updatable = wanted.ordinals[wanted.partition :]
    budget = max(0, wanted.max_unavailable - pods.count_pods(UNHEALTHY, wanted.ordinals))
    serving = islice(pods.iter_descending(OUTDATED_SERVING, updatable), budget)
    return StatefulSetPlan(delete=[*pods.iter_descending(OUTDATED_BROKEN, updatable), *serving])
