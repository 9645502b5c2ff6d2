"""The CEL expressions of admission webhooks and admission policies. Pure.

All see ``object``, ``oldObject``, ``request`` (an ``AdmissionRequest`` without the objects), ``namespaceObject`` and
``authorizer``. Policies also have ``variables`` and, with a ``paramKind``, ``params``. The language itself, in
``admission_language``, is imported with the first expression.

Source: ``apiserver/pkg/admission/plugin/cel`` in kubernetes/kubernetes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from orchestrator.api.admission_terms import Decide, Scope
from orchestrator.apimachinery.encoded import Object

if TYPE_CHECKING:
    from orchestrator.api.admission_language import Activation, Language


def language(scope: Scope | None = None) -> Language:
    """The compiler for the expressions of a policy, or for those of webhooks if ``scope`` is None."""
    from orchestrator.api.admission_language import language

    return language(scope)


def activation(scope: Scope | None, values: Object, decide: Decide) -> Activation:
    """The evaluator of expressions for one request. ``values`` has the variables, except ``authorizer``."""
    from orchestrator.api.admission_language import Activation

    return Activation(language(scope), values, decide)
