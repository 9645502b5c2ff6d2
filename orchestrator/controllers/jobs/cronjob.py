"""CronJob: creates a Job at each scheduled time. The Job's name contains the time, so that none is created twice.

After downtime only the latest missed Job is started, if ``startingDeadlineSeconds`` allows.
"""

import math
from typing import Any, ClassVar

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import CRONJOBS, JOBS
from orchestrator.client.protocol import Request
from orchestrator.client.requests import create, delete, update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.dependents import DependentsTracker, TrackingKeys
from orchestrator.controllers.framework.keys import WatchedKind, own_keys, owner_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.framework.reconciler import get_committed_revision
from orchestrator.controllers.jobs.cronjob_plan import (
    DELTA_SECONDS,
    CronJobMembers,
    CronJobPlan,
    CronJobSnapshot,
    PlannedEvent,
    build_job,
    fingerprint_job,
    is_from_wrong_clock,
    plan_cronjob,
    read_last_time,
)
from orchestrator.controllers.jobs.schedule import (
    IMPOSSIBLE_DATE_MESSAGE,
    UNKNOWN_ZONE_MESSAGE,
    CronSchedule,
    ScheduleError,
    parse_schedule,
)

NAMESPACE_TERMINATING = "being terminated"
NEW_JOB_FINGERPRINT = (False, True)
"""What ``fingerprint_job`` returns for a Job that this controller has just created."""


class _CronJobState(msgspec.Struct):
    """What the controller remembers of a CronJob. After a restart Events may be repeated, but no Job starts twice."""

    uid: str
    timing: tuple[str, str]
    clock_corrected_at: float | None = None
    planned_at: float = 0.0
    reported: frozenset[PlannedEvent] = frozenset()
    revision: int = 0
    """The CronJob's revision after the last reconcile; 0 if that reconcile left work to do."""
    expected_jobs: dict[str, tuple[object, ...] | None] = {}
    """The same dict as ``CronJobMembers.expected``, in which a reconcile records its own writes."""
    due: float = math.inf
    """While neither the CronJob nor its Jobs change, there is nothing to do until this time."""


