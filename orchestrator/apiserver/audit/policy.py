"""Audit policies: the first rule that matches a request says how much of it is recorded."""

from collections.abc import Callable, Iterable
from enum import IntEnum
from pathlib import Path

import msgspec

from orchestrator.apiserver.audit.stages import STAGES
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.config_files import raise_config_errors, read_config_file
from orchestrator.client.protocol import Identity


class AuditLevel(IntEnum):
    """How much of a request is recorded. Each level includes the ones before it."""

    None_ = 0
    Metadata = 1
    Request = 2
    RequestResponse = 3

    def __str__(self) -> str:
        return self.name.rstrip("_")


LEVELS = {str(level): level for level in AuditLevel}


class AuditDecision(msgspec.Struct, frozen=True):
    """What is recorded of a request."""

    level: AuditLevel
    omitted_stages: frozenset[str] = frozenset()
    """The request stages for which no audit event is written."""
    managed_fields: bool = True


NOTHING = AuditDecision(AuditLevel.None_)


class GroupResources(msgspec.Struct, frozen=True):
    """Resources of one API group; "*" is every group. Empty ``resources`` matches all resources of the group."""

    group: str = ""
    resources: tuple[str, ...] = ()
    resourceNames: tuple[str, ...] = ()

    def matches(self, attributes: RequestAttributes) -> bool:
        if self.group not in (attributes.group, "*"):
            return False
        if not self.resources:
            return True
        if self.resourceNames and attributes.name not in self.resourceNames:
            return False
        accepted_names = {"*", attributes.full_resource, f"{attributes.resource}/*"}
        if attributes.subresource:
            accepted_names.add(f"*/{attributes.subresource}")
        return not accepted_names.isdisjoint(self.resources)


class AuditRule(msgspec.Struct, frozen=True, rename="camel"):
    """A ``PolicyRule``. An empty field matches every request."""

    level: str
    users: tuple[str, ...] = ()
    user_groups: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ()
    resources: tuple[GroupResources, ...] = ()
    namespaces: tuple[str, ...] = ()
    non_resource_urls: tuple[str, ...] = msgspec.field(name="nonResourceURLs", default=())
    omit_stages: tuple[str, ...] = ()
    omit_managed_fields: bool | None = None

    def matches(self, identity: Identity | None, attributes: RequestAttributes) -> bool:
        if self.users and (identity is None or identity.user not in self.users):
            return False
        if self.user_groups and (identity is None or set(self.user_groups).isdisjoint(identity.groups)):
            return False
        if self.verbs and attributes.verb not in self.verbs:
            return False
        if self.namespaces or self.resources:
            if attributes.path or (self.namespaces and attributes.namespace not in self.namespaces):
                return False
            return not self.resources or any(group_resources.matches(attributes) for group_resources in self.resources)
        if self.non_resource_urls:
            return bool(attributes.path) and any(
                _path_matches(pattern, attributes.path) for pattern in self.non_resource_urls
            )
        return True


class AuditPolicy(msgspec.Struct, frozen=True, rename="camel"):
    """An audit policy, ready to decide."""

    rules: tuple[AuditRule, ...] = ()
    omit_stages: tuple[str, ...] = ()
    omit_managed_fields: bool = False

    def decide(self, identity: Identity | None, attributes: RequestAttributes) -> AuditDecision:
        """What to record of a request. ``identity`` is None if the caller is not authenticated."""
        for rule in self.rules:
            if rule.matches(identity, attributes):
                omits = self.omit_managed_fields if rule.omit_managed_fields is None else rule.omit_managed_fields
                return AuditDecision(LEVELS[rule.level], frozenset((*self.omit_stages, *rule.omit_stages)), not omits)
        return NOTHING


def _path_matches(pattern: str, path: str) -> bool:
    return pattern in ("*", path) or (pattern.endswith("*") and path.startswith(pattern.rstrip("*")))


def read_policy(path: Path) -> AuditPolicy:
    """Read a policy file. Raises ValueError, whose message names the file and the field."""
    policy = read_config_file(path, AuditPolicy, "audit.k8s.io/v1", "Policy")
    raise_config_errors(path, [*_validate_policy(policy)])
    return policy


def _validate_policy(policy: AuditPolicy) -> Iterable[str]:
    if not policy.rules:
        yield "rules: a policy needs at least one rule"
    yield from _validate_known_values("omitStages", policy.omit_stages, STAGES)
    for number, rule in enumerate(policy.rules):
        for validate_rule in CHECKS:
            yield from (f"rules[{number}].{message}" for message in validate_rule(rule))


def _validate_known_values(field: str, values: Iterable[str], known: Iterable[str]) -> Iterable[str]:
    for value in values:
        if value not in known:
            yield f"{field}: expected one of {', '.join(known)}, found {value!r}"


def _validate_rule_urls(rule: AuditRule) -> Iterable[str]:
    for url in rule.non_resource_urls:
        if url != "*" and not url.startswith("/"):
            yield f"nonResourceURLs: {url!r} does not begin with '/'"
        if "*" in url[:-1]:
            yield f"nonResourceURLs: '*' must be the last character of {url!r}"
    if rule.non_resource_urls and (rule.resources or rule.namespaces):
        yield "nonResourceURLs: a rule cannot apply to both resources and non-resource URLs"


def _validate_rule_resources(rule: AuditRule) -> Iterable[str]:
    for group_resources in rule.resources:
        if "/" in group_resources.group or group_resources.group != group_resources.group.lower():
            yield f"resources.group: expected the name of a group without a version, found {group_resources.group!r}"
        if group_resources.resourceNames and not group_resources.resources:
            yield "resources.resourceNames: they need at least one resource"


CHECKS: tuple[Callable[[AuditRule], Iterable[str]], ...] = (
    lambda rule: _validate_known_values("level", [rule.level], LEVELS),
    lambda rule: _validate_known_values("omitStages", rule.omit_stages, STAGES),
    _validate_rule_urls,
    _validate_rule_resources,
)
