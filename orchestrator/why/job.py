"""Why a Job does not complete, and why a CronJob starts none."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CRONJOBS, JOBS, PODS
from orchestrator.why.search import Reason, Search, items
from orchestrator.why.text import condition, is_true, latest_event, pairs, place, sentence, title
from orchestrator.why.workload import refusal, worst

OWN_CONTROLLER = "kubernetes.io/job-controller"


def why_job(job: Object) -> Search[Reason | None]:
    name, spec = title(JOBS, job), job["spec"]
    if is_true(job, "Complete"):
        return None
    if spec.get("suspend"):
        command = f'kubectl patch{place(job)} {name} -p \'{{"spec":{{"suspend":false}}}}\''
        return Reason(f"{name} is suspended (spec.suspend)", command)
    if spec.get("parallelism") == 0:
        return Reason(f"{name} starts no pods because spec.parallelism is 0", "Set spec.parallelism to 1 or more.")
    manager = spec.get("managedBy", OWN_CONTROLLER)
    if manager != OWN_CONTROLLER and not (job.get("status") or {}).get("startTime"):
        return Reason(
            f"{name} waits for the controller {manager} (spec.managedBy), which has not started it",
            f"Check that {manager} runs, or create the Job without spec.managedBy.",
        )
    pods = yield from items(
        PODS, job["metadata"]["namespace"], labels=pairs((spec.get("selector") or {}).get("matchLabels") or {})
    )
    failed = condition(job, "Failed")
    found = yield from worst([pod for pod in pods if (pod.get("status") or {}).get("phase") != "Succeeded"])
    if failed is not None and failed["status"] == "True":
        cause = f": {found.sentence}" if found is not None else ""
        retries, seconds = spec.get("backoffLimit", 6), spec.get("activeDeadlineSeconds")
        limit = {
            "BackoffLimitExceeded": f"its pods failed more than {retries} times (spec.backoffLimit)",
            "DeadlineExceeded": f"it took longer than {seconds} s (spec.activeDeadlineSeconds)",
        }.get(failed.get("reason", ""), sentence(failed.get("message", "")))
        again = "Correct the template, delete the Job and create it again."
        return Reason(f"{name} failed because {limit}{cause}", found.next if found and found.next else again, (name,))
    refused = yield from refusal(JOBS, job)
    status = job.get("status") or {}
    left = spec["completions"] - status.get("succeeded", 0) if spec.get("completions") else 1
    if refused is not None and status.get("active", 0) < min(spec.get("parallelism", 1), left):
        return refused
    return None if found is None else Reason(found.sentence, found.next, (name, *found.path))


def why_cronjob(cronjob: Object) -> Search[Reason | None]:
    name, spec, status = title(CRONJOBS, cronjob), cronjob["spec"], cronjob.get("status") or {}
    if spec.get("suspend"):
        return Reason(f"{name} starts no Jobs: it is suspended (spec.suspend)", "Set spec.suspend to false.")
    event = yield from latest_event(
        cronjob, "UnknownTimeZone", "UnparseableSchedule", "MissSchedule", "TooManyMissedTimes", "FailedCreate"
    )
    if event is not None:
        return Reason(
            f"{name} started no Job: {sentence(event.get('message', ''))}",
            "Raise the quota, or delete old Jobs."
            if "quota" in event.get("message", "")
            else "Correct its schedule or template.",
        )
    if spec.get("concurrencyPolicy") == "Forbid" and status.get("active"):
        running = status["active"][0]["name"]
        return Reason(
            f"{name} starts no other Job while job/{running} runs (concurrencyPolicy Forbid)",
            f"podium why{place(cronjob)} job/{running}, or set concurrencyPolicy to Replace.",
        )
    jobs = yield from items(JOBS, cronjob["metadata"]["namespace"])
    uid = cronjob["metadata"].get("uid")
    mine = [job for job in jobs if any(owner["uid"] == uid for owner in job["metadata"].get("ownerReferences") or ())]
    if mine:
        latest = max(mine, key=lambda job: str(job["metadata"]["creationTimestamp"]))
        found = yield from why_job(latest)
        return None if found is None else Reason(found.sentence, found.next, (name, *found.path))
    return None
