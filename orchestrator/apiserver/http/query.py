"""Converts query parameters to request options."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.meta import validate_field_manager
from orchestrator.apimachinery.quoting import quote
from orchestrator.client.protocol import Options, PatchType, Verb

if TYPE_CHECKING:
    from multidict import MultiMapping

MAX_MANAGER = 128
VALIDATIONS = ("", "Ignore", "Strict", "Warn")
NO_OPTIONS = Options()


def parse_boolean(text: str) -> bool:
    """Parse a boolean. As in Kubernetes, every value except ``0`` and the spellings of ``false`` is true."""
    return text.lower() not in ("0", "false")


def parse_integer(text: str) -> int:
    if not is_decimal(text.removeprefix("-")):
        raise errors.bad_request(f"strconv.ParseInt: parsing {quote(text)}: invalid syntax")
    if not -(2**63) <= (number := int(text)) < 2**63:
        raise errors.bad_request(f"strconv.ParseInt: parsing {quote(text)}: value out of range")
    return number


def _parse_limit(text: str) -> int:
    """A negative value becomes 0, which means no limit."""
    return max(parse_integer(text), 0)


def _parse_orphaning(text: str) -> str:
    return "Orphan" if parse_boolean(text) else "Background"


LISTS = (Verb.LIST, Verb.WATCH, Verb.DELETECOLLECTION)
WRITES = (Verb.CREATE, Verb.UPDATE, Verb.PATCH)
DELETES = (Verb.DELETE, Verb.DELETECOLLECTION)
FIELDS: dict[str, tuple[str, Callable[[str], Any], tuple[Verb, ...]]] = {
    "labelSelector": ("label_selector", str, LISTS),
    "fieldSelector": ("field_selector", str, LISTS),
    "limit": ("limit", _parse_limit, LISTS),
    "continue": ("continue_token", str, LISTS),
    "resourceVersion": ("resource_version", str, (Verb.GET, *LISTS)),
    "resourceVersionMatch": ("resource_version_match", str, LISTS),
    "sendInitialEvents": ("send_initial_events", parse_boolean, LISTS),
    "allowWatchBookmarks": ("allow_bookmarks", parse_boolean, LISTS),
    "timeoutSeconds": ("timeout_seconds", parse_integer, LISTS),
    "dryRun": ("dry_run", bool, WRITES + DELETES),
    "fieldManager": ("field_manager", str, WRITES),
    "fieldValidation": ("field_validation", str, WRITES),
    "force": ("force", parse_boolean, (Verb.PATCH,)),
    "gracePeriodSeconds": ("grace_period_seconds", parse_integer, DELETES),
    "propagationPolicy": ("propagation_policy", str, DELETES),
    "orphanDependents": ("propagation_policy", _parse_orphaning, DELETES),
    "uid": ("precondition_uid", str, DELETES),
}
"""For each parameter: its field of ``Options``, its parser, and the verbs that read it. Other verbs ignore it."""


def parse_query_options(query: MultiMapping[str], verb: Verb, patch_type: PatchType | None = None) -> Options:
    """Parse the query. The first value of a repeated parameter counts. Raises BadRequest or Invalid."""
    if not query:
        return NO_OPTIONS
    values = {
        field: parse(query[name]) for name, (field, parse, verbs) in FIELDS.items() if name in query and verb in verbs
    }
    if verb in DELETES:
        values["precondition_resource_version"] = query.get("resourceVersion", "")
    if field_errors := _validate_options(query, values, patch_type):
        kind = "DeleteOptions" if verb in DELETES else f"{verb.title()}Options"
        raise errors.invalid("meta.k8s.io", kind, "", field_errors)
    return Options(**values)


def _validate_options(
    query: MultiMapping[str], values: Mapping[str, Any], patch_type: PatchType | None
) -> list[FieldError]:
    field_errors = []
    if "force" in values and patch_type is not PatchType.APPLY:
        field_errors.append(forbidden("force", "may not be specified for non-apply patch"))
    if "field_manager" in values:
        field_errors += validate_field_manager(values["field_manager"], Path("fieldManager"))
    if "propagation_policy" in values and "orphanDependents" in query and (policy := query.get("propagationPolicy")):
        field_errors.append(
            invalid("propagationPolicy", policy, "orphanDependents and deletionPropagation cannot be both set")
        )
    if "dry_run" in values and set(query.getall("dryRun")) != {"All"}:
        field_errors.append(not_supported("dryRun", query.getall("dryRun"), ("All",)))
    if (validation := values.get("field_validation", "")) not in VALIDATIONS:
        field_errors.append(not_supported("fieldValidation", validation, VALIDATIONS))
    return field_errors


def default_manager(user_agent: str) -> str:
    """The default field manager: the program's name in the ``User-Agent`` header."""
    return user_agent.partition("/")[0][:MAX_MANAGER]
