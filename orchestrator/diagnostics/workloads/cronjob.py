"""Why a CronJob starts no Job, or why its Jobs fail."""

from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.client.kinds import (
    CRONJOBS,
    JOBS,
)
from orchestrator.client.view import View
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.framework.pods import get_creation_time
from orchestrator.controllers.jobs.cronjob import parse_schedule_or_error
from orchestrator.controllers.jobs.cronjob_plan import (
    CronJobMembers,
    CronJobPlan,
    CronJobSnapshot,
    build_job,
    get_finished_condition,
    plan_cronjob,
)
from orchestrator.controllers.jobs.schedule import CronSchedule
from orchestrator.diagnostics.admission import explain_refusal
from orchestrator.diagnostics.indexes import compute_once
from orchestrator.diagnostics.other import explain_unknown
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    list_objects,
    read_time,
    to_view,
)
from orchestrator.diagnostics.text import (
    object_title,
    to_clause,
)
from orchestrator.diagnostics.workloads.job import explain_job
from orchestrator.diagnostics.workloads.pods import (
    prepend_path,
    report_reason,
)

START_SECONDS = 60.0
"""A Job that is due for longer than this time is late."""


def explain_cronjob(obj: Object) -> Search[RootCause | None]:
    cron, name, now = to_view(obj), object_title(CRONJOBS, obj), (yield from read_time())
    schedule = parse_schedule_or_error(cron)
    if isinstance(schedule, str):
        return RootCause(f"{name} starts no Jobs: {to_clause(schedule)} (spec.schedule)", "Correct the schedule.")
    jobs_by_owner, taken_names = compute_once(_index_jobs, (yield from list_objects(JOBS, cron.namespace)))
    jobs = jobs_by_owner.get(cron.uid, [])
    members = CronJobMembers().load(jobs, now)
    snapshot = CronJobSnapshot(cron, members, taken_names.__contains__, _read_schedule_change_time(obj), now)
    cause = yield from _explain_plan(cron, plan_cronjob(snapshot, schedule), schedule, jobs, now)
    if cause is not None:
        return cause
    return prepend_path(name, (yield from _explain_last_jobs(cron, jobs)))


def _index_jobs(jobs: Sequence[Object]) -> tuple[dict[str, list[View]], set[str]]:
    """The Jobs by the UID of their controller, and the names of all Jobs."""
    by_owner: dict[str, list[View]] = {}
    for job in map(to_view, jobs):
        if job.owner is not None:
            by_owner.setdefault(job.owner.uid, []).append(job)
    return by_owner, {job["metadata"]["name"] for job in jobs}


def _read_schedule_change_time(cron: Object) -> float:
    """The last time at which the schedule may have changed. The controller starts no Job for an earlier time."""
    return max(
        (
            parse_time(entry["time"])
            for entry in cron["metadata"].get("managedFields") or ()
            if entry.get("time") and {"f:schedule", "f:timeZone"} & set((entry.get("fieldsV1") or {}).get("f:spec", ()))
        ),
        default=0.0,
    )


def _explain_plan(
    cron: View, planned: CronJobPlan, schedule: CronSchedule, jobs: Sequence[View], now: float
) -> Search[RootCause | None]:
    name, reason = f"cronjob/{cron.name}", planned.reason
    is_missed = reason is not None and reason.field == "spec.startingDeadlineSeconds"
    if planned.start is not None or is_missed:
        due = planned.start or now
        manifest = build_job(cron, due, schedule.format_time(due), build_controller_reference(cron))
        if refusal := (yield from explain_refusal(CRONJOBS, cron.object, JOBS, manifest)):
            return refusal
        if now - due > START_SECONDS:
            return explain_unknown(CRONJOBS, cron.object, f"has not started the Job for {rfc3339(due)}")
    if reason is None:
        return None
    awaited = next((job for job in jobs if f"job/{job.name}" == reason.awaited), None)
    return report_reason(name, reason, (yield from explain_job(awaited.object)) if awaited else None)


def _explain_last_jobs(cron: View, jobs: Sequence[View]) -> Search[RootCause | None]:
    """Explain the newest Job. While that Job runs well, a failure of the one before it with the same pods counts."""
    newest_first = sorted(jobs, key=get_creation_time, reverse=True)
    if newest_first:
        newest, cause = newest_first[0], (yield from explain_job(newest_first[0].object))
        if cause is not None or get_finished_condition(newest):
            return cause
        for job in newest_first[1:2]:
            if job.spec["template"]["spec"] == newest.spec["template"]["spec"]:
                return (yield from explain_job(job.object))
        return None
    scheduled = cron.status.get("lastScheduleTime", "")
    if cron.spec.get("failedJobsHistoryLimit") != 0 or cron.status.get("lastSuccessfulTime", "") >= scheduled:
        return None
    return RootCause(
        f"the Job of cronjob/{cron.name} for {scheduled} is gone and did not succeed; failed Jobs are not kept "
        "(spec.failedJobsHistoryLimit is 0)",
        "Raise the limit, and ask again after the next Job.",
    )
