"""Defaults, validation and table columns of Deployment."""

from typing import Any

from orchestrator.api.groups.apps.workload import (
    WIDE,
    format_strategy_for_error,
    validate_selector_and_template,
    validate_selector_unchanged,
)
from orchestrator.api.groups.core.warnings import workload_warnings
from orchestrator.api.groups.workload_rules import WorkloadRules
from orchestrator.api.groups.workload_status import validate_deployment_status
from orchestrator.api.groups.workload_validation import (
    is_zero,
    validate_at_most_100_percent,
    validate_int_or_percent,
    validate_non_negative,
)
from orchestrator.api.pod.defaults import default_template
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.table_cells import build_template_cells, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    forbidden,
    invalid,
    not_supported,
)

_SPEC = Path("spec")


def set_deployment_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "replicas", 1)
    strategy = spec.setdefault("strategy", {})
    if not strategy.get("type"):
        strategy["type"] = "RollingUpdate"
    if strategy["type"] == "RollingUpdate":
        rolling = strategy.setdefault("rollingUpdate", {})
        setdefault(rolling, "maxUnavailable", "25%")
        setdefault(rolling, "maxSurge", "25%")
    setdefault(spec, "revisionHistoryLimit", 10)
    setdefault(spec, "progressDeadlineSeconds", 600)
    default_template(spec.setdefault("template", {}))


def _has_deployment_changed(new: Object, old: Object) -> bool:
    return spec_changed(new, old) or new["metadata"].get("annotations") != old["metadata"].get("annotations")


def _has_same_template(new: Object, old: Object) -> bool:
    """A changed template keeps no disabled field. Its new ReplicaSet would lose them and never match it."""
    return bool(new["spec"].get("template") == old["spec"].get("template"))


def _restore_labels(new: Object, old: Object) -> None:
    """A write to a Deployment's status does not change its labels."""
    labels = old["metadata"].get("labels")
    if labels is None:
        new["metadata"].pop("labels", None)
    else:
        new["metadata"]["labels"] = labels


def validate_deployment(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_non_negative(spec, _SPEC, "replicas")
    errors.extend(validate_selector_and_template(spec, "deployment"))
    errors.extend(_validate_strategy(spec.get("strategy") or {}))
    errors.extend(validate_non_negative(spec, _SPEC, "minReadySeconds", "revisionHistoryLimit"))
    deadline = spec.get("progressDeadlineSeconds")
    if deadline is not None:
        errors.extend(validate_non_negative(spec, _SPEC, "progressDeadlineSeconds"))
        if deadline <= (spec.get("minReadySeconds") or 0):
            text = "must be greater than minReadySeconds"
            errors.append(invalid(_SPEC.child("progressDeadlineSeconds"), deadline, text))
    return errors


def _validate_strategy(strategy: Object) -> list[FieldError]:
    kind, rolling = strategy.get("type") or "", strategy.get("rollingUpdate")
    path = _SPEC.child("strategy")
    if kind == "Recreate":
        text = "may not be specified when strategy `type` is 'Recreate'"
        return [forbidden(path.child("rollingUpdate"), text)] if rolling is not None else []
    if kind == "RollingUpdate":
        return _validate_rolling_update(rolling or {}, path.child("rollingUpdate"))
    return [not_supported(path, format_strategy_for_error(strategy), ("Recreate", "RollingUpdate"))]


def _validate_rolling_update(rolling: Object, path: Path) -> list[FieldError]:
    unavailable, surge = rolling.get("maxUnavailable"), rolling.get("maxSurge")
    errors = validate_int_or_percent(unavailable, path.child("maxUnavailable"))
    errors.extend(validate_int_or_percent(surge, path.child("maxSurge")))
    if is_zero(unavailable) and is_zero(surge):
        text = "may not be 0 when `maxSurge` is 0"
        errors.append(invalid(path.child("maxUnavailable"), unavailable, text))
    errors.extend(validate_at_most_100_percent(unavailable, path.child("maxUnavailable")))
    return errors


def _build_deployment_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    return [
        name_of(obj),
        f"{status.get('readyReplicas') or 0}/{spec.get('replicas') or 0}",
        status.get("updatedReplicas") or 0,
        status.get("availableReplicas") or 0,
        format_object_age(obj, now),
        *build_template_cells(spec),
    ]


RULES = (
    WorkloadRules(
        group="apps",
        kind="Deployment",
        has_status=True,
        bumps_generation=_has_deployment_changed,
        default=set_deployment_defaults,
        keeps_disabled_fields=_has_same_template,
        on_status_update=_restore_labels,
        check=validate_deployment,
        warn=workload_warnings,
        check_update=validate_selector_unchanged,
        check_status=validate_deployment_status,
        columns=parse_columns("Name", "Ready", "Up-to-date", "Available", "Age", *WIDE),
        row=_build_deployment_row,
    ),
)
