"""The times at which both players let pods arrive and end. Equal times give the scheduler the same order of events.

Within one instant, the scheduler's own timers come first, then all pods that end, and then the arrivals one by one.
"""

from orchestrator.bench.traces.trace import TracePod
from orchestrator.scheduler.queue import UNSCHEDULABLE_SECONDS

TICK_SECONDS = 2.0**-20
"""Pods end at multiples of this power of two, and arrive halfway between. Sums of such times are exact."""
STALL_SECONDS = 2 * UNSCHEDULABLE_SECONDS
"""How long the remaining pods may wait in an empty cluster. The scheduler tries each pod again within this time."""


def compute_arrival_time(pod: TracePod) -> float:
    return _round_to_ticks(pod.arrival) + TICK_SECONDS / 2


def compute_end_time(start: float, duration: float) -> float:
    return max(_round_to_ticks(round(round(start, 3) + duration, 3)), (start // TICK_SECONDS + 1) * TICK_SECONDS)


def _round_to_ticks(seconds: float) -> float:
    return round(seconds / TICK_SECONDS) * TICK_SECONDS
