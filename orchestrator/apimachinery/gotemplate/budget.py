"""Limits the work of one rendering. A template is a program: a few actions can loop for hours or fill the memory."""

from typing import Any

from orchestrator.apimachinery.gotemplate.errors import TemplateError

MAX_STEPS = 50_000
"""The default limit of a rendering. A step is an action, an iteration, a value or ``STEP_CHARACTERS`` of text."""
STEP_CHARACTERS = 64
MAX_LENGTH = 1_000_000
"""The maximum length of a text or list that one function builds from a number. Go's ``printf`` has the same limit."""


class StepBudget:
    """The steps that a rendering may still take. ``limit`` None: any number."""

    def __init__(self, limit: int | None) -> None:
        self._limit = limit
        self._steps = 0

    def count_steps(self, count: int) -> None:
        self._steps += count
        if self._limit is not None and self._steps > self._limit:
            raise TemplateError(f"the template takes more than {self._limit} steps")

    def count_value(self, value: Any) -> None:
        """Count a value with all its parts. A list that contains another list twice counts that list twice."""
        pending = [] if self._limit is None else [value]
        while pending:
            part = pending.pop()
            if isinstance(part, str):
                self.count_steps(len(part) // STEP_CHARACTERS)
            elif isinstance(part, dict | list):
                self.count_steps(len(part))
                pending += part.values() if isinstance(part, dict) else part


def check_length(length: int) -> int:
    """Return ``length``, the length of a text or list that is about to be built, unless it is too large."""
    if length > MAX_LENGTH:
        raise TemplateError(f"a result may have a length of at most {MAX_LENGTH}")
    return length
