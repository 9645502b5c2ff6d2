"""Defaults, validation and table columns of PriorityClass."""

from typing import Any

from orchestrator.api.strategy import Rules, setdefault
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, forbidden, not_supported, required, validate_immutable

MAX_USER_PRIORITY = 1_000_000_000
SYSTEM_PREFIX = "system-"
SYSTEM_CLASSES = {"system-cluster-critical": 2_000_000_000, "system-node-critical": 2_000_001_000}
_POLICIES = ("PreemptLowerPriority", "Never")


def _set_priority_class_defaults(obj: Object) -> None:
    setdefault(obj, "value", 0)
    setdefault(obj, "preemptionPolicy", "PreemptLowerPriority")


def _find_system_class_error(obj: Object, name: str) -> str:
    """Why the object is not one of the system's classes; "" if it is."""
    if name not in SYSTEM_CLASSES:
        return f"{name} is not a known system priority class"
    if obj.get("value") != SYSTEM_CLASSES[name]:
        return f"value of {name} PriorityClass must be {SYSTEM_CLASSES[name]}"
    return f"globalDefault of {name} PriorityClass must be false" if obj.get("globalDefault") else ""


def _validate_priority_class(obj: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    name, value = obj["metadata"].get("name") or "", obj.get("value") or 0
    if name.startswith(SYSTEM_PREFIX):
        if mismatch := _find_system_class_error(obj, name):
            text = f"priority class names with '{SYSTEM_PREFIX}' prefix are reserved for system use only. error: "
            errors.append(forbidden("metadata.name", text + mismatch))
    elif value > MAX_USER_PRIORITY:
        text = f"maximum allowed value of a user defined priority is {MAX_USER_PRIORITY}"
        errors.append(forbidden("value", text))
    policy = obj.get("preemptionPolicy")
    if not policy:
        errors.append(required("preemptionPolicy"))
    elif policy not in _POLICIES:
        errors.append(not_supported("preemptionPolicy", policy, _POLICIES))
    return errors


def _validate_priority_class_update(new: Object, old: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    if (new.get("value") or 0) != (old.get("value") or 0):
        errors.append(forbidden("value", "may not be changed in an update."))
    errors.extend(validate_immutable("preemptionPolicy", new.get("preemptionPolicy"), old.get("preemptionPolicy")))
    return errors


def _build_priority_class_row(obj: Object, now: float) -> list[Any]:
    policy = obj.get("preemptionPolicy") or ""
    return [name_of(obj), obj.get("value") or 0, bool(obj.get("globalDefault")), format_object_age(obj, now), policy]


RULES = (
    Rules(
        group="scheduling.k8s.io",
        kind="PriorityClass",
        namespaced=False,
        bumps_generation=lambda _new, _old: False,
        default=_set_priority_class_defaults,
        check_new=_validate_priority_class,
        check_update=_validate_priority_class_update,
        columns=parse_columns("Name", "Value:int", "Global-Default:bool", "Age", "PreemptionPolicy"),
        row=_build_priority_class_row,
    ),
)
