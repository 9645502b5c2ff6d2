"""Defaults, validation and table columns of PodDisruptionBudget."""

from typing import Any

from orchestrator.api.groups.workload_validation import (
    validate_at_most_100_percent,
    validate_int_or_percent,
    validate_non_negative,
)
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.status_conditions import validate_all_conditions
from orchestrator.api.strategy import Rules, spec_changed
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, not_supported
from orchestrator.apimachinery.names import check_path_segment
from orchestrator.apimachinery.selectors import validate_label_selector

_SPEC = Path("spec")
_EVICTION = ("AlwaysAllow", "IfHealthyBudget")


def _validate_disruption_budget(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    min_available, max_unavailable = spec.get("minAvailable"), spec.get("maxUnavailable")
    errors: list[FieldError] = []
    policy = spec.get("unhealthyPodEvictionPolicy")
    if min_available is not None and max_unavailable is not None:
        reported_spec = {
            "MinAvailable": min_available,
            "Selector": spec.get("selector"),
            "MaxUnavailable": max_unavailable,
            "UnhealthyPodEvictionPolicy": policy,
        }
        errors.append(invalid(_SPEC, reported_spec, "minAvailable and maxUnavailable cannot be both set"))
    for key, value in (("minAvailable", min_available), ("maxUnavailable", max_unavailable)):
        if value is not None:
            errors.extend(validate_int_or_percent(value, _SPEC.child(key)))
            errors.extend(validate_at_most_100_percent(value, _SPEC.child(key)))
    errors.extend(validate_label_selector(spec.get("selector"), _SPEC.child("selector")))
    if policy is not None and policy not in _EVICTION:
        errors.append(not_supported(_SPEC.child("unhealthyPodEvictionPolicy"), policy, _EVICTION))
    return errors


def _build_disruption_budget_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    limits = ["N/A" if spec.get(key) is None else str(spec[key]) for key in ("minAvailable", "maxUnavailable")]
    return [name_of(obj), *limits, status.get("disruptionsAllowed") or 0, format_object_age(obj, now)]


def _validate_budget_status(new: Object, old: Object) -> list[FieldError]:
    status, path = new.get("status") or {}, Path("status")
    counts = ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods")
    return ratchet([*validate_all_conditions(status, path), *validate_non_negative(status, path, *counts)])


RULES = (
    Rules(
        group="policy",
        kind="PodDisruptionBudget",
        name_rule=check_path_segment,
        has_status=True,
        bumps_generation=spec_changed,
        unconditional_update=False,
        default=lambda obj: obj.setdefault("spec", {}),
        check=_validate_disruption_budget,
        check_status=_validate_budget_status,
        columns=parse_columns("Name", "Min Available", "Max Unavailable", "Allowed Disruptions:int", "Age"),
        row=_build_disruption_budget_row,
    ),
)
