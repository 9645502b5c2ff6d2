"""Decides which pods of a Job to create and delete, and computes its status. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import predates_clock_change, rfc3339
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.jobs import indexes as job_indexes
from orchestrator.controllers.jobs.accounting import PodTally
from orchestrator.controllers.jobs.backoff import JobBackoff, collect_index_failures
from orchestrator.controllers.jobs.pod import JobInfo, get_completion_index, has_pod_ended, has_tracking_finalizer
from orchestrator.controllers.jobs.result import (
    COMPLETE,
    JobResult,
    decide_job_result,
    explain_failure,
    seconds_until_deadline,
)
from orchestrator.controllers.workloads.victims import sort_by_progress

BURST_PODS = 500
"""The most pods created in one batch; the next batch waits until the cache contains this one."""


class MissingPod(msgspec.Struct, frozen=True):
    """A pod to create, with its index and the counted and ignored failures of that index."""

    index: int | None = None
    failures: tuple[int, int] = (0, 0)


class JobPlan(msgspec.Struct):
    """The changes that one reconcile of a Job makes. ``result`` is the Job's result, if there is one. ``can_finish``
    says that the final condition can be written."""

    create: list[MissingPod] = []
    delete: list[View] = []
    """Running pods of a failed Job: they are deleted and counted."""
    discard: list[View] = []
    """Surplus running pods: they are deleted and not counted."""
    release: list[View] = []
    result: JobResult | None = None
    can_finish: bool = False
    requeue_seconds: float | None = None
    reason: Reason | None = None
    """Why the Job has failed, or why the plan creates fewer pods than the Job still needs."""

    def requeue_within(self, seconds: float) -> None:
        self.requeue_seconds = seconds if self.requeue_seconds is None else min(self.requeue_seconds, seconds)


class JobSnapshot(msgspec.Struct, frozen=True):
    job: View
    job_info: JobInfo
    pods: list[View]
    live: list[View]
    terminating: list[View]
    tally: PodTally
    now: float


def take_snapshot(job: View, job_info: JobInfo, pods: list[View], pod_tally: PodTally, now: float) -> JobSnapshot:
    open_pods = [view for view in pods if not has_pod_ended(view)]
    live = [view for view in open_pods if not view.deleting]
    return JobSnapshot(job, job_info, pods, live, [view for view in open_pods if view.deleting], pod_tally, now)


def plan_job(snapshot: JobSnapshot, failures: JobBackoff) -> JobPlan:
    planned = JobPlan([], [], [], [])
    planned.result = decide_job_result(snapshot.job, snapshot.job_info, snapshot.tally, snapshot.live, snapshot.now)
    if snapshot.job.deleting:
        planned.release = [view for view in snapshot.pods if has_tracking_finalizer(view)]
        return planned
    if planned.result is not None:
        if planned.result.type == COMPLETE:
            planned.discard = snapshot.live
        else:
            planned.delete = snapshot.live
            planned.reason = explain_failure(planned.result, snapshot.job.spec)
        waits_for = snapshot.live or snapshot.terminating or snapshot.tally.has_uncounted_pods
        planned.can_finish = not waits_for
    elif snapshot.job_info.suspended:
        planned.discard = snapshot.live
        planned.reason = Reason("is suspended", "spec.suspend", remedy="Set spec.suspend to false.")
    else:
        _plan_pod_changes(snapshot, failures, planned)
    planned.release = _find_releasable_pods(snapshot, planned)
    remaining = seconds_until_deadline(snapshot.job, snapshot.job_info, snapshot.now)
    if remaining is not None and planned.result is None:
        planned.requeue_within(max(0.0, remaining))
    return planned


def _plan_pod_changes(snapshot: JobSnapshot, failures: JobBackoff, planned: JobPlan) -> None:
    """Create or delete pods so that as many run as parallelism and the remaining completions allow."""
    job_info, pod_tally = snapshot.job_info, snapshot.tally
    live = snapshot.live
    if job_info.indexed:
        planned.discard = _find_surplus_indexed_pods(snapshot)
        dropped = {view.uid for view in planned.discard}
        live = [view for view in live if view.uid not in dropped]
    if job_info.completions is None:
        goal = len(live) if pod_tally.succeeded else job_info.parallelism
    else:
        goal = min(job_info.parallelism, job_info.completions - pod_tally.succeeded - len(pod_tally.failed_indexes))
    goal = max(0, goal)
    if len(live) > goal:
        planned.discard += sort_by_progress(live)[: len(live) - goal]
        return
    count = goal - len(live) - (len(snapshot.terminating) if job_info.only_failed else 0)
    if count <= 0:
        planned.reason = _explain_no_creation(snapshot, is_short=len(live) < goal)
        return
    if job_info.index_limit is None and _is_backing_off(failures.retry_at, snapshot.now):
        planned.requeue_within(failures.retry_at - snapshot.now)
    elif job_info.indexed:
        planned.create = _find_missing_indexes(snapshot, min(count, BURST_PODS), planned)
    else:
        planned.create = [MissingPod()] * min(count, BURST_PODS)


def _explain_no_creation(snapshot: JobSnapshot, *, is_short: bool) -> Reason | None:
    if not snapshot.job_info.parallelism:
        text = "starts no pods because spec.parallelism is 0"
        return Reason(text, "spec.parallelism", remedy="Set spec.parallelism to 1 or more.")
    if is_short and snapshot.terminating:
        pod = f"pod/{snapshot.terminating[0].name}"
        return Reason(f"replaces {pod} only when it has ended", "spec.podReplacementPolicy", awaited=pod)
    return None


def _find_surplus_indexed_pods(snapshot: JobSnapshot) -> list[View]:
    """Surplus pods: their index has a pod with more progress, is completed or is out of range."""
    seen: set[int | None] = set(snapshot.tally.completed) | {None}
    surplus = []
    for view in reversed(sort_by_progress(snapshot.live)):
        index = get_completion_index(view)
        if index in seen or (index or 0) >= (snapshot.job_info.completions or 0):
            surplus.append(view)
        seen.add(index)
    return surplus


def _find_missing_indexes(snapshot: JobSnapshot, count: int, planned: JobPlan) -> list[MissingPod]:
    """The lowest indexes without a pod. After a failure an index waits for its back-off."""
    job_info, pod_tally = snapshot.job_info, snapshot.tally
    holders = [*snapshot.live, *snapshot.terminating] if job_info.only_failed else snapshot.live
    taken = {get_completion_index(view) for view in holders} | pod_tally.completed | pod_tally.failed_indexes
    index_failures = collect_index_failures(job_info, snapshot.pods) if job_info.index_limit is not None else {}
    missing: list[MissingPod] = []
    for index in islice((index for index in range(job_info.completions or 0) if index not in taken), count):
        failures = index_failures.get(index)
        if failures is None:
            missing.append(MissingPod(index))
        elif _is_backing_off(failures.compute_retry_time(snapshot.now), snapshot.now):
            planned.requeue_within(failures.compute_retry_time(snapshot.now) - snapshot.now)
        else:
            missing.append(MissingPod(index, (failures.counted, failures.ignored)))
    return missing


def _find_releasable_pods(snapshot: JobSnapshot, planned: JobPlan) -> list[View]:
    """The counted pods whose finalizer may be removed.

    With a back-off limit per index, the last failed pod of an index stays until a new pod carries its failure count.
    """
    if snapshot.job_info.index_limit is None or planned.result is not None:
        return snapshot.tally.release
    closed = (
        snapshot.tally.completed
        | snapshot.tally.failed_indexes
        | {get_completion_index(view) for view in snapshot.live}
    )
    index_failures = collect_index_failures(snapshot.job_info, snapshot.pods)
    retained_uids = {failures.last.uid for index, failures in index_failures.items() if index not in closed}
    return [view for view in snapshot.tally.release if view.uid not in retained_uids]


def compute_job_status(snapshot: JobSnapshot, planned: JobPlan) -> Object:
    """The Job's status as it will be after the plan ``planned`` is executed."""
    pod_tally, old_status = snapshot.tally, snapshot.job.status
    removed_uids = {view.uid for view in (*planned.delete, *planned.discard)}
    staying = [view for view in snapshot.live if view.uid not in removed_uids]
    active = len(staying) + len(planned.create)
    status: Object = {
        "ready": sum(get_pod_info(view).ready for view in staying),
        "terminating": len(snapshot.terminating) + len(removed_uids),
        "uncountedTerminatedPods": _build_uncounted_field(pod_tally),
    }
    counts = {"active": active, "succeeded": pod_tally.counted_succeeded, "failed": pod_tally.counted_failed}
    status.update({name: count for name, count in counts.items() if count})
    if snapshot.job_info.indexed:
        if pod_tally.completed:
            status["completedIndexes"] = job_indexes.format_indexes(pod_tally.completed)
        if snapshot.job_info.index_limit is not None:
            status["failedIndexes"] = job_indexes.format_indexes(pod_tally.failed_indexes)
    status.update({name: old_status[name] for name in ("startTime", "completionTime") if old_status.get(name)})
    status["conditions"] = _compute_conditions(snapshot, planned, status)
    if not status["conditions"]:
        del status["conditions"]
    return status


