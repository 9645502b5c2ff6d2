"""Defaults, validation and table columns of FlowSchema and PriorityLevelConfiguration."""

import math
from collections.abc import Iterator
from typing import Any

from orchestrator.api.codec.zeros import fill_object_zero_values
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import Rules, setdefault, spec_changed
from orchestrator.api.table_cells import NONE, format_object_age, name_of, parse_columns
from orchestrator.api.value_validation import validate_format, validate_formats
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
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain

GROUP = "flowcontrol.apiserver.k8s.io"
DEFAULT_PRECEDENCE = 1000
MAX_PRECEDENCE = 10_000
DEFAULT_SHARES = 30
MAX_QUEUES = 10_000_000
MAX_HASH_BITS = 60
"""The bits of a flow's hash from which its hand of queues is dealt."""
_QUEUING = {"queues": 64, "handSize": 8, "queueLengthLimit": 50}
_SPEC = Path("spec")


def _set_flow_schema_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    if not spec.get("matchingPrecedence"):
        spec["matchingPrecedence"] = DEFAULT_PRECEDENCE
    fill_object_zero_values(obj)


def _set_priority_level_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    exempt, limited = spec.get("exempt"), spec.get("limited")
    if exempt is not None:
        setdefault(exempt, "nominalConcurrencyShares", 0)
        setdefault(exempt, "lendablePercent", 0)
    if limited is not None:
        setdefault(limited, "nominalConcurrencyShares", DEFAULT_SHARES)
        setdefault(limited, "lendablePercent", 0)
        queuing = (limited.get("limitResponse") or {}).get("queuing")
        if queuing is not None:
            for key, value in _QUEUING.items():
                if not queuing.get(key):
                    queuing[key] = value


