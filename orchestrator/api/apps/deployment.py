"""Defaults, validation and table columns of Deployment."""

from __future__ import annotations

from typing import Any

from orchestrator.api.apps.workload import WIDE, check_selected, selector_fixed, shown_strategy
from orchestrator.api.cells import age_of, columns, name_of, template_cells
from orchestrator.api.core.disabled_fields import OF_WORKLOAD
from orchestrator.api.core.pod_defaults import default_template
from orchestrator.api.core.warnings import workload_warnings
from orchestrator.api.counts import (
    above_hundred,
    is_zero,
    not_negative,
    number_or_percent,
)
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.workload_rules import WorkloadRules
from orchestrator.api.workload_status import (
    check_deployment_status,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    forbidden,
    invalid,
    not_supported,
)

_SPEC = Path("spec")


def default_deployment(obj: Object) -> None:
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


def _deployment_changed(new: Object, old: Object) -> bool:
    return spec_changed(new, old) or new["metadata"].get("annotations") != old["metadata"].get("annotations")


def _update_deployment(new: Object, old: Object) -> None:
    """A changed template keeps no disabled field. Its new ReplicaSet would lose them and never match it."""
    if new["spec"].get("template") != old["spec"].get("template"):
        OF_WORKLOAD.create(new)


def _keep_labels(new: Object, old: Object) -> None:
    """A write to a Deployment's status does not change its labels."""
    labels = old["metadata"].get("labels")
    if labels is None:
        new["metadata"].pop("labels", None)
    else:
        new["metadata"]["labels"] = labels


def check_deployment(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = not_negative(spec, _SPEC, "replicas")
    errors.extend(check_selected(spec, "deployment"))
    errors.extend(_check_strategy(spec.get("strategy") or {}))
    errors.extend(not_negative(spec, _SPEC, "minReadySeconds", "revisionHistoryLimit"))
    deadline = spec.get("progressDeadlineSeconds")
    if deadline is not None:
        errors.extend(not_negative(spec, _SPEC, "progressDeadlineSeconds"))
        if deadline <= (spec.get("minReadySeconds") or 0):
            text = "must be greater than minReadySeconds"
            errors.append(invalid(_SPEC.child("progressDeadlineSeconds"), deadline, text))
    return errors


def _check_strategy(strategy: Object) -> list[FieldError]:
    kind, rolling = strategy.get("type") or "", strategy.get("rollingUpdate")
    path = _SPEC.child("strategy")
    if kind == "Recreate":
        text = "may not be specified when strategy `type` is 'Recreate'"
        return [forbidden(path.child("rollingUpdate"), text)] if rolling is not None else []
    if kind == "RollingUpdate":
        return _check_rolling(rolling or {}, path.child("rollingUpdate"))
    return [not_supported(path, shown_strategy(strategy), ("Recreate", "RollingUpdate"))]


def _check_rolling(rolling: Object, path: Path) -> list[FieldError]:
    unavailable, surge = rolling.get("maxUnavailable"), rolling.get("maxSurge")
    errors = number_or_percent(unavailable, path.child("maxUnavailable"))
    errors.extend(number_or_percent(surge, path.child("maxSurge")))
    if is_zero(unavailable) and is_zero(surge):
        text = "may not be 0 when `maxSurge` is 0"
        errors.append(invalid(path.child("maxUnavailable"), unavailable, text))
    errors.extend(above_hundred(unavailable, path.child("maxUnavailable")))
    return errors


def _deployment_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    return [
        name_of(obj),
        f"{status.get('readyReplicas') or 0}/{spec.get('replicas') or 0}",
        status.get("updatedReplicas") or 0,
        status.get("availableReplicas") or 0,
        age_of(obj, now),
        *template_cells(spec),
    ]


RULES = (
    WorkloadRules(
        group="apps",
        kind="Deployment",
        has_status=True,
        counts=_deployment_changed,
        default=default_deployment,
        create=OF_WORKLOAD.create,
        update=_update_deployment,
        status=_keep_labels,
        check=check_deployment,
        warn=workload_warnings,
        check_update=selector_fixed,
        check_status=check_deployment_status,
        columns=columns("Name", "Ready", "Up-to-date", "Available", "Age", *WIDE),
        row=_deployment_row,
    ),
)
