"""Decides which Job of a CronJob to start and which old ones to delete. Pure.

Only the latest scheduled time that has passed is considered: its Job is started or skipped, earlier ones are skipped.
"""

from collections.abc import Callable
from datetime import UTC, datetime
from email.utils import format_datetime

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import is_clock_unset, parse_time, rfc3339
from orchestrator.client.view import View
from orchestrator.controllers.framework.dependents import Dependents
from orchestrator.controllers.framework.sorted_sets import SortedGroups
from orchestrator.controllers.jobs.schedule import MAX_MISSED_COUNT, CronSchedule

SCHEDULED_TIME_ANNOTATION = "batch.kubernetes.io/cronjob-scheduled-timestamp"
DELTA_SECONDS = 0.1
"""Delay after a scheduled time, so that it has certainly passed when the CronJob is reconciled."""
MAX_STEP_BACK_SECONDS = 3 * 3600.0
"""As in Vixie cron, a clock that is set back by less repeats no Job, and a larger step counts as a correction."""
COMPLETE, FAILED = "Complete", "Failed"


class PlannedEvent(msgspec.Struct, frozen=True):
    """A Kubernetes Event. ``scheduled_time`` distinguishes equal events about different scheduled times."""

    reason: str
    message: str
    warning: bool = False
    scheduled_time: float = 0.0


class CronJobMembers(Dependents):
    """The Jobs of a CronJob, with the finished Jobs in the order in which they leave the history."""

    def __init__(self) -> None:
        super().__init__()
        self.by_uid: dict[str, View] = {}
        self.running: dict[str, View] = {}
        """The Jobs that have not finished and are not being deleted, by key."""
        self.history: SortedGroups[tuple[bool, str, str]] = SortedGroups()
        """The finished Jobs by their final condition. Each entry ends with the Job's key."""
        self.completion_times: SortedGroups[tuple[str]] = SortedGroups()
        self.expected: dict[str, tuple[object, ...] | None] = {}
        """By uid: the fingerprints that the last plan saw or caused, for the Jobs that have changed since."""
        self._is_new = True

    def consume_changes(self) -> bool:
        """Whether any Job has changed unexpectedly since the last call."""
        has_changed = self._is_new or any(
            fingerprint != (self.by_uid[uid].memoize(fingerprint_job) if uid in self.by_uid else None)
            for uid, fingerprint in self.expected.items()
        )
        self._is_new, self.expected = False, {}
        return has_changed

    def _index_object(self, key: str, old: View | None, new: View | None) -> None:
        if old is not None:
            del self.by_uid[old.uid]
            self.expected.setdefault(old.uid, old.memoize(fingerprint_job))
            self.history.discard(key)
            self.completion_times.discard(key)
        if new is None:
            self.running.pop(key, None)
            return
        self.by_uid[new.uid] = new
        self.expected.setdefault(new.uid, None)
        final_condition, status = get_finished_condition(new), new.status
        if final_condition or new.deleting:
            self.running.pop(key, None)
        else:
            self.running[key] = new
        if final_condition and not new.deleting:
            self.history.put(key, ("startTime" not in status, status.get("startTime", ""), key), (final_condition,))
        if final_condition == COMPLETE:
            self.completion_times.put(key, (status.get("completionTime") or "",), (COMPLETE,))


class CronJobSnapshot(msgspec.Struct, frozen=True):
    """What a plan is made from."""

    cron: View
    jobs: CronJobMembers
    """The Jobs that the CronJob owns."""
    is_name_taken: Callable[[str], bool]
    """Whether any Job has this name."""
    schedule_changed_at: float
    """``now`` if the schedule has just been changed, otherwise 0.

    As in Kubernetes, the change itself starts no Job. The next change of the CronJob or of its Jobs starts the latest
    Job that the new schedule has missed.
    """
    now: float
    clock_corrected_at: float | None = None
    """When the controller noticed that the CronJob's timestamps come from a wrong clock. The schedule resumes here."""


class CronJobPlan(msgspec.Struct):
    start: float | None = None
    """The scheduled time whose Job is to be created."""
    started: float | None = None
    """A scheduled time whose Job exists although the status does not say so."""
    replace: list[View] = []
    expired: list[View] = []
    """Finished Jobs beyond the history limits."""
    active: list[Object] = []
    last_success: str = ""
    change_events: list[PlannedEvent] = []
    """Events about changes of the status, recorded after it is written."""
    state_events: list[PlannedEvent] = []
    """Events about a condition that can persist over several reconciles. Each is recorded only if the previous plan did
    not contain it, so that it is not repeated."""
    requeue_seconds: float | None = None
    reason: Reason | None = None
    """Why the plan starts no Job although the schedule asks for one."""


