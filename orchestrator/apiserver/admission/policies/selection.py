"""The policies that are evaluated for one write."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.constraints import Coverage
from orchestrator.apiserver.admission.matching.request import is_admitted, is_namespace, name_of, operation_of
from orchestrator.apiserver.admission.matching.selectors import selects
from orchestrator.apiserver.admission.policies.configurations import (
    Binding,
    Candidate,
    Configurations,
    Phase,
    Policy,
)
from orchestrator.apiserver.admission.policies.parameters import BadParameters, Parameters
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.writes.write import Write


class Invocation(msgspec.Struct, frozen=True, eq=False):
    """One policy with one binding and one parameter."""

    policy: Policy
    resource: Resource
    """The resource that the policy's rules matched: the requested one, or an equivalent one."""
    binding: Binding | None = None
    """The policy's binding; None if the policy itself cannot be used."""
    parameter: Object | None = None
    problem: str = ""
    """Why the policy cannot be evaluated."""


class Selection:
    """One per server."""

    def __init__(self, configurations: Configurations, mirror: Mirror, parameters: Parameters) -> None:
        self._configurations = configurations
        self._mirror = mirror
        self._parameters = parameters

    def invocations(self, phase: Phase, write: Write) -> Iterator[Invocation]:
        if is_admitted(write):
            return
        call = write.call
        for candidate in self._configurations.find_matches(
            phase, operation_of(write), write.resource, call.subresource
        ):
            known = self._selected(write, candidate.coverage)
            if known is not None:
                yield from self._bound(write, candidate, known)

    def _selected(self, write: Write, coverage: Coverage) -> Resource | None:
        if not selects(self._mirror, write, coverage.namespaces, coverage.objects):
            return None
        return coverage.resource(name_of(write))

    def _bound(self, write: Write, candidate: Candidate, known: Resource) -> Iterator[Invocation]:
        policy = candidate.policy
        bindings = [binding for binding, coverage in candidate.bindings if self._selected(write, coverage) is not None]
        if not bindings:
            return
        try:
            resource = self._parameters.resource(policy)
        except BadParameters as error:
            yield Invocation(policy, known, problem=f"failed to configure policy: {error}")
            return
        namespace = write.call.name if is_namespace(write.resource) else write.call.namespace
        for binding in bindings:
            try:
                found = self._parameters.find(resource, binding, namespace)
            except BadParameters as error:
                yield Invocation(policy, known, binding, problem=f"failed to configure binding: {error}")
                continue
            for parameter in found:
                yield Invocation(policy, known, binding, parameter)
