"""Taints of devices, and the tolerations of requests."""

from orchestrator.api.groups.devices.names import (
    validate_device_name,
    validate_name,
    validate_pool_name,
)
from orchestrator.api.value_validation import validate_driver_name
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, not_supported, required
from orchestrator.apimachinery.names import check_label_key, check_label_value

_EFFECTS = ("NoExecute", "NoSchedule", "None")
_OPERATORS = ("Equal", "Exists")
_SPEC = Path("spec")


def validate_device_taint(taint: Object, path: Path) -> list[FieldError]:
    errors = validate_name(taint.get("key") or "", path.child("key"), check_label_key)
    if value := taint.get("value"):
        errors.extend(validate_name(value, path.child("value"), check_label_value))
    effect = taint.get("effect")
    if not effect:
        errors.append(required(path.child("effect")))
    return errors + (_validate_effect(effect, path) if effect else [])


def _validate_effect(effect: str, path: Path) -> list[FieldError]:
    return [] if effect in _EFFECTS else [not_supported(path.child("effect"), effect, _EFFECTS)]


def validate_device_toleration(toleration: Object, path: Path) -> list[FieldError]:
    key, value, operator = (toleration.get(name) or "" for name in ("key", "value", "operator"))
    errors = validate_name(key, path.child("key"), check_label_key) if key else []
    if operator == "Exists":
        if value:
            errors.append(invalid(path.child("value"), value, "must be empty for operator `Exists`"))
    elif operator == "Equal":
        errors.extend(validate_name(value, path.child("value"), check_label_value))
    elif operator:
        errors.append(not_supported(path.child("operator"), operator, _OPERATORS))
    else:
        errors.append(required(path.child("operator")))
    effect = toleration.get("effect")
    return errors + (_validate_effect(effect, path) if effect else [])


def validate_taint_rule(obj: Object) -> list[FieldError]:
    """The errors in a DeviceTaintRule."""
    spec = obj.get("spec") or {}
    selector, path = spec.get("deviceSelector") or {}, _SPEC.child("deviceSelector")
    errors: list[FieldError] = []
    for key, check in (
        ("driver", validate_driver_name),
        ("pool", validate_pool_name),
        ("device", validate_device_name),
    ):
        if selector.get(key) is not None:
            errors.extend(check(selector[key], path.child(key)))
    return errors + validate_device_taint(spec.get("taint") or {}, _SPEC.child("taint"))
