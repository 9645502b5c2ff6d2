"""The ``MatchResources`` of a policy or of a binding, narrowed to one kind of request."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import EVERYTHING, Selector
from orchestrator.apiserver.admission.matching.rules import Rule, coverings
from orchestrator.apiserver.admission.matching.selectors import selector_of


class Coverage(msgspec.Struct, frozen=True, eq=False):
    """The objects that a policy or binding covers, for one operation on one resource."""

    resources: tuple[tuple[frozenset[str], Resource], ...]
    """Pairs of object names (empty: all names) and the resource that the policy matches. The first match applies."""
    excluded: frozenset[str] = frozenset()
    """Names of objects that are not covered."""
    namespaces: Selector = EVERYTHING
    objects: Selector = EVERYTHING

    def resource(self, name: str) -> Resource | None:
        """The resource that the policy matches for the object with this name; None if the object is not covered."""
        if name in self.excluded:
            return None
        return next((resource for names, resource in self.resources if not names or name in names), None)


class Constraints(msgspec.Struct, frozen=True, eq=False):
    rules: tuple[Rule, ...]
    excluded: tuple[Rule, ...]
    exact: bool
    namespaces: Selector
    objects: Selector

    @classmethod
    def of(cls, given: Object | None) -> Constraints:
        given = given or {}
        return cls(
            tuple(map(Rule.of, given.get("resourceRules") or ())),
            tuple(map(Rule.of, given.get("excludeResourceRules") or ())),
            given.get("matchPolicy") == "Exact",
            selector_of(given.get("namespaceSelector")),
            selector_of(given.get("objectSelector")),
        )

    def narrowed(
        self, operation: str, resource: Resource, equivalents: Sequence[Resource], subresource: str
    ) -> Coverage | None:
        """The ``Coverage`` of one kind of request; None if no request of this kind is covered."""
        others = () if self.exact else equivalents
        excluded = [rule.names for rule, _ in coverings(self.excluded, operation, resource, others, subresource)]
        if not all(excluded):
            return None
        found: tuple[tuple[frozenset[str], Resource], ...] = ((frozenset(), resource),)
        if self.rules:
            covered = coverings(self.rules, operation, resource, others, subresource)
            found = tuple((rule.names, known) for rule, known in covered)
        names = frozenset(name for each in excluded for name in each)
        return Coverage(found, names, self.namespaces, self.objects) if found else None
