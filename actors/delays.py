"""Computes the delays of retries and of periodic checks."""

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


def align_delay(now: float, seconds: float) -> float:
    """A delay of about ``seconds`` that ends at a whole second of the clock. A delay below one second stays as it is.

    An idle process spends most of its CPU time on waking up, so its periodic checks should wake it together.
    """
    return seconds if seconds < 1 else round(now + seconds) - now
