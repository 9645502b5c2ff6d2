"""Converts query parameters to request options."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.field import FieldError, Path, not_supported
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


def boolean(text: str) -> bool:
    """As in Kubernetes, every value except ``0`` and the spellings of ``false`` is true."""
    return text not in FALSE


def integer(text: str) -> int:
    if not text.lstrip("-").isdecimal():
        raise errors.bad_request(f"strconv.ParseInt: parsing {quote(text)}: invalid syntax")
    return int(text)


def positive(text: str) -> int:
    """Parse a limit. A negative value becomes 0, which means no limit."""
    return max(integer(text), 0)


def text_of(text: str) -> str:
    return text


FIELDS: dict[str, tuple[str, Callable[[str], Any]]] = {
    "labelSelector": ("label_selector", text_of),
    "fieldSelector": ("field_selector", text_of),
    "limit": ("limit", positive),
    "continue": ("continue_token", text_of),
    "resourceVersion": ("resource_version", text_of),
    "resourceVersionMatch": ("resource_version_match", text_of),
    "sendInitialEvents": ("send_initial_events", boolean),
    "allowWatchBookmarks": ("allow_bookmarks", boolean),
    "timeoutSeconds": ("timeout_seconds", integer),
    "fieldManager": ("field_manager", text_of),
    "fieldValidation": ("field_validation", text_of),
    "force": ("force", boolean),
    "gracePeriodSeconds": ("grace_period_seconds", integer),
    "propagationPolicy": ("propagation_policy", text_of),
}


def options_of(query: Mapping[str, str], kind: str) -> Options:
    """Parse the query. ``kind`` names the options in error messages. Raises BadRequest or Invalid."""
    if not query:
        return NO_OPTIONS
    values: dict[str, Any] = {}
    for name, text in query.items():
        known = FIELDS.get(name)
        if known is not None and (text or known[1] is text_of):
            values[known[0]] = known[1](text)
    if "dryRun" in query:
        values["dry_run"] = True
    if query.get("orphanDependents"):
        values.setdefault("propagation_policy", "Orphan" if boolean(query["orphanDependents"]) else "Background")
    wrong = _faults(query) if kind in WRITING else _dry_run_faults(query)
    if wrong:
        raise errors.invalid("meta.k8s.io", kind, "", wrong)
    return Options(**values)


def _faults(query: Mapping[str, str]) -> list[FieldError]:
    """The errors in the options that create, update and patch share."""
    found = validate_field_manager(query.get("fieldManager", ""), Path("fieldManager"))
    found.extend(_dry_run_faults(query))
    validation = query.get("fieldValidation", "")
    if validation not in VALIDATIONS:
        found.append(not_supported("fieldValidation", validation, VALIDATIONS))
    return found


def _dry_run_faults(query: Mapping[str, str]) -> list[FieldError]:
    asked = query.get("dryRun", "All")
    return [] if asked == "All" else [not_supported("dryRun", [asked], ("All",))]


def default_manager(user_agent: str) -> str:
    """The default field manager: the program's name in the ``User-Agent`` header."""
    return user_agent.partition("/")[0][:MAX_MANAGER]
