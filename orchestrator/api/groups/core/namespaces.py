"""Defaults, validation and table columns of Namespace."""

from typing import Any

from orchestrator.api.codec.zeros import fill_status_zero_values
from orchestrator.api.strategy import Rules
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid
from orchestrator.apimachinery.names import check_dns_label, check_label_key

NAME_LABEL = "kubernetes.io/metadata.name"
FINALIZER = "kubernetes"


def default_namespace(obj: Object) -> None:
    name = obj["metadata"].get("name")
    if name:
        labels = obj["metadata"].get("labels")
        if labels is None:
            labels = obj["metadata"]["labels"] = {}
        labels[NAME_LABEL] = name
    obj.setdefault("spec", {})


def _fill_status_defaults(obj: Object) -> None:
    meta, status = obj["metadata"], obj.get("status") or {}
    if name := meta.get("name"):
        meta["labels"] = (meta.get("labels") or {}) | {NAME_LABEL: name}
    obj["status"] = status | {"phase": status.get("phase") or "Active"}
    fill_status_zero_values("v1", "Namespace", obj["status"])


def _prepare_for_create(obj: Object) -> None:
    finalizers = obj["spec"].setdefault("finalizers", [])
    if FINALIZER not in finalizers:
        obj["spec"]["finalizers"] = [*finalizers, FINALIZER]
    default_namespace(obj)


def _prepare_for_update(new: Object, old: Object) -> None:
    """Keeps the spec. It consists of finalizers, which only the ``finalize`` subresource changes."""
    new["spec"] = old.get("spec", {})


def _validate_finalizers(obj: Object) -> list[FieldError]:
    path = Path("spec", "finalizers")
    errors: list[FieldError] = []
    for name in (obj.get("spec") or {}).get("finalizers") or ():
        errors.extend(invalid(path, name, text) for text in check_label_key(name))
        if "/" not in name and name not in (FINALIZER, "orphan", "foregroundDeletion"):
            errors.append(invalid(path, name, "name is neither a standard finalizer name nor is it fully qualified"))
    return errors


def _validate_status_update(new: Object, old: Object) -> list[FieldError]:
    deleting, phase = bool(new["metadata"].get("deletionTimestamp")), (new.get("status") or {}).get("phase") or ""
    expected_phase = "Terminating" if deleting else "Active"
    if phase == expected_phase:
        return []
    text = f"may only be '{expected_phase}' if `deletionTimestamp` is {'not ' if deleting else ''}empty"
    return [invalid(Path("status", "Phase"), phase, text)]


def _build_table_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), (obj.get("status") or {}).get("phase", ""), format_object_age(obj, now)]


RULES = (
    Rules(
        group="",
        kind="Namespace",
        namespaced=False,
        name_rule=check_dns_label,
        has_status=True,
        initial_status=lambda _obj: {"phase": "Active"},
        default=default_namespace,
        fill_status=_fill_status_defaults,
        on_create=_prepare_for_create,
        on_update=_prepare_for_update,
        check=_validate_finalizers,
        check_status=_validate_status_update,
        selectable_fields=lambda obj: {"status.phase": (obj.get("status") or {}).get("phase") or ""},
        columns=parse_columns("Name", "Status", "Age"),
        row=_build_table_row,
    ),
)
