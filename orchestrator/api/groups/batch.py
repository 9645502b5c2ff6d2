"""Defaults, validation and table columns of Job and CronJob."""

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any
from zoneinfo import available_timezones

from orchestrator.api.groups.core.warnings import make_template_warning_collector, name_warnings
from orchestrator.api.groups.job_policies import validate_failure_policy, validate_success_policy
from orchestrator.api.groups.job_status import validate_job_status
from orchestrator.api.groups.workload_rules import WorkloadRules, default_stored_labels
from orchestrator.api.groups.workload_validation import misses_labels, validate_non_negative
from orchestrator.api.pod.defaults import default_template
from orchestrator.api.pod.validation import MAX_INT32, validate_template
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.table_cells import (
    NONE,
    build_container_cells,
    build_template_cells,
    format_boolean,
    format_object_age,
    name_of,
    parse_columns,
)
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.durations import parse_go_duration
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    IMMUTABLE,
    FieldError,
    Path,
    invalid,
    not_supported,
    required,
    too_long,
    validate_immutable,
)
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain
from orchestrator.apimachinery.selectors import format_selector, validate_label_selector
from orchestrator.apimachinery.timestamps import format_age, format_short_duration, parse_time

_SPEC = Path("spec")
_PREFIX = "batch.kubernetes.io/"
_RESTART = ("OnFailure", "Never")
_CONCURRENCY = ("Allow", "Forbid", "Replace")
MAX_CRON_NAME = 52
MAX_MANAGER = 63
_URL_PATH = r"[A-Za-z0-9/\-._~%!$&'()*+,;=:]+"
MAX_INDEXED = 100_000
"""The maximum ``parallelism`` of an indexed job."""
MAX_TRACKED_PARALLELISM = 10_000
"""With a higher ``parallelism``, the status may be too small for more than ``MAX_INDEXED`` completed indexes."""
_STATES = (
    ("Complete", "Complete"),
    ("Failed", "Failed"),
    ("", "Terminating"),
    ("Suspended", "Suspended"),
    ("FailureTarget", "FailureTarget"),
    ("SuccessCriteriaMet", "SuccessCriteriaMet"),
)


def set_job_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    if spec.get("completions") is None and spec.get("parallelism") is None:
        spec["completions"] = 1
    setdefault(spec, "parallelism", 1)
    setdefault(spec, "backoffLimit", MAX_INT32 if spec.get("backoffLimitPerIndex") is not None else 6)
    setdefault(spec, "completionMode", "NonIndexed")
    setdefault(spec, "suspend", False)
    setdefault(spec, "manualSelector", False)
    replacement_policy = "Failed" if spec.get("podFailurePolicy") is not None else "TerminatingOrFailed"
    setdefault(spec, "podReplacementPolicy", replacement_policy)
    template = spec.setdefault("template", {})
    default_template(template)
    _set_failure_policy_defaults(spec.get("podFailurePolicy"))
    labels = template["metadata"].get("labels")
    if labels and not obj["metadata"].get("labels"):
        # The job shares the template's dict, so labels that the server adds later appear on both, as upstream.
        obj["metadata"]["labels"] = labels


def _set_failure_policy_defaults(policy: Object | None) -> None:
    if policy is None:
        return
    for rule in policy.setdefault("rules", None) or ():
        for pattern in rule.get("onPodConditions") or ():
            if not pattern.get("status"):
                pattern["status"] = "True"


def set_cron_job_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "concurrencyPolicy", "Allow")
    setdefault(spec, "suspend", False)
    setdefault(spec, "successfulJobsHistoryLimit", 3)
    setdefault(spec, "failedJobsHistoryLimit", 1)
    job = spec.setdefault("jobTemplate", {})
    job.setdefault("metadata", {})
    default_template(job.setdefault("spec", {}).setdefault("template", {}))
    _set_failure_policy_defaults(job["spec"].get("podFailurePolicy"))


