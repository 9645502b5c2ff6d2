"""The delay before a Job replaces failed pods: it doubles with each failure in a row. Pure."""

import msgspec

from actors.delays import compute_delay
from orchestrator.client.view import View
from orchestrator.controllers.jobs.accounting import PodTally
from orchestrator.controllers.jobs.members import JobMembers
from orchestrator.controllers.jobs.pod import (
    INDEX_FAILURES_ANNOTATION,
    INDEX_IGNORED_ANNOTATION,
    JobInfo,
    counts_as_failed,
    get_end_time,
    has_pod_succeeded,
    read_count_annotation,
)
from orchestrator.controllers.jobs.policy import IGNORE, match_failure_policy

BASE_SECONDS = 10.0
MAX_SECONDS = 600.0


class JobBackoff(msgspec.Struct, frozen=True):
    """The number of failures since the last success, and the time of the last one."""

    count: int = 0
    last_failure_at: float = 0.0
    counted_uids: frozenset[str] = frozenset()
    """The pods of the last update. The status does not record an ignored failure, so such a pod appears as newly ended
    until its finalizer is removed."""

    @property
    def retry_at(self) -> float:
        return self.last_failure_at + compute_backoff(self.count) if self.count else 0.0


def compute_backoff(count: int) -> float:
    return compute_delay(BASE_SECONDS, MAX_SECONDS, count - 1) if count > 0 else 0.0


def update_backoff(previous: JobBackoff, pod_tally: PodTally, now: float) -> JobBackoff:
    """The Job's consecutive failures, updated with the newly ended pods. A success resets the count."""
    count, last = previous.count, previous.last_failure_at
    ended_pods = (view for view, _ in pod_tally.newly_ended)
    for view in sorted(ended_pods, key=lambda view: (get_end_time(view, now), has_pod_succeeded(view))):
        if view.uid in previous.counted_uids:
            continue
        if has_pod_succeeded(view):
            count, last = 0, 0.0
        else:
            count, last = count + 1, max(last, get_end_time(view, now))
    return JobBackoff(count, last, frozenset(view.uid for view, _ in pod_tally.newly_ended))


class IndexFailures(msgspec.Struct, frozen=True):
    """The failures of one index, and its last failed pod."""

    counted: int
    ignored: int
    last: View

    def compute_retry_time(self, now: float) -> float:
        return get_end_time(self.last, now) + compute_backoff(self.counted + self.ignored)


def find_index_failures(job_info: JobInfo, pods: JobMembers, index: int) -> IndexFailures | None:
    """The failures of an index. Every pod has the counts of its predecessors in annotations."""
    failures: IndexFailures | None = None
    for view in pods.by_index.get(index, {}).values():
        if not counts_as_failed(view, job_info):
            continue
        ignored = bool(job_info.failure_rules) and match_failure_policy(job_info.failure_rules, view).action == IGNORE
        counted = read_count_annotation(view, INDEX_FAILURES_ANNOTATION) + (not ignored)
        ignored_count = read_count_annotation(view, INDEX_IGNORED_ANNOTATION) + ignored
        if failures is None or (counted + ignored_count) > failures.counted + failures.ignored:
            failures = IndexFailures(counted, ignored_count, view)
    return failures
