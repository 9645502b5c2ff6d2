"""Defaults, validation and table columns of Job and CronJob."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any
from zoneinfo import available_timezones

from orchestrator.api.cells import NONE, age_of, boolean, columns, container_cells, name_of, template_cells
from orchestrator.api.core.disabled_fields import OF_WORKLOAD, DisabledFields
from orchestrator.api.core.pod_defaults import default_template
from orchestrator.api.core.pod_validation import MAX_INT32, validate_template
from orchestrator.api.core.warnings import name_warnings, template_warnings
from orchestrator.api.counts import is_unusable, not_negative
from orchestrator.api.job_policies import check_failure_policy, check_success_policy
from orchestrator.api.job_status import check_job_status
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.workload_rules import WorkloadRules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    IMMUTABLE,
    FieldError,
    Path,
    immutable,
    invalid,
    not_supported,
    required,
    too_long,
)
from orchestrator.apimachinery.names import dns_subdomain
from orchestrator.apimachinery.selectors import from_label_selector, selector_text, validate_label_selector
from orchestrator.apimachinery.timestamps import age, parse_time, short_duration

_SPEC = Path("spec")
_PREFIX = "batch.kubernetes.io/"
_RESTART = ("OnFailure", "Never")
_CONCURRENCY = ("Allow", "Forbid", "Replace")
MAX_CRON_NAME = 52
MAX_MANAGER = 63
_URL_PATH = r"[A-Za-z0-9/\-._~%!$&'()*+,;=:]+"
_JOB_TEMPLATE = ("spec", "jobTemplate", "spec", "template")
MAX_INDEXED = 100_000
"""The maximum ``parallelism`` of an indexed job."""
MAX_TRACKED_PARALLELISM = 10_000
"""With a higher ``parallelism``, the status may be too small for more than ``MAX_INDEXED`` completed indexes."""
_OF_CRON_JOB = DisabledFields((*_JOB_TEMPLATE, "spec"))
_STATES = (
    ("Complete", "Complete"),
    ("Failed", "Failed"),
    ("", "Terminating"),
    ("Suspended", "Suspended"),
    ("FailureTarget", "FailureTarget"),
    ("SuccessCriteriaMet", "SuccessCriteriaMet"),
)


def default_job(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    if spec.get("completions") is None and spec.get("parallelism") is None:
        spec["completions"] = 1
    setdefault(spec, "parallelism", 1)
    setdefault(spec, "backoffLimit", MAX_INT32 if spec.get("backoffLimitPerIndex") is not None else 6)
    setdefault(spec, "completionMode", "NonIndexed")
    setdefault(spec, "suspend", False)
    setdefault(spec, "manualSelector", False)
    replaced = "Failed" if spec.get("podFailurePolicy") is not None else "TerminatingOrFailed"
    setdefault(spec, "podReplacementPolicy", replaced)
    template = spec.setdefault("template", {})
    default_template(template)
    _default_failure_policy(spec.get("podFailurePolicy"))
    labels = template["metadata"].get("labels")
    if labels and not obj["metadata"].get("labels"):
        # The job shares the template's dict, so labels that the server adds later appear on both, as upstream.
        obj["metadata"]["labels"] = labels


def _default_failure_policy(policy: Object | None) -> None:
    if policy is None:
        return
    for rule in policy.setdefault("rules", None) or ():
        for pattern in rule.get("onPodConditions") or ():
            if not pattern.get("status"):
                pattern["status"] = "True"


def default_cron_job(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "concurrencyPolicy", "Allow")
    setdefault(spec, "suspend", False)
    setdefault(spec, "successfulJobsHistoryLimit", 3)
    setdefault(spec, "failedJobsHistoryLimit", 1)
    job = spec.setdefault("jobTemplate", {})
    job.setdefault("metadata", {})
    default_template(job.setdefault("spec", {}).setdefault("template", {}))
    _default_failure_policy(job["spec"].get("podFailurePolicy"))


def _create_job(obj: Object) -> None:
    """Sets the selector and labels from the job's uid, unless ``manualSelector`` is set."""
    OF_WORKLOAD.create(obj)
    spec, meta = obj["spec"], obj["metadata"]
    spec.pop("scheduling", None)  # behind a feature gate
    if spec.get("manualSelector"):
        return
    uid, name = meta.get("uid", ""), meta.get("name", "")
    identity = {
        f"{_PREFIX}controller-uid": uid,
        f"{_PREFIX}job-name": name,
        "controller-uid": uid,
        "job-name": name,
    }
    template = spec["template"].setdefault("metadata", {})
    labels = {**(template.get("labels") or {}), **identity}
    if not meta.get("labels") or meta["labels"] is template.get("labels"):
        meta["labels"] = dict(labels)
    template["labels"] = labels
    selector = spec.get("selector") or {}
    matched = {**(selector.get("matchLabels") or {}), f"{_PREFIX}controller-uid": uid}
    spec["selector"] = {**selector, "matchLabels": matched}


