"""Prevents privilege escalation: the checks on roles and role bindings."""

from collections.abc import Iterable, Sequence

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.work_budget import charge_work
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import (
    RBAC_GROUP,
    PolicyRule,
    RequestAttributes,
    find_uncovered_permissions,
)
from orchestrator.apiserver.authorization.write_checks import is_caller_allowed
from orchestrator.apiserver.offloading import call_on_loop
from orchestrator.apiserver.writes.write import Write

MAX_PERMISSIONS = 50_000
"""The most combinations of verb, group, resource and name that are checked for one role. Their number is a product."""
PERMISSION_MICROSECONDS = 5
ALL_PERMISSIONS = PolicyRule.from_object({key: ["*"] for key in ("verbs", "apiGroups", "resources", "nonResourceURLs")})
GC_METADATA = ("ownerReferences", "finalizers", "managedFields", "resourceVersion")


def check_role_escalation(authorizer: Authorizer, write: Write) -> None:
    """A role may hold only permissions that its author has, unless the author may ``escalate``. Raises Forbidden."""
    obj, old = write.new, write.old
    assert obj is not None
    if _is_exempt(authorizer, write):
        return
    # A POST has no name in its path, so a rule with ``resourceNames`` does not permit it.
    if _has_rbac_verb(authorizer, write, "escalate", write.resource.plural, write.call.name):
        return
    _require_permissions(authorizer, write, [PolicyRule.from_object(rule) for rule in obj.get("rules") or ()])
    if obj.get("aggregationRule") or (old or {}).get("aggregationRule"):
        owned = call_on_loop(authorizer.rbac.rules_of, write.call.identity, "")
        if find_uncovered_permissions(owned, [ALL_PERMISSIONS]):
            raise write.forbidden("must have cluster-admin privileges to use the aggregationRule")


def check_binding_escalation(authorizer: Authorizer, write: Write) -> None:
    """A binding may grant only permissions that its author has, unless the author may ``bind`` the role.

    Raises Forbidden, or NotFound for a role that does not exist.
    """
    assert write.new is not None
    if _is_exempt(authorizer, write):
        return
    role = write.new.get("roleRef") or {}
    plural = "clusterroles" if role.get("kind") == "ClusterRole" else "roles"
    if _has_rbac_verb(authorizer, write, "bind", plural, role.get("name", "")):
        return
    namespace = write.call.namespace if plural == "roles" else ""
    rules = call_on_loop(authorizer.rbac.get_role_rules, namespace, role.get("name", ""))
    if rules is None:
        raise errors.not_found(RBAC_GROUP, plural.removesuffix("s"), role.get("name", ""))
    _require_permissions(authorizer, write, rules)


def _is_exempt(authorizer: Authorizer, write: Write) -> bool:
    """Unchanged rules are not enough: a label can aggregate a ClusterRole into a role that the caller has."""
    return call_on_loop(authorizer.may_grant_anything, write.call.identity) or changes_only_gc_fields(write)


def changes_only_gc_fields(write: Write) -> bool:
    """Whether a write changes only what the garbage collector writes."""
    assert write.new is not None
    return write.old is not None and _strip_gc_fields(write.new) == _strip_gc_fields(write.old)


def _strip_gc_fields(obj: Object) -> Object:
    return obj | {"metadata": {key: value for key, value in obj["metadata"].items() if key not in GC_METADATA}}


def _has_rbac_verb(authorizer: Authorizer, write: Write, verb: str, plural: str, name: str) -> bool:
    attributes = RequestAttributes(verb, RBAC_GROUP, "*", plural, "", write.call.namespace, name)
    return is_caller_allowed(authorizer, write, attributes)


def _require_permissions(authorizer: Authorizer, write: Write, wanted: Sequence[PolicyRule]) -> None:
    identity = write.call.identity
    count = sum(map(_count_permissions, wanted))
    if count > MAX_PERMISSIONS:
        raise write.forbidden(f"granting more than {MAX_PERMISSIONS} permissions needs the verb escalate or bind")
    owned = call_on_loop(lambda: list(authorizer.rbac.rules_of(identity, write.call.namespace)))
    charge_work(count * (PERMISSION_MICROSECONDS + len(owned)))
    missing = find_uncovered_permissions(owned, wanted)[: errors.MAX_CAUSES]
    if not missing:
        return
    groups = " ".join(quote(group) for group in identity.groups)
    lines = "\n".join(_format_rule(rule) for rule in missing)
    attempt = "is attempting to grant RBAC permissions not currently held"
    raise write.forbidden(f"user {quote(identity.user)} (groups=[{groups}]) {attempt}:\n{lines}")


def _count_permissions(rule: PolicyRule) -> int:
    return len(rule.verbs) * (len(rule.paths) + len(rule.groups) * len(rule.resources) * max(len(rule.names), 1))


def _format_rule(rule: PolicyRule) -> str:
    parts = []
    if rule.paths:
        parts.append(f"NonResourceURLs:[{' '.join(map(quote, rule.paths))}]")
    else:
        parts.append(f"APIGroups:[{_join_quoted(rule.groups)}], Resources:[{_join_quoted(rule.resources)}]")
    if rule.names:
        parts.append(f"ResourceNames:[{_join_quoted(rule.names)}]")
    return "{" + ", ".join([*parts, f"Verbs:[{_join_quoted(rule.verbs)}]"]) + "}"


def _join_quoted(values: Iterable[str]) -> str:
    return " ".join(quote(value) for value in sorted(values))
