"""The ``MatchResources`` of a policy or of a binding, narrowed to one kind of request."""

from collections.abc import Sequence

import msgspec

from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import EVERYTHING, Selector
from orchestrator.apiserver.admission.matching.rules import AdmissionRule, iter_covering_rules
from orchestrator.apiserver.admission.matching.selectors import parse_selector_or_everything


class Coverage(msgspec.Struct, frozen=True, eq=False):
    """The objects that a policy or binding covers, for one operation on one resource."""

    resources: tuple[tuple[frozenset[str], Resource], ...]
    """Pairs of object names (empty: all names) and the resource that the policy matches. The first match applies."""
    excluded: frozenset[str] = frozenset()
    """Names of objects that are not covered."""
    namespaces: Selector = EVERYTHING
    objects: Selector = EVERYTHING

    def match_resource(self, name: str) -> Resource | None:
        """The resource that the policy matches for the object with this name; None if the object is not covered."""
        if name in self.excluded:
            return None
        return next((resource for names, resource in self.resources if not names or name in names), None)


class MatchConstraints(msgspec.Struct, frozen=True, eq=False):
    rules: tuple[AdmissionRule, ...]
    excluded: tuple[AdmissionRule, ...]
    exact: bool
    namespaces: Selector
    objects: Selector

    @classmethod
    def from_object(cls, match_resources: Object | None) -> MatchConstraints:
        match_resources = match_resources or {}
        return cls(
            tuple(map(AdmissionRule.from_object, match_resources.get("resourceRules") or ())),
            tuple(map(AdmissionRule.from_object, match_resources.get("excludeResourceRules") or ())),
            match_resources.get("matchPolicy") == "Exact",
            parse_selector_or_everything(match_resources.get("namespaceSelector")),
            parse_selector_or_everything(match_resources.get("objectSelector")),
        )

    def compute_coverage(
        self, operation: str, resource: Resource, equivalents: Sequence[Resource], subresource: str
    ) -> Coverage | None:
        """The ``Coverage`` of one kind of request; None if no request of this kind is covered."""
        others = () if self.exact else equivalents
        excluded = [
            rule.names for rule, _ in iter_covering_rules(self.excluded, operation, resource, others, subresource)
        ]
        if not all(excluded):
            return None
        resources: tuple[tuple[frozenset[str], Resource], ...] = ((frozenset(), resource),)
        if self.rules:
            covered = iter_covering_rules(self.rules, operation, resource, others, subresource)
            resources = tuple((rule.names, matched) for rule, matched in covered)
        names = frozenset(name for rule_names in excluded for name in rule_names)
        return Coverage(resources, names, self.namespaces, self.objects) if resources else None