class CronJobController(Controller, kind=CRONJOBS):
    """Creates the Jobs of CronJobs and deletes old ones."""

    workers: ClassVar[int] = 16

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._members: DependentsTracker[CronJobMembers] = DependentsTracker(JOBS, self.caches)
        self._states: dict[str, _CronJobState] = {}
        """What the controller remembers of each CronJob, by key."""

    def watches(self) -> list[WatchedKind]:
        keys = TrackingKeys(owner_keys(CRONJOBS, fingerprint_job), self._members)
        return [WatchedKind(CRONJOBS, own_keys), WatchedKind(JOBS, keys)]

    async def reconcile(self, key: str) -> Outcome:
        cron = self.cache(CRONJOBS).get_key(key)
        if cron is None:
            self._states.pop(key, None)
            self._members.forget(key)
            self.queue.cancel_delay(key)
            return DONE
        now, jobs = self.now(), self.cache(JOBS)
        state = self._get_or_create_state(key, cron)
        owned = self._members.refresh(key, (cron.uid,), now, CronJobMembers)
        if not owned.consume_changes() and cron.revision == state.revision and state.planned_at <= now < state.due:
            # The cache shows what the last reconcile wrote, or the timer fired early by the wall clock.
            return DONE if state.due == math.inf else requeue_after(max(state.due - now, DELTA_SECONDS))
        timing = read_timing(cron)
        schedule_changed_at = now if timing != state.timing else 0.0
        state.revision, state.expected_jobs, state.planned_at, state.timing = 0, owned.expected, now, timing
        if not is_from_wrong_clock(read_last_time(cron, now), now):
            state.clock_corrected_at = None
        elif state.clock_corrected_at is None or is_from_wrong_clock(state.clock_corrected_at, now):
            state.clock_corrected_at = now
        schedule = cron.memoize(parse_schedule_or_error)
        snapshot = CronJobSnapshot(
            cron,
            owned,
            lambda name: jobs.get(cron.namespace, name) is not None,
            schedule_changed_at,
            now,
            state.clock_corrected_at,
        )
        planned = plan_cronjob(snapshot, schedule if isinstance(schedule, CronSchedule) else None)
        if not isinstance(schedule, CronSchedule):
            planned.state_events.append(_build_schedule_warning(schedule))
        self._record_new_events(cron, planned, state)
        failure = await self._delete_jobs(key, cron, planned.replace) or await self._create_due_job(
            key, cron, planned, schedule
        )
        status_error, revision = await self._write_status(key, cron, planned)
        if status_error or failure:
            return retry(status_error or failure)
        if failure := await self._delete_jobs(key, cron, planned.expired):
            return retry(failure)
        state.revision = revision
        if planned.requeue_seconds is None:
            state.due = math.inf
            return DONE
        state.due = now + planned.requeue_seconds
        return requeue_after(planned.requeue_seconds)

    def _get_or_create_state(self, key: str, cron: View) -> _CronJobState:
        state = self._states.get(key)
        if state is None or state.uid != cron.uid:
            state = self._states[key] = _CronJobState(cron.uid, read_timing(cron))
        return state

    def _record_new_events(self, cron: View, planned: CronJobPlan, state: _CronJobState) -> None:
        """Record the Events that the previous plan did not have."""
        for event in planned.state_events:
            if event not in state.reported:
                self.event(CRONJOBS, cron, event.reason, event.message, warning=event.warning)
        state.reported = frozenset(planned.state_events)

    async def _delete_jobs(self, key: str, cron: View, jobs: list[View]) -> str:
        """Delete Jobs and their pods. Returns the message of the first error, or ""."""
        if not jobs:
            return ""
        responses = await self.write(key, JOBS, [_build_delete_request(job) for job in jobs])
        failures = {position: (reason, message) for position, reason, message in list_failed_writes(responses)}
        first_error = ""
        for position, job in enumerate(jobs):
            reason, message = failures.get(position, ("", ""))
            if reason in ("", "NotFound"):
                self._states[key].expected_jobs[job.uid] = None
            if not reason:
                self.event(CRONJOBS, cron, "SuccessfulDelete", f"Deleted job {job.name}")
            elif reason != "NotFound":
                first_error = first_error or message
                self.event(CRONJOBS, cron, "FailedDelete", f"Deleted job: {message}", warning=True)
        return first_error

    async def _create_due_job(self, key: str, cron: View, planned: CronJobPlan, schedule: CronSchedule | str) -> str:
        """Create the Job that is due. Returns the message if it was refused, or ""."""
        if planned.start is None or isinstance(schedule, str):
            return ""
        job = build_job(cron, planned.start, schedule.format_time(planned.start), build_controller_reference(cron))
        (response,) = await self.write(key, JOBS, [create(JOBS, job, cron.namespace)])
        if response.code < 400 and response.object is not None:
            self.event(CRONJOBS, cron, "SuccessfulCreate", f"Created job {job['metadata']['name']}")
            reference = _build_job_reference(response.object.decode())
            planned.active.append(reference)
            self._states[key].expected_jobs[reference["uid"]] = NEW_JOB_FINGERPRINT
            planned.started = planned.start
            return ""
        _, reason, message = list_failed_writes([response])[0]
        if reason != "AlreadyExists" and NAMESPACE_TERMINATING not in message:
            self.event(CRONJOBS, cron, "FailedCreate", f"Error creating job: {message}", warning=True)
        return message

    async def _write_status(self, key: str, cron: View, planned: CronJobPlan) -> tuple[str, int]:
        """Write a changed status, then the Events about the change.

        Returns the message if it was refused, or "", and the revision of the CronJob.
        """
        last = rfc3339(planned.started) if planned.started is not None else cron.status.get("lastScheduleTime")
        fields = {"active": planned.active, "lastScheduleTime": last, "lastSuccessfulTime": planned.last_success}
        status: Object = {name: value for name, value in fields.items() if value}
        if status == cron.status:
            return "", cron.revision
        responses = await self.write(key, CRONJOBS, [update_status(CRONJOBS, cron, status)])
        failures = list_failed_writes(responses)
        if failures:
            return failures[0][2] if failures[0][1] != "NotFound" else "", 0
        for event in planned.change_events:
            self.event(CRONJOBS, cron, event.reason, event.message, warning=event.warning)
        return "", get_committed_revision(responses[0])


def read_timing(cron: View) -> tuple[str, str]:
    """The schedule and its time zone."""
    return cron.spec.get("schedule", ""), cron.spec.get("timeZone") or ""


def parse_schedule_or_error(cron: View) -> CronSchedule | str:
    """The parsed schedule, or the error message."""
    try:
        return parse_schedule(*read_timing(cron))
    except ScheduleError as error:
        return str(error)


def _build_schedule_warning(error: str) -> PlannedEvent:
    if error.startswith(UNKNOWN_ZONE_MESSAGE):
        return PlannedEvent("UnknownTimeZone", f"invalid timeZone: {error}", warning=True)
    if error.startswith(IMPOSSIBLE_DATE_MESSAGE):
        return PlannedEvent("InvalidSchedule", f"invalid schedule: {error}", warning=True)
    return PlannedEvent("UnparseableSchedule", f"unparseable schedule: {error}", warning=True)


def _build_delete_request(job: View) -> Request:
    return delete(JOBS, job.name, job.namespace, uid=job.uid, propagation="Background")


def _build_job_reference(job: Object) -> Object:
    metadata = job["metadata"]
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "name": metadata["name"],
        "namespace": metadata["namespace"],
        "uid": metadata["uid"],
        "resourceVersion": metadata["resourceVersion"],
    }
