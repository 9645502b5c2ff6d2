"""Validation of a Job's status: a job that has ended stays so, and its counts agree with its conditions."""

import re
from collections.abc import Iterator
from itertools import pairwise

from orchestrator.api.groups.job_policies import IndexesError, count_indexes
from orchestrator.api.groups.workload_validation import validate_non_negative
from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import OMITTED, FieldError, Path, duplicate, invalid, required

_STATUS = Path("status")
_CONDITIONS = _STATUS.child("conditions")
_TERMINAL = ("Failed", "Complete", "FailureTarget")


def validate_job_status(new: Object, old: Object) -> list[FieldError]:
    status, before, spec = new.get("status") or {}, old.get("status") or {}, new.get("spec") or {}
    new_conditions, old_conditions = _collect_true_conditions(status), _collect_true_conditions(before)
    changed = {key for key in status.keys() | before.keys() if status.get(key) != before.get(key)}
    errors = validate_non_negative(status, _STATUS, "active", "succeeded", "failed", "ready", "terminating")
    errors.extend(_validate_uncounted_pods(status.get("uncountedTerminatedPods") or {}))
    if new_conditions != old_conditions or changed & {"startTime", "completionTime"}:
        errors.extend(_validate_terminal_status(status, spec, new_conditions, old_conditions))
    if new_conditions & {"Complete", "Failed"} and (
        changed & {"active", "terminating"} or new_conditions != old_conditions
    ):
        for key in ("active", "terminating"):
            if (status.get(key) or 0) > 0:
                errors.append(invalid(_STATUS.child(key), status[key], f"{key}>0 is invalid for finished job"))
    errors.extend(_validate_status_indexes(status, spec, changed))
    if new_conditions & {"Complete", "Failed"} and any((pods := status.get("uncountedTerminatedPods") or {}).values()):
        errors += ratchet([invalid(_STATUS.child("uncountedTerminatedPods"), pods, "must be empty for finished job")])
    if status.get("failedIndexes") and changed & {"completedIndexes", "failedIndexes"} and not errors:
        errors += ratchet(_validate_disjoint_indexes(status))
    is_resuming = "Suspended" in old_conditions - new_conditions
    if "startTime" in changed and before.get("startTime") and not (spec.get("suspend") or is_resuming):
        text = "field is immutable for unsuspended job once set"
        errors.append(invalid(_STATUS.child("startTime"), status.get("startTime"), text))
    if changed & {"ready", "active"} and "ready" in status and (status["ready"] or 0) > (status.get("active") or 0):
        errors.append(invalid(_STATUS.child("ready"), status["ready"], "cannot set more ready pods than active"))
    errors.extend(_validate_counters_never_decrease(status, before, spec))
    lost = [name for name in _TERMINAL if name in old_conditions and name not in new_conditions]
    errors.extend(invalid(_CONDITIONS, OMITTED, f"cannot disable the terminal {name}=True condition") for name in lost)
    if "SuccessCriteriaMet" in old_conditions - new_conditions:
        errors.append(invalid(_CONDITIONS, OMITTED, "cannot disable the SuccessCriteriaMet=True condition"))
    return errors


def _collect_true_conditions(status: Object) -> set[str]:
    """The types of the conditions that hold."""
    return {
        condition.get("type") or "" for condition in status.get("conditions") or () if condition.get("status") == "True"
    }


def _validate_uncounted_pods(pods: Object) -> Iterator[FieldError]:
    seen: set[str] = set()
    for key in ("succeeded", "failed"):
        for position, uid in enumerate(pods.get(key) or ()):
            path = _STATUS.child("uncountedTerminatedPods", key).index(position)
            if not uid:
                yield invalid(path, uid, "must not be empty")
            elif uid in seen:
                yield duplicate(path, uid)
            seen.add(uid)


