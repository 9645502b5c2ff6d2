"""Merges the status updates of a workload that follow each other closely.

A status that only reports progress is soon replaced by the next status. Writing every step costs the most when the API
server is busy, so the delay of such a status grows with the time that the controller's writes take.
"""

from collections.abc import Callable

import msgspec

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.controllers.framework.pace import Pace

BUSY_WRITE_SECONDS = 0.02
"""The duration of a write from which the API server counts as busy."""
DELAY_IN_WRITES = 30
"""The delay in units of one write's duration. A new pod is ready after about this many writes and watch events."""
LOADED_DELAY_SECONDS = 0.05
"""The shortest delay of a controller that is under load."""
MAX_DELAY_SECONDS = 0.9
"""The longest delay. It is shorter than the quiet period after which a cluster counts as settled."""
BURST = 16
"""Covers the rollouts of a few small workloads."""


class _WaitingStatus(msgspec.Struct, frozen=True):
    status: Object
    since: float
    replaces: tuple[str, bytes]
    """The uid and the stored status of the object."""


class StatusPacer:
    """Decides when a controller writes the status of each workload.

    A controller that writes more than ``BURST`` statuses, at more than one in ``LOADED_DELAY_SECONDS``, is under load.
    ``cancel_delay`` is called with the key of a status whose delay is no longer needed.
    """

    __slots__ = ("_cancel_delay", "_clock", "_delay_seconds", "_load", "_waiting")

    def __init__(self, clock: Clock, cancel_delay: Callable[[str], None]) -> None:
        self._clock = clock
        self._cancel_delay = cancel_delay
        self._load = Pace(LOADED_DELAY_SECONDS, BURST)
        self._delay_seconds = 0.0
        self._waiting: dict[str, _WaitingStatus] = {}

    def record_write_duration(self, seconds: float) -> None:
        is_busy = seconds >= BUSY_WRITE_SECONDS
        self._delay_seconds = min(seconds * DELAY_IN_WRITES, MAX_DELAY_SECONDS) if is_busy else 0.0

    def compute_delay(self, workload: View, status: Object, *, is_urgent: bool) -> float:
        """The seconds for which a changed status must wait. After a result of zero, the caller writes the status."""
        key, now = workload.key, self._clock.monotonic()
        waiting = self._waiting.pop(key, None)
        since = now if waiting is None else waiting.since
        is_loaded = self._load.get_due_time("", is_busy=False) > now
        due_at = since + max(self._delay_seconds, LOADED_DELAY_SECONDS if is_loaded else 0.0)
        if due_at > now and not is_urgent:
            self._waiting[key] = _WaitingStatus(status, since, (workload.uid, workload.encoded.status))
            return due_at - now
        if waiting is not None:
            self._cancel_delay(key)
        self._load.record_run("", now)
        return 0.0

    def find_waiting_status(self, workload: View) -> Object | None:
        """The status that waits to be written. The next status builds on it, so merging loses no time or revision."""
        waiting = self._waiting.get(workload.key)
        if waiting is None or waiting.replaces != (workload.uid, workload.encoded.status):
            return None
        return waiting.status

    def forget(self, key: str) -> None:
        """Drop the waiting status of an object that is deleted or needs no update."""
        self._waiting.pop(key, None)
