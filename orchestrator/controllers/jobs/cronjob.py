"""CronJob: creates a Job at each scheduled time. The Job's name contains the time, so that none is created twice.

After downtime only the latest missed Job is started, if ``startingDeadlineSeconds`` allows.
"""

from __future__ import annotations

import math
from typing import Any, ClassVar

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import CRONJOBS, JOBS
from orchestrator.client.protocol import Request
from orchestrator.client.requests import create, delete, update_status
from orchestrator.client.view import View
from orchestrator.controllers.jobs.cronjob_plan import DELTA_SECONDS, Event, Plan, Snapshot, as_seen, make_job, plan
from orchestrator.controllers.jobs.schedule import Schedule, ScheduleError, schedule_of
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys, owner_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry
from orchestrator.controllers.machinery.ownership import controller_reference
from orchestrator.controllers.machinery.reconciler import revision_of

NAMESPACE_TERMINATING = "being terminated"
NEW_JOB = (False, True)
"""What ``as_seen`` returns for a Job that this controller has just created."""


class _Memory(msgspec.Struct):
    """What the controller remembers of a CronJob. After a restart Events may be repeated, but no Job starts twice."""

    uid: str
    timing: tuple[str, str]
    changed: float = 0.0
    """When the controller noticed a change of the schedule."""
    reported: frozenset[Event] = frozenset()
    revision: int = 0
    """The CronJob's revision after the last reconcile; 0 if that reconcile left work to do."""
    jobs: dict[str, tuple[object, ...]] = {}
    """The Jobs after the last reconcile, by uid. While neither they nor the CronJob change, there is nothing to do
    until ``due``."""
    due: float = math.inf


