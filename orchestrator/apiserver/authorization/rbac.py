"""The RBAC authorizer: an in-memory index of roles and bindings by subject.

Pure: the API server updates it from its mirror of the store (``put``, ``drop``). Decisions that do not depend on an
object's name are cached until a role or binding changes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.protocol import Identity

MAX_DECISIONS = 4096
"""Maximum number of cached decisions, including those about deleted namespaces; a full cache is cleared."""

SUPERUSERS = "system:masters"
RBAC_GROUP = "rbac.authorization.k8s.io"


class RequestAttributes(msgspec.Struct, frozen=True, gc=False):
    """The attributes of a request to authorize, for a resource (``path`` is "") or a non-resource path."""

    verb: str
    group: str = ""
    version: str = ""
    resource: str = ""
    subresource: str = ""
    namespace: str = ""
    name: str = ""
    path: str = ""
    fields: tuple[tuple[str, str], ...] = ()
    """For a list or watch: the field values that its field selector requires, as ``("spec.nodeName", "node-1")``."""

    @property
    def full_resource(self) -> str:
        return f"{self.resource}/{self.subresource}" if self.subresource else self.resource

    def get_field_selector_value(self, field: str) -> str:
        """The value that the field selector demands of ``field``; "" if there is none."""
        return next((value for name, value in self.fields if name == field), "")


@dataclass(frozen=True, slots=True)
class PolicyRule:
    """One rule of a Role or ClusterRole."""

    verbs: frozenset[str]
    groups: frozenset[str]
    resources: frozenset[str]
    names: frozenset[str]
    paths: tuple[str, ...]

    @classmethod
    def from_object(cls, rule: Object) -> PolicyRule:
        return cls(
            frozenset(rule.get("verbs") or ()),
            frozenset(rule.get("apiGroups") or ()),
            frozenset(rule.get("resources") or ()),
            frozenset(rule.get("resourceNames") or ()),
            tuple(rule.get("nonResourceURLs") or ()),
        )

    def allows(self, attributes: RequestAttributes) -> bool:
        if attributes.verb not in self.verbs and "*" not in self.verbs:
            return False
        if attributes.path:
            return any(path_matches(pattern, attributes.path) for pattern in self.paths)
        if attributes.group not in self.groups and "*" not in self.groups:
            return False
        return self.covers_resource(attributes) and (not self.names or attributes.name in self.names)

    def covers_resource(self, attributes: RequestAttributes) -> bool:
        if attributes.full_resource in self.resources or "*" in self.resources:
            return True
        return bool(attributes.subresource) and f"*/{attributes.subresource}" in self.resources


def path_matches(pattern: str, path: str) -> bool:
    """Whether a non-resource URL matches: ``/healthz`` exactly, ``/healthz/*`` all paths below it, ``*`` every path."""
    return pattern in ("*", path) or (pattern.endswith("*") and path.startswith(pattern.rstrip("*")))


@dataclass(frozen=True, slots=True)
class Binding:
    """A RoleBinding or, with ``namespace`` "", a ClusterRoleBinding."""

    kind: str
    namespace: str
    name: str
    role_kind: str
    role: str
    subjects: tuple[str, ...]

    def format_allow_reason(self, subject: str) -> str:
        title = f"{self.namespace}/{self.name}" if self.namespace else self.name
        kind, _, subject_name = subject.partition(":")
        subject_text = f'{kind} "{subject_name}"'
        return f'RBAC: allowed by {self.kind} "{title}" of {self.role_kind} "{self.role}" to {subject_text}'


def subject_key(subject: Object, namespace: str) -> str:
    """The index key of a subject: ``User:name`` or ``Group:name``. A ServiceAccount is indexed by its user name."""
    if subject.get("kind") == "ServiceAccount":
        account = f"{subject.get('namespace') or namespace}:{subject.get('name', '')}"
        return f"User:system:serviceaccount:{account}"
    return f"{subject.get('kind', '')}:{subject.get('name', '')}"


class _Role:
    """A Role or ClusterRole. Its rules are parsed at their first use, because most built-in roles are never used."""

    def __init__(self, obj: Object) -> None:
        self._rules = obj.get("rules") or ()

    @cached_property
    def rules(self) -> tuple[PolicyRule, ...]:
        return tuple(map(PolicyRule.from_object, self._rules))


_MISSING_ROLE = _Role({})


class RbacAuthorizer:
    """The index of roles and bindings, and the authorizer on top of it."""

    def __init__(self) -> None:
        self._roles: dict[tuple[str, str], _Role] = {}
        self._bindings: dict[tuple[str, str], Binding] = {}
        self._by_subject: dict[str, dict[tuple[str, str], Binding]] = {}
        self._decisions: dict[tuple[str, tuple[str, ...], str, str, str, str, str, str], str | None] = {}

    # Updating the index

    def put(self, kind: str, obj: Object) -> None:
        """Add or replace a Role, ClusterRole, RoleBinding or ClusterRoleBinding."""
        metadata = obj["metadata"]
        key = (metadata.get("namespace") or "", metadata["name"])
        if kind in ("Role", "ClusterRole"):
            self._roles[key] = _Role(obj)
        else:
            self._unindex_binding(key)
            self._index_binding(key, build_binding(kind, key, obj))
        self._decisions.clear()

    def drop(self, kind: str, namespace: str, name: str) -> None:
        if kind in ("Role", "ClusterRole"):
            self._roles.pop((namespace, name), None)
        else:
            self._unindex_binding((namespace, name))
        self._decisions.clear()

    def _index_binding(self, key: tuple[str, str], binding: Binding) -> None:
        self._bindings[key] = binding
        for subject in binding.subjects:
            self._by_subject.setdefault(subject, {})[key] = binding

    def _unindex_binding(self, key: tuple[str, str]) -> None:
        binding = self._bindings.pop(key, None)
        for subject in binding.subjects if binding else ():
            self._by_subject[subject].pop(key, None)

    # Authorization

    def allows(self, identity: Identity, attributes: RequestAttributes) -> str | None:
        """The reason why the request is allowed, or None if it is not."""
        reason = self._decide_for_any_name(identity, attributes)
        return self._find_allow_reason(identity, attributes, by_name=True) if reason is None else reason

    def allows_any_name(self, identity: Identity, attributes: RequestAttributes) -> bool:
        """Whether a rule without ``resourceNames`` allows the request.

        Asking ``allows`` about the empty name does not tell, because a rule can list that name.
        """
        return self._decide_for_any_name(identity, attributes) is not None

    def _decide_for_any_name(self, identity: Identity, attributes: RequestAttributes) -> str | None:
        if SUPERUSERS in identity.groups:
            return ""
        key = (
            identity.user,
            identity.groups,
            attributes.verb,
            attributes.group,
            attributes.resource,
            attributes.subresource,
            attributes.namespace,
            attributes.path,
        )
        if key not in self._decisions:
            if len(self._decisions) >= MAX_DECISIONS:
                self._decisions.clear()
            self._decisions[key] = self._find_allow_reason(identity, attributes, by_name=False)
        return self._decisions[key]

    def _find_allow_reason(self, identity: Identity, attributes: RequestAttributes, *, by_name: bool) -> str | None:
        """Search either the rules with ``resourceNames`` or the other rules."""
        for binding, subject, rule in self._iter_grants(identity, attributes.namespace):
            if bool(rule.names) is by_name and rule.allows(attributes):
                return binding.format_allow_reason(subject)
        return None

    def rules_of(self, identity: Identity, namespace: str) -> list[PolicyRule]:
        """All rules that apply to ``identity`` in ``namespace`` ("": cluster-wide)."""
        return [rule for _, _, rule in self._iter_grants(identity, namespace)]

    def get_role_rules(self, namespace: str, name: str) -> tuple[PolicyRule, ...] | None:
        """The rules of a Role or, with ``namespace`` "", a ClusterRole; None if it does not exist."""
        role = self._roles.get((namespace, name))
        return None if role is None else role.rules

    def _iter_grants(self, identity: Identity, namespace: str) -> Iterator[tuple[Binding, str, PolicyRule]]:
        for subject in subjects_of(identity):
            for binding in self._by_subject.get(subject, {}).values():
                if binding.namespace and binding.namespace != namespace:
                    continue
                role_namespace = binding.namespace if binding.role_kind == "Role" else ""
                for rule in self._roles.get((role_namespace, binding.role), _MISSING_ROLE).rules:
                    yield binding, subject, rule


def subjects_of(identity: Identity) -> Iterable[str]:
    yield f"User:{identity.user}"
    for group in identity.groups:
        yield f"Group:{group}"


def build_binding(kind: str, key: tuple[str, str], obj: Object) -> Binding:
    role = obj.get("roleRef") or {}
    subjects = tuple(subject_key(subject, key[0]) for subject in obj.get("subjects") or ())
    return Binding(kind, key[0], key[1], role.get("kind", ""), role.get("name", ""), subjects)


# Privilege escalation check


def find_uncovered_permissions(owned: Iterable[PolicyRule], wanted: Iterable[PolicyRule]) -> list[PolicyRule]:
    """The permissions in ``wanted`` that no rule of ``owned`` includes, as rules for a single verb and resource."""
    owners = list(owned)
    return [
        permission
        for rule in wanted
        for permission in split_into_permissions(rule)
        if not any(rule_includes(owner, permission) for owner in owners)
    ]


def split_into_permissions(rule: PolicyRule) -> Iterator[PolicyRule]:
    none: frozenset[str] = frozenset()
    for verb in sorted(rule.verbs):
        for path in rule.paths:
            yield PolicyRule(frozenset((verb,)), none, none, none, (path,))
        for group in sorted(rule.groups):
            for resource in sorted(rule.resources):
                for name in sorted(rule.names) or [""]:
                    names = frozenset((name,)) if rule.names else none
                    yield PolicyRule(frozenset((verb,)), frozenset((group,)), frozenset((resource,)), names, ())


def rule_includes(owner: PolicyRule, permission: PolicyRule) -> bool:
    """Whether ``owner`` includes the permission ``permission``, a rule from ``split_into_permissions``."""
    if "*" not in owner.verbs and not permission.verbs <= owner.verbs:
        return False
    if permission.paths:
        return any(path_matches(pattern, permission.paths[0]) for pattern in owner.paths)
    if "*" not in owner.groups and not permission.groups <= owner.groups:
        return False
    resource = next(iter(permission.resources))
    _, slash, subresource = resource.partition("/")
    if not ({"*", resource} & owner.resources or (slash and f"*/{subresource}" in owner.resources)):
        return False
    return not owner.names or (bool(permission.names) and permission.names <= owner.names)
