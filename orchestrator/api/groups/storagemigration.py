"""Validation and table columns of StorageVersionMigration."""

from typing import Any

from orchestrator.api.codec.zeros import fill_object_zero_values
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.status_conditions import validate_all_conditions
from orchestrator.api.strategy import Rules
from orchestrator.api.table_cells import NAME, name_of, parse_columns
from orchestrator.apimachinery.display.tables import Column
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, required, validate_immutable
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.names import check_dns_1035_label, check_dns_subdomain

GROUP = "storagemigration.k8s.io"
RUNNING, SUCCEEDED, FAILED = "Running", "Succeeded", "Failed"
_RESOURCE = Path("spec").child("resource")


def format_migrated_resource(obj: Object) -> str:
    """The migrated resource, such as ``widgets.example.com``."""
    resource = (obj.get("spec") or {}).get("resource") or {}
    return ".".join(name for name in (resource.get("resource"), resource.get("group")) if name)


def _validate_migration(obj: Object) -> list[FieldError]:
    resource = (obj.get("spec") or {}).get("resource") or {}
    name, group = resource.get("resource") or "", resource.get("group") or ""
    errors = [] if name else [required(_RESOURCE.child("resource"), "resource is required to be set")]
    if name:
        errors += [invalid(_RESOURCE.child("resource"), name, text) for text in check_dns_1035_label(name)]
    if group:
        errors += [invalid(_RESOURCE.child("group"), group, text) for text in check_dns_subdomain(group)]
    return errors


def _validate_migration_update(new: Object, old: Object) -> list[FieldError]:
    return validate_immutable("spec", new.get("spec"), old.get("spec"))


def _list_true_conditions(obj: Object) -> list[str]:
    conditions = (obj.get("status") or {}).get("conditions") or ()
    return [condition.get("type", "") for condition in conditions if condition.get("status") == "True"]


def _validate_migration_status(new: Object, old: Object) -> list[FieldError]:
    path, true_conditions = Path("status"), _list_true_conditions(new)
    errors = ratchet(validate_all_conditions(new.get("status") or {}, path))
    before, after = ((obj.get("status") or {}).get("resourceVersion") or "" for obj in (old, new))
    if after and (not is_decimal(after) or after.startswith("0")):
        text = f"resource version is not well formed: {after}"
        errors.append(invalid(path.child("resourceVersion"), after, text))
    if before and after != before:
        errors.append(invalid(path.child("resourceVersion"), after, "field is immutable"))
    conditions = (new.get("status") or {}).get("conditions") or []
    if SUCCEEDED in true_conditions and FAILED in true_conditions:
        text = "Both success and failed conditions cannot be true at the same time"
        errors.append(invalid(path.child("conditions"), conditions, text))
    for kind, label in ((SUCCEEDED, "Success"), (FAILED, "Failed")):
        if kind in _list_true_conditions(old) and kind not in true_conditions:
            text = f"{label} condition cannot be set to false once it is true"
            errors.append(invalid(path.child("conditions"), conditions, text))
    return errors


def _build_migration_row(obj: Object, now: float) -> list[Any]:
    states = [kind for kind in _list_true_conditions(obj) if kind in (RUNNING, SUCCEEDED, FAILED)]
    return [name_of(obj), format_migrated_resource(obj), states[-1] if states else "Unknown"]


RULES = (
    Rules(
        group=GROUP,
        kind="StorageVersionMigration",
        namespaced=False,
        has_status=True,
        unconditional_update=False,
        default=fill_object_zero_values,
        check=_validate_migration,
        check_update=_validate_migration_update,
        check_status=_validate_migration_status,
        columns=(Column("Name", "string", "", NAME.description), *parse_columns("Resource", "Status")),
        row=_build_migration_row,
    ),
)