def _validate_priority_level(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    kind, limited, exempt = spec.get("type") or "", spec.get("limited"), spec.get("exempt")
    errors = []
    if (name_of(obj) == "exempt") != (kind == "Exempt"):
        errors.append(invalid(_SPEC.child("type"), kind, "must be 'Exempt' if and only if `name` is 'exempt'"))
    if limited is not None and kind != "Limited":  # Kubernetes then checks only which fields are present.
        found = _validate_limit_response(limited.get("limitResponse") or {}, _SPEC.child("limited", "limitResponse"))
        errors.extend(error for error in found if error.type in (ErrorType.REQUIRED, ErrorType.FORBIDDEN))
    for key, owner in (("exempt", "Exempt"), ("limited", "Limited")):
        if spec.get(key) is not None and kind != owner:
            errors.append(forbidden(_SPEC.child(key), ""))
    if kind == "Exempt":
        return [*errors, *_validate_shares(exempt or {}, _SPEC.child("exempt"))]
    if kind != "Limited":
        return [*errors, _build_type_error(_SPEC.child("type"), kind, ("Exempt", "Limited"))]
    if limited is None:
        return [*errors, required(_SPEC.child("limited"))]
    path = _SPEC.child("limited")
    response = limited.get("limitResponse") or {}
    return [*errors, *_validate_shares(limited, path), *_validate_limit_response(response, path.child("limitResponse"))]


def _build_type_error(path: Path, kind: str | None, supported: tuple[str, ...]) -> FieldError:
    return not_supported(path, kind, supported) if kind else required(path)


def _validate_shares(level: Object, path: Path) -> Iterator[FieldError]:
    if (shares := level.get("nominalConcurrencyShares") or 0) < 0:
        yield invalid(path.child("nominalConcurrencyShares"), shares, "must be a non-negative integer")
    if not 0 <= (percent := level.get("lendablePercent") or 0) <= 100:
        yield invalid(path.child("lendablePercent"), percent, "must be between 0 and 100, inclusive")
    if (percent := level.get("borrowingLimitPercent") or 0) < 0:
        yield invalid(path.child("borrowingLimitPercent"), percent, "if specified, must be a non-negative integer")


def _validate_limit_response(response: Object, path: Path) -> Iterator[FieldError]:
    kind, queuing = response.get("type"), response.get("queuing")
    if kind not in ("Queue", "Reject"):
        yield _build_type_error(path.child("type"), kind, ("Queue", "Reject"))
    if (queuing is None) == (kind == "Queue"):
        yield (required if queuing is None else forbidden)(path.child("queuing"), "")
    elif queuing is not None:
        yield from _validate_queuing(queuing, path.child("queuing"))


def _validate_queuing(queuing: Object, path: Path) -> Iterator[FieldError]:
    yield from (invalid(path.child(key), queuing[key], "must be positive") for key in _QUEUING if queuing[key] < 0)
    queues, hand_size = queuing["queues"], queuing["handSize"]
    if queues > MAX_QUEUES:
        yield invalid(path.child("queues"), queues, f"must not be greater than {MAX_QUEUES}")
    if hand_size > max(queues, 0):
        yield invalid(path.child("handSize"), hand_size, f"should not be greater than queues ({queues})")
    elif hand_size > 0 and math.log2(queues) * hand_size > MAX_HASH_BITS:
        text = f"required entropy bits of deckSize {queues} and handSize {hand_size} should not be greater than"
        yield invalid(path.child("handSize"), hand_size, f"{text} {MAX_HASH_BITS}")


def _validate_flow_schema(obj: Object) -> list[FieldError]:
    name = ((obj.get("spec") or {}).get("priorityLevelConfiguration") or {}).get("name")
    path = _SPEC.child("priorityLevelConfiguration", "name")
    errors = list(_validate_precedence(obj))
    if name:
        errors.extend(invalid(path, name, text) for text in check_dns_subdomain(name))
    else:
        errors.append(required(path, "must reference a priority level"))
    method = (obj.get("spec") or {}).get("distinguisherMethod")
    if method is not None and method.get("type") not in _METHODS:
        path = _SPEC.child("distinguisherMethod", "type")
        errors.append(not_supported(path, method, _METHODS))
    for position, rule in enumerate((obj.get("spec") or {}).get("rules") or ()):
        errors.extend(_validate_policy_rule(rule, _SPEC.child("rules").index(position)))
    return errors


def _validate_precedence(obj: Object) -> Iterator[FieldError]:
    precedence = (obj.get("spec") or {}).get("matchingPrecedence") or DEFAULT_PRECEDENCE
    path = _SPEC.child("matchingPrecedence")
    if precedence < 0:
        yield invalid(path, precedence, "must be a positive value")
    elif precedence > MAX_PRECEDENCE:
        yield invalid(path, precedence, f"must not be greater than {MAX_PRECEDENCE}")
    elif precedence == 1 and obj["metadata"].get("name") != "exempt":
        yield invalid(path, precedence, "only the schema named 'exempt' may have matchingPrecedence 1")


def _validate_condition_types(new: Object, old: Object) -> list[FieldError]:
    types = [condition.get("type") or "" for condition in (new.get("status") or {}).get("conditions") or ()]
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, name in enumerate(types):
        path = Path("status", "conditions").index(position).child("type")
        if name in seen:
            errors.append(duplicate(path, name))
        if not name:
            errors.append(required(path))
        seen.add(name)
    return errors


_METHODS = ("ByNamespace", "ByUser")
_SUBJECTS = {"Group": "group", "ServiceAccount": "serviceAccount", "User": "user"}
_VERBS = ("create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch")


def _validate_policy_rule(rule: Object, path: Path) -> Iterator[FieldError]:
    if not rule.get("subjects"):
        yield required(path.child("subjects"), "subjects must contain at least one value")
    for position, subject in enumerate(rule.get("subjects") or ()):
        yield from _validate_subject(subject, path.child("subjects").index(position))
    if not rule.get("resourceRules") and not rule.get("nonResourceRules"):
        yield required(path, "at least one of resourceRules and nonResourceRules has to be non-empty")
    for position, subrule in enumerate(rule.get("resourceRules") or ()):
        subrule_path = path.child("resourceRules").index(position)
        yield from _validate_wildcard_list(
            subrule, "verbs", subrule_path, "verbs must contain at least one value", "verbs"
        )
        for key, name, text in (("apiGroups", "api group", "api groups"), ("resources", "resource", "resources")):
            yield from _validate_wildcard_list(
                subrule, key, subrule_path, f"resource rules must supply at least one {name}", text
            )
        if not subrule.get("clusterScope") or subrule.get("namespaces"):
            missing = "resource rules that are not cluster scoped must supply at least one namespace"
            yield from _validate_wildcard_list(subrule, "namespaces", subrule_path, missing, "namespaces")
            if "*" not in (namespaces := subrule.get("namespaces") or ()):
                yield from ratchet(validate_formats(subrule_path.child("namespaces"), namespaces, check_dns_label))
    for position, subrule in enumerate(rule.get("nonResourceRules") or ()):
        subrule_path = path.child("nonResourceRules").index(position)
        yield from _validate_wildcard_list(
            subrule, "verbs", subrule_path, "verbs must contain at least one value", "verbs"
        )
        missing = "nonResourceURLs must contain at least one value"
        yield from _validate_wildcard_list(subrule, "nonResourceURLs", subrule_path, missing, "non-resource URLs")
        if "*" not in (urls := subrule.get("nonResourceURLs") or ()):
            yield from ratchet(validate_formats(subrule_path.child("nonResourceURLs"), urls, _check_url_pattern))


def _check_url_pattern(url: str) -> list[str]:
    problems = (
        (not url, "must not be empty"),
        (not url.startswith("/"), "must start with slash"),
        (" " in url, "must not contain white-space"),
        ("//" in url, "must not contain double slash"),
        ("*" in url.removesuffix("/*"), "wildcard can only do suffix matching"),
    )
    return [text for applies, text in problems if applies][:1]


def _validate_account_names(account: Object, path: Path) -> Iterator[FieldError]:
    if account.get("name") != "*":
        yield from validate_format(path.child("name"), account.get("name") or None, check_dns_subdomain)
    yield from validate_format(path.child("namespace"), account.get("namespace") or None, check_dns_label)


def _validate_level_annotations(new: Object, old: Object | None = None) -> list[FieldError]:
    key = "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares"
    is_present = key in (new["metadata"].get("annotations") or ())
    return ratchet([forbidden("metadata.annotations", f"annotation '{key}' is forbidden")]) if is_present else []


def _validate_wildcard_list(rule: Object, key: str, path: Path, missing: str, names: str) -> Iterator[FieldError]:
    """Validates a list that has at least one value, and no other beside ``*``."""
    values = rule.get(key) or []
    if not values:
        yield required(path.child(key), missing)
    elif "*" in values and len(values) > 1:
        yield invalid(path.child(key), values, f"if '*' is present, must not specify other {names}")
    elif key == "verbs" and "*" not in values and not set(values) <= set(_VERBS):
        yield not_supported(path.child(key), values, _VERBS)


def _validate_subject(subject: Object, path: Path) -> Iterator[FieldError]:
    kind = subject.get("kind") or ""
    if kind not in _SUBJECTS:
        yield not_supported(path.child("kind"), kind, tuple(_SUBJECTS))
        return
    own_key = _SUBJECTS[kind]
    details = subject.get(own_key)
    if details is None:
        yield required(path.child(own_key), f"{own_key} is required when subject kind is '{kind}'")
    else:
        if not details.get("name"):
            yield required(path.child(own_key, "name"))
        if kind == "ServiceAccount" and not details.get("namespace"):
            yield required(path.child(own_key, "namespace"), "must specify namespace for service account")
        if kind == "ServiceAccount":
            yield from ratchet(_validate_account_names(details, path.child(own_key)))
    for other_kind, key in (("ServiceAccount", "serviceAccount"), ("User", "user"), ("Group", "group")):
        if key != own_key and subject.get(key) is not None:
            yield forbidden(path.child(key), f"{key} is forbidden when subject kind is not '{other_kind}'")


def _build_flow_schema_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    dangling = (
        condition.get("status") for condition in status.get("conditions") or () if condition.get("type") == "Dangling"
    )
    return [
        name_of(obj),
        (spec.get("priorityLevelConfiguration") or {}).get("name") or "",
        spec.get("matchingPrecedence") or 0,
        (spec.get("distinguisherMethod") or {}).get("type") or NONE,
        format_object_age(obj, now),
        next(dangling, "?"),
    ]


def _build_priority_level_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    limited = spec.get("limited") or {}
    queuing = (limited.get("limitResponse") or {}).get("queuing") or {}
    return [
        name_of(obj),
        spec.get("type") or "",
        limited.get("nominalConcurrencyShares", NONE),
        *(queuing.get(key, NONE) for key in ("queues", "handSize", "queueLengthLimit")),
        format_object_age(obj, now),
    ]


RULES = (
    Rules(
        group=GROUP,
        kind="FlowSchema",
        namespaced=False,
        has_status=True,
        bumps_generation=spec_changed,
        default=_set_flow_schema_defaults,
        check=_validate_flow_schema,
        check_status=_validate_condition_types,
        columns=parse_columns("Name", "PriorityLevel", "MatchingPrecedence", "DistinguisherMethod", "Age", "MissingPL"),
        row=_build_flow_schema_row,
    ),
    Rules(
        group=GROUP,
        kind="PriorityLevelConfiguration",
        namespaced=False,
        has_status=True,
        bumps_generation=spec_changed,
        default=_set_priority_level_defaults,
        check=_validate_priority_level,
        check_new=_validate_level_annotations,
        check_update=_validate_level_annotations,
        check_status=_validate_condition_types,
        columns=parse_columns(
            "Name", "Type", "NominalConcurrencyShares", "Queues", "HandSize", "QueueLengthLimit", "Age"
        ),
        row=_build_priority_level_row,
    ),
)
