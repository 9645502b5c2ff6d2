"""Job: runs pods until ``spec.completions`` of them have succeeded, or until a limit is reached.

Every pod has a finalizer until the status counts it, so that a crash neither loses a pod nor counts it twice. A result
has two conditions: one announces it, and the final one is added when all pods have ended.
"""

import math
from collections.abc import Iterable
from typing import Any, ClassVar

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.cache import mark_metadata_index
from orchestrator.client.kinds import JOBS, PODS
from orchestrator.client.protocol import Request, Response, ResponseDetail
from orchestrator.client.requests import create, delete, patch, update_status
from orchestrator.client.view import View, decode_metadata
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.dependents import DependentsTracker, TrackingKeys
from orchestrator.controllers.framework.keys import WatchedKind, own_keys, owner_key, workload_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.ownership import (
    ORPHANS,
    OwnershipClaim,
    build_controller_reference,
    index_orphans,
    owner_still_exists,
    plan_ownership,
)
from orchestrator.controllers.framework.slow_start import create_pods
from orchestrator.controllers.jobs.accounting import tally_ended_pods
from orchestrator.controllers.jobs.backoff import JobBackoff, update_backoff
from orchestrator.controllers.jobs.members import JobMembers, fingerprint_job_pod
from orchestrator.controllers.jobs.plan import JobPlan, JobSnapshot, compute_job_status, is_only_progress, plan_job
from orchestrator.controllers.jobs.pod import (
    TRACKING_FINALIZER,
    JobInfo,
    build_job_pod,
    get_job_selector,
    has_tracking_finalizer,
    read_job_info,
)
from orchestrator.controllers.jobs.result import COMPLETE, is_job_finished

BY_TRACKING_JOB = "job-tracking"
ORPHANS_KEY = "/orphans"
"""A queue key that names no Job. It stands for the pods that have lost their owner but still have the finalizer."""
MAX_POD_EVENTS = 25
"""The most pods of one batch that get an Event each. The recorder would drop further Events about one object."""


@mark_metadata_index
def index_tracked_pods(view: View) -> Iterable[str]:
    """Index: pods with the Job finalizer, by the key of their Job and by that key with the Job's uid."""
    if not has_tracking_finalizer(view):
        return ()
    if view.owner is None:
        return (ORPHANS_KEY,)
    key = owner_key(view, JOBS)
    return (key, f"{key}/{view.owner.uid}") if key else ()


