"""What can be wrong with an expression, and what can go wrong with its evaluation."""

from __future__ import annotations


class CelError(ValueError):
    """The expression does not compile. The message names each fault with its place in the expression."""


class EvaluationError(Exception):
    """The expression has no value for these variables. The message is in the words of Kubernetes."""


class CostExceeded(Exception):
    """The evaluation reached the cost limit of one expression. Unlike other errors, ``||`` never suppresses it."""


FAILURES = (EvaluationError, TypeError, AttributeError, OverflowError)
"""What evaluation raises. The errors of Python mean that a value has a type for which the operation does not exist."""


def no_overload() -> EvaluationError:
    return EvaluationError("no such overload")


def described(error: Exception) -> str:
    """Kubernetes' error message for an exception in ``FAILURES``."""
    if isinstance(error, EvaluationError):
        return str(error)
    return "integer overflow" if isinstance(error, OverflowError) else "no such overload"
