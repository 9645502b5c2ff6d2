"""Defaults, validation and table columns of ReplicaSet."""

from __future__ import annotations

from typing import Any

from orchestrator.api.apps.workload import WIDE, check_selected, selector_fixed
from orchestrator.api.cells import age_of, columns, name_of, template_cells
from orchestrator.api.core.disabled_fields import OF_WORKLOAD
from orchestrator.api.core.pod_defaults import default_template
from orchestrator.api.core.warnings import workload_warnings
from orchestrator.api.counts import (
    not_negative,
)
from orchestrator.api.strategy import setdefault, spec_changed
from orchestrator.api.workload_rules import WorkloadRules
from orchestrator.api.workload_status import (
    check_replica_set_status,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
)

_SPEC = Path("spec")


def default_replica_set(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "replicas", 1)
    default_template(spec.setdefault("template", {}))


def check_replica_set(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = not_negative(spec, _SPEC, "replicas", "minReadySeconds")
    errors.extend(check_selected(spec, "deployment"))
    return errors


def _replicas(obj: Object) -> dict[str, str]:
    return {"status.replicas": str((obj.get("status") or {}).get("replicas") or 0)}


def _replica_set_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    return [
        name_of(obj),
        spec.get("replicas") or 0,
        status.get("replicas") or 0,
        status.get("readyReplicas") or 0,
        age_of(obj, now),
        *template_cells(spec),
    ]


RULES = (
    WorkloadRules(
        group="apps",
        kind="ReplicaSet",
        has_status=True,
        counts=spec_changed,
        default=default_replica_set,
        create=OF_WORKLOAD.create,
        update=OF_WORKLOAD.update,
        check=check_replica_set,
        warn=workload_warnings,
        check_update=selector_fixed,
        check_status=check_replica_set_status,
        own_fields=_replicas,
        columns=columns("Name", "Desired:int", "Current:int", "Ready:int", "Age", *WIDE),
        row=_replica_set_row,
    ),
)
