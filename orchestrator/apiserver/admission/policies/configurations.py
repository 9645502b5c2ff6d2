"""The policies with their bindings, and which of them cover a kind of request."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import msgspec

from orchestrator.api.admission.expressions import PolicyScope
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector
from orchestrator.apiserver.admission.matching.constraints import Coverage, MatchConstraints
from orchestrator.apiserver.admission.matching.index import GROUP, CoverageIndex, EntryKey, MatchSelectors
from orchestrator.apiserver.keys import split_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.client.served_kinds import list_built_in_kinds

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
    conditions: tuple[str, ...]
    """CEL expressions, all of which have to hold."""
    scope: PolicyScope
    """The variables that the policy's CEL expressions may use."""
    parameter: tuple[str, str, str] | None
    """Group, version and kind of the parameters."""
    ignores_failure: bool

    @classmethod
    def from_object(cls, obj: Object) -> AdmissionPolicy:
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
            tuple(entry["expression"].strip() for entry in spec.get("matchConditions") or ()),
            PolicyScope(bool(kind), variables),
            parameter,
            spec.get("failurePolicy") == "Ignore",
        )


class PolicyCandidate(msgspec.Struct, frozen=True, eq=False):
    """A policy that covers a kind of request, with a binding that covers it too."""

    policy: AdmissionPolicy
    coverage: Coverage
    binding: PolicyBinding
    binding_coverage: Coverage


BoundPolicy = tuple[AdmissionPolicy, PolicyBinding]


class _PolicyKey(NamedTuple):
    """Objects from files and from the API never refer to each other."""

    phase: PolicyPhase
    is_from_api: bool
    name: str


class PolicyRegistry(CoverageIndex[PolicyPhase, BoundPolicy, PolicyCandidate]):
    """The policies of one server. ``changed`` is called when the set of covered requests may have changed."""

    def __init__(self, mirror: ObjectMirror, kinds: ResourceCatalog, changed: Callable[[], None]) -> None:
        super().__init__(mirror, kinds, changed)
        self._policies: dict[_PolicyKey, AdmissionPolicy] = {}
        self._bindings: dict[_PolicyKey, dict[str, PolicyBinding]] = {}
        self._parameter_kinds: dict[tuple[_PolicyKey, str], tuple[str, str, str]] = {}
        """The ``paramKind`` of each bound policy, by policy and binding."""
        self._mirrored_definitions: set[str] = set()
        """The names of the definitions whose objects are mirrored as parameters."""
        for plural in (*MUTATING, *VALIDATING):
            mirror.add_listener(GROUP, plural, self._on_object_changed)
        mirror.add_listener("apiextensions.k8s.io", "customresourcedefinitions", self._on_definition_changed)

    def _replace_object(self, plural: str, before: Object | None, after: Object | None, *, is_from_api: bool) -> None:
        if before is not None and after is not None and before.get("spec") == after.get("spec"):
            return  # only metadata or the status changed
        phase = MUTATING if plural in MUTATING else VALIDATING
        for obj, current in ((before, None), (after, after)):
            if obj is not None and plural == phase.policies:
                self._set_policy(_PolicyKey(phase, is_from_api, obj["metadata"]["name"]), current)
            elif obj is not None:
                key = _PolicyKey(phase, is_from_api, obj["spec"].get("policyName") or "")
                self._set_binding(key, obj["metadata"]["name"], current)

    def _set_policy(self, key: _PolicyKey, obj: Object | None) -> None:
        if obj is None:
            del self._policies[key]
        else:
            self._policies[key] = AdmissionPolicy.from_object(obj)
        for name in self._bindings.get(key, ()):
            self._update_entry(key, name)

    def _set_binding(self, key: _PolicyKey, name: str, obj: Object | None) -> None:
        if obj is None:
            del self._bindings[key][name]
        else:
            self._bindings.setdefault(key, {})[name] = PolicyBinding.from_object(obj)
        self._update_entry(key, name)
        if not self._bindings[key]:
            del self._bindings[key]

    def _update_entry(self, key: _PolicyKey, binding_name: str) -> None:
        entry_key = EntryKey(key.is_from_api, key.name, binding_name)
        self._discard_entry(key.phase, entry_key)
        self._parameter_kinds.pop((key, binding_name), None)
        policy, binding = self._policies.get(key), self._bindings[key].get(binding_name)
        if policy is None or binding is None:
            return
        self._add_entry(key.phase, entry_key, (policy, binding), policy.constraints.rules)
        if policy.parameter is not None:
            self._parameter_kinds[key, binding_name] = policy.parameter
            self._mirror_parameters(self._kinds.kind(*policy.parameter))

    def _on_definition_changed(self, key: str, before: Object | None, after: Object | None) -> None:
        name = split_key(key)[3]
        if after is None and name in self._mirrored_definitions:
            self._mirrored_definitions.remove(name)
            plural, _, group = name.partition(".")
            self._mirror.release_resource(group, plural)
        for resource in self._kinds.get_defined_resources(name):
            if (resource.group, resource.version, resource.kind) in self._parameter_kinds.values():
                self._mirror_parameters(resource)

    def _mirror_parameters(self, resource: Resource | None) -> None:
        """Mirror a ``paramKind``, because policies are evaluated without reading the store."""
        if resource is not None:
            # A definition may share its name with a built-in resource, which must stay in the mirror.
            if isinstance(resource, CustomResource) and not any(
                (kind.group, kind.resource) == (resource.group, resource.plural) for kind in list_built_in_kinds()
            ):
                self._mirrored_definitions.add(f"{resource.plural}.{resource.group}")
            self._mirror.add_resource(resource.group, resource.plural)
            self._on_change()

    def _is_exempt(self, resource: Resource) -> bool:
        return (resource.group, resource.plural) in EXEMPT

    def _match_entry(
        self,
        entry: BoundPolicy,
        operation: str,
        resource: Resource,
        equivalents: Sequence[Resource],
        subresource: str,
    ) -> PolicyCandidate | None:
        policy, binding = entry
        coverage = policy.constraints.compute_coverage(operation, resource, equivalents, subresource)
        if coverage is None:
            return None
        binding_coverage = binding.constraints.compute_coverage(operation, resource, equivalents, subresource)
        return None if binding_coverage is None else PolicyCandidate(policy, coverage, binding, binding_coverage)

    def _build_selectors(self, match: PolicyCandidate) -> MatchSelectors:
        """The object selectors cannot be joined: one may match only the old object, and the other the new object."""
        coverages = of_policy, of_binding = match.coverage, match.binding_coverage
        return MatchSelectors(
            Selector((*of_policy.namespaces.requirements, *of_binding.namespaces.requirements)),
            of_policy.objects if of_binding.objects.empty else of_binding.objects,
            not any(coverage.excluded or any(names for names, _ in coverage.resources) for coverage in coverages),
        )
