"""Bounds the work that a function does on the event loop.

The caller runs the function within a ``WorkBudget``. Code whose cost depends on its input reports an estimate with
``charge_work``. When the budget is spent, ``BudgetSpent`` interrupts the function, and the caller runs the function
again in a thread, where there is no budget (``apiserver.offloading``). Estimates are counted, not timed, so the same
input always takes the same path.
"""

from contextvars import ContextVar

LOOP_MICROSECONDS = 20_000
"""The estimated CPU time that one function may take on the event loop."""


class BudgetSpent(BaseException):
    """Interrupts work that is too long for the event loop. Like a cancellation, it passes ``except Exception``."""


class WorkBudget:
    """A context in which ``charge_work`` counts. ``remaining`` is in estimated microseconds."""

    __slots__ = ("_token", "remaining")

    def __enter__(self) -> None:
        self.remaining: float = LOOP_MICROSECONDS
        self._token = _budget.set(self)

    def __exit__(self, *_: object) -> None:
        _budget.reset(self._token)


_budget: ContextVar[WorkBudget | None] = ContextVar("work budget", default=None)
get_work_budget = _budget.get
"""Returns the current budget; None if work is not limited."""


def charge_work(microseconds: float) -> None:
    """Count work against the current budget, if there is a budget. Raises ``BudgetSpent``."""
    budget = _budget.get()
    if budget is not None:
        budget.remaining -= microseconds
        if budget.remaining < 0:
            raise BudgetSpent