def _build_identity_labels(meta: Object) -> dict[str, str]:
    uid, name = meta.get("uid", ""), meta.get("name", "")
    return {"controller-uid": uid, "job-name": name, f"{_PREFIX}controller-uid": uid, f"{_PREFIX}job-name": name}


def _prepare_job_for_create(obj: Object) -> None:
    """Adds the selector and labels for the job's uid, unless ``manualSelector`` is set."""
    spec, meta = obj["spec"], obj["metadata"]
    if spec.get("manualSelector"):
        return
    template = spec["template"].setdefault("metadata", {})
    labels = _build_identity_labels(meta) | (template.get("labels") or {})
    if not meta.get("labels") or meta["labels"] is template.get("labels"):
        meta["labels"] = dict(labels)
    template["labels"] = labels
    selector = spec.get("selector") or {}
    matched = {f"{_PREFIX}controller-uid": meta.get("uid", ""), **(selector.get("matchLabels") or {})}
    spec["selector"] = {**selector, "matchLabels": matched}


def _make_job_warning_collector(*keys: str) -> Callable[[Object], list[str]]:
    """Returns the function that lists the warnings for a kind with a job's spec at ``keys``."""
    collect_template_warnings = make_template_warning_collector(*keys, "template")

    def collect_warnings(obj: Object) -> list[str]:
        messages, spec = name_warnings(obj), obj
        for key in keys:
            spec = spec[key]
        too_many_indexes = (spec.get("completions") or 0) > MAX_INDEXED and (
            spec.get("parallelism") or 0
        ) > MAX_TRACKED_PARALLELISM
        if too_many_indexes and spec.get("completionMode") == "Indexed":
            messages.append(
                f"{Path(*keys)}: In Indexed Jobs with a number of completions higher than 10^5 and a parallelism "
                "higher than 10^4, Kubernetes might not be able to track completedIndexes when a big number of "
                "indexes fail"
            )
        return messages + collect_template_warnings(obj)

    return collect_warnings


def validate_job_spec(spec: Object, path: Path) -> list[FieldError]:
    numbers = (
        "parallelism",
        "completions",
        "activeDeadlineSeconds",
        "backoffLimit",
        "ttlSecondsAfterFinished",
        "backoffLimitPerIndex",
        "maxFailedIndexes",
    )
    errors = validate_non_negative(spec, path, *numbers)
    if spec.get("maxFailedIndexes") is not None and spec.get("backoffLimitPerIndex") is None:
        errors.append(required(path.child("backoffLimitPerIndex"), "when maxFailedIndexes is specified"))
    errors.extend(_validate_completion_mode(spec, path))
    if spec.get("podFailurePolicy") is not None:
        errors.extend(validate_failure_policy(spec, path.child("podFailurePolicy")))
    if spec.get("successPolicy") is not None:
        errors.extend(validate_success_policy(spec, path.child("successPolicy")))
    errors.extend(_validate_replacement_policy(spec, path.child("podReplacementPolicy")))
    template, field_path = spec.get("template") or {}, path.child("template")
    errors.extend(validate_template(template, field_path))
    restart, field_path = (template.get("spec") or {}).get("restartPolicy"), field_path.child("spec", "restartPolicy")
    if restart == "Always":
        errors.append(required(field_path, 'valid values: "OnFailure", "Never"'))
    elif restart not in _RESTART:
        errors.append(not_supported(field_path, restart, _RESTART))
    elif spec.get("podFailurePolicy") is not None and restart != "Never":
        errors.append(invalid(field_path, restart, 'only "Never" is supported when podFailurePolicy is specified'))
    return errors


