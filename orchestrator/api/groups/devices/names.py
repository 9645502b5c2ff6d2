"""Names of drivers, pools and attributes, and the limits of lists."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from orchestrator.api.value_validation import validate_driver_name
from orchestrator.apimachinery.field import FieldError, Path, duplicate, invalid, required, too_long, too_many
from orchestrator.apimachinery.names import NameRule, check_c_identifier, check_dns_label, check_dns_subdomain

MAX_POOL = 253
MAX_IDENTIFIER = 32

Check = Callable[[Any, Path], list[FieldError]]


def validate_name(name: str, path: Path, rule: NameRule) -> list[FieldError]:
    return [invalid(path, name, text) for text in rule(name)]


def validate_device_name(name: str, path: Path) -> list[FieldError]:
    """Validates the name of a device, request or counter, which must be a DNS label."""
    return validate_name(name, path, check_dns_label)


def validate_pool_name(name: str, path: Path) -> list[FieldError]:
    if not name:
        return [required(path)]
    errors = [too_long(path, MAX_POOL)] if len(name) > MAX_POOL else []
    return errors + [error for part in name.split("/") for error in validate_name(part, path, check_dns_subdomain)]


def validate_qualified_name(name: str, path: Path) -> list[FieldError]:
    """Validates the name of an attribute or a capacity: an identifier, with or without the domain of its driver."""
    domain, slash, short_name = name.rpartition("/")
    errors: list[FieldError] = []
    if slash:
        errors = validate_driver_name(domain, path) if domain else [invalid(path, "", "the domain must not be empty")]
        if not short_name:
            return [*errors, invalid(path, "", "the name must not be empty")]
    if len(short_name) > MAX_IDENTIFIER:
        errors.append(too_long(path, MAX_IDENTIFIER))
    return errors + validate_name(short_name, path, check_c_identifier)


def validate_fully_qualified_name(name: str, path: Path) -> list[FieldError]:
    errors = validate_qualified_name(name, path)
    if "/" not in name:
        text = "a fully qualified name must be a domain and a name separated by a slash"
        errors.append(invalid(path, name, text))
    return errors


def validate_list(items: Sequence[Any] | None, limit: int, path: Path, check: Check) -> list[FieldError]:
    """The errors that ``check`` finds in the items; a list longer than ``limit`` gets only the error for its length."""
    if not items:
        return []
    if len(items) > limit:
        return [too_many(path, len(items), limit)]
    return [error for position, item in enumerate(items) for error in check(item, path.index(position))]


def validate_unique_keys(keys: Iterable[str], path: Path) -> list[FieldError]:
    seen: set[str] = set()
    errors = []
    for position, key in enumerate(keys):
        if key in seen:
            errors.append(duplicate(path.index(position), key))
        seen.add(key)
    return errors
