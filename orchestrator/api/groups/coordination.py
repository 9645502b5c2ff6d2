"""Defaults, validation and table columns of Lease and LeaseCandidate."""

from typing import Any

from orchestrator.api.strategy import Rules
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid

_SPEC = Path("spec")
GROUP = "coordination.k8s.io"


def _ensure_spec(obj: Object) -> None:
    obj.setdefault("spec", {})


def _validate_lease(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors: list[FieldError] = []
    seconds, transitions = spec.get("leaseDurationSeconds"), spec.get("leaseTransitions")
    if seconds is not None and seconds <= 0:
        errors.append(invalid(_SPEC.child("leaseDurationSeconds"), seconds, "must be greater than 0"))
    if transitions is not None and transitions < 0:
        text = "must be greater than or equal to 0"
        errors.append(invalid(_SPEC.child("leaseTransitions"), transitions, text))
    return errors


def _build_lease_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), (obj.get("spec") or {}).get("holderIdentity") or "", format_object_age(obj, now)]


def _build_candidate_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    cells = (spec.get(key) or "" for key in ("leaseName", "binaryVersion", "emulationVersion"))
    return [name_of(obj), *cells, format_object_age(obj, now)]


RULES = (
    Rules(
        group=GROUP,
        kind="Lease",
        create_on_update=True,
        unconditional_update=False,
        on_create=_ensure_spec,
        on_update=lambda new, old: _ensure_spec(new),
        check=_validate_lease,
        columns=parse_columns("Name", "Holder", "Age"),
        row=_build_lease_row,
    ),
    Rules(
        group=GROUP,
        kind="LeaseCandidate",
        create_on_update=True,
        unconditional_update=False,
        columns=parse_columns("Name", "LeaseName", "BinaryVersion", "EmulationVersion", "Age"),
        row=_build_candidate_row,
    ),
)
