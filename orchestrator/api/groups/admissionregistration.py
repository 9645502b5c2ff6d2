"""Defaults, validation and table columns of webhook configurations; ``admission_policies`` has those of policies."""

from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import urlsplit

from orchestrator.api.groups.admission_rules import (
    GROUP,
    REVIEWS,
    forbid_static_name,
    set_matching_defaults,
    set_rule_defaults,
    validate_admission_rule,
    validate_match_conditions,
)
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import Rules, setdefault
from orchestrator.api.table_cells import format_object_age, name_of, parse_columns
from orchestrator.api.value_validation import validate_format
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.names import check_dns_1035_label, check_dns_subdomain
from orchestrator.apimachinery.selectors import validate_label_selector

WEBHOOK_PORT = 443
WEBHOOK_SECONDS = 10
_SIDE_EFFECTS = ("None", "NoneOnDryRun")
_REVIEW_VERSIONS = ("v1", "v1beta1")
_CHOICES = {
    "failurePolicy": ("Fail", "Ignore"),
    "matchPolicy": ("Equivalent", "Exact"),
    "reinvocationPolicy": ("IfNeeded", "Never"),
}
"""The supported values of each enumerated field of a webhook."""
_URL_FORM = "; desired format: https://host[/path]"


def _set_webhook_defaults(webhook: Object) -> None:
    setdefault(webhook, "failurePolicy", "Fail")
    setdefault(webhook, "timeoutSeconds", WEBHOOK_SECONDS)
    set_matching_defaults(webhook)
    set_rule_defaults(webhook.get("rules"))
    service = (webhook.get("clientConfig") or {}).get("service")
    if service is not None:
        setdefault(service, "port", WEBHOOK_PORT)


def _set_validating_defaults(obj: Object) -> None:
    for webhook in obj.get("webhooks") or ():
        _set_webhook_defaults(webhook)


def _set_mutating_defaults(obj: Object) -> None:
    for webhook in obj.get("webhooks") or ():
        _set_webhook_defaults(webhook)
        setdefault(webhook, "reinvocationPolicy", "Never")


def _validate_webhooks(obj: Object) -> list[FieldError]:
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, webhook in enumerate(obj.get("webhooks") or ()):
        path = Path("webhooks").index(position)
        name = webhook.get("name") or ""
        errors.extend(_validate_webhook_name(name, path.child("name")))
        if name in seen:
            errors.append(duplicate(path.child("name"), name))
        seen.add(name)
        _validate_webhook(webhook, path, errors)
    return errors


def _validate_webhook_name(name: str, path: Path) -> list[FieldError]:
    if not name:
        return [required(path)]
    errors = [invalid(path, name, ",".join(messages)) for messages in (check_dns_subdomain(name),) if messages]
    if not errors and name.count(".") < 2:
        errors.append(invalid(path, name, "should be a domain with at least three segments separated by dots"))
    return errors


def _validate_webhook(webhook: Object, path: Path, errors: list[FieldError]) -> None:
    effects = webhook.get("sideEffects")
    if effects is None:
        errors.append(required(path.child("sideEffects"), "must specify one of None, NoneOnDryRun"))
    elif effects not in _SIDE_EFFECTS:
        errors.append(not_supported(path.child("sideEffects"), effects, _SIDE_EFFECTS))
    for name, supported in _CHOICES.items():
        if webhook.get(name) is not None and webhook[name] not in supported:
            errors.append(not_supported(path.child(name), webhook[name], supported))
    seconds = webhook.get("timeoutSeconds")
    if seconds is not None and not 1 <= seconds <= 30:
        text = "the timeout value must be between 1 and 30 seconds"
        errors.append(invalid(path.child("timeoutSeconds"), seconds, text))
    for name in ("namespaceSelector", "objectSelector"):
        errors.extend(validate_label_selector(webhook.get(name), path.child(name)))
    for position, rule in enumerate(webhook.get("rules") or ()):
        errors.extend(validate_admission_rule(rule, path.child("rules").index(position)))
    errors.extend(validate_client_config(webhook.get("clientConfig") or {}, path.child("clientConfig")))
    errors.extend(
        _validate_review_versions(webhook.get("admissionReviewVersions") or [], path.child("admissionReviewVersions"))
    )
    errors.extend(validate_match_conditions(webhook.get("matchConditions") or [], path.child("matchConditions")))


