"""Defaults, validation and table columns of ControllerRevision."""

from typing import Any

from orchestrator.api.groups.workload_validation import validate_non_negative
from orchestrator.api.strategy import Rules, setdefault
from orchestrator.api.table_cells import NONE, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    IMMUTABLE,
    FieldError,
    Path,
    invalid,
    required,
    validate_immutable,
)
from orchestrator.apimachinery.meta import controller_of


def _validate_revision_data(obj: Object) -> list[FieldError]:
    if obj.get("data") is None:
        return [required("data", "data is mandatory")]
    return [] if isinstance(obj["data"], dict) else [required("data", "data must be a valid JSON object")]


def _validate_revision_update(new: Object, old: Object) -> list[FieldError]:
    if "data" not in new and "data" in old:  # Raw JSON that is empty differs from none.
        return [invalid("data", None, IMMUTABLE)]
    return validate_immutable("data", new.get("data"), old.get("data"))


def _build_revision_row(obj: Object, now: float) -> list[Any]:
    owner = controller_of(obj["metadata"])
    text = NONE
    if owner is not None:
        group = owner.get("apiVersion", "").rpartition("/")[0]
        kind = owner.get("kind", "").lower()
        text = f"{kind}.{group}/{owner.get('name')}" if group else f"{kind}/{owner.get('name')}"
    return [name_of(obj), text, obj.get("revision") or 0, format_object_age(obj, now)]


RULES = (
    Rules(
        group="apps",
        kind="ControllerRevision",
        default=lambda obj: setdefault(obj, "revision", 0),
        check=lambda obj: validate_non_negative(obj, Path(), "revision"),
        check_new=_validate_revision_data,
        check_update=_validate_revision_update,
        columns=parse_columns("Name", "Controller", "Revision", "Age"),
        row=_build_revision_row,
    ),
)
