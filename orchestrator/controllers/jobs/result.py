"""Whether a Job has succeeded or failed, and why. Pure."""

from collections.abc import Sequence

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.view import View
from orchestrator.controllers.jobs import policy as job_policy
from orchestrator.controllers.jobs.accounting import PodTally
from orchestrator.controllers.jobs.members import JobMembers
from orchestrator.controllers.jobs.pod import JobInfo

COMPLETE, FAILED = "Complete", "Failed"
FAILURE_TARGET, SUCCESS_CRITERIA = "FailureTarget", "SuccessCriteriaMet"
SUCCESS_POLICY_REASON = "SuccessPolicy"
_INTERIM_CONDITIONS = {COMPLETE: SUCCESS_CRITERIA, FAILED: FAILURE_TARGET}
_FAILURE_RULES = {
    "BackoffLimitExceeded": ("backoffLimit", "its pods failed more than {} times"),
    "DeadlineExceeded": ("activeDeadlineSeconds", "it took longer than {} s"),
    "MaxFailedIndexesExceeded": ("maxFailedIndexes", "more than {} indexes failed"),
    "FailedIndexes": ("backoffLimitPerIndex", "the pods of an index failed more than {} times"),
    "PodFailurePolicy": ("podFailurePolicy", ""),
}
"""For each reason of a failure: the deciding field, and a text for its value ("": the result's message says more)."""


class JobResult(msgspec.Struct, frozen=True):
    """The result of a Job. ``type`` is its final condition, written when every pod has ended and is counted."""

    type: str
    reason: str
    message: str

    @property
    def interim_type(self) -> str:
        """The type of the interim condition, which announces the Job's result before all its pods have ended."""
        return _INTERIM_CONDITIONS[self.type]


def explain_failure(result: JobResult, spec: Object) -> Reason:
    """The setting of the Job that turned the failures of its pods, or their slowness, into ``result``."""
    field, template = _FAILURE_RULES.get(result.reason, ("", ""))
    cause = template.format(spec.get(field)) or result.message or result.reason
    remedy = "Correct the template, delete the Job and create it again."
    return Reason(f"failed because {cause}", field and f"spec.{field}", remedy=remedy)


def is_job_finished(job: View) -> bool:
    job_conditions = job.status.get("conditions") or ()
    return conditions.is_true(job_conditions, COMPLETE) or conditions.is_true(job_conditions, FAILED)


def decide_job_result(
    job: View, job_info: JobInfo, pod_tally: PodTally, pods: JobMembers, now: float
) -> JobResult | None:
    """Decide the Job's result, or return None if it has none yet. A result that the status already announces is final;
    otherwise failure has precedence over success."""
    return (
        _read_announced_result(job.status.get("conditions") or ())
        or _check_failure(job, job_info, pod_tally, pods, now)
        or _check_success(job_info, pod_tally, pods)
    )


def _read_announced_result(job_conditions: Sequence[Object]) -> JobResult | None:
    for final_type, interim in _INTERIM_CONDITIONS.items():
        condition = conditions.find(job_conditions, interim)
        if condition is not None and condition.get("status") == "True":
            return JobResult(final_type, condition.get("reason", ""), condition.get("message", ""))
    return None


def _check_failure(job: View, job_info: JobInfo, pod_tally: PodTally, pods: JobMembers, now: float) -> JobResult | None:
    if pod_tally.fatal_reason:
        return JobResult(FAILED, "PodFailurePolicy", pod_tally.fatal_reason)
    if pod_tally.failed > job_info.backoff_limit or _has_reached_restart_limit(job_info, pods):
        return JobResult(FAILED, "BackoffLimitExceeded", "Job has reached the specified backoff limit")
    remaining = seconds_until_deadline(job, job_info, now)
    if remaining is not None and remaining <= 0:
        return JobResult(FAILED, "DeadlineExceeded", "Job was active longer than specified deadline")
    return _check_failed_indexes(job_info, pod_tally)


def _check_failed_indexes(job_info: JobInfo, pod_tally: PodTally) -> JobResult | None:
    if not pod_tally.failed_indexes:
        return None
    if job_info.max_failed_indexes is not None and len(pod_tally.failed_indexes) > job_info.max_failed_indexes:
        text = "Job has exceeded the specified maximal number of failed indexes"
        return JobResult(FAILED, "MaxFailedIndexesExceeded", text)
    if len(pod_tally.failed_indexes | pod_tally.completed) >= (job_info.completions or 0):
        return JobResult(FAILED, "FailedIndexes", "Job has failed indexes")
    return None


def _check_success(job_info: JobInfo, pod_tally: PodTally, pods: JobMembers) -> JobResult | None:
    if job_info.indexed and job_info.success_rules:
        message = job_policy.match_success_policy(job_info.success_rules, pod_tally.completed)
        if message:
            return JobResult(COMPLETE, SUCCESS_POLICY_REASON, message)
    if job_info.completions is None:
        enough = pod_tally.succeeded > 0 and not pods.live
    else:
        enough = pod_tally.succeeded >= job_info.completions and not pods.live
    return JobResult(COMPLETE, "CompletionsReached", "Reached expected number of succeeded pods") if enough else None


def _has_reached_restart_limit(job_info: JobInfo, pods: JobMembers) -> bool:
    """Whether containers that restart in place have reached the back-off limit."""
    if not job_info.restarts_in_place:
        return False
    return pods.restarts > 0 if job_info.backoff_limit == 0 else pods.restarts >= job_info.backoff_limit


def seconds_until_deadline(job: View, job_info: JobInfo, now: float) -> float | None:
    """Seconds until the active deadline; None if the Job has none or does not run."""
    started = job.status.get("startTime")
    if job_info.deadline is None or job_info.suspended or not started:
        return None
    if conditions.is_true(job.status.get("conditions") or (), "Suspended"):
        return job_info.deadline  # The Job is being resumed, which resets its start time.
    return parse_time(started) + job_info.deadline - now
