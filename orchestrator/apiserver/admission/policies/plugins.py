"""Builds the two admission plugins that evaluate mutating and validating policies."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from orchestrator.api.custom.catalog import Catalog
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.admission.policies.configurations import MUTATING, VALIDATING, Configurations
from orchestrator.apiserver.admission.policies.expressions import Expressions
from orchestrator.apiserver.admission.policies.mutating import Mutating
from orchestrator.apiserver.admission.policies.parameters import Parameters
from orchestrator.apiserver.admission.policies.selection import Selection
from orchestrator.apiserver.admission.policies.validating import Validating
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.mirror import Mirror


class Policies:
    """The admission policies of one server. ``changed`` is called when the set of handled requests changes."""

    def __init__(self, mirror: Mirror, kinds: Catalog, authorizer: Authorizer, changed: Callable[[], None]) -> None:
        configurations = Configurations(mirror, kinds, changed)
        selection = Selection(configurations, mirror, Parameters(mirror, kinds))
        expressions = Expressions(mirror, kinds, authorizer)
        self.plugins = (
            Plugin(
                "MutatingAdmissionPolicy",
                Mutating(selection, expressions, kinds).run,
                partial(configurations.covers_request, MUTATING),
                mutates=True,
                reinvokes=True,
                concerns_alike=partial(configurations.is_selection_cacheable, MUTATING),
            ),
            Plugin(
                "ValidatingAdmissionPolicy",
                Validating(selection, expressions).run,
                partial(configurations.covers_request, VALIDATING),
                versions=lambda write: [each.resource for each in selection.invocations(VALIDATING, write)],
                concerns_alike=partial(configurations.is_selection_cacheable, VALIDATING),
            ),
        )