def _update_job(new: Object, old: Object) -> None:
    OF_WORKLOAD.update(new, old)
    if "scheduling" not in old["spec"]:
        new["spec"].pop("scheduling", None)


def _create_cron_job(obj: Object) -> None:
    _OF_CRON_JOB.create(obj)
    obj["spec"]["jobTemplate"]["spec"].pop("scheduling", None)


def _update_cron_job(new: Object, old: Object) -> None:
    _OF_CRON_JOB.update(new, old)
    if "scheduling" not in old["spec"]["jobTemplate"]["spec"]:
        new["spec"]["jobTemplate"]["spec"].pop("scheduling", None)


def _job_warnings(*keys: str) -> Callable[[Object], list[str]]:
    """Returns the function that lists the warnings for a kind with a job's spec at ``keys``."""
    of_template = template_warnings(*keys, "template")

    def warnings(obj: Object) -> list[str]:
        found, spec = name_warnings(obj), obj
        for key in keys:
            spec = spec[key]
        many = (spec.get("completions") or 0) > MAX_INDEXED and (spec.get("parallelism") or 0) > MAX_TRACKED_PARALLELISM
        if many and spec.get("completionMode") == "Indexed":
            found.append(
                f"{Path(*keys)}: In Indexed Jobs with a number of completions higher than 10^5 and a parallelism "
                "higher than 10^4, Kubernetes might not be able to track completedIndexes when a big number of "
                "indexes fail"
            )
        return found + of_template(obj)

    return warnings


def check_job_spec(spec: Object, path: Path) -> list[FieldError]:
    numbers = (
        "parallelism",
        "completions",
        "activeDeadlineSeconds",
        "backoffLimit",
        "ttlSecondsAfterFinished",
        "backoffLimitPerIndex",
        "maxFailedIndexes",
    )
    errors = not_negative(spec, path, *numbers)
    if spec.get("maxFailedIndexes") is not None and spec.get("backoffLimitPerIndex") is None:
        errors.append(required(path.child("backoffLimitPerIndex"), "when maxFailedIndexes is specified"))
    errors.extend(_check_mode(spec, path))
    if spec.get("podFailurePolicy") is not None:
        errors.extend(check_failure_policy(spec, path.child("podFailurePolicy")))
    if spec.get("successPolicy") is not None:
        errors.extend(check_success_policy(spec, path.child("successPolicy")))
    errors.extend(_check_replacement(spec, path.child("podReplacementPolicy")))
    template, place = spec.get("template") or {}, path.child("template")
    errors.extend(validate_template(template, place))
    restart, place = (template.get("spec") or {}).get("restartPolicy"), place.child("spec", "restartPolicy")
    if restart == "Always":
        errors.append(required(place, 'valid values: "OnFailure", "Never"'))
    elif restart not in _RESTART:
        errors.append(not_supported(place, restart, _RESTART))
    elif spec.get("podFailurePolicy") is not None and restart != "Never":
        errors.append(invalid(place, restart, 'only "Never" is supported when podFailurePolicy is specified'))
    return errors


def _check_mode(spec: Object, path: Path) -> list[FieldError]:
    mode, completions, most = spec.get("completionMode"), spec.get("completions"), spec.get("maxFailedIndexes")
    errors: list[FieldError] = []
    if mode not in (None, "NonIndexed", "Indexed"):
        errors.append(not_supported(path.child("completionMode"), mode, ("NonIndexed", "Indexed")))
    elif mode == "Indexed":
        if completions is None:
            errors.append(required(path.child("completions"), f"when completion mode is {mode}"))
        if (spec.get("parallelism") or 0) > MAX_INDEXED:
            text = f"must be less than or equal to {MAX_INDEXED} when completion mode is {mode}"
            errors.append(invalid(path.child("parallelism"), spec["parallelism"], text))
        if completions is not None and most is not None and most > completions:
            errors.append(invalid(path.child("maxFailedIndexes"), most, "must be less than or equal to completions"))
    else:
        for key in ("backoffLimitPerIndex", "maxFailedIndexes"):
            if spec.get(key) is not None:
                errors.append(invalid(path.child(key), spec[key], "requires indexed completion mode"))
    return errors


