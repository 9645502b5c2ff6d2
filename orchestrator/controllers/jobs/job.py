"""Job: runs pods until ``spec.completions`` of them have succeeded, or until a limit is reached.

Every pod has a finalizer until the status counts it, so that a crash neither loses a pod nor counts it twice. A result
is written in two steps: first the condition that announces it, then, when all pods have ended, the final one.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, ClassVar

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import index_of_metadata
from orchestrator.client.kinds import JOBS, PODS
from orchestrator.client.protocol import Request, Response, Want
from orchestrator.client.requests import create, delete, patch, update_status
from orchestrator.client.view import View
from orchestrator.controllers.jobs.accounting import tally
from orchestrator.controllers.jobs.backoff import Failures, after
from orchestrator.controllers.jobs.end import COMPLETE, finished
from orchestrator.controllers.jobs.plan import Plan, Snapshot, plan, status_of, take_snapshot
from orchestrator.controllers.jobs.pod import TRACKING, facts, job_selector, make_pod, tracked
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys, owner_key, workload_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry
from orchestrator.controllers.machinery.ownership import Claim, claim, controller_reference, still_exists
from orchestrator.controllers.machinery.pods import ORPHANS, orphans

TRACKED = "job-tracking"
NAMED_PODS = 25
"""The most pods of one batch that get an Event each. The recorder would drop further Events about one object."""


@index_of_metadata
def tracked_by_job(view: View) -> Iterable[str]:
    """Index: pods with the Job finalizer, by the key of their Job."""
    key = owner_key(view, JOBS) if tracked(view) else ""
    return (key,) if key else ()


class Jobs(Controller, kind=JOBS):
    """Creates and deletes the pods of Jobs."""

    workers: ClassVar[int] = 16

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._failures: dict[str, Failures] = {}
        """The failures of each Job, by key; finished Jobs are removed."""

    def watches(self) -> list[Watched]:
        keys = workload_keys(JOBS, lambda: self.cache(JOBS), job_selector)
        return [Watched(JOBS, own_keys), Watched(PODS, keys, {ORPHANS: orphans, TRACKED: tracked_by_job})]

    async def reconcile(self, key: str) -> Outcome:
        job = self.cache(JOBS).get_key(key)
        held = self.cache(PODS).by_index(TRACKED, key)
        if job is None or finished(job):
            self._failures.pop(key, None)
            return await self._remove_finalizers(key, held)
        wanted = job.facts(facts)
        if wanted.managed_elsewhere:
            return DONE
        foreign = [view for view in held if view.owner is None or view.owner.uid != job.uid]
        await self._remove_finalizers(key, foreign)
        claimed = await self._claim(key, job)
        if claimed.adopt:
            return DONE  # continue when the cache shows the adopted pods with their owner
        now = self.now()
        done = tally(job, wanted, claimed.mine)
        failures = after(self._failures.get(key, Failures()), done, now)
        snapshot = take_snapshot(job, wanted, claimed.mine, done, now)
        planned = plan(snapshot, failures)
        failure = await self._execute(key, job, snapshot, planned)
        refused = await self._write_status(key, job, snapshot, planned, undone=bool(failure))
        if refused:
            return retry(refused)
        self._failures[key] = failures
        outcome = await self._remove_finalizers(key, planned.release)
        if failure:
            return retry(failure)
        if outcome.retry or planned.again_seconds is None:
            return outcome
        return requeue_after(planned.again_seconds)

    # -- ownership -------------------------------------------------------------------------------------------------

    async def _claim(self, key: str, job: View) -> Claim:
        pods = self.cache(PODS)
        wanted = job.facts(facts)
        found = claim(job, wanted.selector, pods.by_owner(job.uid), pods.by_index(ORPHANS, job.namespace))
        writes: list[Request] = []
        if found.adopt and await still_exists(self.client, JOBS, job):
            writes += [_adopt(view, controller_reference(job)) for view in found.adopt]
        writes += [_release(view, job.uid) for view in found.release]
        if writes:
            await self.write(key, PODS, writes)
        return found

    async def _remove_finalizers(self, key: str, views: Iterable[View]) -> Outcome:
        """Remove the Job finalizer from pods."""
        writes = [_without_tracking(view) for view in views]
        if not writes:
            return DONE
        refused = refusals(await self.write(key, PODS, writes))
        serious = [message for _, reason, message in refused if reason != "NotFound"]
        return retry(serious[0]) if serious else DONE

    # -- pods -----------------------------------------------------------------------------------------------------

    async def _execute(self, key: str, job: View, snapshot: Snapshot, planned: Plan) -> str:
        """Create and delete pods as planned. Returns the message of the first refusal, or ""."""
        reference = controller_reference(job)
        writes: list[Request] = []
        for number, missing in enumerate(planned.create):
            made = make_pod(job, snapshot.wanted, reference, missing.index, missing.failures)
            want = Want.OBJECT if number < NAMED_PODS else Want.REVISION
            writes.append(create(PODS, made, job.namespace, want=want))
        writes += [_without_tracking(view) for view in planned.discard if tracked(view)]
        ends = len(writes)
        gone = [*planned.delete, *planned.discard]
        writes += [delete(PODS, view.name, view.namespace, uid=view.uid) for view in gone]
        if not writes:
            return ""
        responses = await self.write(key, PODS, writes)
        return self._record_events(job, responses, len(planned.create), ends, gone)

    def _record_events(self, job: View, responses: list[Response], created: int, ends: int, gone: list[View]) -> str:
        first = ""
        refused = {position: (reason, message) for position, reason, message in refusals(responses)}
        for position, response in enumerate(responses):
            reason, message = refused.get(position, ("", ""))
            if reason and reason != "NotFound":
                first = first or message
                if position < created:
                    self.event(JOBS, job, "FailedCreate", f"Error creating: {message}", warning=True)
            elif position < created and response.object is not None:
                name = response.object.decode_metadata()["name"]
                self.event(JOBS, job, "SuccessfulCreate", f"Created pod: {name}")
            elif position >= ends and not reason:
                self.event(JOBS, job, "SuccessfulDelete", f"Deleted pod: {gone[position - ends].name}")
        return first

    # -- status ---------------------------------------------------------------------------------------------------

    async def _write_status(self, key: str, job: View, snapshot: Snapshot, planned: Plan, *, undone: bool) -> str:
        """Write a changed status. Returns the message if it was refused, or ""."""
        if job.deleting:
            return ""
        status = status_of(snapshot, Plan(end=planned.end, over=planned.over) if undone else planned)
        if status == job.status:
            return ""
        refused = refusals(await self.write(key, JOBS, [update_status(JOBS, job, status)]))
        if refused:
            return refused[0][2]
        self._record_status_events(job, status, planned)
        return ""

    def _record_status_events(self, job: View, status: Object, planned: Plan) -> None:
        before, after_ = job.status.get("conditions") or [], status.get("conditions") or []
        suspended = conditions.is_true(after_, "Suspended")
        if suspended != conditions.is_true(before, "Suspended"):
            self.event(JOBS, job, *(("Suspended", "Job suspended") if suspended else ("Resumed", "Job resumed")))
        end = planned.end
        if end is None or not planned.over:
            return
        if end.type == COMPLETE:
            self.event(JOBS, job, "Completed", "Job completed")
        else:
            self.event(JOBS, job, end.reason, end.message, warning=True)


def _without_tracking(view: View) -> Request:
    return _patched(view, {"finalizers": _other_finalizers(view)})


def _other_finalizers(view: View) -> list[str] | None:
    return [name for name in view.meta.finalizers if name != TRACKING] or None


def _adopt(view: View, reference: Object) -> Request:
    references = [held for held in view.metadata.get("ownerReferences", []) if held["uid"] != reference["uid"]]
    return _patched(
        view, {"ownerReferences": [*references, reference], "finalizers": [*(_other_finalizers(view) or ()), TRACKING]}
    )


def _release(view: View, uid: str) -> Request:
    references = [held for held in view.metadata.get("ownerReferences", []) if held["uid"] != uid]
    return _patched(view, {"ownerReferences": references or None, "finalizers": _other_finalizers(view)})


def _patched(view: View, metadata: Object) -> Request:
    stated = {"uid": view.uid, "resourceVersion": str(view.revision), **metadata}
    return patch(PODS, view.name, view.namespace, {"metadata": stated}, want=Want.REVISION)