def _validate_review_versions(versions: list[str], path: Path) -> Iterator[FieldError]:
    if not versions:
        yield required(path, f"must specify one of {', '.join(_REVIEW_VERSIONS)}")
    elif not set(versions) & set(_REVIEW_VERSIONS):
        yield invalid(path, versions, f"must include at least one of {', '.join(_REVIEW_VERSIONS)}")
    for position, version, is_repeat in enumerate_repeats(versions):
        if is_repeat:
            yield invalid(path.index(position), version, "duplicate version")
        else:
            yield from ratchet(validate_format(path.index(position), version, check_dns_1035_label))


def validate_client_config(config: Object, path: Path) -> Iterator[FieldError]:
    """The errors in the ``clientConfig`` of a webhook."""
    url, service = config.get("url"), config.get("service")
    if (url is None) == (service is None):
        yield required(path, "exactly one of url or service is required")
    elif url is not None:
        yield from _validate_webhook_url(url, path.child("url"))
    else:
        yield from _validate_service_reference(service or {}, path.child("service"))


def _validate_webhook_url(url: str, path: Path) -> Iterator[FieldError]:
    try:
        parts = urlsplit(url)
        _ = parts.port
    except ValueError as error:
        yield required(path, f"url must be a valid URL: {error}{_URL_FORM}")
        return
    if parts.scheme != "https":
        yield invalid(path, parts.scheme, f"'https' is the only allowed URL scheme{_URL_FORM}")
    if not parts.netloc:
        yield invalid(path, "", f"host must be specified{_URL_FORM}")
    if "@" in parts.netloc:
        yield invalid(path, parts.netloc.rpartition("@")[0], "user information is not permitted in the URL")
    if parts.fragment:
        yield invalid(path, parts.fragment, "fragments are not permitted in the URL")
    if parts.query:
        yield invalid(path, parts.query, "query parameters are not permitted in the URL")


def _validate_service_reference(service: Object, path: Path) -> Iterator[FieldError]:
    for name, reported_name in (("namespace", "name"), ("name", "namespace")):
        if not service.get(name):  # Kubernetes swaps the two paths, so the message names the missing field.
            yield required(
                path.child(reported_name), f"the service's {name} is missing" if service.get(reported_name) else ""
            )
    port = service.get("port")
    if port is not None and not 1 <= port <= 65535:
        yield invalid(path.child("port"), port, "port is not valid: must be between 1 and 65535, inclusive")
    url_path, field_path = service.get("path") or "/", path.child("path")
    if url_path == "/":
        return
    if not url_path.startswith("/"):
        yield invalid(field_path, url_path, "must start with a '/'")
    for position, segment in enumerate(url_path[1:].removesuffix("/").split("/")):
        if not segment:
            yield invalid(field_path, url_path, f"segment[{position}] may not be empty")
        else:
            yield from (
                invalid(field_path, url_path, f"segment[{position}]: {message}")
                for message in check_dns_subdomain(segment)
            )


def _collect_rule_warnings(obj: Object) -> list[str]:
    """Warns about rules without wildcards that name a resource which no webhook sees."""
    return [
        f"webhooks[{position}].rules[{number}]: {resource}.{group} is excluded from admission webhooks; "
        "this rule will have no effect"
        for position, webhook in enumerate(obj.get("webhooks") or ())
        for number, rule in enumerate(webhook.get("rules") or ())
        for group, resource in sorted(REVIEWS)
        if group in rule["apiGroups"] and resource in rule["resources"] and "*" not in rule["resources"]
    ]


def _have_webhooks_changed(new: Object, old: Object) -> bool:
    return new.get("webhooks") != old.get("webhooks")


def _build_webhooks_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), len(obj.get("webhooks") or ()), format_object_age(obj, now)]


def _build_webhook_rules(kind: str, default: Callable[[Object], None]) -> Rules:
    return Rules(
        group=GROUP,
        kind=kind,
        namespaced=False,
        bumps_generation=_have_webhooks_changed,
        unconditional_update=False,
        default=default,
        check=_validate_webhooks,
        check_new=forbid_static_name,
        warn=_collect_rule_warnings,
        columns=parse_columns("Name", "Webhooks:int", "Age"),
        row=_build_webhooks_row,
    )


RULES = (
    _build_webhook_rules("ValidatingWebhookConfiguration", _set_validating_defaults),
    _build_webhook_rules("MutatingWebhookConfiguration", _set_mutating_defaults),
)
