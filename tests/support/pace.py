"""Scales the time limits of tests, so that they also hold on slow and busy machines."""

import time

REFERENCE_SECONDS = 0.02
"""CPU time of ``_time_reference_workload`` on the machine on which the limits were set."""


def _time_reference_workload() -> float:
    started_at, total = time.process_time(), 0
    for number in range(200_000):
        total += number * number % 7
    return time.process_time() - started_at


def measure_slowdown() -> float:
    """How many times longer than on the reference machine the same work takes at present; at least 1."""
    return max(1.0, sorted(_time_reference_workload() for _ in range(3))[1] / REFERENCE_SECONDS)
