"""How much of a device's capacity one claim may take, where several claims share the device."""

from __future__ import annotations

from itertools import pairwise

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, required, too_many
from orchestrator.apimachinery.quantity import Quantity

MAX_OPTIONS = 10
_BOTH = 'exactly one policy can be specified, cannot specify "validValues" and "validRange" at the same time'


def capacity_errors(capacity: Object, path: Path, *, shared: bool) -> list[FieldError]:
    """Validates a capacity's ``requestPolicy``. ``shared`` says whether several claims can use the device at once."""
    policy, place = capacity.get("requestPolicy"), path.child("requestPolicy")
    if policy is None:
        return []
    if not shared:
        return [forbidden(place, "allowMultipleAllocations must be true")]
    options, bounds, usual = policy.get("validValues"), policy.get("validRange"), policy.get("default")
    if options and bounds is not None:
        return [forbidden(place, _BOTH)]
    if not options and bounds is None:
        return []
    name = "validValues" if options else "validRange"
    if usual is None:
        return [required(place.child("default"), f"required when {name} is defined")]
    most = str(capacity.get("value") or "0")
    return (
        _of_options(usual, most, options, place.child(name))
        if options
        else _of_range(usual, most, bounds, place.child(name))
    )


def _of_options(usual: str, most: str, options: list[str], path: Path) -> list[FieldError]:
    if len(options) > MAX_OPTIONS:
        return [too_many(path, len(options), MAX_OPTIONS)]
    errors, amounts = [], [Quantity.parse(each) for each in options]
    for position, (one, following) in enumerate(pairwise(amounts), 1):
        if one > following:
            errors.append(invalid(path.index(position), options[position], "values must be sorted in ascending order"))
    for position, amount in enumerate(amounts):
        if amount > Quantity.parse(most):
            text = f"option is larger than capacity value: {most}"
            errors.append(invalid(path.index(position), options[position], text))
    if Quantity.parse(usual) not in amounts:
        errors.append(invalid(path, usual, "default value is not valid according to the requestPolicy"))
    return errors


def _of_range(usual: str, most: str, bounds: Object, path: Path) -> list[FieldError]:
    low, high, step = (bounds.get(key) for key in ("min", "max", "step"))
    if low is None:
        return [required(path.child("min"), "required when validRange is defined")]
    errors: list[FieldError] = []

    def ordered(key: str, small: str, great: str, shown: str, text: str) -> None:
        if Quantity.parse(small) > Quantity.parse(great):
            errors.append(invalid(path.child(key), shown, text))

    ordered("min", low, most, low, f"min is larger than capacity value: {most}")
    ordered("default", low, usual, usual, f"default is less than min: {low}")
    if high is not None:
        ordered("max", low, high, low, f"min is larger than max: {high}")
        ordered("max", high, most, high, f"max is larger than capacity value: {most}")
        ordered("default", usual, high, usual, f"default is more than max: {high}")
    return errors + (_of_step(step, low, most, [usual] if high is None else [usual, high], path) if step else [])


def _of_step(step: str, low: str, most: str, checked: list[str], path: Path) -> list[FieldError]:
    path, size, start = path.child("step"), Quantity.parse(step), Quantity.parse(low)
    if size.nanos <= 0:
        return [invalid(path, step, "must be greater than zero")]
    errors = []
    if start + size > Quantity.parse(most):
        errors.append(invalid(path, step, f"one step {start + size} is larger than capacity value: {most}"))
    for each in checked:
        if (Quantity.parse(each).nanos - start.nanos) % size.nanos:
            text = f"value is not a multiple of a given step ({step}) from ({low})"
            errors.append(invalid(path, each, text))
    return errors