def _build_uncounted_field(pod_tally: PodTally) -> Object:
    listed = {"succeeded": pod_tally.uncounted_succeeded, "failed": pod_tally.uncounted_failed}
    return {name: uids for name, uids in listed.items() if uids}


def _compute_conditions(snapshot: JobSnapshot, planned: JobPlan, status: Object) -> Sequence[Object]:
    """The Job's new conditions. Also sets ``startTime`` and ``completionTime`` in ``status`` when they are due."""
    now, job_conditions = snapshot.now, list(snapshot.job.status.get("conditions") or ())
    if planned.result is None:
        job_conditions = _update_suspended_condition(snapshot, job_conditions, status)
    elif "startTime" not in status and not (snapshot.job_info.suspended and snapshot.job_info.completions == 0):
        status["startTime"] = rfc3339(now)
    if planned.result is not None and not snapshot.job.deleting:
        result = planned.result
        job_conditions = conditions.put(job_conditions, _build_result_condition(result.interim_type, result, now))
        if planned.can_finish:
            job_conditions = conditions.put(job_conditions, _build_result_condition(result.type, result, now))
            if result.type == COMPLETE:
                status["completionTime"] = rfc3339(now)
    return job_conditions


def _update_suspended_condition(snapshot: JobSnapshot, job_conditions: list[Object], status: Object) -> list[Object]:
    was_suspended = conditions.is_true(job_conditions, "Suspended")
    timestamp = rfc3339(snapshot.now)
    if snapshot.job_info.suspended:
        status.pop("startTime", None)
        suspended_condition = conditions.make("Suspended", True, "JobSuspended", "Job suspended", snapshot.now)
        return (
            job_conditions
            if was_suspended
            else conditions.put(job_conditions, {**suspended_condition, "lastProbeTime": timestamp})
        )
    if was_suspended:
        status["startTime"] = timestamp
        suspended_condition = conditions.make("Suspended", False, "JobResumed", "Job resumed", snapshot.now)
        return conditions.put(job_conditions, {**suspended_condition, "lastProbeTime": timestamp})
    status.setdefault("startTime", timestamp)
    return job_conditions


def _build_result_condition(condition_type: str, result: JobResult, now: float) -> Object:
    return {**conditions.make(condition_type, True, result.reason, result.message, now), "lastProbeTime": rfc3339(now)}


def _is_backing_off(retry_at: float, now: float) -> bool:
    return retry_at > now and not predates_clock_change(retry_at, now)
