"""Validation of requests and limits, of the policy for their change, and of the claims that a container names."""

from collections.abc import Collection
from itertools import islice
from typing import Any

from orchestrator.api.groups.core.resource_names import (
    HUGE_PAGES,
    may_overcommit,
    validate_container_resource_name,
    validate_resource_amount,
)
from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    ErrorType,
    FieldError,
    Path,
    duplicate,
    forbidden,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.names import check_dns_label
from orchestrator.apimachinery.quantity import CACHE_SIZE, Quantity, QuantityError, compare_quantities

_STANDARD_RESOURCES = frozenset(("cpu", "memory", "ephemeral-storage"))
"""Standard resource names, which are valid without further checks."""
_RESIZABLE = ("cpu", "memory")
MAX_LISTED_CLAIMS = 32
"""The most claims of a pod that an error names."""
_RESIZE = ("NotRequired", "RestartContainer")


def validate_resources(resources: Object, path: Path, claims: Collection[str] = ()) -> list[FieldError]:
    """Validates requests and limits. ``claims``: the names in the pod's ``resourceClaims``."""
    errors: list[FieldError] = []
    limits, requests = resources.get("limits") or {}, resources.get("requests") or {}
    for name, amount in limits.items():
        if name not in _STANDARD_RESOURCES or not _is_non_negative_quantity(amount):
            _validate_amount(name, amount, path.child("limits").key(name), errors)
    for name, amount in requests.items():
        if name not in _STANDARD_RESOURCES or not _is_non_negative_quantity(amount):
            _validate_amount(name, amount, path.child("requests").key(name), errors)
        if name not in limits:
            if name not in _STANDARD_RESOURCES and not may_overcommit(name):
                errors.append(required(path.child("limits"), "Limit must be set for non overcommitable resources"))
        elif limits[name] != amount:
            errors.extend(_validate_request_against_limit(name, amount, limits[name], path.child("requests")))
    names = limits.keys() | requests.keys()
    if names.isdisjoint(_RESIZABLE) and any(name.startswith(HUGE_PAGES) for name in names):
        errors.append(forbidden(path, "HugePages require cpu or memory"))
    if resources.get("claims"):
        errors.extend(_validate_claims(resources["claims"], claims, path.child("claims")))
    return errors


@bounded_cache(CACHE_SIZE)
def _is_non_negative_quantity(amount: Any) -> bool:
    try:
        return compare_quantities(amount, "0") >= 0
    except QuantityError:
        return False


def _validate_amount(name: str, amount: Any, path: Path, errors: list[FieldError]) -> None:
    errors.extend(validate_container_resource_name(name, path))
    errors.extend(validate_resource_amount(name, amount, path))
    if name.startswith(HUGE_PAGES) and not _is_whole_pages(amount, name.removeprefix(HUGE_PAGES)):
        errors.extend(ratchet([invalid(path, str(amount), f"{amount} is not positive integer multiple of {name}")]))


def _is_whole_pages(amount: Any, page_size: str) -> bool:
    try:
        page = Quantity.parse(page_size)
        return page.milli() > 0 and page.milli() % 1000 == 0 and Quantity.parse(amount).value() % page.value() == 0
    except QuantityError:
        return False


def _validate_request_against_limit(name: str, amount: Any, limit: Any, path: Path) -> list[FieldError]:
    try:
        difference = compare_quantities(amount, limit)
    except QuantityError:
        return []  # the validation of the quantity itself reports this error
    if difference and name not in _STANDARD_RESOURCES and not may_overcommit(name):
        return [invalid(path, str(amount), f"must be equal to {name} limit of {limit}")]
    return (
        [invalid(path, str(amount), f"must be less than or equal to {name} limit of {limit}")] if difference > 0 else []
    )


def _validate_claims(references: list[Object], claims: Collection[str], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    seen: set[str] = set()
    with_requests: set[str] = set()
    known = f": {', '.join(sorted(islice(claims, MAX_LISTED_CLAIMS)))}" if claims else " which is empty"
    for position, reference in enumerate(references):
        place, name, request = path.index(position), reference.get("name") or "", reference.get("request") or ""
        if not name:
            errors.append(required(place))
            continue
        key = f"{name}/{request}" if request else name
        if request:
            errors.extend(invalid(place.child("request"), request, text) for text in check_dns_label(request))
        if name in seen:
            errors.append(duplicate(place, name))
        elif key in seen or (not request and name in with_requests):
            errors.append(duplicate(place, key))
        seen.add(key)
        if request:
            with_requests.add(name)
        if name not in claims:
            text = f"must be one of the names in pod.spec.resourceClaims{known}"
            errors.append(FieldError(ErrorType.NOT_FOUND, str(place), name, text))
    return errors


def validate_resize_policy(policies: list[Object], path: Path, restart: str) -> list[FieldError]:
    """Validates a container's ``resizePolicy``. ``restart`` is the pod's restart policy."""
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, entry in enumerate(policies):
        name, policy = entry.get("resourceName") or "", entry.get("restartPolicy") or ""
        if name in seen:
            errors.append(duplicate(path.index(position), name))
        seen.add(name)
        for value, known in ((name, _RESIZABLE), (policy, _RESIZE)):
            if not value:
                errors.append(required(path))
            elif value not in known:
                errors.append(not_supported(path, value, known))
        if restart == "Never" and policy != "NotRequired":
            errors.append(invalid(path, policy, "must be 'NotRequired' when pod `restartPolicy` is 'Never'"))
    return errors