def _validate_terminal_status(
    status: Object, spec: Object, new_conditions: set[str], old_conditions: set[str]
) -> Iterator[FieldError]:
    """Validates the status of a job that is ending. It runs when the conditions or times change."""
    started, ended = status.get("startTime"), status.get("completionTime")
    for first, other in (("Complete", "Failed"), ("Complete", "FailureTarget")):
        if {first, other} <= new_conditions:
            yield invalid(_CONDITIONS, OMITTED, f"cannot set {first}=True and {other}=true conditions")
    if ended and "Complete" not in new_conditions:
        text = "cannot set completionTime when there is no Complete=True condition"
        yield invalid(_STATUS.child("completionTime"), ended, text)
    if not ended and "Complete" in new_conditions:
        yield required(_STATUS.child("completionTime"), "completionTime is required for Complete jobs")
    if started and ended and ended < started:
        yield invalid(_STATUS.child("completionTime"), ended, "must be equal to or after `startTime`")
    for end, cause in (("Failed", "FailureTarget"), ("Complete", "SuccessCriteriaMet")):
        if end in new_conditions and cause not in new_conditions and end not in old_conditions:
            yield invalid(_CONDITIONS, OMITTED, f"cannot set {end}=True condition without the {cause}=true condition")
    idle = spec.get("suspend") and spec.get("completions") == 0
    if new_conditions & {"Complete", "Failed"} and not started and not idle:
        yield required(_STATUS.child("startTime"), "startTime is required for finished job")
    for other in ("Failed", "FailureTarget"):
        if {"SuccessCriteriaMet", other} <= new_conditions:
            yield invalid(_CONDITIONS, OMITTED, f"cannot set SuccessCriteriaMet=True and {other}=true conditions")


def _validate_status_indexes(status: Object, spec: Object, changed: set[str]) -> Iterator[FieldError]:
    completions, indexed = spec.get("completions"), spec.get("completionMode") == "Indexed"
    for key in ("completedIndexes", "failedIndexes"):
        if key not in changed or status.get(key) is None:
            continue
        path, text = _STATUS.child(key), status[key]
        if completions is not None and (key == "completedIndexes" or spec.get("backoffLimitPerIndex") is not None):
            try:
                count_indexes(text, completions)
            except IndexesError as error:
                yield invalid(path, text, f"error parsing {key}: {error}")
        if key == "completedIndexes" and text and not indexed:
            yield invalid(path, text, "cannot set non-empty completedIndexes when non-indexed completion mode")
        if key == "failedIndexes" and spec.get("backoffLimitPerIndex") is None:
            yield invalid(path, text, "cannot set non-null failedIndexes when backoffLimitPerIndex is null")


def _validate_disjoint_indexes(status: Object) -> Iterator[FieldError]:
    texts = f"{status.get('completedIndexes') or ''},{status['failedIndexes']}"
    intervals = sorted(
        (int(first), int(last or first)) for first, last in re.findall(r"0*([0-9]{1,10})(?:-0*([0-9]{1,10}))?", texts)
    )
    overlap = next((start for (_, end), (start, _) in pairwise(intervals) if start <= end), None)
    if overlap is not None:
        yield invalid(
            _STATUS.child("failedIndexes"),
            status["failedIndexes"],
            f"failedIndexes and completedIndexes overlap at index: {overlap}",
        )


def _validate_counters_never_decrease(status: Object, before: Object, spec: Object) -> Iterator[FieldError]:
    resizable = spec.get("completionMode") == "Indexed" and spec.get("completions") == spec.get("parallelism")
    for key in ("failed",) if resizable else ("failed", "succeeded"):
        if (status.get(key) or 0) < (before.get(key) or 0):
            yield invalid(_STATUS.child(key), status.get(key) or 0, f"cannot decrease the {key} counter")
    ended, previously_ended = status.get("completionTime"), before.get("completionTime")
    if ended and previously_ended and ended != previously_ended:
        yield invalid(_STATUS.child("completionTime"), ended, "field is immutable")
