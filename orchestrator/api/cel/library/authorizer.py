"""Access checks (``authorizer``), which only expressions of admission may use."""

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.overloads import Overload, declare_method
from orchestrator.api.cel.types import AUTHORIZER, DECISION, GROUP_CHECK, PATH_CHECK, RESOURCE_CHECK
from orchestrator.api.cel.values import TYPES
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain

AccessDecider = Callable[[dict[str, Any]], str | None]
"""Answers an access check with the reason why it is allowed, or None. The check is an object with ``verb`` and either
``path`` or the fields of a resource, and with ``serviceAccount`` if it is not about the caller."""


class PartialAccessCheck(msgspec.Struct, frozen=True, eq=False):
    """An access check under construction: it has the fields given so far, but no verb yet."""

    decide: AccessDecider
    fields: Mapping[str, str] = {}

    def extend_fields(self, **fields: str) -> dict[str, str]:
        return {**self.fields, **fields}


class Authorizer(PartialAccessCheck, frozen=True, eq=False): ...


class PathCheck(PartialAccessCheck, frozen=True, eq=False): ...


class GroupCheck(PartialAccessCheck, frozen=True, eq=False): ...


class ResourceCheck(PartialAccessCheck, frozen=True, eq=False): ...


class Decision(msgspec.Struct, frozen=True):
    allowed: bool
    reason: str


TYPES |= {
    Authorizer: AUTHORIZER,
    PathCheck: PATH_CHECK,
    GroupCheck: GROUP_CHECK,
    ResourceCheck: RESOURCE_CHECK,
    Decision: DECISION,
}


def _declare_field_setter(
    name: str, id: str, types: str, check_class: type[PartialAccessCheck], *, required: bool = False
) -> Overload:
    """A function that adds a field. ``required``: the field may not be empty."""

    def add_field(check: PartialAccessCheck, value: str) -> PartialAccessCheck:
        if required and not value.strip():
            raise EvaluationError(f"{name} must not be empty")
        return check_class(check.decide, check.extend_fields(**{name: value}))

    return declare_method(name, id, types, add_field)


def _impersonate_service_account(check: PartialAccessCheck, namespace: str, name: str) -> Authorizer:
    if check_dns_subdomain(name):
        raise EvaluationError("Invalid service account name")
    if check_dns_label(namespace):
        raise EvaluationError("Invalid service account namespace")
    return Authorizer(check.decide, {"serviceAccount": f"{namespace}:{name}"})


def _decide_access(check: PartialAccessCheck, verb: str) -> Decision:
    reason = check.decide(check.extend_fields(verb=verb))
    return Decision(reason is not None, reason or "")


AUTHORIZATION = (
    _declare_field_setter("path", "authorizer_path", "authorizer string -> path", PathCheck, required=True),
    _declare_field_setter("group", "authorizer_group", "authorizer string -> group", GroupCheck),
    declare_method(
        "serviceAccount",
        "authorizer_serviceaccount",
        "authorizer string string -> authorizer",
        _impersonate_service_account,
    ),
    _declare_field_setter("resource", "groupcheck_resource", "group string -> resource", ResourceCheck, required=True),
    _declare_field_setter("subresource", "resourcecheck_subresource", "resource string -> resource", ResourceCheck),
    _declare_field_setter("namespace", "resourcecheck_namespace", "resource string -> resource", ResourceCheck),
    _declare_field_setter("name", "resourcecheck_name", "resource string -> resource", ResourceCheck),
    _declare_field_setter("fieldSelector", "authorizer_fieldselector", "resource string -> resource", ResourceCheck),
    _declare_field_setter("labelSelector", "authorizer_labelselector", "resource string -> resource", ResourceCheck),
    declare_method("check", "pathcheck_check", "path string -> decision", _decide_access),
    declare_method("check", "resourcecheck_check", "resource string -> decision", _decide_access),
    declare_method("allowed", "decision_allowed", "decision -> bool", lambda decision: decision.allowed),
    declare_method("reason", "decision_reason", "decision -> string", lambda decision: decision.reason),
    declare_method("errored", "decision_errored", "decision -> bool", lambda decision: False),
    declare_method("error", "decision_error", "decision -> string", lambda decision: ""),
)
