"""Which FlowSchema a request belongs to. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.rbac import Attributes, path_matches
from orchestrator.client.protocol import Identity

ACCOUNT = "system:serviceaccount:"


class Rule(NamedTuple):
    """A ``PolicyRulesWithSubjects``."""

    users: frozenset[str]
    """User names; "*" matches everybody. A service account's user name that ends in ``:*`` matches all accounts of its
    namespace."""
    groups: frozenset[str]
    resource_rules: tuple[Object, ...]
    path_rules: tuple[Object, ...]

    def matches(self, who: Identity, asked: Attributes) -> bool:
        return self._concerns(who) and (
            any(_path_rule_matches(rule, asked) for rule in self.path_rules)
            if asked.path
            else any(_resource_rule_matches(rule, asked) for rule in self.resource_rules)
        )

    def _concerns(self, who: Identity) -> bool:
        if "*" in self.users or who.user in self.users or "*" in self.groups:
            return True
        if who.user.startswith(ACCOUNT) and f"{who.user.rpartition(':')[0]}:*" in self.users:
            return True
        return not self.groups.isdisjoint(who.groups)


class Schema(NamedTuple):
    """A FlowSchema. ``by``: what tells its flows apart, ``ByUser``, ``ByNamespace`` or "" for a single flow."""

    precedence: int
    name: str
    uid: str
    level: str
    by: str
    rules: tuple[Rule, ...]

    def flow(self, who: Identity, asked: Attributes) -> str:
        """The name of the flow that a request belongs to."""
        return {"ByUser": who.user, "ByNamespace": asked.namespace}.get(self.by, "")


def read_schema(obj: Object) -> Schema:
    spec, metadata = obj.get("spec") or {}, obj["metadata"]
    return Schema(
        spec.get("matchingPrecedence") or 0,
        metadata["name"],
        metadata.get("uid", ""),
        (spec.get("priorityLevelConfiguration") or {}).get("name", ""),
        (spec.get("distinguisherMethod") or {}).get("type", ""),
        tuple(map(_rule, spec.get("rules") or ())),
    )


def _rule(obj: Object) -> Rule:
    subjects = obj.get("subjects") or ()
    users = {one["user"].get("name", "") for one in subjects if one.get("user")}
    for one in subjects:
        if account := one.get("serviceAccount"):
            users.add(f"{ACCOUNT}{account.get('namespace', '')}:{account.get('name', '')}")
    groups = frozenset(one["group"].get("name", "") for one in subjects if one.get("group"))
    return Rule(
        frozenset(users), groups, tuple(obj.get("resourceRules") or ()), tuple(obj.get("nonResourceRules") or ())
    )


def choose(schemas: Sequence[Schema], who: Identity, asked: Attributes) -> Schema | None:
    """The first of the sorted ``schemas`` that matches."""
    for schema in schemas:
        if any(rule.matches(who, asked) for rule in schema.rules):
            return schema
    return None


def _has(values: Iterable[str] | None, wanted: str) -> bool:
    held = values or ()
    return wanted in held or "*" in held


def _resource_rule_matches(rule: Object, asked: Attributes) -> bool:
    if not (_has(rule.get("verbs"), asked.verb) and _has(rule.get("apiGroups"), asked.group)):
        return False
    if not _has(rule.get("resources"), asked.full_resource):
        return False
    return _has(rule.get("namespaces"), asked.namespace) if asked.namespace else bool(rule.get("clusterScope"))


def _path_rule_matches(rule: Object, asked: Attributes) -> bool:
    patterns = rule.get("nonResourceURLs") or ()
    return _has(rule.get("verbs"), asked.verb) and any(path_matches(pattern, asked.path) for pattern in patterns)