def _validate_completion_mode(spec: Object, path: Path) -> list[FieldError]:
    mode, completions, max_failed = spec.get("completionMode"), spec.get("completions"), spec.get("maxFailedIndexes")
    errors: list[FieldError] = []
    if mode not in (None, "NonIndexed", "Indexed"):
        errors.append(not_supported(path.child("completionMode"), mode, ("NonIndexed", "Indexed")))
    elif mode == "Indexed":
        if completions is None:
            errors.append(required(path.child("completions"), f"when completion mode is {mode}"))
        if (spec.get("parallelism") or 0) > MAX_INDEXED:
            text = f"must be less than or equal to {MAX_INDEXED} when completion mode is {mode}"
            errors.append(invalid(path.child("parallelism"), spec["parallelism"], text))
        if completions is not None and max_failed is not None and max_failed > completions:
            errors.append(
                invalid(path.child("maxFailedIndexes"), max_failed, "must be less than or equal to completions")
            )
    else:
        for key in ("backoffLimitPerIndex", "maxFailedIndexes"):
            if spec.get(key) is not None:
                errors.append(invalid(path.child(key), spec[key], "requires indexed completion mode"))
    return errors


def _validate_replacement_policy(spec: Object, path: Path) -> list[FieldError]:
    policy = spec.get("podReplacementPolicy")
    supported = ("Failed",) if spec.get("podFailurePolicy") is not None else ("Failed", "TerminatingOrFailed")
    return [] if policy in (None, *supported) else [not_supported(path, policy, supported)]


