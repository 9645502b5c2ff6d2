"""What can be wrong with an expression, and what can go wrong with its evaluation."""


class CelError(ValueError):
    """The expression does not compile. The message names each error with its position in the expression."""


class EvaluationError(Exception):
    """The expression has no value for these variables. The message is in the words of Kubernetes."""


class CostExceeded(Exception):
    """The evaluation reached the cost limit of one expression. Unlike other errors, ``||`` never suppresses it."""


EVALUATION_ERRORS = (EvaluationError, TypeError, AttributeError, OverflowError)
"""What evaluation raises. The errors of Python mean that a value has a type for which the operation does not exist."""


def build_no_overload_error() -> EvaluationError:
    return EvaluationError("no such overload")


def describe_evaluation_error(error: Exception) -> str:
    """Kubernetes' error message for an exception in ``EVALUATION_ERRORS``."""
    if isinstance(error, EvaluationError):
        return str(error)
    return "integer overflow" if isinstance(error, OverflowError) else "no such overload"
