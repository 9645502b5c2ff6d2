"""Counts each ended pod of a Job exactly once, even if a controller or kubelet crashes in between. Pure.

Three steps: the uid of an ended pod is written to ``status.uncountedTerminatedPods``; then the pod's finalizer is
removed; once the pod has none, its uid moves from the list to the counter. A succeeded index is written to
``completedIndexes``, a set, which cannot count it twice.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.controllers.jobs import indexes as job_indexes
from orchestrator.controllers.jobs.pod import INDEX_FAILURES, JobFacts, count_in, failed, index_of, succeeded, tracked
from orchestrator.controllers.jobs.policy import FAIL_INDEX, FAIL_JOB, IGNORE, Verdict, judge

MAX_UNCOUNTED = 500
"""Maximum of uids in the status; further ended pods wait for the next reconcile."""


class Tally(msgspec.Struct, frozen=True):
    """The ended pods of a Job, as the next status reports them."""

    succeeded: int
    failed: int
    counted_succeeded: int
    """The part of ``succeeded`` that is in the counter and no longer listed by uid."""
    counted_failed: int
    uncounted_succeeded: list[str]
    uncounted_failed: list[str]
    completed: frozenset[int]
    failed_indexes: frozenset[int]
    release: list[View]
    """Ended pods whose finalizer may be removed once this status is written."""
    newly_ended: list[tuple[View, Verdict | None]]
    """Pods that are counted for the first time. A failed pod is paired with the verdict of the pod failure policy."""
    fatal: str
    """Why the failure of a pod fails the Job; "" if none does."""
    waiting: bool
    """True if this tally omits some ended pods, because the status holds at most ``MAX_UNCOUNTED`` uids."""

    @property
    def unfinished(self) -> bool:
        """Whether some ended pods are not in the counters yet."""
        return bool(self.uncounted_succeeded or self.uncounted_failed or self.release or self.waiting)


def tally(job: View, wanted: JobFacts, pods: Sequence[View]) -> Tally:
    status = job.status
    listed = status.get("uncountedTerminatedPods") or {}
    holding = {view.uid for view in pods if tracked(view)}
    done = _Counting(status, listed, holding, wanted)
    for view in pods:
        if tracked(view):
            done.add(view)
    return done.result()


class _Counting:
    """Builds a ``Tally`` pod by pod."""

    def __init__(self, status: Object, listed: Object, holding: set[str], wanted: JobFacts) -> None:
        self.wanted = wanted
        self.uncounted = {name: [uid for uid in listed.get(name) or () if uid in holding] for name in _OUTCOMES}
        gone = {name: len(listed.get(name) or ()) - len(self.uncounted[name]) for name in _OUTCOMES}
        self.counted = {name: (status.get(name) or 0) + gone[name] for name in _OUTCOMES}
        self.known = {uid for uids in self.uncounted.values() for uid in uids}
        self.completed = job_indexes.parse(status.get("completedIndexes"))
        self.failed_indexes = job_indexes.parse(status.get("failedIndexes"))
        self.release: list[View] = []
        self.newly_ended: list[tuple[View, Verdict | None]] = []
        self.fatal = ""
        self.waiting = False

    def add(self, view: View) -> None:
        has_succeeded, has_failed = succeeded(view), failed(view, self.wanted)
        if not (has_succeeded or has_failed):
            return
        verdict = judge(self.wanted.failure_rules, view) if has_failed and self.wanted.failure_rules else None
        if verdict is not None and verdict.action == FAIL_JOB:
            self.fatal = self.fatal or verdict.message
        if view.uid in self.known:
            self.release.append(view)
        elif len(self.known) >= MAX_UNCOUNTED:
            self.waiting = True
        elif has_succeeded and self.wanted.indexed:
            self._complete_index(view)
        elif has_succeeded:
            self._add_uncounted("succeeded", view, None)
        elif verdict is not None and verdict.action == IGNORE:
            self.release.append(view)
        else:
            self._add_failure(view, verdict)

    def _complete_index(self, view: View) -> None:
        index = index_of(view)
        if index is not None and index < (self.wanted.completions or 0) and index not in self.completed:
            self.completed.add(index)
            self.newly_ended.append((view, None))
        self.release.append(view)

    def _add_failure(self, view: View, verdict: Verdict | None) -> None:
        index = index_of(view)
        if self.wanted.index_limit is not None and index is not None and index not in self.completed:
            given_up = verdict is not None and verdict.action == FAIL_INDEX
            if given_up or count_in(view, INDEX_FAILURES) >= self.wanted.index_limit:
                self.failed_indexes.add(index)
        self._add_uncounted("failed", view, verdict)

    def _add_uncounted(self, outcome: str, view: View, verdict: Verdict | None) -> None:
        self.uncounted[outcome].append(view.uid)
        self.known.add(view.uid)
        self.newly_ended.append((view, verdict))
        self.release.append(view)

    def result(self) -> Tally:
        succeeded_total = self.counted["succeeded"] + len(self.uncounted["succeeded"])
        if self.wanted.indexed:
            succeeded_total = self.counted["succeeded"] = len(self.completed)
        return Tally(
            succeeded_total,
            self.counted["failed"] + len(self.uncounted["failed"]),
            self.counted["succeeded"],
            self.counted["failed"],
            self.uncounted["succeeded"],
            self.uncounted["failed"],
            frozenset(self.completed),
            frozenset(self.failed_indexes),
            self.release,
            self.newly_ended,
            self.fatal,
            self.waiting,
        )


_OUTCOMES = ("succeeded", "failed")
