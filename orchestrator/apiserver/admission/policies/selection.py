"""The policies that are evaluated for one write."""

from collections.abc import Iterator, Sequence
from itertools import groupby

import msgspec

from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.constraints import Coverage
from orchestrator.apiserver.admission.matching.request import (
    is_namespace,
    name_of,
)
from orchestrator.apiserver.admission.matching.selectors import matches_selectors
from orchestrator.apiserver.admission.policies.configurations import (
    AdmissionPolicy,
    PolicyBinding,
    PolicyCandidate,
    PolicyPhase,
    PolicyRegistry,
)
from orchestrator.apiserver.admission.policies.parameters import BadParameters, ParameterResolver
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.offloading import call_on_loop
from orchestrator.apiserver.writes.write import Write


class PolicyInvocation(msgspec.Struct, frozen=True, eq=False):
    """One policy with one binding and one parameter."""

    policy: AdmissionPolicy
    resource: Resource
    """The resource that the policy's rules matched: the requested one, or an equivalent one."""
    binding: PolicyBinding | None = None
    """The policy's binding; None if the policy itself cannot be used."""
    parameter: Object | None = None
    error: str = ""
    """Why the policy cannot be evaluated."""


class PolicySelector:
    """Selects the policies, bindings and parameters that apply to a write. Each server has one."""

    def __init__(self, configurations: PolicyRegistry, mirror: ObjectMirror, parameters: ParameterResolver) -> None:
        self._configurations = configurations
        self._mirror = mirror
        self._parameters = parameters

    def iter_invocations(self, phase: PolicyPhase, write: Write) -> Iterator[PolicyInvocation]:
        """Yield the invocations one by one. A worker thread may call this."""
        invocations = self._select_invocations(phase, write)
        while (invocation := call_on_loop(next, invocations, None)) is not None:
            yield invocation

    def _select_invocations(self, phase: PolicyPhase, write: Write) -> Iterator[PolicyInvocation]:
        for _, group in groupby(self._configurations.find_candidates(phase, write), lambda match: match.policy):
            candidates = list(group)
            matched = self._match_coverage(write, candidates[0].coverage)
            if matched is not None:
                yield from self._iter_binding_invocations(write, candidates, matched)

    def _match_coverage(self, write: Write, coverage: Coverage) -> Resource | None:
        if not matches_selectors(self._mirror, write, coverage.namespaces, coverage.objects):
            return None
        return coverage.match_resource(name_of(write))

    def _iter_binding_invocations(
        self, write: Write, candidates: Sequence[PolicyCandidate], matched: Resource
    ) -> Iterator[PolicyInvocation]:
        policy = candidates[0].policy
        bindings = [
            candidate.binding
            for candidate in candidates
            if self._match_coverage(write, candidate.binding_coverage) is not None
        ]
        if not bindings:
            return
        try:
            resource = self._parameters.resolve_param_kind(policy)
        except BadParameters as error:
            yield PolicyInvocation(policy, matched, error=f"failed to configure policy: {error}")
            return
        namespace = write.call.name if is_namespace(write.resource) else write.call.namespace
        for binding in bindings:
            try:
                parameters = self._parameters.find_parameters(resource, binding, namespace)
            except BadParameters as error:
                yield PolicyInvocation(policy, matched, binding, error=f"failed to configure binding: {error}")
                continue
            for parameter in parameters:
                yield PolicyInvocation(policy, matched, binding, parameter)
