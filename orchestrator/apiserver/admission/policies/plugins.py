"""Builds the two admission plugins that evaluate mutating and validating policies."""

from __future__ import annotations

from collections.abc import Callable, Collection

from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import Resource
from orchestrator.apiserver.admission.plugins import Handles, Plugin
from orchestrator.apiserver.admission.policies.configurations import MUTATING, VALIDATING, Configurations, Phase
from orchestrator.apiserver.admission.policies.expressions import Expressions
from orchestrator.apiserver.admission.policies.mutating import Mutating
from orchestrator.apiserver.admission.policies.parameters import Parameters
from orchestrator.apiserver.admission.policies.selection import Selection
from orchestrator.apiserver.admission.policies.validating import Validating
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.writes.write import Operation


class Policies:
    """The admission policies of one server. ``changed`` is called when the set of handled requests changes."""

    def __init__(self, mirror: Mirror, kinds: Catalog, authorizer: Authorizer, changed: Callable[[], None]) -> None:
        self._configurations = Configurations(mirror, kinds, changed)
        selection = Selection(self._configurations, mirror, Parameters(mirror, kinds))
        expressions = Expressions(mirror, kinds, authorizer)
        self._plugins = (
            Plugin(
                "MutatingAdmissionPolicy",
                Mutating(selection, expressions, kinds).run,
                self._covers(MUTATING),
                mutates=True,
                reinvokes=True,
                concerns_alike=self._selects_alike(MUTATING),
            ),
            Plugin(
                "ValidatingAdmissionPolicy",
                Validating(selection, expressions).run,
                self._covers(VALIDATING),
                versions=lambda write: [each.resource for each in selection.invocations(VALIDATING, write)],
                concerns_alike=self._selects_alike(VALIDATING),
            ),
        )

    def plugins(self, enabled: Collection[str]) -> tuple[Plugin, ...]:
        return tuple(plugin for plugin in self._plugins if plugin.name in enabled)

    def _covers(self, phase: Phase) -> Handles:
        def handles(operation: Operation, resource: Resource, subresource: str) -> bool:
            operations = [operation]
            if operation is Operation.UPDATE and not subresource:
                operations.append(Operation.CREATE)  # updates and patches that find no object create one
            covering = self._configurations.covering
            return any(covering(phase, each, resource, subresource) for each in operations)

        return handles

    def _selects_alike(self, phase: Phase) -> Handles:
        """Builds ``Plugin.concerns_alike``. Selectors read only labels, but rules may depend on the object's name."""

        def selects_alike(operation: Operation, resource: Resource, subresource: str) -> bool:
            if operation is not Operation.CREATE or subresource:
                return False
            return not any(
                coverage.excluded or any(names for names, _ in coverage.resources)
                for candidate in self._configurations.covering(phase, operation, resource, subresource)
                for coverage in (candidate.coverage, *(each for _, each in candidate.bindings))
            )

        return selects_alike
