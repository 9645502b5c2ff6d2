"""What the parts of an expression are compiled to."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

Values = list[Any]
"""The cost so far, the variables, and the variables of macros."""
Run = Callable[[Values], Any]


class Code(NamedTuple):
    """A part of an expression. ``cost`` is charged by whoever calls ``run``; ``run`` charges only what depends on the
    values."""

    run: Run
    cost: int = 0
    root: int = 0
    """The cost of a path's first operand. It is not charged when the path is a branch of ``?:`` or an index."""
    is_path: bool = False
    """Whether it is a variable with selections and indices, which cost less than those of other values."""
    is_constant: bool = False

    @property
    def value(self) -> Any:
        """The value of a constant."""
        return self.run([0])


def constant(value: Any) -> Code:
    return Code(lambda values: value, is_constant=True)