class JobController(Controller, kind=JOBS):
    """Creates and deletes the pods of Jobs."""

    workers: ClassVar[int] = 64

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._members: DependentsTracker[JobMembers] = DependentsTracker(PODS, self.caches)
        self._backoffs: dict[str, JobBackoff] = {}
        """The failures of each Job, by key; finished Jobs are removed."""

    def watches(self) -> list[WatchedKind]:
        keys = workload_keys(JOBS, lambda: self.cache(JOBS), get_job_selector, fingerprint_job_pod)
        return [
            WatchedKind(JOBS, own_keys),
            WatchedKind(
                PODS, TrackingKeys(keys, self._members), {ORPHANS: index_orphans, BY_TRACKING_JOB: index_tracked_pods}
            ),
            WatchedKind(PODS, _keys_if_tracked_orphan),
        ]

    async def reconcile(self, key: str) -> Outcome:
        job = self.cache(JOBS).get_key(key)
        if job is not None and job.memoize(read_job_info).managed_elsewhere:
            return await self._remove_finalizers(key, self._list_foreign_pods(job))
        if job is None or is_job_finished(job):
            self._backoffs.pop(key, None)
            self._members.forget(key)
            self.status_pacer.forget(key)
            self.queue.cancel_delay(key)
            return await self._remove_finalizers(key, self.cache(PODS).by_index(BY_TRACKING_JOB, key))
        job_info = job.memoize(read_job_info)
        if foreign_pods := self._list_foreign_pods(job):
            await self._remove_finalizers(key, foreign_pods)
        now = self.now()
        pods = self._members.refresh(key, (job.uid,), now, JobMembers, *job_info.member_settings)
        claimed = plan_ownership(self.cache(PODS), job, job_info.selector, pods.mismatched.values())
        if claimed.adopt or claimed.release:
            await self._change_owners(key, job, claimed)
        if claimed.adopt:
            return DONE  # continue when the cache shows the adopted pods with their owner
        pod_tally = tally_ended_pods(job, job_info, pods)
        backoff = update_backoff(self._backoffs.get(key, JobBackoff()), pod_tally, now)
        snapshot = JobSnapshot(job, self._correct_deadline(job, job_info), pods, pod_tally, now)
        planned = plan_job(snapshot, backoff)
        failure = await self._create_and_delete_pods(key, job, snapshot, planned)
        status_error = await self._write_status(key, job, snapshot, planned, plan_failed=bool(failure))
        if status_error:
            return retry(status_error)
        self._backoffs[key] = backoff
        outcome = await self._remove_finalizers(key, planned.release)
        if failure:
            return retry(failure)
        if outcome.retry or planned.requeue_seconds is None:
            return outcome
        return requeue_after(planned.requeue_seconds)

    def _correct_deadline(self, job: View, job_info: JobInfo) -> JobInfo:
        """Lengthen or shorten the active deadline by the jumps of the clock since the Job started."""
        if job_info.deadline is None or not job.status.get("startTime"):
            return job_info
        if conditions.is_true(job.status.get("conditions") or (), "Suspended"):
            return job_info
        started = parse_time(job.status["startTime"])
        return msgspec.structs.replace(
            job_info, deadline=job_info.deadline + round(self.correct_timestamp(started) - started)
        )

    # -- ownership -------------------------------------------------------------------------------------------------

    def _list_foreign_pods(self, job: View) -> list[View]:
        """The pods with the finalizer that belong to an earlier Job of the same name."""
        pods, uid = self.cache(PODS), job.uid
        if pods.count(BY_TRACKING_JOB, job.key) == pods.count(BY_TRACKING_JOB, f"{job.key}/{uid}"):
            return []
        return [view for view in pods.by_index(BY_TRACKING_JOB, job.key) if view.owner is None or view.owner.uid != uid]

    async def _change_owners(self, key: str, job: View, claimed: OwnershipClaim) -> None:
        writes: list[Request] = []
        if claimed.adopt and await owner_still_exists(self.client, JOBS, job):
            writes += [_build_adopt_patch(view, build_controller_reference(job)) for view in claimed.adopt]
        writes += [_build_release_patch(view, job.uid) for view in claimed.release]
        if writes:
            await self.write(key, PODS, writes)

    async def _remove_finalizers(self, key: str, views: Iterable[View]) -> Outcome:
        """Remove the Job finalizer from pods."""
        writes = [_build_untrack_patch(view) for view in views]
        if not writes:
            return DONE
        failures = list_failed_writes(await self.write(key, PODS, writes))
        serious = [message for _, reason, message in failures if reason != "NotFound"]
        return retry(serious[0]) if serious else DONE

    # -- pods -----------------------------------------------------------------------------------------------------

    async def _create_and_delete_pods(self, key: str, job: View, snapshot: JobSnapshot, planned: JobPlan) -> str:
        """Create and delete pods as planned. Returns the message of the first error, or ""."""
        reference = build_controller_reference(job)
        writes: list[Request] = []
        for number, missing in enumerate(planned.create):
            manifest = build_job_pod(job, snapshot.job_info, reference, missing.index, missing.failures)
            want = ResponseDetail.OBJECT if number < MAX_POD_EVENTS else ResponseDetail.REVISION
            writes.append(create(PODS, manifest, job.namespace, want=want))
        # A surplus pod that was deleted with its finalizer would count as failed.
        untracked = await self._remove_finalizers(key, filter(has_tracking_finalizer, planned.discard))
        if untracked.retry:
            return untracked.reason
        deleted = [*planned.delete, *planned.discard]
        deletes = [delete(PODS, view.name, view.namespace, uid=view.uid) for view in deleted]
        created = await create_pods(self, key, writes)
        responses = [*created, *await self.write(key, PODS, deletes)] if deletes else created
        return self._record_pod_events(job, responses, len(created), deleted)

    def _record_pod_events(self, job: View, responses: list[Response], created: int, deleted: list[View]) -> str:
        first_error = ""
        failures = {position: (reason, message) for position, reason, message in list_failed_writes(responses)}
        for position, response in enumerate(responses):
            reason, message = failures.get(position, ("", ""))
            if reason and reason != "NotFound":
                first_error = first_error or message
                if position < created:
                    self.event(JOBS, job, "FailedCreate", f"Error creating: {message}", warning=True)
            elif position < created and response.object is not None:
                name = decode_metadata(response.object.metadata).name
                self.event(JOBS, job, "SuccessfulCreate", f"Created pod: {name}")
            elif position >= created and not reason:
                self.event(JOBS, job, "SuccessfulDelete", f"Deleted pod: {deleted[position - created].name}")
        return first_error

    # -- status ---------------------------------------------------------------------------------------------------

    async def _write_status(
        self, key: str, job: View, snapshot: JobSnapshot, planned: JobPlan, *, plan_failed: bool
    ) -> str:
        """Write a changed status, or have it wait. Returns the message if it was refused, or ""."""
        status = compute_job_status(
            snapshot, JobPlan(result=planned.result, can_finish=planned.can_finish) if plan_failed else planned
        )
        if status == job.status:
            return ""
        if "startTime" in status and (waiting := self.status_pacer.find_waiting_status(job)):
            status["startTime"] = waiting.get("startTime", status["startTime"])
        is_urgent = plan_failed or not is_only_progress(snapshot, status)
        if delay := self.status_pacer.compute_delay(job, status, is_urgent=is_urgent):
            planned.requeue_within(delay)
            return ""
        failures = list_failed_writes(await self.write(key, JOBS, [update_status(JOBS, job, status)]))
        if failures:
            return failures[0][2]
        self._record_status_events(job, status, planned)
        return ""

    def _record_status_events(self, job: View, status: Object, planned: JobPlan) -> None:
        old_conditions, new_conditions = job.status.get("conditions") or [], status.get("conditions") or []
        suspended = conditions.is_true(new_conditions, "Suspended")
        if suspended != conditions.is_true(old_conditions, "Suspended"):
            self.event(JOBS, job, *(("Suspended", "Job suspended") if suspended else ("Resumed", "Job resumed")))
        result = planned.result
        if result is None or not planned.can_finish:
            return
        if result.type == COMPLETE:
            if status.get("succeeded", 0) > job.spec.get("completions", math.inf):
                text = "Too many succeeded pods running after completion count reached"
                self.event(JOBS, job, "TooManySucceededPods", text, warning=True)
            self.event(JOBS, job, "Completed", "Job completed")
        else:
            self.event(JOBS, job, result.reason, result.message, warning=True)


