"""The entry point to the CEL expressions of admission webhooks and policies: their compiler and evaluator. Pure.

All expressions see ``object``, ``oldObject``, ``request`` (an ``AdmissionRequest`` without the objects),
``namespaceObject`` and ``authorizer``. Policies also have ``variables`` and, with a ``paramKind``, ``params``. The
language itself, in ``compiler``, is imported with the first expression.

Source: ``apiserver/pkg/admission/plugin/cel`` in kubernetes/kubernetes.
"""

from typing import TYPE_CHECKING

from orchestrator.api.admission.expressions import AccessDecider, PolicyScope
from orchestrator.apimachinery.encoded import Object

if TYPE_CHECKING:
    from orchestrator.api.admission.compiler import Activation, AdmissionCompiler


def get_admission_compiler(scope: PolicyScope | None = None) -> AdmissionCompiler:
    """The compiler for the expressions of a policy, or for those of webhooks if ``scope`` is None."""
    from orchestrator.api.admission.compiler import get_admission_compiler

    return get_admission_compiler(scope)


def create_activation(scope: PolicyScope | None, values: Object, decide: AccessDecider) -> Activation:
    """The evaluator of expressions for one request. ``values`` has the variables, except ``authorizer``."""
    from orchestrator.api.admission.compiler import Activation

    return Activation(get_admission_compiler(scope), values, decide)
