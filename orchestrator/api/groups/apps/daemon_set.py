"""Defaults, validation and table columns of DaemonSet."""

from dataclasses import dataclass
from typing import Any

from orchestrator.api.groups.apps.workload import (
    WIDE,
    format_strategy_for_error,
    validate_selector_unchanged,
    validate_workload_template,
)
from orchestrator.api.groups.core.warnings import make_template_warning_collector
from orchestrator.api.groups.workload_rules import WorkloadRules
from orchestrator.api.groups.workload_status import validate_daemon_set_status
from orchestrator.api.groups.workload_validation import (
    is_zero,
    validate_at_most_100_percent,
    validate_int_or_percent,
    validate_non_negative,
    validate_template_selector,
)
from orchestrator.api.pod.defaults import default_template
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.table_cells import build_template_cells, format_labels, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.limits import is_decimal

_SPEC = Path("spec")
TEMPLATE_GENERATION = "deprecated.daemonset.template.generation"
"""The annotation with the generation of a DaemonSet's pod template, which each template change increments."""


def set_daemon_set_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    strategy = spec.setdefault("updateStrategy", {})
    if not strategy.get("type"):
        strategy["type"] = "RollingUpdate"
    if strategy["type"] == "RollingUpdate":
        rolling = strategy.setdefault("rollingUpdate", {})
        setdefault(rolling, "maxUnavailable", 1)
        setdefault(rolling, "maxSurge", 0)
    elif "rollingUpdate" in strategy:
        strategy["rollingUpdate"] = {"maxUnavailable": 0, "maxSurge": 0} | strategy["rollingUpdate"]
    setdefault(spec, "revisionHistoryLimit", 10)
    default_template(spec.setdefault("template", {}))
    annotations = obj.setdefault("metadata", {}).get("annotations") or {}
    if TEMPLATE_GENERATION not in annotations:
        obj["metadata"]["annotations"] = {**annotations, TEMPLATE_GENERATION: "0"}


def _prepare_for_create(obj: Object) -> None:
    annotations = dict(obj["metadata"].get("annotations") or {})
    sent = annotations.get(TEMPLATE_GENERATION) or ""  # A restored DaemonSet continues its count.
    annotations[TEMPLATE_GENERATION] = str(max(int(sent), 1)) if is_decimal(sent) else "1"
    obj["metadata"]["annotations"] = annotations


def _prepare_for_update(new: Object, old: Object) -> None:
    count = int((old["metadata"].get("annotations") or {}).get(TEMPLATE_GENERATION) or 0)
    if (new.get("spec") or {}).get("template") != (old.get("spec") or {}).get("template"):
        count += 1
    if count:
        annotations = dict(new["metadata"].get("annotations") or {})
        annotations[TEMPLATE_GENERATION] = str(count)
        new["metadata"]["annotations"] = annotations


def _restore_template_generation(new: Object, old: Object) -> None:
    """A write to a DaemonSet's status does not change the generation of its pod template."""
    count = (old["metadata"].get("annotations") or {}).get(TEMPLATE_GENERATION)
    if count is not None:
        new["metadata"]["annotations"] = {**(new["metadata"].get("annotations") or {}), TEMPLATE_GENERATION: count}


def validate_daemon_set(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_template_selector(spec, "daemonset", _SPEC, selector_required=False)
    errors.extend(validate_workload_template(spec, "DaemonSet"))
    errors.extend(validate_non_negative(spec, _SPEC, "minReadySeconds", "revisionHistoryLimit"))
    strategy = spec.get("updateStrategy") or {}
    path = _SPEC.child("updateStrategy")
    if strategy.get("type") not in ("OnDelete", "RollingUpdate"):
        errors.append(not_supported(path, format_strategy_for_error(strategy), ("RollingUpdate", "OnDelete")))
    elif strategy["type"] == "RollingUpdate":
        errors.extend(_validate_rolling_update(strategy.get("rollingUpdate") or {}, path.child("rollingUpdate")))
    return errors


def _validate_rolling_percentages(obj: Object) -> list[FieldError]:
    strategy, path = obj["spec"].get("updateStrategy") or {}, _SPEC.child("updateStrategy", "rollingUpdate")
    rolling = (strategy.get("rollingUpdate") or {}) if strategy.get("type") == "RollingUpdate" else {}
    return [
        error
        for key in ("maxUnavailable", "maxSurge")
        for error in validate_at_most_100_percent(rolling.get(key), path.child(key))
    ]


def _validate_daemon_set_update(new: Object, old: Object) -> list[FieldError]:
    """A stored DaemonSet with a percentage above 100 stays updatable."""
    return validate_selector_unchanged(new, old) + (
        [] if _validate_rolling_percentages(old) else _validate_rolling_percentages(new)
    )


def _validate_rolling_update(rolling: Object, path: Path) -> list[FieldError]:
    unavailable, surge = rolling.get("maxUnavailable"), rolling.get("maxSurge")
    errors = validate_int_or_percent(unavailable, path.child("maxUnavailable"))
    errors.extend(validate_int_or_percent(surge, path.child("maxSurge")))
    if not is_zero(unavailable) and not is_zero(surge):
        text = "may not be set when maxUnavailable is non-zero"
        errors.append(invalid(path.child("maxSurge"), surge, text))
    elif is_zero(unavailable) and is_zero(surge):
        text = "cannot be 0 when maxSurge is 0"
        errors.append(required(path.child("maxUnavailable"), text))
    return errors


def _build_daemon_set_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    counts = (
        "desiredNumberScheduled",
        "currentNumberScheduled",
        "numberReady",
        "updatedNumberScheduled",
        "numberAvailable",
    )
    template = (spec.get("template") or {}).get("spec") or {}
    return [
        name_of(obj),
        *(status.get(key) or 0 for key in counts),
        format_labels(template.get("nodeSelector")),
        format_object_age(obj, now),
        *build_template_cells(spec),
    ]


@dataclass(frozen=True, slots=True, kw_only=True)
class _DaemonSetRules(WorkloadRules):
    def should_warn(self, new: Object, old: Object | None) -> bool:
        return old is None or bool(new["spec"].get("template") != old["spec"].get("template"))


RULES = (
    _DaemonSetRules(
        group="apps",
        kind="DaemonSet",
        has_status=True,
        bumps_generation=spec_changed,
        default=set_daemon_set_defaults,
        on_create=_prepare_for_create,
        on_update=_prepare_for_update,
        on_status_update=_restore_template_generation,
        check=validate_daemon_set,
        check_new=_validate_rolling_percentages,
        warn=make_template_warning_collector(),
        check_update=_validate_daemon_set_update,
        check_status=validate_daemon_set_status,
        columns=parse_columns(
            "Name",
            "Desired:int",
            "Current:int",
            "Ready:int",
            "Up-to-date:int",
            "Available:int",
            "Node Selector",
            "Age",
            *WIDE,
        ),
        row=_build_daemon_set_row,
    ),
)
