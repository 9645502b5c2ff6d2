"""Counts each ended pod of a Job exactly once, even if a controller or kubelet crashes in between. Pure.

Three steps: the uid of an ended pod is written to ``status.uncountedTerminatedPods``; then the pod's finalizer is
removed; once the pod has none, its uid moves from the list to the counter. A succeeded index is written to
``completedIndexes``, a set, which cannot count it twice. The status that finishes a Job counts its last pods at once,
because nothing is counted after that status.
"""

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.controllers.framework.sorted_sets import RangeSet
from orchestrator.controllers.jobs import indexes as job_indexes
from orchestrator.controllers.jobs.members import JobMembers
from orchestrator.controllers.jobs.pod import (
    INDEX_FAILURES_ANNOTATION,
    JobInfo,
    counts_as_failed,
    get_completion_index,
    has_pod_succeeded,
    read_count_annotation,
)
from orchestrator.controllers.jobs.policy import FAIL_INDEX, FAIL_JOB, IGNORE, FailureVerdict, match_failure_policy

MAX_UNCOUNTED = 500
"""Maximum of uids in the status; further ended pods wait for the next reconcile."""


class PodTally(msgspec.Struct, frozen=True):
    """The ended pods of a Job, as the next status reports them."""

    succeeded: int
    failed: int
    counted_succeeded: int
    """The part of ``succeeded`` that is in the counter and no longer listed by uid."""
    counted_failed: int
    uncounted_succeeded: list[str]
    uncounted_failed: list[str]
    completed: RangeSet
    failed_indexes: RangeSet
    release: list[View]
    """Ended pods whose finalizer may be removed once this status is written."""
    newly_ended: list[tuple[View, FailureVerdict | None]]
    """Pods that are counted for the first time. A failed pod is paired with the verdict of the pod failure policy."""
    fatal_reason: str
    """Why the failure of a pod fails the Job; "" if none does."""
    is_partial: bool
    """True if this tally omits some ended pods, because the status holds at most ``MAX_UNCOUNTED`` uids."""


def tally_ended_pods(job: View, job_info: JobInfo, pods: JobMembers) -> PodTally:
    status = job.status
    if conditions.is_true(status.get("conditions") or (), "FailureTarget"):  # Its deleted pods are never replaced.
        job_info = msgspec.structs.replace(job_info, only_failed=False)
    uncounted = status.get("uncountedTerminatedPods") or {}
    builder = _TallyBuilder(status, uncounted, pods.tracked_uids, job_info)
    for view in pods.countable.values():
        builder.add_pod(view)
    return builder.build()


class _TallyBuilder:
    """Builds a ``PodTally`` pod by pod."""

    def __init__(self, status: Object, listed: Object, tracked_uids: set[str], job_info: JobInfo) -> None:
        self.job_info = job_info
        self.uncounted = {name: [uid for uid in listed.get(name) or () if uid in tracked_uids] for name in _OUTCOMES}
        newly_counted = {name: len(listed.get(name) or ()) - len(self.uncounted[name]) for name in _OUTCOMES}
        self.counted = {name: (status.get(name) or 0) + newly_counted[name] for name in _OUTCOMES}
        self.uncounted_uids = {uid for uids in self.uncounted.values() for uid in uids}
        completions = job_info.completions or 0  # An Indexed Job may have been scaled down.
        self.completed = job_indexes.parse_indexes(status.get("completedIndexes"), completions)
        self.failed_indexes = job_indexes.parse_indexes(status.get("failedIndexes"), completions)
        self.release: list[View] = []
        self.newly_ended: list[tuple[View, FailureVerdict | None]] = []
        self.fatal = ""
        self.waiting = False
        self.has_job_failed = conditions.is_true(status.get("conditions") or (), "FailureTarget")

    def _is_in_range(self, index: int | None) -> bool:
        return index is not None and index < (self.job_info.completions or 0)

    def add_pod(self, view: View) -> None:
        has_succeeded, has_failed = has_pod_succeeded(view), counts_as_failed(view, self.job_info)
        if not (has_succeeded or has_failed):
            return
        verdict = (
            match_failure_policy(self.job_info.failure_rules, view)
            if has_failed and self.job_info.failure_rules
            else None
        )
        if verdict is not None and verdict.action == FAIL_JOB:
            self.fatal = self.fatal or verdict.message
        if view.uid in self.uncounted_uids:
            self.release.append(view)
        elif len(self.uncounted_uids) >= MAX_UNCOUNTED:
            self.waiting = True
        elif self.job_info.indexed and not self._is_in_range(get_completion_index(view)):
            self.release.append(view)
        elif has_succeeded and self.job_info.indexed:
            self._complete_index(view)
        elif has_succeeded:
            self._add_uncounted("succeeded", view, None)
        elif verdict is not None and verdict.action == IGNORE:
            self.newly_ended.append((view, verdict))  # An ignored failure still delays the next pod.
            self.release.append(view)
        else:
            self._add_failure(view, verdict)

    def _complete_index(self, view: View) -> None:
        index = get_completion_index(view)
        if index is not None and index not in self.completed:
            self.completed.add(index)
            self.newly_ended.append((view, None))
        self.release.append(view)

    def _add_failure(self, view: View, verdict: FailureVerdict | None) -> None:
        index = get_completion_index(view)
        is_aborted = self.has_job_failed and view.deleting  # The pod counts as failed, but its index does not.
        if (
            self.job_info.index_limit is not None
            and index is not None
            and index not in self.completed
            and not is_aborted
        ):
            given_up = verdict is not None and verdict.action == FAIL_INDEX
            if given_up or read_count_annotation(view, INDEX_FAILURES_ANNOTATION) >= self.job_info.index_limit:
                self.failed_indexes.add(index)
        self._add_uncounted("failed", view, verdict)

    def _add_uncounted(self, outcome: str, view: View, verdict: FailureVerdict | None) -> None:
        self.uncounted[outcome].append(view.uid)
        self.uncounted_uids.add(view.uid)
        self.newly_ended.append((view, verdict))
        self.release.append(view)

    def build(self) -> PodTally:
        succeeded_total = self.counted["succeeded"] + len(self.uncounted["succeeded"])
        if self.job_info.indexed:
            succeeded_total = self.counted["succeeded"] = len(self.completed)
        return PodTally(
            succeeded_total,
            self.counted["failed"] + len(self.uncounted["failed"]),
            self.counted["succeeded"],
            self.counted["failed"],
            self.uncounted["succeeded"],
            self.uncounted["failed"],
            self.completed,
            self.failed_indexes,
            self.release,
            self.newly_ended,
            self.fatal,
            self.waiting,
        )


_OUTCOMES = ("succeeded", "failed")
