"""Defaults, validation and table columns of ResourceQuota and LimitRange."""

from typing import Any

from orchestrator.api.groups.core.resource_names import (
    QUOTA_RESOURCES,
    may_overcommit,
    validate_container_resource_name,
    validate_quota_resource_name,
    validate_resource_amount,
    validate_resource_name,
)
from orchestrator.api.kind_warnings import UpdateWarningRules
from orchestrator.api.pod.defaults import canonicalize_quantities
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import Rules
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    forbidden,
    invalid,
    required,
    validate_immutable,
)
from orchestrator.apimachinery.names import check_label_key
from orchestrator.apimachinery.quantity import Quantity, compare_quantities

_LIMIT_FIELDS = ("max", "min", "default", "defaultRequest", "maxLimitRequestRatio")
CONFLICTING_SCOPES = (("BestEffort", "NotBestEffort"), ("Terminating", "NotTerminating"))
LIMIT_TYPES = frozenset(("Pod", "Container", "PersistentVolumeClaim"))
_COMPUTE = frozenset(
    ("pods", *(f"{kind}{name}" for kind in ("", "limits.", "requests.") for name in ("cpu", "memory")))
)
RESOURCES_BY_SCOPE = {
    **dict.fromkeys(("Terminating", "NotTerminating", "NotBestEffort", "PriorityClass"), _COMPUTE),
    "CrossNamespacePodAffinity": _COMPUTE,
    "BestEffort": frozenset(("pods",)),
    "VolumeAttributesClass": frozenset(("persistentvolumeclaims", "requests.storage")),
}
"""The resources that a quota of this scope can limit."""


def default_quota(obj: Object) -> None:
    canonicalize_quantities(obj.setdefault("spec", {}).get("hard"))
    status = obj.get("status") or {}
    canonicalize_quantities(status.get("hard"))
    canonicalize_quantities(status.get("used"))


def default_limit_range(obj: Object) -> None:
    for limit in obj.setdefault("spec", {}).setdefault("limits", None) or ():
        for key in _LIMIT_FIELDS:
            canonicalize_quantities(limit.get(key))
        if limit.get("type") == "Container":
            _default_container_limit(limit)


def _default_container_limit(limit: Object) -> None:
    """Completes a LimitRange item: ``default`` from ``max``, and ``defaultRequest`` from ``default`` or ``min``."""
    default = {**(limit.get("max") or {}), **(limit.get("default") or {})}
    request = {**(limit.get("min") or {}), **default, **(limit.get("defaultRequest") or {})}
    if default:
        limit["default"] = default
    if request:
        limit["defaultRequest"] = request


_EXISTS_ONLY_SCOPES = ("BestEffort", "NotBestEffort", "Terminating", "NotTerminating", "CrossNamespacePodAffinity")
_MUST_EXIST = (
    "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, "
    "ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity"
)


