"""The policies with their bindings, and which of them cover a kind of request."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import msgspec

from orchestrator.api.admission_terms import Scope
from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.constraints import Constraints, Coverage
from orchestrator.apiserver.admission.matching.rules import REVIEWS, equivalents_of
from orchestrator.apiserver.mirror import Mirror

GROUP = "admissionregistration.k8s.io"
EXEMPT = {
    (GROUP, "mutatingadmissionpolicies"),
    (GROUP, "mutatingadmissionpolicybindings"),
    (GROUP, "validatingadmissionpolicies"),
    (GROUP, "validatingadmissionpolicybindings"),
    *REVIEWS,
}
"""Resources that no policy covers: otherwise a wrong policy could prevent its own removal."""


class Phase(NamedTuple):
    """The resources of one kind of policy and of its bindings."""

    policies: str
    bindings: str


MUTATING = Phase("mutatingadmissionpolicies", "mutatingadmissionpolicybindings")
VALIDATING = Phase("validatingadmissionpolicies", "validatingadmissionpolicybindings")


class Binding(msgspec.Struct, frozen=True, eq=False):
    name: str
    constraints: Constraints
    parameter: Object | None
    """The ``paramRef``."""
    actions: tuple[str, ...]

    @classmethod
    def of(cls, obj: Object) -> Binding:
        spec = obj["spec"]
        constraints = Constraints.of(spec.get("matchResources"))
        return cls(
            obj["metadata"]["name"], constraints, spec.get("paramRef"), tuple(spec.get("validationActions") or ())
        )


class Policy(msgspec.Struct, frozen=True, eq=False):
    name: str
    spec: Object
    constraints: Constraints
    bindings: tuple[Binding, ...]
    conditions: tuple[str, ...]
    """CEL expressions, all of which have to hold."""
    scope: Scope
    """The variables that the policy's CEL expressions may use."""
    parameter: tuple[str, str, str] | None
    """Group, version and kind of the parameters."""
    ignores_failure: bool

    @classmethod
    def of(cls, obj: Object, bindings: Sequence[Binding]) -> Policy:
        spec = obj["spec"]
        kind = spec.get("paramKind")
        parameter = None
        if kind:
            group, _, version = (kind.get("apiVersion") or "").rpartition("/")
            parameter = group, version, kind.get("kind") or ""
        variables = tuple((each["name"], each["expression"]) for each in spec.get("variables") or ())
        return cls(
            obj["metadata"]["name"],
            spec,
            Constraints.of(spec.get("matchConstraints")),
            tuple(bindings),
            tuple(each["expression"].strip() for each in spec.get("matchConditions") or ()),
            Scope(bool(kind), variables),
            parameter,
            spec.get("failurePolicy") == "Ignore",
        )


class Candidate(msgspec.Struct, frozen=True, eq=False):
    """A policy that covers a kind of request, with those of its bindings that cover it too."""

    policy: Policy
    coverage: Coverage
    bindings: tuple[tuple[Binding, Coverage], ...]


class Configurations:
    """The policies of one server. ``changed`` is called when the set of covered requests may have changed."""

    def __init__(self, mirror: Mirror, kinds: Catalog, changed: Callable[[], None]) -> None:
        self._mirror = mirror
        self._kinds = kinds
        self._changed = changed
        self._generation = kinds.generation
        self._policies: dict[Phase, tuple[Policy, ...]] = {MUTATING: (), VALIDATING: ()}
        self._covering: dict[tuple[Phase, str, str, str, str, str], tuple[Candidate, ...]] = {}
        for phase in (MUTATING, VALIDATING):
            for plural in phase:
                mirror.listen(GROUP, plural, self._listener(phase))
        mirror.listen("apiextensions.k8s.io", "customresourcedefinitions", lambda *change: self._mirror_parameters())

    def _listener(self, phase: Phase) -> Callable[[str, Object | None, Object | None], None]:
        def listen(key: str, before: Object | None, after: Object | None) -> None:
            if before is not None and after is not None and before.get("spec") == after.get("spec"):
                return  # only metadata or the status changed
            self._policies[phase] = tuple(self._bound(phase))
            self._covering.clear()
            self._mirror_parameters()
            self._changed()

        return listen

    def _bound(self, phase: Phase) -> Iterator[Policy]:
        """The policies that have bindings, by name."""
        bindings: dict[str, list[Binding]] = {}
        for obj in self._sorted(phase.bindings):
            bindings.setdefault(obj["spec"].get("policyName") or "", []).append(Binding.of(obj))
        for obj in self._sorted(phase.policies):
            found = bindings.get(obj["metadata"]["name"])
            if found:
                yield Policy.of(obj, found)

    def _sorted(self, plural: str) -> list[Object]:
        return sorted(self._mirror.items(GROUP, plural), key=lambda each: str(each["metadata"]["name"]))

    def _mirror_parameters(self) -> None:
        """Mirror each policy's ``paramKind``, because policies are evaluated without reading the store."""
        for policies in self._policies.values():
            for policy in policies:
                resource = self._kinds.kind(*policy.parameter) if policy.parameter else None
                if resource is not None and not self._mirror.mirrors(resource.group, resource.plural):
                    self._mirror.add(resource.group, resource.plural)
                    self._changed()

    def covering(self, phase: Phase, operation: str, resource: Resource, subresource: str) -> tuple[Candidate, ...]:
        """The policies whose rules cover the kind of request, by name."""
        policies = self._policies[phase]
        if not policies or (resource.group, resource.plural) in EXEMPT:
            return ()
        if self._generation != self._kinds.generation:
            self._covering.clear()
            self._generation = self._kinds.generation
        key = phase, operation, resource.group, resource.version, resource.plural, subresource
        found = self._covering.get(key)
        if found is None:
            found = self._covering[key] = tuple(self._candidates(policies, operation, resource, subresource))
        return found

    def _candidates(
        self, policies: tuple[Policy, ...], operation: str, resource: Resource, subresource: str
    ) -> Iterator[Candidate]:
        others = equivalents_of(self._kinds, resource)
        for policy in policies:
            coverage = policy.constraints.narrowed(operation, resource, others, subresource)
            if coverage is None:
                continue
            bindings = tuple(
                (binding, covered)
                for binding in policy.bindings
                if (covered := binding.constraints.narrowed(operation, resource, others, subresource)) is not None
            )
            if bindings:
                yield Candidate(policy, coverage, bindings)
