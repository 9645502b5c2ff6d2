"""The RBAC authorizer: an in-memory index of roles and bindings by subject.

Pure: the API server updates it from its mirror of the store (``put``, ``drop``). Decisions that do not depend on an
object's name are cached until a role or binding changes.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import count, product
from operator import attrgetter

import msgspec

from orchestrator.apimachinery.bounded_cache import BoundedDict
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.protocol import Identity

MAX_DECISIONS = 4096
"""Maximum number of cached decisions, including those about deleted namespaces; a full cache is cleared."""
FEW_BINDINGS = 4
"""Up to this many bindings of a subject in one namespace are searched one by one, so that other roles stay unparsed."""

SUPERUSERS = "system:masters"
RBAC_GROUP = "rbac.authorization.k8s.io"

Key = tuple[str, str]
"""The namespace and the name of a role or binding."""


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
    excluded_fields: tuple[tuple[str, str], ...] = ()
    """The field values that the field selector excludes."""
    label_selector: str = ""
    """The text of the label selector, which only webhooks need parsed."""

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
    position: int
    """Of a subject's bindings that allow a request, the binding with the lowest position is named as the reason."""

    @property
    def role_key(self) -> Key:
        return self.namespace if self.role_kind == "Role" else "", self.role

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
_get_position = attrgetter("position")


class _RoleIndex:
    """Finds roles by the verbs, groups, resources and names in their rules. New roles are indexed by the next query."""

    def __init__(self) -> None:
        self.unindexed: dict[Key, _Role] = {}
        self._keys_by_term: dict[tuple[str, str], set[Key]] = {}

    def remove(self, key: Key, role: _Role) -> None:
        if self.unindexed.pop(key, None) is None:
            for term in _collect_terms(role):
                self._keys_by_term[term].remove(key)
                if not self._keys_by_term[term]:
                    del self._keys_by_term[term]

    def find_candidates(self, attributes: RequestAttributes, *, by_name: bool) -> list[set[Key]]:
        """Every role that allows the request, by a rule with or without names, is in one of the returned sets."""
        while self.unindexed:
            key, role = self.unindexed.popitem()
            for term in _collect_terms(role):
                self._keys_by_term.setdefault(term, set()).add(key)
        clauses = {"verb": [attributes.verb, "*"]}
        if attributes.path:
            clauses["has"] = ["paths"]
        else:
            clauses["group"] = [attributes.group, "*"]
            clauses["resource"] = [attributes.full_resource, "*", f"*/{attributes.subresource}"]
            clauses |= {"name": [attributes.name]} if by_name else {"has": ["no names"]}
        choices = [[self._keys_by_term.get((field, text), set()) for text in clauses[field]] for field in clauses]
        return min(choices, key=lambda key_sets: sum(map(len, key_sets)))


def _collect_terms(role: _Role) -> set[tuple[str, str]]:
    terms: set[tuple[str, str]] = set()
    for rule in role.rules:
        fields = {"verb": rule.verbs, "group": rule.groups, "resource": rule.resources, "name": rule.names}
        terms.update((field, text) for field, texts in fields.items() for text in texts)
        if rule.paths:
            terms.add(("has", "paths"))
        if not rule.names:
            terms.add(("has", "no names"))
    return terms


