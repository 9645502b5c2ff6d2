"""Defaults, validation and table columns of ReplicationController."""

from typing import Any

from orchestrator.api.groups.core.warnings import workload_warnings
from orchestrator.api.groups.workload_rules import WorkloadRules, default_stored_labels
from orchestrator.api.groups.workload_status import validate_replica_set_status
from orchestrator.api.groups.workload_validation import validate_non_negative
from orchestrator.api.pod.defaults import default_template
from orchestrator.api.pod.validation import validate_template
from orchestrator.api.strategy import spec_changed
from orchestrator.api.table_cells import build_container_cells, format_labels, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, required


def _default_replication_controller(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    if spec.get("replicas") is None:
        spec["replicas"] = 1
    template = spec.get("template")
    if template is None:
        return
    default_template(template)
    labels = template["metadata"].get("labels")
    if labels:
        if not spec.get("selector"):
            spec["selector"] = dict(labels)
        if not obj["metadata"].get("labels"):
            obj["metadata"]["labels"] = dict(labels)


def _validate_replication_controller(obj: Object) -> list[FieldError]:
    spec, path = obj.get("spec") or {}, Path("spec")
    errors = validate_non_negative(spec, path, "replicas", "minReadySeconds")
    selector = spec.get("selector") or {}
    if not selector:
        errors.append(required(path.child("selector")))
    template = spec.get("template")
    if template is None:
        errors.append(required(path.child("template")))
        return errors
    labels = (template.get("metadata") or {}).get("labels") or {}
    if any(labels.get(key) != value for key, value in selector.items()):
        text = "`selector` does not match template `labels`"
        errors.append(invalid(path.child("template", "metadata", "labels"), labels, text))
    errors.extend(validate_template(template, path.child("template"), owner_kind="ReplicationController"))
    return errors


def _build_table_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    template = (spec.get("template") or {}).get("spec")
    return [
        name_of(obj),
        spec.get("replicas") or 0,
        status.get("replicas") or 0,
        status.get("readyReplicas") or 0,
        format_object_age(obj, now),
        *build_container_cells(template),
        format_labels(spec.get("selector")),
    ]


def _validate_non_convertible_fields(new: Object, old: Object) -> list[FieldError]:
    """An annotation marks a selector that was converted from a ReplicaSet with a loss."""
    keys = old["metadata"].get("annotations") or ()
    is_marked = any(key.startswith("non-convertible.kubernetes.io/") and "selector" in key for key in keys)
    after, before = ((obj.get("spec") or {}).get("selector") for obj in (new, old))
    return (
        [invalid("spec.selector", after, "cannot update non-convertible selector")]
        if is_marked and after != before
        else []
    )


RULES = (
    WorkloadRules(
        group="",
        kind="ReplicationController",
        has_status=True,
        on_status_update=default_stored_labels,
        bumps_generation=spec_changed,
        default=_default_replication_controller,
        check=_validate_replication_controller,
        check_update=_validate_non_convertible_fields,
        check_status=validate_replica_set_status,
        warn=workload_warnings,
        selectable_fields=lambda obj: {"status.replicas": str((obj.get("status") or {}).get("replicas") or 0)},
        columns=parse_columns(
            "Name", "Desired:int", "Current:int", "Ready:int", "Age", "Containers*", "Images*", "Selector*"
        ),
        row=_build_table_row,
    ),
)