def _validate_quota(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = _validate_quota_amounts(spec.get("hard"), Path("spec", "hard"))
    scopes, path = spec.get("scopes") or [], Path("spec", "scopes")
    for scope in scopes:
        limited = RESOURCES_BY_SCOPE.get(scope)
        if limited is None:
            errors.append(invalid(path, scopes, "unsupported scope"))
            continue
        unsupported_count = sum(name in QUOTA_RESOURCES and name not in limited for name in spec.get("hard") or ())
        errors.extend(invalid(path, scopes, "unsupported scope applied to resource") for _ in range(unsupported_count))
    errors.extend(
        invalid(path, scopes, "conflicting scopes") for pair in CONFLICTING_SCOPES if set(pair) <= set(scopes)
    )
    return errors + _validate_scope_selector(spec)


def _validate_scope_selector(spec: Object) -> list[FieldError]:
    selector, path = spec.get("scopeSelector") or {}, Path("spec", "scopeSelector", "matchExpressions")
    errors: list[FieldError] = []
    for requirement in selector.get("matchExpressions") or ():
        scope, operator, values = (
            requirement.get("scopeName") or "",
            requirement.get("operator") or "",
            requirement.get("values") or [],
        )
        limited = RESOURCES_BY_SCOPE.get(scope)
        if limited is None:
            errors.append(invalid(path.child("scopeName"), scope, "unsupported scope"))
        unsupported_count = sum(
            limited is not None and name in QUOTA_RESOURCES and name not in limited for name in spec.get("hard") or ()
        )
        errors.extend(
            invalid(path, selector, "unsupported scope applied to resource") for _ in range(unsupported_count)
        )
        if scope in _EXISTS_ONLY_SCOPES and operator != "Exists":
            errors.append(invalid(path.child("operator"), operator, _MUST_EXIST))
        if operator in ("In", "NotIn"):
            if not values:
                text = "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector"
                errors.append(required(path.child("values"), text))
        elif operator not in ("Exists", "DoesNotExist"):
            errors.append(invalid(path.child("operator"), operator, "not a valid selector operator"))
        elif values:
            text = "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector"
            errors.append(invalid(path.child("values"), values, text))
    scope_names = {requirement.get("scopeName") for requirement in selector.get("matchExpressions") or ()}
    errors.extend(
        invalid(path, selector, "conflicting scopes") for pair in CONFLICTING_SCOPES if set(pair) <= scope_names
    )
    return errors


def _validate_quota_amounts(amounts: Object | None, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    for name, amount in (amounts or {}).items():
        errors.extend(validate_quota_resource_name(name, path.key(name)))
        errors.extend(validate_resource_amount(name, amount, path.key(name)))
    return errors


def _validate_quota_status(new: Object, old: Object) -> list[FieldError]:
    status = new.get("status") or {}
    return [
        error for key in ("hard", "used") for error in _validate_quota_amounts(status.get(key), Path("status", key))
    ]


def _validate_quota_update(new: Object, old: Object) -> list[FieldError]:
    new_scopes, old_scopes = ((quota.get("spec") or {}).get("scopes") for quota in (new, old))
    return (
        []
        if set(new_scopes or ()) == set(old_scopes or ())
        else validate_immutable("spec.scopes", new_scopes, old_scopes)
    )


def _validate_limit_range(obj: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, limit in enumerate((obj.get("spec") or {}).get("limits") or ()):
        path = Path("spec", "limits").index(position)
        kind = limit.get("type") or ""
        if texts := check_label_key(kind):
            errors.extend(invalid(path.child("type"), kind, text) for text in texts)
        elif "/" not in kind and kind not in LIMIT_TYPES:
            errors.append(invalid(path.child("type"), kind, "must be a standard limit type or fully qualified"))
        if kind in seen:
            errors.append(duplicate(path.child("type"), kind))
        seen.add(kind)
        errors.extend(_validate_limit_item(limit, kind, path))
    return errors


def _validate_limit_item(limit: Object, kind: str, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    validate = validate_container_resource_name if kind in ("Pod", "Container") else validate_resource_name
    for key in _LIMIT_FIELDS:
        for name in limit.get(key) or ():
            errors.extend(validate(name, path.child(key).key(name)))
    if kind == "Pod":
        for key in ("default", "defaultRequest"):
            if limit.get(key):
                errors.append(forbidden(path.child(key), "may not be specified when `type` is 'Pod'"))
    if kind == "PersistentVolumeClaim" and not any("storage" in (limit.get(key) or ()) for key in ("min", "max")):
        text = "either minimum or maximum storage value is required, but neither was provided"
        errors.append(required(path.child("limits"), text))
    names = sorted({name for key in _LIMIT_FIELDS for name in limit.get(key) or ()})
    for name in names:
        errors.extend(_validate_limit_ordering(limit, name, path))
    return errors


_ORDER = (
    ("min", "max", "min", "min", "min value {} is greater than max value {}"),
    (
        "min",
        "defaultRequest",
        "defaultRequest",
        "defaultRequest",
        "min value {} is greater than default request value {}",
    ),
    (
        "defaultRequest",
        "max",
        "defaultRequest",
        "defaultRequest",
        "default request value {} is greater than max value {}",
    ),
    (
        "defaultRequest",
        "default",
        "defaultRequest",
        "defaultRequest",
        "default request value {} is greater than default limit value {}",
    ),
    ("min", "default", "default", "min", "min value {} is greater than default value {}"),
    ("default", "max", "default", "max", "default value {} is greater than max value {}"),
)
"""(lower field, upper field, field with the error, field whose value is shown, message)"""


def _validate_limit_ordering(limit: Object, name: str, path: Path) -> list[FieldError]:
    amounts = {key: (limit.get(key) or {}).get(name) for key in _LIMIT_FIELDS}
    errors: list[FieldError] = []
    for low, high, place, reported_key, text in _ORDER:
        below, above = amounts[low], amounts[high]
        if below is not None and above is not None and compare_quantities(below, above) > 0:
            errors.append(invalid(path.child(place).key(name), str(amounts[reported_key]), text.format(below, above)))
    default, request = amounts["default"], amounts["defaultRequest"]
    if None not in (default, request) and not may_overcommit(name) and compare_quantities(default, request):
        text = f"default value {default} must equal to defaultRequest value {request} in {name}"
        errors += ratchet([invalid(path.child("defaultRequest").key(name), str(request), text)])
    ratio = amounts["maxLimitRequestRatio"]
    if ratio is not None and compare_quantities(ratio, "1") < 0:
        errors.append(
            invalid(path.child("maxLimitRequestRatio").key(name), str(ratio), f"ratio {ratio} is less than 1")
        )
    if ratio is not None and amounts["min"] is not None and amounts["max"] is not None:
        ratio_milli, min_milli, max_milli = (
            Quantity.parse(amount).milli() for amount in (ratio, amounts["min"], amounts["max"])
        )
        if min_milli and ratio_milli / 1000 > max_milli / min_milli:
            text = f"ratio {ratio} is greater than max/min = {max_milli / min_milli:f}"
            errors.append(invalid(path.child("maxLimitRequestRatio").key(name), str(ratio), text))
    return errors


def _build_quota_row(obj: Object, now: float) -> list[Any]:
    status = obj.get("status") or {}
    used = status.get("used") or {}
    requests: list[str] = []
    limits: list[str] = []
    for name, hard in sorted((status.get("hard") or {}).items()):
        entries = limits if name.startswith("limits.") else requests
        entries.append(f"{name}: {used.get(name, '0')}/{hard}")
    return [name_of(obj), ", ".join(requests), ", ".join(limits), format_object_age(obj, now)]


def _collect_quota_warnings(obj: Object) -> list[str]:
    """Warns about a quota of requests above the quota of limits."""
    hard, warnings = (obj.get("spec") or {}).get("hard") or {}, []
    for name in ("cpu", "memory", "storage", "ephemeral-storage"):
        request, limit = f"requests.{name}", f"limits.{name}"
        if request not in hard and name in ("cpu", "memory"):
            request = name
        if request in hard and limit in hard and compare_quantities(hard[request], hard[limit]) > 0:
            warnings.append(f"ResourceQuota {request} ({hard[request]}) should be less than {limit} ({hard[limit]})")
    return warnings


RULES = (
    UpdateWarningRules(
        group="",
        kind="ResourceQuota",
        has_status=True,
        default=default_quota,
        warn=_collect_quota_warnings,
        check=_validate_quota,
        check_update=_validate_quota_update,
        check_status=_validate_quota_status,
        columns=parse_columns("Name", "Request", "Limit", "Age"),
        row=_build_quota_row,
    ),
    Rules(
        group="",
        kind="LimitRange",
        create_on_update=True,
        default=default_limit_range,
        check=_validate_limit_range,
    ),
)
