"""Decides which pods of a Job to create and delete, and computes its status. Pure."""

from collections.abc import Sequence
from itertools import islice

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import predates_clock_change, rfc3339
from orchestrator.client.view import View
from orchestrator.controllers.framework.sorted_sets import RangeSet
from orchestrator.controllers.jobs import indexes as job_indexes
from orchestrator.controllers.jobs.accounting import PodTally
from orchestrator.controllers.jobs.backoff import JobBackoff, find_index_failures
from orchestrator.controllers.jobs.members import JobMembers
from orchestrator.controllers.jobs.pod import JobInfo, get_completion_index, has_tracking_finalizer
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
    pods: JobMembers
    tally: PodTally
    now: float


def plan_job(snapshot: JobSnapshot, failures: JobBackoff) -> JobPlan:
    planned = JobPlan([], [], [], [])
    planned.result = decide_job_result(snapshot.job, snapshot.job_info, snapshot.tally, snapshot.pods, snapshot.now)
    if snapshot.job.deleting:
        planned.release = [view for view in snapshot.pods.members.values() if has_tracking_finalizer(view)]
        return planned
    if planned.result is not None:
        if planned.result.type == COMPLETE:
            planned.discard = list(snapshot.pods.live.values())
        else:
            planned.delete = list(snapshot.pods.live.values())
            planned.reason = explain_failure(planned.result, snapshot.job.spec)
        waits_for = snapshot.pods.live or snapshot.pods.terminating or snapshot.tally.is_partial
        planned.can_finish = not waits_for
    elif snapshot.job_info.suspended:
        planned.discard = list(snapshot.pods.live.values())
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
    if job_info.indexed:
        planned.discard = _find_surplus_indexed_pods(snapshot)
    live_count = len(snapshot.pods.live) - len(planned.discard)
    if job_info.completions is None:
        goal = live_count if pod_tally.succeeded else job_info.parallelism
    else:
        goal = min(job_info.parallelism, job_info.completions - pod_tally.succeeded - len(pod_tally.failed_indexes))
    goal = max(0, goal)
    if live_count > goal:
        dropped = set(planned.discard)
        live = [view for view in snapshot.pods.live.values() if view not in dropped]
        planned.discard += sort_by_progress(live)[: live_count - goal]
        return
    count = goal - live_count - (len(snapshot.pods.terminating) if job_info.only_failed else 0)
    if count <= 0:
        planned.reason = _explain_no_creation(snapshot, is_short=live_count < goal)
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
    if is_short and snapshot.pods.terminating:
        pod = f"pod/{next(iter(snapshot.pods.terminating.values())).name}"
        return Reason(f"replaces {pod} only when it has ended", "spec.podReplacementPolicy", awaited=pod)
    return None


def _find_surplus_indexed_pods(snapshot: JobSnapshot) -> list[View]:
    """Surplus pods: their index has a pod with more progress, is completed or is out of range."""
    pods = snapshot.pods
    unwanted = pods.held_indexes - (RangeSet([range(snapshot.job_info.completions or 0)]) - snapshot.tally.completed)
    surplus = [view for index in (None, *unwanted) for view in pods.list_live_pods(index)]
    for index in pods.shared_indexes:
        if index not in unwanted:
            surplus += sort_by_progress(pods.list_live_pods(index))[:-1]
    return sort_by_progress(surplus)[::-1]


def _find_missing_indexes(snapshot: JobSnapshot, count: int, planned: JobPlan) -> list[MissingPod]:
    """The lowest indexes without a pod. After a failure an index waits for its back-off."""
    job_info, pod_tally = snapshot.job_info, snapshot.tally
    taken = pod_tally.completed | pod_tally.failed_indexes | snapshot.pods.held_indexes
    missing: list[MissingPod] = []
    for index in islice(taken.iter_missing(range(job_info.completions or 0)), count):
        failures = None if job_info.index_limit is None else find_index_failures(job_info, snapshot.pods, index)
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
    return [view for view in snapshot.tally.release if not _awaits_replacement(snapshot, view)]


def _awaits_replacement(snapshot: JobSnapshot, pod: View) -> bool:
    index, pod_tally = get_completion_index(pod), snapshot.tally
    if index is None or index >= (snapshot.job_info.completions or 0):
        return False
    if index in pod_tally.completed or index in pod_tally.failed_indexes:
        return False
    failures = find_index_failures(snapshot.job_info, snapshot.pods, index)
    return failures is not None and failures.last is pod and not snapshot.pods.list_live_pods(index)


def compute_job_status(snapshot: JobSnapshot, planned: JobPlan) -> Object:
    """The Job's status as it will be after the plan ``planned`` is executed."""
    pod_tally, old_status = snapshot.tally, snapshot.job.status
    pods, removed = snapshot.pods, [*planned.delete, *planned.discard]
    active = len(pods.live) - len(removed) + len(planned.create)
    status: Object = {
        "ready": len(pods.ready) - sum(view.key in pods.ready for view in removed),
        "terminating": len(pods.terminating) + len(removed),
        "uncountedTerminatedPods": {} if planned.can_finish else _build_uncounted_field(pod_tally),
    }
    counts = {"active": active, "succeeded": pod_tally.counted_succeeded, "failed": pod_tally.counted_failed}
    if planned.can_finish:
        counts |= {"succeeded": pod_tally.succeeded, "failed": pod_tally.failed}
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


def is_only_progress(snapshot: JobSnapshot, status: Object) -> bool:
    """Whether the status may wait: no finalizer, deadline or condition depends on it."""
    stored = snapshot.job.status
    starts_deadline = snapshot.job_info.deadline is not None and "startTime" not in stored
    is_needed = snapshot.tally.release or snapshot.job.deleting or starts_deadline
    return not is_needed and status.get("conditions") == stored.get("conditions")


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
