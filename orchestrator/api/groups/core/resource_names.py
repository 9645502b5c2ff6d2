"""Names of compute resources: which a container, a quota or a limit can name, and how their amounts are checked."""

from typing import Any

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.field import FieldError, Path, invalid
from orchestrator.apimachinery.names import check_label_key
from orchestrator.apimachinery.quantity import (
    CACHE_SIZE,
    NANO,
    Quantity,
    QuantityError,
    canonical_quantity,
    compare_quantities,
)

HUGE_PAGES = "hugepages-"
_REQUESTS = "requests."
_NAMESPACE = "kubernetes.io/"
CONTAINER_RESOURCES = frozenset(("cpu", "memory", "ephemeral-storage"))
INTEGER_RESOURCES = frozenset(
    (
        *("pods", "services", "replicationcontrollers", "resourcequotas", "secrets", "configmaps"),
        *("persistentvolumeclaims", "services.nodeports", "services.loadbalancers"),
    )
)
"""Resources that are whole numbers."""
QUOTA_RESOURCES = INTEGER_RESOURCES | {
    *("cpu", "memory", "ephemeral-storage", "requests.cpu", "requests.memory", "requests.storage"),
    *("requests.ephemeral-storage", "limits.cpu", "limits.memory", "limits.ephemeral-storage"),
}
"""Resources without a slash in their name that a quota can limit."""
STANDARD_RESOURCES = QUOTA_RESOURCES | {"storage"}
_NEGATIVE = "must be greater than or equal to 0"


def is_native(name: str) -> bool:
    """Whether the resource belongs to Kubernetes: its name has no prefix, or one of ``kubernetes.io``."""
    return "/" not in name or _NAMESPACE in name


def may_overcommit(name: str) -> bool:
    """Whether the limit may be above the request."""
    return is_native(name) and not name.startswith(HUGE_PAGES)


def is_extended(name: str) -> bool:
    """Whether the name is that of a device or another resource that a node advertises, such as ``example.com/gpu``."""
    return not is_native(name) and not name.startswith(_REQUESTS) and not check_label_key(_REQUESTS + name)


def validate_resource_name(name: str, path: Path) -> list[FieldError]:
    if texts := check_label_key(name):
        return [invalid(path, name, text) for text in texts]
    known = "/" in name or name in STANDARD_RESOURCES or name.startswith((HUGE_PAGES, _REQUESTS + HUGE_PAGES))
    return [] if known else [invalid(path, name, "must be a standard resource type or fully qualified")]


def validate_container_resource_name(name: str, path: Path) -> list[FieldError]:
    errors = validate_resource_name(name, path)
    if "/" not in name:
        if name not in CONTAINER_RESOURCES and not name.startswith(HUGE_PAGES):
            errors.append(invalid(path, name, "must be a standard resource for containers"))
    elif not is_native(name) and not is_extended(name):
        errors.append(invalid(path, name, "doesn't follow extended resource name standard"))
    return errors


def validate_quota_resource_name(name: str, path: Path) -> list[FieldError]:
    errors = validate_resource_name(name, path)
    if "/" not in name and name not in QUOTA_RESOURCES and not name.startswith((HUGE_PAGES, _REQUESTS + HUGE_PAGES)):
        errors.append(invalid(path, name, "must be a standard resource for quota"))
    return errors


def validate_resource_amount(name: str, amount: Any, path: Path) -> list[FieldError]:
    """Validates that an amount is not negative, and whole where the resource can only be counted."""
    text = str(amount)
    try:
        errors = [invalid(path, canonical_quantity(text), _NEGATIVE)] if compare_quantities(text, "0") < 0 else []
        if (name in INTEGER_RESOURCES or is_extended(name)) and not _is_whole_number(text):
            errors.append(invalid(path, canonical_quantity(text), "must be an integer"))
    except QuantityError as error:
        return [invalid(path, amount, str(error))]
    return errors


@bounded_cache(CACHE_SIZE)
def _is_whole_number(text: str) -> bool:
    return Quantity.parse(text).nanos % NANO == 0
