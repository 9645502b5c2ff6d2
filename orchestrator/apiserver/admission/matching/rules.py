"""Whether the rules of a webhook or a policy cover a request. Pure."""

from collections.abc import Collection, Iterable, Iterator

import msgspec

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.keys import resource_prefix

ANY = "*"


class AdmissionRule(msgspec.Struct, frozen=True):
    """A ``RuleWithOperations`` of a webhook, or a ``NamedRuleWithOperations`` of a policy."""

    operations: frozenset[str]
    groups: frozenset[str]
    versions: frozenset[str]
    resources: tuple[tuple[str, str], ...]
    """Pairs of a resource and a subresource; "" is the resource itself."""
    scope: str
    names: frozenset[str] = frozenset()
    """The names of the objects that the rule covers; empty means all names."""

    @classmethod
    def from_object(cls, rule: Object) -> AdmissionRule:
        resources = [name.partition("/") for name in rule.get("resources") or ()]
        return cls(
            frozenset(rule.get("operations") or ()),
            frozenset(rule.get("apiGroups") or ()),
            frozenset(rule.get("apiVersions") or ()),
            tuple((name, subresource) for name, _, subresource in resources),
            rule.get("scope") or ANY,
            frozenset(rule.get("resourceNames") or ()),
        )

    def covers(self, operation: str, resource: Resource, subresource: str) -> bool:
        return (
            _includes_name(self.operations, operation)
            and _includes_name(self.groups, resource.group)
            and _includes_name(self.versions, resource.version)
            and self.scope in (ANY, "Namespaced" if resource.namespaced else "Cluster")
            and any(name in (ANY, resource.plural) and sub in (ANY, subresource) for name, sub in self.resources)
        )


def _includes_name(names: Collection[str], name: str) -> bool:
    return name in names or ANY in names


def iter_covering_rules(
    rules: Iterable[AdmissionRule],
    operation: str,
    resource: Resource,
    equivalents: Iterable[Resource],
    subresource: str,
) -> Iterator[tuple[AdmissionRule, Resource]]:
    """The rules that cover a request, each with the resource that it matches: the requested one, or an equivalent
    one."""
    rules, others = tuple(rules), tuple(equivalents)
    yield from ((rule, resource) for rule in rules if rule.covers(operation, resource, subresource))
    yield from (
        (rule, equivalent) for rule in rules for equivalent in others if rule.covers(operation, equivalent, subresource)
    )


def find_matched_resource(
    rules: Iterable[AdmissionRule],
    operation: str,
    resource: Resource,
    equivalents: Iterable[Resource],
    subresource: str,
) -> Resource | None:
    """The resource (requested or equivalent) that a webhook's rules match; None if no rule covers the request."""
    return next(
        (matched for _, matched in iter_covering_rules(rules, operation, resource, equivalents, subresource)), None
    )


def list_equivalent_resources(kinds: ResourceCatalog, resource: Resource) -> tuple[Resource, ...]:
    """The other resources that serve the same stored objects: versions, and Events of both groups."""
    prefix = resource_prefix(resource.group, resource.plural)
    return tuple(
        candidate
        for candidate in (*kinds.built_in, *kinds.list_custom_versions(resource.group, resource.plural))
        if resource_prefix(candidate.group, candidate.plural) == prefix
        and (candidate.group, candidate.version) != (resource.group, resource.version)
    )
