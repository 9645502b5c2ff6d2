"""Defaults, validation and table columns of Namespace."""

from __future__ import annotations

from typing import Any

from orchestrator.api.cells import age_of, columns, name_of
from orchestrator.api.strategy import Rules
from orchestrator.api.zeros import fill_status
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid
from orchestrator.apimachinery.names import dns_label, label_key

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


def _complete_status(obj: Object) -> None:
    meta, status = obj["metadata"], obj.get("status") or {}
    if name := meta.get("name"):
        meta["labels"] = (meta.get("labels") or {}) | {NAME_LABEL: name}
    obj["status"] = status | {"phase": status.get("phase") or "Active"}
    fill_status("v1", "Namespace", obj["status"])


def _create(obj: Object) -> None:
    finalizers = obj["spec"].setdefault("finalizers", [])
    if FINALIZER not in finalizers:
        obj["spec"]["finalizers"] = [*finalizers, FINALIZER]
    default_namespace(obj)


def _update(new: Object, old: Object) -> None:
    """Keeps the spec. It consists of finalizers, which only the ``finalize`` subresource changes."""
    new["spec"] = old.get("spec", {})


def _check(obj: Object) -> list[FieldError]:
    path = Path("spec", "finalizers")
    errors: list[FieldError] = []
    for name in (obj.get("spec") or {}).get("finalizers") or ():
        errors.extend(invalid(path, name, text) for text in label_key(name))
        if "/" not in name and name not in (FINALIZER, "orphan"):
            errors.append(invalid(path, name, "name is neither a standard finalizer name nor is it fully qualified"))
    return errors


def _check_status(new: Object, old: Object) -> list[FieldError]:
    deleting, phase = bool(new["metadata"].get("deletionTimestamp")), (new.get("status") or {}).get("phase") or ""
    wanted = "Terminating" if deleting else "Active"
    if phase == wanted:
        return []
    text = f"may only be '{wanted}' if `deletionTimestamp` is {'not ' if deleting else ''}empty"
    return [invalid(Path("status", "Phase"), phase, text)]


def _row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), (obj.get("status") or {}).get("phase", ""), age_of(obj, now)]


RULES = (
    Rules(
        group="",
        kind="Namespace",
        namespaced=False,
        name_rule=dns_label,
        has_status=True,
        initial_status=lambda _obj: {"phase": "Active"},
        default=default_namespace,
        complete=_complete_status,
        create=_create,
        update=_update,
        check=_check,
        check_status=_check_status,
        own_fields=lambda obj: {"status.phase": (obj.get("status") or {}).get("phase") or ""},
        columns=columns("Name", "Status", "Age"),
        row=_row,
    ),
)
