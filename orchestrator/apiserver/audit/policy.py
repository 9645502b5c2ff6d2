"""Audit policies: the first rule that matches a request says how much of it is recorded."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from enum import IntEnum
from pathlib import Path

import msgspec

from orchestrator.apiserver.audit.stages import STAGES
from orchestrator.apiserver.documents import check, read
from orchestrator.apiserver.rbac import Attributes
from orchestrator.client.protocol import Identity


class Level(IntEnum):
    """Each level includes the ones before it."""

    None_ = 0
    Metadata = 1
    Request = 2
    RequestResponse = 3

    def __str__(self) -> str:
        return self.name.rstrip("_")


LEVELS = {str(level): level for level in Level}


class Recorded(msgspec.Struct, frozen=True):
    """What is recorded of a request."""

    level: Level
    omitted: frozenset[str] = frozenset()
    """The request stages for which no audit event is written."""
    managed_fields: bool = True


NOTHING = Recorded(Level.None_)


class Resources(msgspec.Struct, frozen=True):
    """Resources of one API group; "*" is every group. Empty ``resources`` matches all resources of the group."""

    group: str = ""
    resources: tuple[str, ...] = ()
    resourceNames: tuple[str, ...] = ()

    def match(self, asked: Attributes) -> bool:
        if self.group not in (asked.group, "*"):
            return False
        if not self.resources:
            return True
        if self.resourceNames and asked.name not in self.resourceNames:
            return False
        wanted = {"*", asked.full_resource, f"{asked.resource}/*"}
        if asked.subresource:
            wanted.add(f"*/{asked.subresource}")
        return not wanted.isdisjoint(self.resources)


class Rule(msgspec.Struct, frozen=True, rename="camel"):
    """A ``PolicyRule``. An empty field matches every request."""

    level: str
    users: tuple[str, ...] = ()
    user_groups: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ()
    resources: tuple[Resources, ...] = ()
    namespaces: tuple[str, ...] = ()
    non_resource_urls: tuple[str, ...] = msgspec.field(name="nonResourceURLs", default=())
    omit_stages: tuple[str, ...] = ()
    omit_managed_fields: bool | None = None

    def matches(self, who: Identity | None, asked: Attributes) -> bool:
        if self.users and (who is None or who.user not in self.users):
            return False
        if self.user_groups and (who is None or set(self.user_groups).isdisjoint(who.groups)):
            return False
        if self.verbs and asked.verb not in self.verbs:
            return False
        if self.namespaces or self.resources:
            if asked.path or (self.namespaces and asked.namespace not in self.namespaces):
                return False
            return not self.resources or any(each.match(asked) for each in self.resources)
        if self.non_resource_urls:
            return bool(asked.path) and any(_path_matches(each, asked.path) for each in self.non_resource_urls)
        return True


class Policy(msgspec.Struct, frozen=True, rename="camel"):
    """An audit policy, ready to decide."""

    rules: tuple[Rule, ...] = ()
    omit_stages: tuple[str, ...] = ()
    omit_managed_fields: bool = False

    def decide(self, who: Identity | None, asked: Attributes) -> Recorded:
        """What to record of a request. ``who`` is None if the caller is not authenticated."""
        for rule in self.rules:
            if rule.matches(who, asked):
                omits = self.omit_managed_fields if rule.omit_managed_fields is None else rule.omit_managed_fields
                return Recorded(LEVELS[rule.level], frozenset((*self.omit_stages, *rule.omit_stages)), not omits)
        return NOTHING


def _path_matches(pattern: str, path: str) -> bool:
    return pattern in ("*", path) or (pattern.endswith("*") and path.startswith(pattern.rstrip("*")))


def read_policy(path: Path) -> Policy:
    """Read a policy file. Raises ValueError, whose message names the file and the field."""
    policy = read(path, Policy, "audit.k8s.io/v1", "Policy")
    check(path, [*_faults(policy)])
    return policy


def _faults(policy: Policy) -> Iterable[str]:
    if not policy.rules:
        yield "rules: a policy needs at least one rule"
    yield from _unknown("omitStages", policy.omit_stages, STAGES)
    for number, rule in enumerate(policy.rules):
        for faults_of in CHECKS:
            yield from (f"rules[{number}].{fault}" for fault in faults_of(rule))


def _unknown(field: str, values: Iterable[str], known: Iterable[str]) -> Iterable[str]:
    for value in values:
        if value not in known:
            yield f"{field}: expected one of {', '.join(known)}, found {value!r}"


def _url_faults(rule: Rule) -> Iterable[str]:
    for url in rule.non_resource_urls:
        if url != "*" and not url.startswith("/"):
            yield f"nonResourceURLs: {url!r} does not begin with '/'"
        if "*" in url[:-1]:
            yield f"nonResourceURLs: '*' must be the last character of {url!r}"
    if rule.non_resource_urls and (rule.resources or rule.namespaces):
        yield "nonResourceURLs: a rule cannot apply to both resources and non-resource URLs"


def _resource_faults(rule: Rule) -> Iterable[str]:
    for one in rule.resources:
        if "/" in one.group or one.group != one.group.lower():
            yield f"resources.group: expected the name of a group without a version, found {one.group!r}"
        if one.resourceNames and not one.resources:
            yield "resources.resourceNames: they need at least one resource"


CHECKS: tuple[Callable[[Rule], Iterable[str]], ...] = (
    lambda rule: _unknown("level", [rule.level], LEVELS),
    lambda rule: _unknown("omitStages", rule.omit_stages, STAGES),
    _url_faults,
    _resource_faults,
)