def validate_job(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors, selector = validate_job_spec(spec, _SPEC), spec.get("selector")
    is_indexed = spec.get("completionMode") == "Indexed" and (spec.get("completions") or 0) > 0
    if is_indexed and check_dns_label(hostname := f"{name_of(obj)}-{spec['completions'] - 1}"):
        errors += ratchet(
            [invalid("metadata.name", name_of(obj), f"will not able to create pod with invalid DNS label: {hostname}")]
        )
    if selector is None:
        errors.append(required(_SPEC.child("selector")))
    errors.extend(validate_label_selector(selector, _SPEC.child("selector")))
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels")
    if misses_labels(selector, labels):
        text = "`selector` does not match template `labels`"
        errors.append(invalid(_SPEC.child("template", "metadata", "labels"), labels, text))
    return errors


def _validate_job_update(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    errors: list[FieldError] = []
    if after.get("completionMode") != "Indexed":
        errors.extend(
            validate_immutable(_SPEC.child("completions"), after.get("completions"), before.get("completions"))
        )
    elif after.get("completions") not in (None, before.get("completions"), after.get("parallelism")):
        text = "can only be modified in tandem with spec.parallelism"
        errors.append(invalid(_SPEC.child("completions"), after["completions"], text))
    if not _validate_new_job(old):
        errors.extend(_validate_new_job(new))
    errors.extend(validate_immutable(_SPEC.child("selector"), after.get("selector"), before.get("selector")))
    errors.extend(_validate_template_update(after, before, old))
    if _get_failure_policy_rules(after) != _get_failure_policy_rules(before):
        errors.append(invalid(_SPEC.child("podFailurePolicy"), after.get("podFailurePolicy"), IMMUTABLE))
    for key in ("completionMode", "backoffLimitPerIndex", "managedBy", "successPolicy"):
        errors.extend(validate_immutable(_SPEC.child(key), after.get(key), before.get(key)))
    return errors


def _get_failure_policy_rules(spec: Object) -> list[Object] | None:
    """The rules of the pod failure policy; None without a policy. Rules that are absent, null or empty are the same."""
    policy = spec.get("podFailurePolicy")
    return None if policy is None else policy.get("rules") or []


def _validate_new_job(obj: Object) -> list[FieldError]:
    """Rules that a stored job may break. An update is held to them only if the job kept them before."""
    return _validate_manager_and_index_limits(obj["spec"], _SPEC)


def _validate_generated_selector(obj: Object) -> list[FieldError]:
    """Without ``manualSelector``, the identifying labels and the selector must be those of this job, not of a copy."""
    spec, identity = obj["spec"], _build_identity_labels(obj["metadata"])
    if spec.get("manualSelector"):
        return []
    labels, path = spec["template"]["metadata"]["labels"], _SPEC.child("template", "metadata", "labels")
    errors = [
        invalid(path.key(key), labels, f"must be '{value}'") for key, value in identity.items() if labels[key] != value
    ]
    if misses_labels(spec["selector"], identity):
        errors.append(invalid(_SPEC.child("selector"), spec["selector"], "`selector` not auto-generated"))
    return errors


def _validate_new_cron_job(obj: Object) -> list[FieldError]:
    spec, path = obj["spec"]["jobTemplate"]["spec"], _SPEC.child("jobTemplate", "spec")
    manual = [not_supported(path.child("manualSelector"), True, ("nil", "false"))] if spec.get("manualSelector") else []
    return _validate_manager_and_index_limits(spec, path) + manual


def _validate_cron_job_update(new: Object, old: Object) -> list[FieldError]:
    return [] if _validate_new_cron_job(old) else _validate_new_cron_job(new)


def _validate_manager_and_index_limits(spec: Object, path: Path) -> list[FieldError]:
    """Validates ``managedBy``, and the limits that keep the indexes in the status small enough to store."""
    errors = [] if spec.get("managedBy") is None else _validate_managed_by(spec["managedBy"], path.child("managedBy"))
    if spec.get("completionMode") != "Indexed":
        return errors
    max_failed, max_failed_path = spec.get("maxFailedIndexes"), path.child("maxFailedIndexes")
    if (max_failed or 0) > MAX_INDEXED:
        errors.append(invalid(max_failed_path, max_failed, f"must be less than or equal to {MAX_INDEXED}"))
    if (spec.get("completions") or 0) > MAX_INDEXED and spec.get("backoffLimitPerIndex") is not None:
        if max_failed is None:
            errors.append(required(max_failed_path, f"must be specified when completions is above {MAX_INDEXED}"))
        when = f"when completions are above {MAX_INDEXED} and used with backoff limit per index"
        errors.extend(
            invalid(path.child(key), spec[key], f"must be less than or equal to {MAX_TRACKED_PARALLELISM} {when}")
            for key in ("parallelism", "maxFailedIndexes")
            if (spec.get(key) or 0) > MAX_TRACKED_PARALLELISM
        )
    return errors


def _validate_managed_by(name: str, path: Path) -> list[FieldError]:
    domain, _, rest = name.partition("/")
    if not name:
        return [required(path)]
    if not domain or not rest:
        errors = [invalid(path, name, 'must be a domain-prefixed path (such as "acme.io/foo")')]
    else:
        errors = [invalid(path, domain, text) for text in check_dns_subdomain(domain)]
        if not re.fullmatch(_URL_PATH, rest):
            errors.append(invalid(path, rest, f"Invalid path (regex used for validation is '{_URL_PATH}')"))
    return [*errors, too_long(path, MAX_MANAGER)] if len(name) > MAX_MANAGER else errors


def _validate_template_update(after: Object, before: Object, old: Object) -> list[FieldError]:
    """The pod template is immutable, except in a suspended job without active pods. There the labels, annotations,
    container resources and scheduling constraints may change."""
    new_template, old_template, path = (
        after.get("template") or {},
        before.get("template") or {},
        _SPEC.child("template"),
    )
    status = old.get("status") or {}
    has_stopped = not status.get("startTime") or conditions.is_true(status.get("conditions") or (), "Suspended")
    if not before.get("suspend") or not has_stopped or status.get("active"):
        return validate_immutable(path, new_template, old_template)
    if _extract_immutable_pod_fields(new_template) != _extract_immutable_pod_fields(old_template):
        return [invalid(path.child("spec"), new_template.get("spec"), IMMUTABLE)]
    return []


def _extract_immutable_pod_fields(template: Object) -> Object:
    spec = template.get("spec") or {}
    mutable_keys = {"nodeSelector", "tolerations", "schedulingGates"}
    fixed = {key: value for key, value in spec.items() if key not in mutable_keys}
    if spec.get("affinity") is not None:
        fixed["affinity"] = {key: value for key, value in spec["affinity"].items() if key != "nodeAffinity"} or None
    for key in ("containers", "initContainers"):
        containers = [
            {name: value for name, value in container.items() if name != "resources"}
            for container in spec.get(key) or ()
        ]
        fixed[key] = containers
    return {key: value for key, value in fixed.items() if value not in (None, [])}


@lru_cache(1)
def _load_time_zones() -> frozenset[str]:
    return frozenset(available_timezones())


_CRON_FIELD_RANGES = ((0, 59), (0, 23), (1, 31), (1, 12), (0, 6))
_CRON_FIELD_NAMES = {
    3: ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"],
    4: ["sun", "mon", "tue", "wed", "thu", "fri", "sat"],
}
_DESCRIPTORS = ("@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly")


def find_schedule_error(schedule: str) -> str:
    """The error in a cron schedule, worded as by the Go library that Kubernetes uses; "" if it is valid."""
    if schedule.startswith("@"):
        return _find_descriptor_error(schedule)
    parts = schedule.split()
    if len(parts) != 5:
        return f"expected exactly 5 fields, found {len(parts)}: [{' '.join(parts)}]"
    for position, part in enumerate(parts):
        for expression in part.split(","):
            error = _find_cron_range_error(expression, position)
            if error:
                return error
    return ""


def _find_descriptor_error(schedule: str) -> str:
    if not schedule.startswith("@every "):
        return "" if schedule in _DESCRIPTORS else f"unrecognized descriptor: {schedule}"
    duration = schedule.removeprefix("@every ")
    try:
        parse_go_duration(duration)
    except ValueError:
        return f'failed to parse duration {schedule}: time: invalid duration "{duration}"'
    return ""


def _find_cron_range_error(expression: str, position: int) -> str:
    low, high = _CRON_FIELD_RANGES[position]
    span, _, step = expression.partition("/")
    if step and (not is_decimal(step) or not int(step)):
        return f'failed to parse int from {step}: strconv.Atoi: parsing "{step}": invalid syntax'
    if span in ("*", "?"):
        return ""
    ends = span.split("-")
    numbers: list[int] = []
    for end in ends:
        names = _CRON_FIELD_NAMES.get(position, [])
        if end.lower() in names:
            numbers.append(names.index(end.lower()) + low)
        elif is_decimal(end):
            numbers.append(int(end))
        else:
            return f'failed to parse int from {end}: strconv.Atoi: parsing "{end}": invalid syntax'
    if len(ends) > 2:
        return f"too many hyphens: {expression}"
    if numbers[0] < low:
        return f"beginning of range ({numbers[0]}) below minimum ({low}): {expression}"
    if numbers[-1] > high:
        return f"end of range ({numbers[-1]}) above maximum ({high}): {expression}"
    if numbers[0] > numbers[-1]:
        return f"beginning of range ({numbers[0]}) beyond end of range ({numbers[-1]}): {expression}"
    return ""


def validate_cron_job(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors: list[FieldError] = []
    schedule = spec.get("schedule") or ""
    if not schedule:
        errors.append(required(_SPEC.child("schedule")))
    elif "TZ" in schedule:
        text = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead"
        errors.append(invalid(_SPEC.child("schedule"), schedule, text))
    elif error := find_schedule_error(schedule):
        errors.append(invalid(_SPEC.child("schedule"), schedule, error))
    zone = spec.get("timeZone")
    if zone is not None and zone not in _load_time_zones():
        text = f"unknown time zone {zone}" if zone else "timeZone must be nil or non-empty string"
        errors.append(invalid(_SPEC.child("timeZone"), zone, text))
    selector = ((spec.get("jobTemplate") or {}).get("spec") or {}).get("selector")
    if selector is not None:
        path = _SPEC.child("jobTemplate", "spec", "selector")
        errors.append(invalid(path, selector, "`selector` will be auto-generated"))
    if spec.get("concurrencyPolicy") not in _CONCURRENCY:
        errors.append(not_supported(_SPEC.child("concurrencyPolicy"), spec.get("concurrencyPolicy"), _CONCURRENCY))
    errors.extend(
        validate_non_negative(
            spec, _SPEC, "startingDeadlineSeconds", "successfulJobsHistoryLimit", "failedJobsHistoryLimit"
        )
    )
    name = obj["metadata"].get("name") or ""
    if len(name) > MAX_CRON_NAME:
        text = "must be no more than 52 characters"
        errors.append(invalid(Path("metadata", "name"), name, text))
    job = spec.get("jobTemplate") or {}
    errors.extend(validate_job_spec(job.get("spec") or {}, _SPEC.child("jobTemplate", "spec")))
    return errors


def _format_job_state(obj: Object) -> str:
    true_conditions = {
        entry.get("type")
        for entry in (obj.get("status") or {}).get("conditions") or ()
        if entry.get("status") == "True"
    }
    for condition, state in _STATES:
        if condition in true_conditions or (not condition and obj["metadata"].get("deletionTimestamp")):
            return state
    return "Running"


def _build_job_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    succeeded, desired = status.get("succeeded") or 0, spec.get("completions")
    parallel = spec.get("parallelism") or 0
    if desired is not None:
        completions = f"{succeeded}/{desired}"
    else:
        completions = f"{succeeded}/1 of {parallel}" if parallel > 1 else f"{succeeded}/1"
    started, ended = status.get("startTime"), status.get("completionTime")
    duration = ""
    if started:
        duration = format_short_duration((parse_time(ended) if ended else now) - parse_time(started))
    return [
        name_of(obj),
        _format_job_state(obj),
        completions,
        duration,
        format_object_age(obj, now),
        *build_template_cells(spec),
    ]


def _build_cron_job_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    last = status.get("lastScheduleTime")
    job = (spec.get("jobTemplate") or {}).get("spec") or {}
    return [
        name_of(obj),
        spec.get("schedule") or "",
        spec.get("timeZone") or NONE,
        format_boolean(spec.get("suspend")),
        len(status.get("active") or ()),
        format_age(last, now) if last else NONE,
        format_object_age(obj, now),
        *build_container_cells((job.get("template") or {}).get("spec")),
        format_selector(job.get("selector")),
    ]


RULES = (
    WorkloadRules(
        group="batch",
        kind="Job",
        has_status=True,
        bumps_generation=spec_changed,
        default=set_job_defaults,
        on_create=_prepare_job_for_create,
        on_status_update=default_stored_labels,
        check=validate_job,
        check_new=lambda obj: _validate_new_job(obj) + _validate_generated_selector(obj),
        warn=_make_job_warning_collector("spec"),
        check_update=_validate_job_update,
        check_status=validate_job_status,
        selectable_fields=lambda obj: {"status.successful": str((obj.get("status") or {}).get("succeeded") or 0)},
        columns=parse_columns(
            "Name", "Status", "Completions", "Duration", "Age", "Containers*", "Images*", "Selector*"
        ),
        row=_build_job_row,
    ),
    WorkloadRules(
        group="batch",
        kind="CronJob",
        has_status=True,
        bumps_generation=spec_changed,
        default=set_cron_job_defaults,
        check=validate_cron_job,
        check_new=_validate_new_cron_job,
        check_update=_validate_cron_job_update,
        warn=_make_job_warning_collector("spec", "jobTemplate", "spec"),
        columns=parse_columns(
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
        row=_build_cron_job_row,
    ),
)
