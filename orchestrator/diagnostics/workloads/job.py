"""Why a Job does not complete."""

from collections.abc import Sequence

from orchestrator.api.reason import Reason
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    JOBS,
    PODS,
)
from orchestrator.client.view import View
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.framework.pods import get_creation_time, get_pod_info, is_pod_active
from orchestrator.controllers.jobs.accounting import tally_ended_pods
from orchestrator.controllers.jobs.backoff import JobBackoff
from orchestrator.controllers.jobs.members import JobMembers
from orchestrator.controllers.jobs.plan import JobSnapshot, plan_job
from orchestrator.controllers.jobs.pod import build_job_pod, get_end_time, read_job_info
from orchestrator.controllers.jobs.result import FAILED, JobResult, explain_failure
from orchestrator.diagnostics.admission import explain_refusal
from orchestrator.diagnostics.containers import explain_last_failure, has_recovered
from orchestrator.diagnostics.other import explain_unknown
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    list_versions,
    read_time,
    to_view,
)
from orchestrator.diagnostics.text import (
    find_condition,
    find_latest_event,
    is_condition_true,
    object_title,
    to_clause,
)
from orchestrator.diagnostics.workloads.pods import (
    explain_awaited_pod,
    explain_crashing_pods,
    explain_unready_pods,
    filter_owned,
    list_selected,
    prepend_path,
    report_reason,
)

SEARCHED_VERSIONS = 12
"""The number of versions of a deleted pod that are searched for the last one before its deletion."""


def explain_job(obj: Object) -> Search[RootCause | None]:
    job, name = to_view(obj), object_title(JOBS, obj)
    if is_condition_true(obj, "Complete"):
        return None
    selected = yield from list_selected(PODS, job)
    pods = filter_owned(selected or (), job)
    for condition in filter(None, (find_condition(obj, "Failed"), find_condition(obj, "FailureTarget"))):
        if condition["status"] == "True":
            result = JobResult(FAILED, condition.get("reason", ""), to_clause(condition.get("message", "")))
            return (yield from _explain_failed_job(obj, explain_failure(result, job.spec), pods))
    if read_job_info(job).managed_elsewhere:
        if not job.status.get("startTime"):
            manager = job.spec["managedBy"]
            return RootCause(
                f"{name} waits for the controller {manager} (spec.managedBy), which has not started it",
                f"Check that {manager} runs, or create the Job without spec.managedBy.",
            )
    elif (selected is not None or job.spec.get("suspend")) and (cause := (yield from _evaluate_plan(job, pods))):
        return cause
    cause = prepend_path(name, (yield from _explain_pods(pods)))
    if cause is None and not job.status.get("active") and not job.status.get("succeeded"):
        return explain_unknown(JOBS, obj, "has no active pods")
    return cause


def _explain_failed_job(job: Object, reason: Reason, pods: Sequence[View]) -> Search[RootCause]:
    """A Job deletes its active pods when it fails, so the cause may be only in the history of such a pod."""
    name = object_title(JOBS, job)
    if cause := (yield from explain_unready_pods([pod.object for pod in pods if not pod.deleting])):
        return report_reason(name, reason, cause)
    event = yield from find_latest_event(job, "SuccessfulDelete")
    deleted = [pod.name for pod in pods if pod.deleting] or (event["message"].split()[-1:] if event else [])
    for pod_name in deleted[:1]:
        versions = yield from list_versions(PODS, pod_name, job["metadata"]["namespace"], SEARCHED_VERSIONS)
        earlier = [entry["object"] for entry in versions if not entry["object"]["metadata"].get("deletionTimestamp")]
        if earlier and (sentence := (yield from _describe_deleted_pod(earlier[-1]))):
            return report_reason(name, reason, RootCause(f"before the Job deleted its pod, {sentence}", reason.remedy))
    return RootCause(f"{name} {reason.clause}", reason.remedy, (name,))


def _describe_deleted_pod(pod: Object) -> Search[str]:
    scheduled = find_condition(pod, "PodScheduled")
    if scheduled is not None and scheduled["status"] == "False":
        return f"no node took {object_title(PODS, pod)}: {to_clause(scheduled.get('message', ''))}"
    cause = yield from explain_last_failure(pod)
    return "" if cause is None else cause.sentence


def _evaluate_plan(job: View, pods: list[View]) -> Search[RootCause | None]:
    job_info, now = read_job_info(job), (yield from read_time())
    members = JobMembers(*job_info.member_settings).load(pods, now)
    snapshot = JobSnapshot(job, job_info, members, tally_ended_pods(job, job_info, members), now)
    planned = plan_job(snapshot, JobBackoff())
    if planned.reason is not None:
        return report_reason(f"job/{job.name}", planned.reason, (yield from explain_awaited_pod(planned.reason, pods)))
    for missing in planned.create[:1]:
        manifest = build_job_pod(job, job_info, build_controller_reference(job), missing.index, missing.failures)
        return (yield from explain_refusal(JOBS, job.object, PODS, manifest))
    return None


def _explain_pods(pods: Sequence[View]) -> Search[RootCause | None]:
    """Explain the pods of a running Job. A failed pod counts until a later pod has succeeded or outlived it."""
    now, active = (yield from read_time()), [pod for pod in pods if is_pod_active(pod)]
    relevant = [pod for pod in pods if not get_pod_info(pod).finished]
    ended = max((pod for pod in pods if get_pod_info(pod).finished), key=get_creation_time, default=None)
    if ended is not None:
        lifetime = get_end_time(ended, now) - get_creation_time(ended)
        if not active or not has_recovered(now - max(map(get_creation_time, active)), lifetime):
            relevant.append(ended)
    return (yield from explain_unready_pods([pod.object for pod in relevant])) or (
        yield from explain_crashing_pods(active)
    )
