"""Turns the checks of single values into field errors."""

from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    ErrorType,
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    invalid,
    not_supported,
    required,
    too_long,
    too_many,
)
from orchestrator.apimachinery.meta import validate_annotations
from orchestrator.apimachinery.names import NameRule, check_dns_subdomain, check_label_key

MAX_DRIVER_NAME = 63


def validate_format(path: Path, value: str | None, rule: NameRule) -> list[FieldError]:
    """Validate a string by a rule of ``apimachinery.names``. An absent value is valid, but "" must satisfy the rule."""
    return [] if value is None else [invalid(path, value, text) for text in rule(value)]


def validate_required_format(path: Path, value: str | None, rule: NameRule) -> list[FieldError]:
    return validate_format(path, value, rule) if value else [required(path)]


def validate_formats(path: Path, values: Iterable[str] | None, rule: NameRule) -> Iterator[FieldError]:
    """Validate each string of a list."""
    for position, value in enumerate(values or ()):
        yield from validate_format(path.index(position), value, rule)


def validate_max_bytes(path: Path, value: str | None, limit: int) -> list[FieldError]:
    return [too_long(path, limit)] if value and len(value.encode()) > limit else []


def validate_max_items(path: Path, items: Collection[Any] | None, limit: int) -> list[FieldError]:
    return [too_many(path, len(items), limit)] if items and len(items) > limit else []


def validate_choice(path: Path, value: str | None, choices: Collection[str]) -> list[FieldError]:
    """An absent value is valid."""
    return [] if value is None or value in choices else [not_supported(path, value, choices)]


def validate_unique(path: Path, values: Iterable[Any] | None, key: str = "") -> Iterator[FieldError]:
    """Report the repeated items of a list. With ``key``, the items are objects, and that field must be unique."""
    compared = (value.get(key) or "" for value in values or ()) if key else values or ()
    for position, value, is_repeat in enumerate_repeats(compared):
        if is_repeat:
            yield duplicate(path.index(position).child(key) if key else path.index(position), value)


def validate_json_annotation(
    key: str, text: str, path: Path, shape: Any, validate: Callable[[Any, Path], Iterable[FieldError]]
) -> Iterable[FieldError]:
    """Decode an annotation as JSON of the type ``shape``, and validate the result."""
    try:
        value = msgspec.json.decode(text, type=shape | None)
    except (msgspec.DecodeError, RecursionError) as error:
        return [invalid(path, key, str(error))]
    return validate(value, Path(str(path), key)) if value else []


def validate_user_annotations(path: Path, annotations: Object | None) -> Iterator[FieldError]:
    """Validate the annotations that a pod passes to the signer of its certificate."""
    for key in annotations or ():
        yield from validate_required_format(path, key.lower(), _check_prefixed_key)
    yield from (error for error in validate_annotations(annotations or {}, path) if error.type is ErrorType.TOO_LONG)


def _check_prefixed_key(key: str) -> list[str]:
    return check_label_key(key) or ([] if "/" in key else ['must be a domain-prefixed key (such as "acme.io/foo")'])


def validate_driver_name(name: str, path: Path) -> list[FieldError]:
    """Validates the name of a CSI or DRA driver."""
    if not name:
        return [required(path)]
    errors = [too_long(path, MAX_DRIVER_NAME)] if len(name) > MAX_DRIVER_NAME else []
    return errors + [invalid(path, name, text) for text in check_dns_subdomain(name.lower())]