def get_finished_condition(job: View) -> str:
    """Return the type of the Job's final condition: ``Complete``, ``Failed``, or "" if the Job has not finished."""
    job_conditions = job.status.get("conditions") or ()
    return next(
        (condition_type for condition_type in (COMPLETE, FAILED) if conditions.is_true(job_conditions, condition_type)),
        "",
    )


def fingerprint_job(job: View) -> tuple[object, ...]:
    """The mutable fields of a Job that ``plan_cronjob`` reads, for detecting changes. The Job's pod counts are not
    included."""
    flags = (job.deleting, SCHEDULED_TIME_ANNOTATION in job.annotations)
    final_condition = get_finished_condition(job)
    return (
        (*flags, final_condition, job.status.get("startTime"), job.status.get("completionTime"))
        if final_condition
        else flags
    )


def plan_cronjob(snapshot: CronJobSnapshot, schedule: CronSchedule | None) -> CronJobPlan:
    """Decides the CronJob's next step. ``schedule`` is None if the schedule is invalid; then no Job is started."""
    cron = snapshot.cron
    planned = CronJobPlan(None, None, [], [], [], cron.status.get("lastSuccessfulTime", ""), [], [])
    _trim_history(cron, snapshot.jobs, planned)
    _update_active_jobs(snapshot, planned)
    if cron.deleting:
        return planned
    if cron.spec.get("suspend"):
        planned.reason = Reason("starts no Jobs: it is suspended", "spec.suspend", remedy="Set spec.suspend to false.")
    if schedule is None or cron.spec.get("suspend"):
        return planned
    since = _compute_earliest_time(snapshot)
    scheduled_time, _ = schedule.find_latest_time(since, snapshot.now)
    upcoming = schedule.find_next_time(since if scheduled_time is None else scheduled_time)
    planned.requeue_seconds = None if upcoming is None else upcoming - snapshot.now + DELTA_SECONDS
    if scheduled_time is not None and _is_within_deadline(snapshot, schedule, since, scheduled_time, planned):
        _plan_job_start(snapshot, scheduled_time, planned)
    return planned


def _update_active_jobs(snapshot: CronJobSnapshot, planned: CronJobPlan) -> None:
    """Update the list of active Jobs."""
    cron, jobs = snapshot.cron, snapshot.jobs
    expired = set(planned.expired)
    listed: set[View | None] = set()
    for reference in cron.status.get("active") or ():
        found = jobs.by_uid.get(reference.get("uid", ""))
        job = None if found in listed else found
        listed.add(found)
        if job is None and cron.deleting and snapshot.is_name_taken(reference.get("name", "")):
            planned.active.append(reference)  # The Job was orphaned, so it is not missing.
        elif job is None:
            planned.change_events.append(
                PlannedEvent("MissingJob", f"Active job went missing: {reference.get('name')}")
            )
        elif job in expired:
            continue
        elif final_condition := get_finished_condition(job):
            planned.change_events.append(
                PlannedEvent("SawCompletedJob", f"Saw completed job: {job.name}, condition: {final_condition}")
            )
        else:
            planned.active.append(reference)
    for job in jobs.running.values():
        if job in listed:
            continue
        if SCHEDULED_TIME_ANNOTATION in job.annotations:
            planned.active.append(build_job_reference(job))
        else:
            text = f"Saw a job that the controller did not create or forgot: {job.name}"
            planned.state_events.append(PlannedEvent("UnexpectedJob", text, warning=True))
    if completion_times := jobs.completion_times[COMPLETE]:
        planned.last_success = max(planned.last_success, completion_times[-1][0])


def build_job_reference(job: View) -> Object:
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "name": job.name,
        "namespace": job.namespace,
        "uid": job.uid,
        "resourceVersion": str(job.revision),
    }


def _trim_history(cron: View, jobs: CronJobMembers, planned: CronJobPlan) -> None:
    limits = {
        COMPLETE: cron.spec.get("successfulJobsHistoryLimit", 3),
        FAILED: cron.spec.get("failedJobsHistoryLimit", 1),
    }
    for condition_type, limit in limits.items():
        history = jobs.history[condition_type]
        planned.expired += [jobs.members[entry[-1]] for entry in history[: max(0, len(history) - limit)]]


