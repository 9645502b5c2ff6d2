"""Why a Job does not complete, and why a CronJob starts none."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CRONJOBS, JOBS, PODS
from orchestrator.diagnostics.search import RootCause, Search, list_objects
from orchestrator.diagnostics.text import (
    find_condition,
    find_latest_event,
    format_labels,
    format_namespace_flag,
    is_condition_true,
    object_title,
    to_clause,
)
from orchestrator.diagnostics.workload import explain_pod_creation_failure, explain_unready_pods

BUILT_IN_CONTROLLER = "kubernetes.io/job-controller"


def explain_job(job: Object) -> Search[RootCause | None]:
    name, spec = object_title(JOBS, job), job["spec"]
    if is_condition_true(job, "Complete"):
        return None
    if spec.get("suspend"):
        command = f'kubectl patch{format_namespace_flag(job)} {name} -p \'{{"spec":{{"suspend":false}}}}\''
        return RootCause(f"{name} is suspended (spec.suspend)", command)
    if spec.get("parallelism") == 0:
        return RootCause(f"{name} starts no pods because spec.parallelism is 0", "Set spec.parallelism to 1 or more.")
    manager = spec.get("managedBy", BUILT_IN_CONTROLLER)
    if manager != BUILT_IN_CONTROLLER and not (job.get("status") or {}).get("startTime"):
        return RootCause(
            f"{name} waits for the controller {manager} (spec.managedBy), which has not started it",
            f"Check that {manager} runs, or create the Job without spec.managedBy.",
        )
    pods = yield from list_objects(
        PODS, job["metadata"]["namespace"], labels=format_labels((spec.get("selector") or {}).get("matchLabels") or {})
    )
    failed = find_condition(job, "Failed")
    reason = yield from explain_unready_pods(
        [pod for pod in pods if (pod.get("status") or {}).get("phase") != "Succeeded"]
    )
    if failed is not None and failed["status"] == "True":
        cause = f": {reason.sentence}" if reason is not None else ""
        retries, seconds = spec.get("backoffLimit", 6), spec.get("activeDeadlineSeconds")
        limit = {
            "BackoffLimitExceeded": f"its pods failed more than {retries} times (spec.backoffLimit)",
            "DeadlineExceeded": f"it took longer than {seconds} s (spec.activeDeadlineSeconds)",
        }.get(failed.get("reason", ""), to_clause(failed.get("message", "")))
        default_next = "Correct the template, delete the Job and create it again."
        return RootCause(
            f"{name} failed because {limit}{cause}", reason.next if reason and reason.next else default_next, (name,)
        )
    creation_failure = yield from explain_pod_creation_failure(JOBS, job)
    status = job.get("status") or {}
    remaining = spec["completions"] - status.get("succeeded", 0) if spec.get("completions") else 1
    if creation_failure is not None and status.get("active", 0) < min(spec.get("parallelism", 1), remaining):
        return creation_failure
    return None if reason is None else RootCause(reason.sentence, reason.next, (name, *reason.path))


def explain_cronjob(cronjob: Object) -> Search[RootCause | None]:
    name, spec, status = object_title(CRONJOBS, cronjob), cronjob["spec"], cronjob.get("status") or {}
    if spec.get("suspend"):
        return RootCause(f"{name} starts no Jobs: it is suspended (spec.suspend)", "Set spec.suspend to false.")
    event = yield from find_latest_event(
        cronjob, "UnknownTimeZone", "UnparseableSchedule", "MissSchedule", "TooManyMissedTimes", "FailedCreate"
    )
    if event is not None:
        return RootCause(
            f"{name} started no Job: {to_clause(event.get('message', ''))}",
            "Raise the quota, or delete old Jobs."
            if "quota" in event.get("message", "")
            else "Correct its schedule or template.",
        )
    if spec.get("concurrencyPolicy") == "Forbid" and status.get("active"):
        running = status["active"][0]["name"]
        return RootCause(
            f"{name} starts no other Job while job/{running} runs (concurrencyPolicy Forbid)",
            f"podium why{format_namespace_flag(cronjob)} job/{running}, or set concurrencyPolicy to Replace.",
        )
    jobs = yield from list_objects(JOBS, cronjob["metadata"]["namespace"])
    uid = cronjob["metadata"].get("uid")
    owned_jobs = [
        job for job in jobs if any(owner["uid"] == uid for owner in job["metadata"].get("ownerReferences") or ())
    ]
    if owned_jobs:
        latest = max(owned_jobs, key=lambda job: str(job["metadata"]["creationTimestamp"]))
        reason = yield from explain_job(latest)
        return None if reason is None else RootCause(reason.sentence, reason.next, (name, *reason.path))
    return None