def _check_replacement(spec: Object, path: Path) -> list[FieldError]:
    policy = spec.get("podReplacementPolicy")
    known = ("Failed",) if spec.get("podFailurePolicy") is not None else ("Failed", "TerminatingOrFailed")
    return [] if policy in (None, *known) else [not_supported(path, policy, known)]


def check_job(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors, selector = check_job_spec(spec, _SPEC), spec.get("selector")
    if selector is None:
        errors.append(required(_SPEC.child("selector")))
    errors.extend(validate_label_selector(selector, _SPEC.child("selector")))
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels")
    if not is_unusable(selector) and not from_label_selector(selector).matches(labels):
        text = "`selector` does not match template `labels`"
        errors.append(invalid(_SPEC.child("template", "metadata", "labels"), labels, text))
    return errors


def _check_job_update(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    errors: list[FieldError] = []
    if after.get("completionMode") != "Indexed":
        errors.extend(immutable(_SPEC.child("completions"), after.get("completions"), before.get("completions")))
    elif after.get("completions") not in (None, before.get("completions"), after.get("parallelism")):
        text = "can only be modified in tandem with spec.parallelism"
        errors.append(invalid(_SPEC.child("completions"), after["completions"], text))
    if not _check_new_job(old):
        errors.extend(_check_new_job(new))
    errors.extend(immutable(_SPEC.child("selector"), after.get("selector"), before.get("selector")))
    errors.extend(_check_template_update(after, before, old))
    if _failure_rules(after) != _failure_rules(before):
        errors.append(invalid(_SPEC.child("podFailurePolicy"), after.get("podFailurePolicy"), IMMUTABLE))
    for key in ("completionMode", "backoffLimitPerIndex", "managedBy", "successPolicy"):
        errors.extend(immutable(_SPEC.child(key), after.get(key), before.get(key)))
    return errors


def _failure_rules(spec: Object) -> list[Object] | None:
    """None without a policy. Rules that are absent, null or empty are the same."""
    policy = spec.get("podFailurePolicy")
    return None if policy is None else policy.get("rules") or []


def _check_new_job(obj: Object) -> list[FieldError]:
    """Rules that a stored job may break. An update is held to them only if the job kept them before."""
    return _check_limits(obj["spec"], _SPEC)


def _check_new_cron_job(obj: Object) -> list[FieldError]:
    spec, path = obj["spec"]["jobTemplate"]["spec"], _SPEC.child("jobTemplate", "spec")
    manual = [not_supported(path.child("manualSelector"), True, ("nil", "false"))] if spec.get("manualSelector") else []
    return _check_limits(spec, path) + manual


def _check_cron_job_update(new: Object, old: Object) -> list[FieldError]:
    return [] if _check_new_cron_job(old) else _check_new_cron_job(new)


def _check_limits(spec: Object, path: Path) -> list[FieldError]:
    """Validates ``managedBy``, and the limits that keep the indexes in the status small enough to store."""
    errors = [] if spec.get("managedBy") is None else _check_manager(spec["managedBy"], path.child("managedBy"))
    if spec.get("completionMode") != "Indexed":
        return errors
    most, place = spec.get("maxFailedIndexes"), path.child("maxFailedIndexes")
    if (most or 0) > MAX_INDEXED:
        errors.append(invalid(place, most, f"must be less than or equal to {MAX_INDEXED}"))
    if (spec.get("completions") or 0) > MAX_INDEXED and spec.get("backoffLimitPerIndex") is not None:
        if most is None:
            errors.append(required(place, f"must be specified when completions is above {MAX_INDEXED}"))
        when = f"when completions are above {MAX_INDEXED} and used with backoff limit per index"
        errors.extend(
            invalid(path.child(key), spec[key], f"must be less than or equal to {MAX_TRACKED_PARALLELISM} {when}")
            for key in ("parallelism", "maxFailedIndexes")
            if (spec.get(key) or 0) > MAX_TRACKED_PARALLELISM
        )
    return errors


def _check_manager(name: str, path: Path) -> list[FieldError]:
    domain, _, rest = name.partition("/")
    if not name:
        return [required(path)]
    if not domain or not rest:
        errors = [invalid(path, name, 'must be a domain-prefixed path (such as "acme.io/foo")')]
    else:
        errors = [invalid(path, domain, text) for text in dns_subdomain(domain)]
        if not re.fullmatch(_URL_PATH, rest):
            errors.append(invalid(path, rest, f"Invalid path (regex used for validation is '{_URL_PATH}')"))
    return [*errors, too_long(path, MAX_MANAGER)] if len(name) > MAX_MANAGER else errors


def _check_template_update(after: Object, before: Object, old: Object) -> list[FieldError]:
    """The pod template is immutable, except in a suspended job. There the container resources may change, and so may
    the scheduling constraints if the job has no ``startTime`` yet."""
    new, was, path = after.get("template") or {}, before.get("template") or {}, _SPEC.child("template")
    if not before.get("suspend"):
        return immutable(path, new, was)
    never = not (old.get("status") or {}).get("startTime")
    if _fixed_pod(new, never=never) != _fixed_pod(was, never=never):
        return [invalid(path.child("spec"), new.get("spec"), IMMUTABLE)]
    return []


def _fixed_pod(template: Object, *, never: bool) -> Object:
    spec = template.get("spec") or {}
    free = {"nodeSelector", "tolerations", "schedulingGates"} if never else set()
    fixed = {key: value for key, value in spec.items() if key not in free}
    if never and spec.get("affinity") is not None:
        fixed["affinity"] = {key: value for key, value in spec["affinity"].items() if key != "nodeAffinity"} or None
    for key in ("containers", "initContainers"):
        kept = [{name: value for name, value in each.items() if name != "resources"} for each in spec.get(key) or ()]
        fixed[key] = kept
    return {key: value for key, value in fixed.items() if value not in (None, [])}


@lru_cache(1)
def _zones() -> frozenset[str]:
    return frozenset(available_timezones())


_FIELDS = ((0, 59), (0, 23), (1, 31), (1, 12), (0, 7))
_WORDS = {
    3: ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"],
    4: ["sun", "mon", "tue", "wed", "thu", "fri", "sat"],
}
_DESCRIPTORS = ("@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly")


def schedule_error(schedule: str) -> str:
    """The error in a cron schedule, worded as by the Go library that Kubernetes uses; "" if it is valid."""
    if schedule.startswith("@"):
        if schedule in _DESCRIPTORS or schedule.startswith("@every "):
            return ""
        return f"unrecognized descriptor: {schedule}"
    parts = schedule.split()
    if len(parts) != 5:
        return f"expected exactly 5 fields, found {len(parts)}: [{' '.join(parts)}]"
    for position, part in enumerate(parts):
        for piece in part.split(","):
            error = _piece_error(piece, position)
            if error:
                return error
    return ""


def _piece_error(piece: str, position: int) -> str:
    low, high = _FIELDS[position]
    span, _, step = piece.partition("/")
    if step and (not step.isdigit() or not int(step)):
        return f'failed to parse int from {step}: strconv.Atoi: parsing "{step}": invalid syntax'
    if span in ("*", "?"):
        return ""
    ends = span.split("-")
    numbers: list[int] = []
    for end in ends:
        words = _WORDS.get(position, [])
        if end.lower() in words:
            numbers.append(words.index(end.lower()) + low)
        elif end.isdigit():
            numbers.append(int(end))
        else:
            return f'failed to parse int from {end}: strconv.Atoi: parsing "{end}": invalid syntax'
    if len(ends) > 2:
        return f"too many hyphens: {piece}"
    if numbers[0] < low:
        return f"beginning of range ({numbers[0]}) below minimum ({low}): {piece}"
    if numbers[-1] > high:
        return f"end of range ({numbers[-1]}) above maximum ({high}): {piece}"
    if numbers[0] > numbers[-1]:
        return f"beginning of range ({numbers[0]}) beyond end of range ({numbers[-1]}): {piece}"
    return ""


def check_cron_job(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors: list[FieldError] = []
    schedule = spec.get("schedule") or ""
    if not schedule:
        errors.append(required(_SPEC.child("schedule")))
    elif "TZ" in schedule:
        text = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead"
        errors.append(invalid(_SPEC.child("schedule"), schedule, text))
    elif error := schedule_error(schedule):
        errors.append(invalid(_SPEC.child("schedule"), schedule, error))
    zone = spec.get("timeZone")
    if zone is not None and zone not in _zones():
        text = f"unknown time zone {zone}" if zone else "timeZone must be nil or non-empty string"
        errors.append(invalid(_SPEC.child("timeZone"), zone, text))
    selector = ((spec.get("jobTemplate") or {}).get("spec") or {}).get("selector")
    if selector is not None:
        path = _SPEC.child("jobTemplate", "spec", "selector")
        errors.append(invalid(path, selector, "`selector` will be auto-generated"))
    if spec.get("concurrencyPolicy") not in _CONCURRENCY:
        errors.append(not_supported(_SPEC.child("concurrencyPolicy"), spec.get("concurrencyPolicy"), _CONCURRENCY))
    errors.extend(
        not_negative(spec, _SPEC, "startingDeadlineSeconds", "successfulJobsHistoryLimit", "failedJobsHistoryLimit")
    )
    name = obj["metadata"].get("name") or ""
    if len(name) > MAX_CRON_NAME:
        text = "must be no more than 52 characters"
        errors.append(invalid(Path("metadata", "name"), name, text))
    job = spec.get("jobTemplate") or {}
    errors.extend(check_job_spec(job.get("spec") or {}, _SPEC.child("jobTemplate", "spec")))
    return errors


def _job_state(obj: Object) -> str:
    true = {
        each.get("type") for each in (obj.get("status") or {}).get("conditions") or () if each.get("status") == "True"
    }
    for condition, state in _STATES:
        if condition in true or (not condition and obj["metadata"].get("deletionTimestamp")):
            return state
    return "Running"


def _job_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    done, wanted = status.get("succeeded") or 0, spec.get("completions")
    parallel = spec.get("parallelism") or 0
    if wanted is not None:
        completions = f"{done}/{wanted}"
    else:
        completions = f"{done}/1 of {parallel}" if parallel > 1 else f"{done}/1"
    started, ended = status.get("startTime"), status.get("completionTime")
    duration = ""
    if started:
        duration = short_duration((parse_time(ended) if ended else now) - parse_time(started))
    return [name_of(obj), _job_state(obj), completions, duration, age_of(obj, now), *template_cells(spec)]


def _cron_job_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    last = status.get("lastScheduleTime")
    job = (spec.get("jobTemplate") or {}).get("spec") or {}
    return [
        name_of(obj),
        spec.get("schedule") or "",
        spec.get("timeZone") or NONE,
        boolean(spec.get("suspend")),
        len(status.get("active") or ()),
        age(last, now) if last else NONE,
        age_of(obj, now),
        *container_cells((job.get("template") or {}).get("spec")),
        selector_text(job.get("selector")),
    ]


RULES = (
    WorkloadRules(
        group="batch",
        kind="Job",
        has_status=True,
        counts=spec_changed,
        default=default_job,
        create=_create_job,
        update=_update_job,
        check=check_job,
        check_new=_check_new_job,
        warn=_job_warnings("spec"),
        check_update=_check_job_update,
        check_status=check_job_status,
        own_fields=lambda obj: {"status.successful": str((obj.get("status") or {}).get("succeeded") or 0)},
        columns=columns("Name", "Status", "Completions", "Duration", "Age", "Containers*", "Images*", "Selector*"),
        row=_job_row,
    ),
    WorkloadRules(
        group="batch",
        kind="CronJob",
        has_status=True,
        counts=spec_changed,
        default=default_cron_job,
        create=_create_cron_job,
        update=_update_cron_job,
        check=check_cron_job,
        check_new=_check_new_cron_job,
        check_update=_check_cron_job_update,
        warn=_job_warnings("spec", "jobTemplate", "spec"),
        columns=columns(
            "Name",
            "Schedule",
            "Timezone",
            "Suspend:bool",
            "Active:int",
            "Last Schedule",
            "Age",
            "Containers*",
            "Images*",
            "Selector*",
        ),
        row=_cron_job_row,
    ),
)