def _keys_if_tracked_orphan(old: View | None, new: View | None) -> Iterable[str]:
    return (ORPHANS_KEY,) if new is not None and new.owner is None and has_tracking_finalizer(new) else ()


def _build_untrack_patch(view: View) -> Request:
    return _build_metadata_patch(view, {"finalizers": _list_other_finalizers(view)})


def _list_other_finalizers(view: View) -> list[str] | None:
    return [name for name in view.meta.finalizers if name != TRACKING_FINALIZER] or None


def _build_adopt_patch(view: View, reference: Object) -> Request:
    references = [
        existing for existing in view.metadata.get("ownerReferences", []) if existing["uid"] != reference["uid"]
    ]
    return _build_metadata_patch(
        view,
        {
            "ownerReferences": [*references, reference],
            "finalizers": [*(_list_other_finalizers(view) or ()), TRACKING_FINALIZER],
        },
    )


def _build_release_patch(view: View, uid: str) -> Request:
    references = [existing for existing in view.metadata.get("ownerReferences", []) if existing["uid"] != uid]
    return _build_metadata_patch(
        view, {"ownerReferences": references or None, "finalizers": _list_other_finalizers(view)}
    )


def _build_metadata_patch(view: View, metadata: Object) -> Request:
    guarded_metadata = {"uid": view.uid, "resourceVersion": str(view.revision), **metadata}
    return patch(PODS, view.name, view.namespace, {"metadata": guarded_metadata}, want=ResponseDetail.REVISION)
