"""What the parts of an expression are compiled to."""

from collections.abc import Callable
from typing import Any, NamedTuple

EvaluationFrame = list[Any]
"""The state of one evaluation: the cost so far, then the values of the variables and of the macro variables."""
Evaluator = Callable[[EvaluationFrame], Any]


class CompiledNode(NamedTuple):
    """A compiled part of an expression.

    The caller of ``run`` charges ``cost``; ``run`` charges only what depends on the values.
    """

    run: Evaluator
    cost: int = 0
    root: int = 0
    """The cost of a path's first operand. It is not charged when the path is a branch of ``?:`` or an index."""
    is_path: bool = False
    """Whether this is a path: a variable followed by selections and indices, which cost less in a path."""
    is_constant: bool = False

    @property
    def value(self) -> Any:
        """The value of a constant."""
        return self.run([0])


def compile_constant(value: Any) -> CompiledNode:
    return CompiledNode(lambda values: value, is_constant=True)