class RbacAuthorizer:
    """The index of roles and bindings, and the authorizer on top of it."""

    def __init__(self) -> None:
        self._roles: dict[Key, _Role] = {}
        self._role_index = _RoleIndex()
        self._bindings: dict[Key, Binding] = {}
        self._positions = count()
        self._by_subject: dict[tuple[str, str, Key | None], dict[Key, Binding]] = {}
        """The bindings of a subject in a namespace to one role, or to any role (None), in the order of positions."""
        self._decisions: BoundedDict[tuple[str, tuple[str, ...], str, str, str, str, str, str], str | None] = (
            BoundedDict(MAX_DECISIONS)
        )

    # Updating the index

    def put(self, kind: str, obj: Object) -> None:
        """Add or replace a Role, ClusterRole, RoleBinding or ClusterRoleBinding."""
        metadata = obj["metadata"]
        key = (metadata.get("namespace") or "", metadata["name"])
        if kind in ("Role", "ClusterRole"):
            if key in self._roles:
                self._role_index.remove(key, self._roles[key])
            self._roles[key] = self._role_index.unindexed[key] = _Role(obj)
        else:
            self._unindex_binding(key)
            self._index_binding(key, build_binding(kind, key, obj, next(self._positions)))
        self._decisions.clear()

    def drop(self, kind: str, namespace: str, name: str) -> None:
        if kind in ("Role", "ClusterRole"):
            if (role := self._roles.pop((namespace, name), None)) is not None:
                self._role_index.remove((namespace, name), role)
        else:
            self._unindex_binding((namespace, name))
        self._decisions.clear()

    def _index_binding(self, key: Key, binding: Binding) -> None:
        self._bindings[key] = binding
        for index_key in product(binding.subjects, [binding.namespace], [binding.role_key, None]):
            self._by_subject.setdefault(index_key, {})[key] = binding

    def _unindex_binding(self, key: Key) -> None:
        if (binding := self._bindings.pop(key, None)) is not None:
            for index_key in product(set(binding.subjects), [binding.namespace], [binding.role_key, None]):
                del self._by_subject[index_key][key]
                if not self._by_subject[index_key]:
                    del self._by_subject[index_key]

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
            return self._decisions.put(key, self._find_allow_reason(identity, attributes, by_name=False))
        return self._decisions[key]

    def _find_allow_reason(self, identity: Identity, attributes: RequestAttributes, *, by_name: bool) -> str | None:
        """Search either the rules with ``resourceNames`` or the other rules."""
        for subject in subjects_of(identity):
            allowing = [
                binding
                for namespace in {"", attributes.namespace}
                if (subject, namespace, None) in self._by_subject
                and (binding := self._find_allowing_binding(subject, namespace, attributes, by_name=by_name))
            ]
            if allowing:
                return min(allowing, key=_get_position).format_allow_reason(subject)
        return None

    def _find_allowing_binding(
        self, subject: str, namespace: str, attributes: RequestAttributes, *, by_name: bool
    ) -> Binding | None:
        """Search the subject's bindings, or the roles that may allow the request if those are fewer."""
        bindings: Collection[Binding] = self._by_subject[subject, namespace, None].values()
        if len(bindings) > FEW_BINDINGS:
            key_sets = self._role_index.find_candidates(attributes, by_name=by_name)
            if sum(map(len, key_sets)) < len(bindings):
                groups = (self._by_subject.get((subject, namespace, key)) for keys in key_sets for key in keys)
                bindings = sorted((next(iter(group.values())) for group in groups if group), key=_get_position)
        for binding in bindings:
            for rule in self._roles.get(binding.role_key, _MISSING_ROLE).rules:
                if bool(rule.names) is by_name and rule.allows(attributes):
                    return binding
        return None

    def rules_of(self, identity: Identity, namespace: str) -> list[PolicyRule]:
        """All rules that apply to ``identity`` in ``namespace`` ("": cluster-wide)."""
        rules: list[PolicyRule] = []
        for subject in subjects_of(identity):
            groups = (self._by_subject.get((subject, scope, None), {}) for scope in {"", namespace})
            for binding in sorted((binding for group in groups for binding in group.values()), key=_get_position):
                rules += self._roles.get(binding.role_key, _MISSING_ROLE).rules
        return rules

    def get_role_rules(self, namespace: str, name: str) -> tuple[PolicyRule, ...] | None:
        """The rules of a Role or, with ``namespace`` "", a ClusterRole; None if it does not exist."""
        role = self._roles.get((namespace, name))
        return None if role is None else role.rules


def subjects_of(identity: Identity) -> Iterable[str]:
    yield f"User:{identity.user}"
    for group in identity.groups:
        yield f"Group:{group}"


def build_binding(kind: str, key: Key, obj: Object, position: int) -> Binding:
    role = obj.get("roleRef") or {}
    subjects = tuple(subject_key(subject, key[0]) for subject in obj.get("subjects") or ())
    return Binding(kind, key[0], key[1], role.get("kind", ""), role.get("name", ""), subjects, position)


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
