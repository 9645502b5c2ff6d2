"""Builds the two admission plugins that evaluate mutating and validating policies."""

from collections.abc import Callable
from functools import partial

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.admission.policies.configurations import MUTATING, VALIDATING, PolicyRegistry
from orchestrator.apiserver.admission.policies.expressions import EvaluationFactory
from orchestrator.apiserver.admission.policies.mutating import MutatingPolicyPlugin
from orchestrator.apiserver.admission.policies.parameters import ParameterResolver
from orchestrator.apiserver.admission.policies.selection import PolicySelector
from orchestrator.apiserver.admission.policies.validating import ValidatingPolicyPlugin
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.mirror import ObjectMirror


class PolicyAdmission:
    """The admission policies of one server. ``changed`` is called when the set of handled requests changes."""

    def __init__(
        self, mirror: ObjectMirror, kinds: ResourceCatalog, authorizer: Authorizer, changed: Callable[[], None]
    ) -> None:
        self.registry = configurations = PolicyRegistry(mirror, kinds, changed)
        selection = PolicySelector(configurations, mirror, ParameterResolver(mirror, kinds))
        expressions = EvaluationFactory(mirror, kinds, authorizer)
        self.enabled_plugins = (
            Plugin(
                "MutatingAdmissionPolicy",
                MutatingPolicyPlugin(selection, expressions, kinds).run,
                partial(configurations.covers_request, MUTATING),
                mutates=True,
                reinvokes=True,
                is_selection_cacheable=partial(configurations.is_selection_cacheable, MUTATING),
                thread_safe=True,
            ),
            Plugin(
                "ValidatingAdmissionPolicy",
                ValidatingPolicyPlugin(selection, expressions).run,
                partial(configurations.covers_request, VALIDATING),
                versions=lambda write: [
                    invocation.resource for invocation in selection.iter_invocations(VALIDATING, write)
                ],
                is_selection_cacheable=partial(configurations.is_selection_cacheable, VALIDATING),
                thread_safe=True,
            ),
        )
