"""How much of a device's capacity one claim may take, where several claims share the device."""

from itertools import pairwise

from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, required, too_many
from orchestrator.apimachinery.quantity import Quantity

MAX_OPTIONS = 10
_BOTH = 'exactly one policy can be specified, cannot specify "validValues" and "validRange" at the same time'

MAX_BOUND = 2**63 - 1


def validate_request_policy(capacity: Object, path: Path, *, shared: bool) -> list[FieldError]:
    """Validates a capacity's ``requestPolicy``. ``shared`` says whether several claims can use the device at once."""
    policy, place = capacity.get("requestPolicy"), path.child("requestPolicy")
    if policy is None:
        return []
    if not shared:
        return [forbidden(place, "allowMultipleAllocations must be true")]
    options, bounds, default = policy.get("validValues"), policy.get("validRange"), policy.get("default")
    if options and bounds is not None:
        return [forbidden(place, _BOTH)]
    if not options and bounds is None:
        return []
    name = "validValues" if options else "validRange"
    if default is None:
        return [required(place.child("default"), f"required when {name} is defined")]
    capacity_value = str(capacity.get("value") or "0")
    return (
        _validate_valid_values(default, capacity_value, options, place.child(name))
        if options
        else _validate_valid_range(default, capacity_value, bounds, place.child(name))
    )


def _validate_valid_values(default: str, capacity_value: str, options: list[str], path: Path) -> list[FieldError]:
    if len(options) > MAX_OPTIONS:
        return [too_many(path, len(options), MAX_OPTIONS)]
    errors, amounts = [], [Quantity.parse(option) for option in options]
    for position, (previous, following) in enumerate(pairwise(amounts), 1):
        if previous > following:
            errors.append(invalid(path.index(position), options[position], "values must be sorted in ascending order"))
    for position, amount in enumerate(amounts):
        if amount > Quantity.parse(capacity_value):
            text = f"option is larger than capacity value: {capacity_value}"
            errors.append(invalid(path.index(position), options[position], text))
    if Quantity.parse(default) not in amounts:
        errors.append(invalid(path, default, "default value is not valid according to the requestPolicy"))
    return errors


def _validate_valid_range(default: str, capacity_value: str, bounds: Object, path: Path) -> list[FieldError]:
    low, high, step = (bounds.get(key) for key in ("min", "max", "step"))
    if low is None:
        return [required(path.child("min"), "required when validRange is defined")]
    errors = ratchet(
        invalid(path.child(key), bounds[key], f"must be between 0 and {MAX_BOUND}, inclusive")
        for key in ("min", "max", "step")
        if step and not Quantity(0) <= Quantity.parse(bounds.get(key) or 0) <= Quantity.from_units(MAX_BOUND)
    )

    def require_order(key: str, lower: str, upper: str, reported_value: str, text: str) -> None:
        if Quantity.parse(lower) > Quantity.parse(upper):
            errors.append(invalid(path.child(key), reported_value, text))

    require_order("min", low, capacity_value, low, f"min is larger than capacity value: {capacity_value}")
    require_order("default", low, default, default, f"default is less than min: {low}")
    if high is not None:
        require_order("max", low, high, low, f"min is larger than max: {high}")
        require_order("max", high, capacity_value, high, f"max is larger than capacity value: {capacity_value}")
        require_order("default", default, high, default, f"default is more than max: {high}")
    return errors + (
        _validate_range_step(step, low, capacity_value, [default] if high is None else [default, high], path)
        if step
        else []
    )


def _validate_range_step(step: str, low: str, capacity_value: str, values: list[str], path: Path) -> list[FieldError]:
    path, size, start = path.child("step"), Quantity.parse(step), Quantity.parse(low)
    if size.nanos <= 0:
        return [invalid(path, step, "must be greater than zero")]
    errors = []
    if start + size > Quantity.parse(capacity_value):
        errors.append(invalid(path, step, f"one step {start + size} is larger than capacity value: {capacity_value}"))
    for value in values:
        if (Quantity.parse(value).nanos - start.nanos) % size.nanos:
            text = f"value is not a multiple of a given step ({step}) from ({low})"
            errors.append(invalid(path, value, text))
    return errors
