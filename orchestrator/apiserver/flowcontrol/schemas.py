"""Which FlowSchema a request belongs to. Pure."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.rbac import RequestAttributes, path_matches
from orchestrator.client.protocol import Identity

ACCOUNT = "system:serviceaccount:"


class FlowRule(NamedTuple):
    """A ``PolicyRulesWithSubjects``."""

    users: frozenset[str]
    """User names; "*" matches everybody. A service account's user name that ends in ``:*`` matches all accounts of its
    namespace."""
    groups: frozenset[str]
    resource_rules: tuple[Object, ...]
    path_rules: tuple[Object, ...]

    def matches(self, identity: Identity, attributes: RequestAttributes) -> bool:
        return self._matches_subject(identity) and (
            any(_path_rule_matches(rule, attributes) for rule in self.path_rules)
            if attributes.path
            else any(_resource_rule_matches(rule, attributes) for rule in self.resource_rules)
        )

    def _matches_subject(self, identity: Identity) -> bool:
        if "*" in self.users or identity.user in self.users or "*" in self.groups:
            return True
        if identity.user.startswith(ACCOUNT) and f"{identity.user.rpartition(':')[0]}:*" in self.users:
            return True
        return not self.groups.isdisjoint(identity.groups)


class FlowSchema(NamedTuple):
    """A FlowSchema. ``distinguisher`` separates its flows: ``ByUser``, ``ByNamespace`` or "" for a single flow."""

    precedence: int
    name: str
    uid: str
    level: str
    distinguisher: str
    rules: tuple[FlowRule, ...]

    def get_flow_name(self, identity: Identity, attributes: RequestAttributes) -> str:
        """The name of the flow that a request belongs to."""
        return {"ByUser": identity.user, "ByNamespace": attributes.namespace}.get(self.distinguisher, "")


def read_schema(obj: Object) -> FlowSchema:
    spec, metadata = obj.get("spec") or {}, obj["metadata"]
    return FlowSchema(
        spec.get("matchingPrecedence") or 0,
        metadata["name"],
        metadata.get("uid", ""),
        (spec.get("priorityLevelConfiguration") or {}).get("name", ""),
        (spec.get("distinguisherMethod") or {}).get("type", ""),
        tuple(map(_parse_rule, spec.get("rules") or ())),
    )


def _parse_rule(obj: Object) -> FlowRule:
    subjects = obj.get("subjects") or ()
    users = {subject["user"].get("name", "") for subject in subjects if subject.get("user")}
    for subject in subjects:
        if account := subject.get("serviceAccount"):
            users.add(f"{ACCOUNT}{account.get('namespace', '')}:{account.get('name', '')}")
    groups = frozenset(subject["group"].get("name", "") for subject in subjects if subject.get("group"))
    return FlowRule(
        frozenset(users), groups, tuple(obj.get("resourceRules") or ()), tuple(obj.get("nonResourceRules") or ())
    )


def match_flow_schema(
    schemas: Sequence[FlowSchema], identity: Identity, attributes: RequestAttributes
) -> FlowSchema | None:
    """The first of the sorted ``schemas`` that matches."""
    for schema in schemas:
        if any(rule.matches(identity, attributes) for rule in schema.rules):
            return schema
    return None


def _includes_value(values: Iterable[str] | None, wanted: str) -> bool:
    listed_values = values or ()
    return wanted in listed_values or "*" in listed_values


def _resource_rule_matches(rule: Object, attributes: RequestAttributes) -> bool:
    if not (
        _includes_value(rule.get("verbs"), attributes.verb) and _includes_value(rule.get("apiGroups"), attributes.group)
    ):
        return False
    if not _includes_value(rule.get("resources"), attributes.full_resource):
        return False
    return (
        _includes_value(rule.get("namespaces"), attributes.namespace)
        if attributes.namespace
        else bool(rule.get("clusterScope"))
    )


def _path_rule_matches(rule: Object, attributes: RequestAttributes) -> bool:
    patterns = rule.get("nonResourceURLs") or ()
    return _includes_value(rule.get("verbs"), attributes.verb) and any(
        path_matches(pattern, attributes.path) for pattern in patterns
    )
