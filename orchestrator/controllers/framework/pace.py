"""Keeps the runs of one key apart, so that the changes in between are handled together."""

from math import inf

MAX_KEYS = 4096
"""When more keys than this are remembered, those that have their whole burst again are forgotten."""
BUILT_IN_BURST = 32
"""The burst of built-in controllers. It covers the rollout of a small workload, whose writes then have the order that
they have in Kubernetes."""


class Pace:
    """Allows a key one run in ``interval`` seconds, and ``burst`` further runs that it has saved up while idle."""

    __slots__ = ("_burst", "_interval", "_prune_at", "_runs")

    def __init__(self, interval: float, burst: int) -> None:
        self._interval = interval
        self._burst = burst
        self._runs: dict[str, tuple[float, float]] = {}
        """For each key, the time of its last run, and the time at which it has its whole burst again."""
        self._prune_at = MAX_KEYS

    def get_due_time(self, key: str, *, is_busy: bool) -> float:
        """When ``key`` may run next. A busy controller grants no burst."""
        last_run, refilled_at = self._runs.get(key, (-inf, -inf))
        return last_run + self._interval if is_busy else refilled_at - self._burst * self._interval

    def record_run(self, key: str, now: float) -> None:
        refilled_at = max(self._runs.get(key, (now, now))[1], now) + self._interval
        self._runs[key] = now, min(refilled_at, now + (self._burst + 1) * self._interval)
        if len(self._runs) > self._prune_at:
            self._runs = {other: times for other, times in self._runs.items() if times[1] > now}
            self._prune_at = max(MAX_KEYS, 2 * len(self._runs))
