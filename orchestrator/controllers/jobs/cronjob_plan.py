"""Decides which Job of a CronJob to start and which old ones to delete. Pure.

Only the latest scheduled time that has passed is considered: its Job is started or skipped, earlier ones are skipped.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from email.utils import format_datetime

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.client.view import View
from orchestrator.controllers.jobs.schedule import MAX_COUNTED, Schedule

SCHEDULED = "batch.kubernetes.io/cronjob-scheduled-timestamp"
DELTA_SECONDS = 0.1
"""Delay after a scheduled time, so that it has certainly passed when the CronJob is reconciled."""


class Event(msgspec.Struct, frozen=True):
    """A Kubernetes Event. ``moment`` distinguishes equal events about different scheduled times."""

    reason: str
    message: str
    warning: bool = False
    moment: float = 0.0


class Snapshot(msgspec.Struct, frozen=True):
    """What a plan is made from."""

    cron: View
    jobs: Sequence[View]
    """The Jobs that the CronJob owns."""
    taken: Callable[[str], bool]
    """Whether any Job has this name."""
    changed: float
    """When the schedule was changed: earlier times of the new schedule do not count as missed."""
    now: float


class Plan(msgspec.Struct):
    start: float | None = None
    """The scheduled time whose Job is to be created."""
    started: float | None = None
    """A scheduled time whose Job exists although the status does not say so."""
    replace: list[View] = []
    expired: list[View] = []
    """Finished Jobs beyond the history limits."""
    active: list[Object] = []
    last_success: str = ""
    changes: list[Event] = []
    """Events about changes of the status, recorded after it is written."""
    states: list[Event] = []
    """Events about a condition that can persist over several reconciles. Each is recorded only if the previous plan did
    not contain it, so that it is not repeated."""
    again_seconds: float | None = None


def ended(job: View) -> str:
    """``Complete``, ``Failed``, or "" if the Job has not finished."""
    held = job.status.get("conditions") or ()
    return next((type for type in ("Complete", "Failed") if conditions.is_true(held, type)), "")


def as_seen(job: View) -> tuple[object, ...]:
    """The mutable fields of a Job that ``plan`` reads, for detecting changes. The Job's pod counts are not included."""
    marks = (job.deleting, SCHEDULED in job.annotations)
    how = ended(job)
    return (*marks, how, job.status.get("startTime"), job.status.get("completionTime")) if how else marks


def plan(snapshot: Snapshot, schedule: Schedule | None) -> Plan:
    """Decides the CronJob's next step. ``schedule`` is None if the schedule is invalid; then no Job is started."""
    cron = snapshot.cron
    made = Plan(None, None, [], [], [], cron.status.get("lastSuccessfulTime", ""), [], [])
    _update_active(cron, snapshot.jobs, made)
    if cron.deleting:
        return made
    _trim_history(cron, snapshot.jobs, made)
    if schedule is None or cron.spec.get("suspend"):
        return made
    since = _since(snapshot)
    moment, _ = schedule.latest(since, snapshot.now)
    upcoming = schedule.after(since if moment is None else moment)
    made.again_seconds = None if upcoming is None else upcoming - snapshot.now + DELTA_SECONDS
    if moment is not None and _within_deadline(snapshot, schedule, since, moment, made):
        _start_job(snapshot, moment, made)
    return made


def _update_active(cron: View, jobs: Sequence[View], made: Plan) -> None:
    """Update the list of active Jobs."""
    by_uid = {job.uid: job for job in jobs}
    for reference in cron.status.get("active") or ():
        job = by_uid.pop(reference.get("uid", ""), None)
        if job is None:
            made.changes.append(Event("MissingJob", f"Active job went missing: {reference.get('name')}"))
        elif how := ended(job):
            made.changes.append(Event("SawCompletedJob", f"Saw completed job: {job.name}, condition: {how}"))
        else:
            made.active.append(reference)
    for job in by_uid.values():
        if ended(job) or job.deleting:
            continue
        if SCHEDULED in job.annotations:
            made.active.append(reference_to(job))
        else:
            text = f"Saw a job that the controller did not create or forgot: {job.name}"
            made.states.append(Event("UnexpectedJob", text, warning=True))
    done = (job.status.get("completionTime") or "" for job in jobs if ended(job) == "Complete")
    made.last_success = max((made.last_success, *done))


def reference_to(job: View) -> Object:
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "name": job.name,
        "namespace": job.namespace,
        "uid": job.uid,
        "resourceVersion": str(job.revision),
    }


def _trim_history(cron: View, jobs: Sequence[View], made: Plan) -> None:
    limits = {
        "Complete": cron.spec.get("successfulJobsHistoryLimit", 3),
        "Failed": cron.spec.get("failedJobsHistoryLimit", 1),
    }
    for type, limit in limits.items():
        found = [job for job in jobs if ended(job) == type and not job.deleting]
        found.sort(key=lambda job: (job.status.get("startTime", ""), job.meta.creationTimestamp or "", job.name))
        made.expired += found[: max(0, len(found) - limit)]


def _since(snapshot: Snapshot) -> float:
    """The time after which scheduled times still need a Job, in Unix seconds."""
    cron = snapshot.cron
    last = cron.status.get("lastScheduleTime") or cron.meta.creationTimestamp or rfc3339(snapshot.now)
    return max(parse_time(last), snapshot.changed)


def _within_deadline(snapshot: Snapshot, schedule: Schedule, since: float, moment: float, made: Plan) -> bool:
    """Whether a Job may still start for ``moment``. Adds an Event if it is too late, or if many starts were missed."""
    deadline = snapshot.cron.spec.get("startingDeadlineSeconds")
    if deadline is not None and moment + deadline < snapshot.now:
        text = f"Missed scheduled time to start a job: {format_datetime(datetime.fromtimestamp(moment, UTC))}"
        made.states.append(Event("MissSchedule", text, warning=True, moment=moment))
        return False
    within = since if deadline is None else max(since, snapshot.now - deadline)
    if schedule.latest(within, snapshot.now)[1] >= MAX_COUNTED:
        text = "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew"
        made.states.append(Event("TooManyMissedTimes", text, warning=True))
    return True


def _start_job(snapshot: Snapshot, due: float, made: Plan) -> None:
    cron, jobs = snapshot.cron, snapshot.jobs
    policy, name = cron.spec.get("concurrencyPolicy", "Allow"), job_name(cron, due)
    if any(job.name == name for job in jobs):
        made.started = due
    elif snapshot.taken(name):
        return
    elif made.active and policy == "Forbid":
        text = "Not starting job because prior execution is running and concurrency policy is Forbid"
        made.states.append(Event("JobAlreadyActive", text, moment=due))
    else:
        if policy == "Replace":
            active = {reference["uid"] for reference in made.active}
            made.replace = [job for job in jobs if job.uid in active]
            made.active = []
        made.start = due


def job_name(cron: View, moment: float) -> str:
    return f"{cron.name}-{int(moment // 60)}"


def make_job(cron: View, moment: float, text: str, reference: Object) -> Object:
    """The Job for a scheduled time; ``text`` is that time in the schedule's time zone."""
    template = cron.spec.get("jobTemplate") or {}
    stated = template.get("metadata") or {}
    metadata: Object = {
        "name": job_name(cron, moment),
        "namespace": cron.namespace,
        "annotations": {**(stated.get("annotations") or {}), SCHEDULED: text},
        "ownerReferences": [reference],
    }
    if stated.get("labels"):
        metadata["labels"] = stated["labels"]
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": template.get("spec") or {}}
