"""The policies with their bindings, and which of them cover a kind of request."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import msgspec

from orchestrator.api.admission.expressions import PolicyScope
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.constraints import Coverage, MatchConstraints
from orchestrator.apiserver.admission.matching.index import GROUP, CoverageIndex
from orchestrator.apiserver.mirror import ObjectMirror

EXEMPT = {
    (GROUP, "mutatingadmissionpolicies"),
    (GROUP, "mutatingadmissionpolicybindings"),
    (GROUP, "validatingadmissionpolicies"),
    (GROUP, "validatingadmissionpolicybindings"),
}
"""Resources that no policy of the API covers: otherwise a wrong policy could prevent its own removal."""


class PolicyPhase(NamedTuple):
    """The resources of one kind of policy and of its bindings."""

    policies: str
    bindings: str


MUTATING = PolicyPhase("mutatingadmissionpolicies", "mutatingadmissionpolicybindings")
VALIDATING = PolicyPhase("validatingadmissionpolicies", "validatingadmissionpolicybindings")


class PolicyBinding(msgspec.Struct, frozen=True, eq=False):
    name: str
    constraints: MatchConstraints
    parameter: Object | None
    """The ``paramRef``."""
    actions: tuple[str, ...]

    @classmethod
    def from_object(cls, obj: Object) -> PolicyBinding:
        spec = obj["spec"]
        constraints = MatchConstraints.from_object(spec.get("matchResources"))
        return cls(
            obj["metadata"]["name"], constraints, spec.get("paramRef"), tuple(spec.get("validationActions") or ())
        )


class AdmissionPolicy(msgspec.Struct, frozen=True, eq=False):
    name: str
    spec: Object
    constraints: MatchConstraints
    bindings: tuple[PolicyBinding, ...]
    conditions: tuple[str, ...]
    """CEL expressions, all of which have to hold."""
    scope: PolicyScope
    """The variables that the policy's CEL expressions may use."""
    parameter: tuple[str, str, str] | None
    """Group, version and kind of the parameters."""
    ignores_failure: bool
    is_static: bool
    """Whether the policy is from a file."""

    @classmethod
    def from_object(cls, obj: Object, bindings: Sequence[PolicyBinding], *, is_static: bool) -> AdmissionPolicy:
        spec = obj["spec"]
        kind = spec.get("paramKind")
        parameter = None
        if kind:
            group, _, version = (kind.get("apiVersion") or "").rpartition("/")
            parameter = group, version, kind.get("kind") or ""
        variables = tuple((entry["name"], entry["expression"]) for entry in spec.get("variables") or ())
        return cls(
            obj["metadata"]["name"],
            spec,
            MatchConstraints.from_object(spec.get("matchConstraints")),
            tuple(bindings),
            tuple(entry["expression"].strip() for entry in spec.get("matchConditions") or ()),
            PolicyScope(bool(kind), variables),
            parameter,
            spec.get("failurePolicy") == "Ignore",
            is_static,
        )


class PolicyCandidate(msgspec.Struct, frozen=True, eq=False):
    """A policy that covers a kind of request, with those of its bindings that cover it too."""

    policy: AdmissionPolicy
    coverage: Coverage
    bindings: tuple[tuple[PolicyBinding, Coverage], ...]


class PolicyRegistry(CoverageIndex[PolicyPhase, AdmissionPolicy, PolicyCandidate]):
    """The policies of one server. ``changed`` is called when the set of covered requests may have changed."""

    def __init__(self, mirror: ObjectMirror, kinds: ResourceCatalog, changed: Callable[[], None]) -> None:
        super().__init__(mirror, kinds, changed)
        for phase in (MUTATING, VALIDATING):
            for plural in phase:
                mirror.add_listener(GROUP, plural, self._make_listener(phase))
        mirror.add_listener(
            "apiextensions.k8s.io", "customresourcedefinitions", lambda *change: self._mirror_parameters()
        )

    def _make_listener(self, phase: PolicyPhase) -> Callable[[str, Object | None, Object | None], None]:
        def listen(key: str, before: Object | None, after: Object | None) -> None:
            if before is not None and after is not None and before.get("spec") == after.get("spec"):
                return  # only metadata or the status changed
            self._rebuild_phase(phase)
            self._mirror_parameters()

        return listen

    def _rebuild_entries(self) -> None:
        for phase in (MUTATING, VALIDATING):
            self._rebuild_phase(phase)

    def _rebuild_phase(self, phase: PolicyPhase) -> None:
        static_policies = self._iter_bound_policies(phase, is_static=True)
        self._replace_entries(phase, (*static_policies, *self._iter_bound_policies(phase, is_static=False)))

    def _is_static(self, entry: AdmissionPolicy) -> bool:
        return entry.is_static

    def _iter_bound_policies(self, phase: PolicyPhase, *, is_static: bool) -> Iterator[AdmissionPolicy]:
        """The policies that have bindings, by name. Objects from files and from the API never refer to each other."""
        bindings: dict[str, list[PolicyBinding]] = {}
        for obj in self._list_objects_by_name(phase.bindings, is_static=is_static):
            bindings.setdefault(obj["spec"].get("policyName") or "", []).append(PolicyBinding.from_object(obj))
        for obj in self._list_objects_by_name(phase.policies, is_static=is_static):
            policy_bindings = bindings.get(obj["metadata"]["name"])
            if policy_bindings:
                yield AdmissionPolicy.from_object(obj, policy_bindings, is_static=is_static)

    def _mirror_parameters(self) -> None:
        """Mirror each policy's ``paramKind``, because policies are evaluated without reading the store."""
        for policies in self._entries.values():
            for policy in policies:
                resource = self._kinds.kind(*policy.parameter) if policy.parameter else None
                if resource is not None and not self._mirror.is_mirrored(resource.group, resource.plural):
                    self._mirror.add_resource(resource.group, resource.plural)
                    self._on_change()

    def _is_exempt(self, resource: Resource) -> bool:
        return (resource.group, resource.plural) in EXEMPT

    def _match_entry(
        self,
        entry: AdmissionPolicy,
        operation: str,
        resource: Resource,
        equivalents: Sequence[Resource],
        subresource: str,
    ) -> PolicyCandidate | None:
        coverage = entry.constraints.compute_coverage(operation, resource, equivalents, subresource)
        if coverage is None:
            return None
        bindings = tuple(
            (binding, covered)
            for binding in entry.bindings
            if (covered := binding.constraints.compute_coverage(operation, resource, equivalents, subresource))
            is not None
        )
        return PolicyCandidate(entry, coverage, bindings) if bindings else None

    def _selects_by_labels_only(self, match: PolicyCandidate) -> bool:
        """Selectors read only labels, but rules may depend on the object's name."""
        coverages = (match.coverage, *(coverage for _, coverage in match.bindings))
        return not any(coverage.excluded or any(names for names, _ in coverage.resources) for coverage in coverages)
