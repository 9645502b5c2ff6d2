"""Merges the status updates of a workload that follow each other closely.

A status that only reports progress is soon replaced by the next status. Writing every step costs the most when the API
server is busy, so the delay of such a status grows with the time that the controller's writes take.
"""

from actors import Clock
from orchestrator.controllers.framework.pace import Pace

BUSY_WRITE_SECONDS = 0.02
"""The duration of a write from which the API server counts as busy."""
DELAY_IN_WRITES = 30
"""The delay in units of one write's duration. A new pod is ready after about this many writes and watch events."""
MAX_DELAY_SECONDS = 0.9
"""The longest delay. It is shorter than the quiet period after which a cluster counts as settled."""
BURST = 16
"""Covers the rollouts of a few small workloads."""


class StatusPacer:
    """Decides when a controller writes the status of each key.

    A controller that writes more than ``BURST`` statuses, at more than one in ``interval`` seconds, is under load. Two
    updates of a key are then ``interval`` seconds apart.
    """

    __slots__ = ("_clock", "_delay_seconds", "_interval", "_load", "_pending_since", "_written_at")

    def __init__(self, clock: Clock, interval: float) -> None:
        self._clock = clock
        self._interval = interval
        self._load = Pace(interval, BURST)
        self._delay_seconds = 0.0
        self._pending_since: dict[str, float] = {}
        self._written_at: dict[str, float] = {}

    def record_write_duration(self, seconds: float) -> None:
        is_busy = seconds >= BUSY_WRITE_SECONDS
        self._delay_seconds = min(seconds * DELAY_IN_WRITES, MAX_DELAY_SECONDS) if is_busy else 0.0

    def compute_delay(self, key: str, *, is_urgent: bool) -> float:
        """The seconds for which a changed status must wait. After a result of zero, the caller writes the status."""
        now = self._clock.monotonic()
        due_at = self._pending_since.setdefault(key, now) + self._delay_seconds
        if self._load.get_due_time("", is_busy=False) > now:
            due_at = max(due_at, self._written_at.get(key, -self._interval) + self._interval)
        if due_at > now and not is_urgent:
            return due_at - now
        del self._pending_since[key]
        self._written_at[key] = now
        self._load.record_run("", now)
        return 0.0

    def forget(self, key: str) -> None:
        """Drop the state of a deleted object."""
        self._pending_since.pop(key, None)
        self._written_at.pop(key, None)
