"""Why a Job does not complete."""

from __future__ import annotations

from collections.abc import Sequence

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
from orchestrator.controllers.jobs.plan import plan_job, take_snapshot
from orchestrator.controllers.jobs.pod import build_job_pod, get_end_time, read_job_info
from orchestrator.controllers.jobs.result import FAILED, JobResult, explain_failure
from orchestrator.diagnostics.admission import explain_refusal
from orchestrator.diagnostics.containers import has_recovered
from orchestrator.diagnostics.other import explain_unknown
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    read_time,
    to_view,
)
from orchestrator.diagnostics.text import (
    find_condition,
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


def explain_job(obj: Object) -> Search[RootCause | None]:
    job, name = to_view(obj), object_title(JOBS, obj)
    if is_condition_true(obj, "Complete"):
        return None
    selected = yield from list_selected(PODS, job)
    pods = filter_owned(selected or (), job)
    for condition in filter(None, (find_condition(obj, "Failed"), find_condition(obj, "FailureTarget"))):
        if condition["status"] == "True":
            result = JobResult(FAILED, condition.get("reason", ""), to_clause(condition.get("message", "")))
            cause = yield from explain_unready_pods([pod.object for pod in pods])
            return report_reason(name, explain_failure(result, job.spec), cause)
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


def _evaluate_plan(job: View, pods: list[View]) -> Search[RootCause | None]:
    job_info, now = read_job_info(job), (yield from read_time())
    snapshot = take_snapshot(job, job_info, pods, tally_ended_pods(job, job_info, pods), now)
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