class CronJobs(Controller, kind=CRONJOBS):
    """Creates the Jobs of CronJobs and deletes old ones."""

    workers: ClassVar[int] = 16

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._memories: dict[str, _Memory] = {}
        """What the controller remembers of each CronJob, by key."""

    def watches(self) -> list[Watched]:
        return [Watched(CRONJOBS, own_keys), Watched(JOBS, owner_keys(CRONJOBS, as_seen))]

    async def reconcile(self, key: str) -> Outcome:
        cron = self.cache(CRONJOBS).get_key(key)
        if cron is None:
            self._memories.pop(key, None)
            return DONE
        now, jobs = self.now(), self.cache(JOBS)
        memory, owned = self._remember(key, cron, now), jobs.by_owner(cron.uid)
        seen = {job.uid: job.facts(as_seen) for job in owned}
        if cron.revision == memory.revision and now < memory.due and seen == memory.jobs:
            # The cache shows what the last reconcile wrote, or the timer fired early by the wall clock.
            return DONE if memory.due == math.inf else requeue_after(max(memory.due - now, DELTA_SECONDS))
        memory.revision, memory.jobs = 0, seen
        schedule = cron.facts(schedule_or_error)
        snapshot = Snapshot(
            cron,
            owned,
            lambda name: jobs.get(cron.namespace, name) is not None,
            memory.changed,
            now,
        )
        planned = plan(snapshot, schedule if isinstance(schedule, Schedule) else None)
        if not isinstance(schedule, Schedule):
            planned.states.append(Event("UnparseableSchedule", f"unparseable schedule: {schedule}", warning=True))
        self._record_new_events(cron, planned, memory)
        failure = await self._remove(key, cron, planned.replace) or await self._start(key, cron, planned, schedule)
        unwritten, revision = await self._write_status(key, cron, planned)
        if unwritten or failure:
            return retry(unwritten or failure)
        if failure := await self._remove(key, cron, planned.expired):
            return retry(failure)
        memory.revision = revision
        if planned.again_seconds is None:
            memory.due = math.inf
            return DONE
        memory.due = now + planned.again_seconds
        return requeue_after(planned.again_seconds)

    def _remember(self, key: str, cron: View, now: float) -> _Memory:
        timing = (cron.spec.get("schedule", ""), cron.spec.get("timeZone") or "")
        held = self._memories.get(key)
        if held is None or held.uid != cron.uid:
            held = self._memories[key] = _Memory(cron.uid, timing)
        elif held.timing != timing:
            held.timing, held.changed = timing, now
        return held

    def _record_new_events(self, cron: View, planned: Plan, memory: _Memory) -> None:
        """Record the Events that the previous plan did not have."""
        for event in planned.states:
            if event not in memory.reported:
                self.event(CRONJOBS, cron, event.reason, event.message, warning=event.warning)
        memory.reported = frozenset(planned.states)

    async def _remove(self, key: str, cron: View, jobs: list[View]) -> str:
        """Delete Jobs and their pods. Returns the message of the first refusal, or ""."""
        if not jobs:
            return ""
        responses = await self.write(key, JOBS, [_removed(job) for job in jobs])
        refused = {position: (reason, message) for position, reason, message in refusals(responses)}
        first = ""
        for position, job in enumerate(jobs):
            reason, message = refused.get(position, ("", ""))
            if reason in ("", "NotFound"):
                self._memories[key].jobs.pop(job.uid, None)
            if not reason:
                self.event(CRONJOBS, cron, "SuccessfulDelete", f"Deleted job {job.name}")
            elif reason != "NotFound":
                first = first or message
                self.event(CRONJOBS, cron, "FailedDelete", f"Deleted job: {message}", warning=True)
        return first

    async def _start(self, key: str, cron: View, planned: Plan, schedule: Schedule | str) -> str:
        """Create the Job that is due. Returns the message if it was refused, or ""."""
        if planned.start is None or isinstance(schedule, str):
            return ""
        job = make_job(cron, planned.start, schedule.text(planned.start), controller_reference(cron))
        (response,) = await self.write(key, JOBS, [create(JOBS, job, cron.namespace)])
        if response.code < 400 and response.object is not None:
            self.event(CRONJOBS, cron, "SuccessfulCreate", f"Created job {job['metadata']['name']}")
            reference = _reference(response.object.decode())
            planned.active.append(reference)
            self._memories[key].jobs[reference["uid"]] = NEW_JOB
            planned.started = planned.start
            return ""
        _, reason, message = refusals([response])[0]
        if reason != "AlreadyExists" and NAMESPACE_TERMINATING not in message:
            self.event(CRONJOBS, cron, "FailedCreate", f"Error creating job: {message}", warning=True)
        return message

    async def _write_status(self, key: str, cron: View, planned: Plan) -> tuple[str, int]:
        """Write a changed status, then the Events about the change.

        Returns the message if it was refused, or "", and the revision of the CronJob.
        """
        last = rfc3339(planned.started) if planned.started is not None else cron.status.get("lastScheduleTime")
        fields = {"active": planned.active, "lastScheduleTime": last, "lastSuccessfulTime": planned.last_success}
        status: Object = {name: value for name, value in fields.items() if value}
        if status == cron.status:
            return "", cron.revision
        responses = await self.write(key, CRONJOBS, [update_status(CRONJOBS, cron, status)])
        refused = refusals(responses)
        if refused:
            return refused[0][2] if refused[0][1] != "NotFound" else "", 0
        for event in planned.changes:
            self.event(CRONJOBS, cron, event.reason, event.message, warning=event.warning)
        return "", revision_of(responses[0])


def schedule_or_error(cron: View) -> Schedule | str:
    """The parsed schedule, or the error message."""
    try:
        return schedule_of(cron.spec.get("schedule", ""), cron.spec.get("timeZone") or "")
    except ScheduleError as error:
        return str(error)


def _removed(job: View) -> Request:
    return delete(JOBS, job.name, job.namespace, uid=job.uid, propagation="Background")


def _reference(job: Object) -> Object:
    metadata = job["metadata"]
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "name": metadata["name"],
        "namespace": metadata["namespace"],
        "uid": metadata["uid"],
        "resourceVersion": metadata["resourceVersion"],
    }
