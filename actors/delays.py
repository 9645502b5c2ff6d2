"""Delays that grow with each attempt, up to a limit."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count

MAX_STEPS = 64
"""Further steps could overflow a float."""


def compute_delay(first: float, last: float, steps: int, factor: float = 2.0) -> float:
    """``first``, multiplied ``steps`` times by ``factor``, but at most ``last``."""
    return min(last, first * factor ** min(steps, MAX_STEPS))


def iterate_delays(first: float, last: float) -> Iterator[float]:
    """An endless series of delays that double from ``first`` until they reach ``last``."""
    return (compute_delay(first, last, steps) for steps in count())
