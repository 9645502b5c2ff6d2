"""Defaults, validation and table columns of ReplicaSet."""

from typing import Any

from orchestrator.api.groups.apps.workload import WIDE, validate_selector_and_template, validate_selector_unchanged
from orchestrator.api.groups.core.warnings import workload_warnings
from orchestrator.api.groups.workload_rules import WorkloadRules
from orchestrator.api.groups.workload_status import validate_replica_set_status
from orchestrator.api.groups.workload_validation import validate_non_negative
from orchestrator.api.pod.defaults import default_template
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.table_cells import build_template_cells, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
)

_SPEC = Path("spec")


def set_replica_set_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "replicas", 1)
    default_template(spec.setdefault("template", {}))


def validate_replica_set(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_non_negative(spec, _SPEC, "replicas", "minReadySeconds")
    errors.extend(validate_selector_and_template(spec, "deployment"))
    return errors


def _build_replica_set_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    return [
        name_of(obj),
        spec.get("replicas") or 0,
        status.get("replicas") or 0,
        status.get("readyReplicas") or 0,
        format_object_age(obj, now),
        *build_template_cells(spec),
    ]


RULES = (
    WorkloadRules(
        group="apps",
        kind="ReplicaSet",
        has_status=True,
        bumps_generation=spec_changed,
        default=set_replica_set_defaults,
        check=validate_replica_set,
        warn=workload_warnings,
        check_update=validate_selector_unchanged,
        check_status=validate_replica_set_status,
        columns=parse_columns("Name", "Desired:int", "Current:int", "Ready:int", "Age", *WIDE),
        row=_build_replica_set_row,
    ),
)
