"""Access checks (``authorizer``), which only expressions of admission may use."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.declaring import Overload, method
from orchestrator.api.cel.types import AUTHORIZER, DECISION, GROUP_CHECK, PATH_CHECK, RESOURCE_CHECK
from orchestrator.api.cel.values import TYPES
from orchestrator.apimachinery.names import dns_label, dns_subdomain

Decide = Callable[[dict[str, Any]], str | None]
"""Answers an access check with the reason why it is allowed, or None. The check is an object with ``verb`` and either
``path`` or the fields of a resource, and with ``serviceAccount`` if it is not about the caller."""


class Asked(msgspec.Struct, frozen=True, eq=False):
    """An access check under construction: it has the fields given so far, but no verb yet."""

    decide: Decide
    fields: Mapping[str, str] = {}

    def having(self, **fields: str) -> dict[str, str]:
        return {**self.fields, **fields}


class Authorizer(Asked, frozen=True, eq=False): ...


class PathCheck(Asked, frozen=True, eq=False): ...


class GroupCheck(Asked, frozen=True, eq=False): ...


class ResourceCheck(Asked, frozen=True, eq=False): ...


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


def _step(name: str, id: str, types: str, made: type[Asked], *, needed: bool = False) -> Overload:
    """A function that adds a field. ``needed``: the field may not be empty."""

    def add(asked: Asked, value: str) -> Asked:
        if needed and not value.strip():
            raise EvaluationError(f"{name} must not be empty")
        return made(asked.decide, asked.having(**{name: value}))

    return method(name, id, types, add)


def _service_account(asked: Asked, namespace: str, name: str) -> Authorizer:
    if dns_subdomain(name):
        raise EvaluationError("Invalid service account name")
    if dns_label(namespace):
        raise EvaluationError("Invalid service account namespace")
    return Authorizer(asked.decide, {"serviceAccount": f"{namespace}:{name}"})


def _check(asked: Asked, verb: str) -> Decision:
    reason = asked.decide(asked.having(verb=verb))
    return Decision(reason is not None, reason or "")


AUTHORIZATION = (
    _step("path", "authorizer_path", "authorizer string -> path", PathCheck, needed=True),
    _step("group", "authorizer_group", "authorizer string -> group", GroupCheck),
    method("serviceAccount", "authorizer_serviceaccount", "authorizer string string -> authorizer", _service_account),
    _step("resource", "groupcheck_resource", "group string -> resource", ResourceCheck, needed=True),
    _step("subresource", "resourcecheck_subresource", "resource string -> resource", ResourceCheck),
    _step("namespace", "resourcecheck_namespace", "resource string -> resource", ResourceCheck),
    _step("name", "resourcecheck_name", "resource string -> resource", ResourceCheck),
    _step("fieldSelector", "authorizer_fieldselector", "resource string -> resource", ResourceCheck),
    _step("labelSelector", "authorizer_labelselector", "resource string -> resource", ResourceCheck),
    method("check", "pathcheck_check", "path string -> decision", _check),
    method("check", "resourcecheck_check", "resource string -> decision", _check),
    method("allowed", "decision_allowed", "decision -> bool", lambda decision: decision.allowed),
    method("reason", "decision_reason", "decision -> string", lambda decision: decision.reason),
    method("errored", "decision_errored", "decision -> bool", lambda decision: False),
    method("error", "decision_error", "decision -> string", lambda decision: ""),
)
