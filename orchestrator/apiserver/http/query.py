"""Converts query parameters to request options."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.field import FieldError, Path, invalid, not_supported
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.meta import validate_field_manager
from orchestrator.apimachinery.quoting import quote
from orchestrator.client.protocol import Options

TRUE = frozenset(("1", "t", "T", "TRUE", "true", "True", ""))
FALSE = frozenset(("0", "f", "F", "FALSE", "false", "False"))
MAX_MANAGER = 128
VALIDATIONS = ("", "Ignore", "Strict", "Warn")
NO_OPTIONS = Options()
WRITING = frozenset(("CreateOptions", "UpdateOptions", "PatchOptions"))
"""The options of requests that have a field manager."""


def parse_boolean(text: str) -> bool:
    """Parse a boolean. As in Kubernetes, every value except ``0`` and the spellings of ``false`` is true."""
    return text not in FALSE


def parse_integer(text: str) -> int:
    if not is_decimal(text.removeprefix("-")):
        raise errors.bad_request(f"strconv.ParseInt: parsing {quote(text)}: invalid syntax")
    return int(text)


def parse_limit(text: str) -> int:
    """Parse a limit. A negative value becomes 0, which means no limit."""
    return max(parse_integer(text), 0)


def parse_string(text: str) -> str:
    return text


FIELDS: dict[str, tuple[str, Callable[[str], Any]]] = {
    "labelSelector": ("label_selector", parse_string),
    "fieldSelector": ("field_selector", parse_string),
    "limit": ("limit", parse_limit),
    "continue": ("continue_token", parse_string),
    "resourceVersion": ("resource_version", parse_string),
    "resourceVersionMatch": ("resource_version_match", parse_string),
    "sendInitialEvents": ("send_initial_events", parse_boolean),
    "allowWatchBookmarks": ("allow_bookmarks", parse_boolean),
    "timeoutSeconds": ("timeout_seconds", parse_integer),
    "fieldManager": ("field_manager", parse_string),
    "fieldValidation": ("field_validation", parse_string),
    "force": ("force", parse_boolean),
    "gracePeriodSeconds": ("grace_period_seconds", parse_integer),
    "propagationPolicy": ("propagation_policy", parse_string),
}


def parse_query_options(query: Mapping[str, str], kind: str) -> Options:
    """Parse the query. ``kind`` names the options in error messages. Raises BadRequest or Invalid."""
    if not query:
        return NO_OPTIONS
    values: dict[str, Any] = {}
    for name, text in query.items():
        option = FIELDS.get(name)
        if option is not None and (text or option[1] is parse_string):
            values[option[0]] = option[1](text)
    if "dryRun" in query:
        values["dry_run"] = True
    if query.get("orphanDependents"):
        values.setdefault("propagation_policy", "Orphan" if parse_boolean(query["orphanDependents"]) else "Background")
    field_errors = _validate_write_options(query) if kind in WRITING else _validate_dry_run(query)
    if kind == "DeleteOptions" and query.get("orphanDependents") and (policy := query.get("propagationPolicy")):
        field_errors.append(
            invalid("propagationPolicy", policy, "orphanDependents and deletionPropagation cannot be both set")
        )
    if field_errors:
        raise errors.invalid("meta.k8s.io", kind, "", field_errors)
    return Options(**values)


def _validate_write_options(query: Mapping[str, str]) -> list[FieldError]:
    """The errors in the options that create, update and patch share."""
    field_errors = validate_field_manager(query.get("fieldManager", ""), Path("fieldManager"))
    field_errors.extend(_validate_dry_run(query))
    validation = query.get("fieldValidation", "")
    if validation not in VALIDATIONS:
        field_errors.append(not_supported("fieldValidation", validation, VALIDATIONS))
    return field_errors


def _validate_dry_run(query: Mapping[str, str]) -> list[FieldError]:
    value = query.get("dryRun", "All")
    return [] if value == "All" else [not_supported("dryRun", [value], ("All",))]


def default_manager(user_agent: str) -> str:
    """The default field manager: the program's name in the ``User-Agent`` header."""
    return user_agent.partition("/")[0][:MAX_MANAGER]
