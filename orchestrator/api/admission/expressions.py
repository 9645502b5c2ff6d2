"""The limits, result types and variables of the expressions of admission. Pure."""

from collections.abc import Callable

import msgspec

from orchestrator.apimachinery.encoded import Object

AccessDecider = Callable[[Object], str | None]
"""Answers an access check of an expression with the reason why it is allowed, or None. The check is an object with
``verb`` and either ``path`` or the fields of a resource, and with ``serviceAccount`` if it is not about the caller."""

BUDGET = 10_000_000
"""The total CEL cost that the expressions of a policy may have for one request."""
MATCH_BUDGET = 2_500_000
"""The total CEL cost that match conditions may have for one request."""


class PolicyScope(msgspec.Struct, frozen=True):
    """The additional variables of a policy's expressions, which webhook expressions do not have."""

    params: bool = False
    variables: tuple[tuple[str, str], ...] = ()
    """The name and the expression of each variable. An expression may use the variables before it."""


ResultTypes = tuple[str, ...]
"""The types that a result may have. An empty tuple allows every type."""

BOOL: ResultTypes = ("bool",)
TEXT: ResultTypes = ("string",)
TEXT_OR_NULL: ResultTypes = ("string", "null_type")
ANY: ResultTypes = ()
CONFIGURATION: ResultTypes = ("Object",)
PATCH: ResultTypes = ("list(JSONPatch)",)


class OutOfBudget(Exception):
    """The expressions have exceeded their cost budget, so no further expression is evaluated."""
