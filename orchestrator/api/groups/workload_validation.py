"""Validation that several workload kinds share: numbers, percentages and selectors."""

from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, required
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.names import check_percent
from orchestrator.apimachinery.selectors import SelectorError, from_label_selector, validate_label_selector

NEGATIVE = "must be greater than or equal to 0"


def validate_non_negative(holder: Object, path: Path, *keys: str) -> list[FieldError]:
    """Validates that none of these fields is negative."""
    return [invalid(path.child(key), holder[key], NEGATIVE) for key in keys if (holder.get(key) or 0) < 0]


def validate_int_or_percent(value: Any, path: Path) -> list[FieldError]:
    """Validates a number, or a percentage such as ``25%``."""
    if isinstance(value, str):
        return [invalid(path, value, text) for text in check_percent(value)]
    return [invalid(path, value, NEGATIVE)] if (value or 0) < 0 else []


def is_zero(value: Any) -> bool:
    """Whether the value is ``0`` or ``0%``, missing, or text that is no number."""
    if isinstance(value, str):
        return not is_decimal(value.rstrip("%")) or not int(value.rstrip("%"))
    return value in (0, None)


def validate_at_most_100_percent(value: Any, path: Path) -> list[FieldError]:
    if isinstance(value, str) and value.endswith("%") and is_decimal(value[:-1]) and int(value[:-1]) > 100:
        return [invalid(path, value, "must not be greater than 100%")]
    return []


def is_invalid_selector(selector: Object | None) -> bool:
    """Whether the selector cannot be evaluated, so that upstream does not look at the pod template either."""
    try:
        from_label_selector(selector)
    except SelectorError:
        return True
    return False


def misses_labels(selector: Object | None, labels: dict[str, str] | None) -> bool:
    """Whether the selector is valid, and does not match the labels."""
    try:
        return not from_label_selector(selector).matches(labels)
    except SelectorError:
        return False


def validate_template_selector(
    spec: Object,
    kind: str,
    path: Path,
    *,
    selector_required: bool = True,
    invalid_message: str = "invalid label selector",
) -> list[FieldError]:
    """Validates that the selector exists, is not empty, and matches the labels of the pod template.

    If ``selector_required`` is false, a missing selector is reported only as not matching the template, as upstream
    does.
    """
    selector = spec.get("selector")
    selector_path = path.child("selector")
    errors: list[FieldError] = []
    if selector is None:
        if selector_required:
            errors.append(required(selector_path))
    else:
        errors.extend(validate_label_selector(selector, selector_path))
        if not selector.get("matchLabels") and not selector.get("matchExpressions"):
            errors.append(invalid(selector_path, selector, f"empty selector is invalid for {kind}"))
            return errors
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels")
    try:
        matches = from_label_selector(selector).matches(labels)
    except SelectorError:
        return [*errors, invalid(selector_path, selector, invalid_message)] if selector_required else errors
    if not matches:
        text = "`selector` does not match template `labels`"
        errors.append(invalid(path.child("template", "metadata", "labels"), labels, text))
    return errors