def _compute_earliest_time(snapshot: CronJobSnapshot) -> float:
    """The time after which scheduled times still need a Job, in Unix seconds."""
    last = read_last_time(snapshot.cron, snapshot.now)
    if snapshot.clock_corrected_at is not None:
        last = snapshot.clock_corrected_at
    return max(last, snapshot.schedule_changed_at)


def read_last_time(cron: View, now: float) -> float:
    """The last scheduled time, or the creation time of a CronJob that has never run."""
    return parse_time(cron.status.get("lastScheduleTime") or cron.meta.creationTimestamp or rfc3339(now))


def is_from_wrong_clock(timestamp: float, now: float) -> bool:
    """Whether a CronJob's ``timestamp`` says nothing about which of its Jobs are due.

    If only the present clock is unset, the timestamp is right, and the CronJob waits until the clock is set.
    """
    if is_clock_unset(timestamp) != is_clock_unset(now):
        return is_clock_unset(timestamp)
    return timestamp > now + MAX_STEP_BACK_SECONDS


def _is_within_deadline(
    snapshot: CronJobSnapshot, schedule: CronSchedule, since: float, scheduled_time: float, planned: CronJobPlan
) -> bool:
    """Whether a Job may still start for ``scheduled_time``. Adds an Event if it is too late, or if many starts were
    missed."""
    deadline = snapshot.cron.spec.get("startingDeadlineSeconds")
    if deadline is not None and scheduled_time + deadline < snapshot.now:
        text = f"Missed scheduled time to start a job: {format_datetime(datetime.fromtimestamp(scheduled_time, UTC))}"
        planned.state_events.append(PlannedEvent("MissSchedule", text, warning=True, scheduled_time=scheduled_time))
        text = f"missed its start at {rfc3339(scheduled_time)} by more than {deadline} s"
        remedy = "Wait for the next scheduled time, or raise the deadline."
        planned.reason = _explain_active_job(snapshot.cron, planned) or Reason(
            text, "spec.startingDeadlineSeconds", remedy=remedy
        )
        return False
    window_start = since if deadline is None else max(since, snapshot.now - deadline)
    if schedule.find_latest_time(window_start, snapshot.now)[1] >= MAX_MISSED_COUNT:
        text = "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew"
        planned.state_events.append(PlannedEvent("TooManyMissedTimes", text, warning=True))
    return True


def _plan_job_start(snapshot: CronJobSnapshot, due: float, planned: CronJobPlan) -> None:
    cron, jobs = snapshot.cron, snapshot.jobs
    policy, name = cron.spec.get("concurrencyPolicy", "Allow"), format_job_name(cron, due)
    if f"{cron.namespace}/{name}" in jobs.members:
        planned.started = due
    elif snapshot.is_name_taken(name):
        text = f"cannot start job/{name}, because a Job that it does not own has that name"
        planned.reason = Reason(text, "metadata.name", f"job/{name}", "Delete that Job, or wait for the next time.")
    elif planned.active and policy == "Forbid":
        text = "Not starting job because prior execution is running and concurrency policy is Forbid"
        planned.state_events.append(PlannedEvent("JobAlreadyActive", text, scheduled_time=due))
        planned.reason = _explain_active_job(cron, planned)
    else:
        if policy == "Replace":
            planned.replace = [jobs.by_uid[reference["uid"]] for reference in planned.active]
            planned.active = []
        planned.start = due


def _explain_active_job(cron: View, planned: CronJobPlan) -> Reason | None:
    if not planned.active or cron.spec.get("concurrencyPolicy") != "Forbid":
        return None
    job = f"job/{planned.active[0]['name']}"
    text = f"starts no other Job while {job} runs (concurrencyPolicy Forbid)"
    return Reason(text, "concurrencyPolicy", remedy=f"Delete {job}, or set concurrencyPolicy to Replace.", awaited=job)


def format_job_name(cron: View, scheduled_time: float) -> str:
    return f"{cron.name}-{int(scheduled_time // 60)}"


def build_job(cron: View, scheduled_time: float, text: str, reference: Object) -> Object:
    """The Job for a scheduled time; ``text`` is that time in the schedule's time zone."""
    template = cron.spec.get("jobTemplate") or {}
    template_metadata = template.get("metadata") or {}
    metadata: Object = {
        "name": format_job_name(cron, scheduled_time),
        "namespace": cron.namespace,
        "annotations": {**(template_metadata.get("annotations") or {}), SCHEDULED_TIME_ANNOTATION: text},
        "ownerReferences": [reference],
    }
    if template_metadata.get("labels"):
        metadata["labels"] = template_metadata["labels"]
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": template.get("spec") or {}}
