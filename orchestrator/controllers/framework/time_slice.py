"""Measures the time that a controller occupies the event loop, and pauses the controller after each time slice."""

import time
import types
from collections.abc import Coroutine, Generator
from typing import Any

from actors import Clock

SLICE_SECONDS = 0.02
"""How long a controller's workers may occupy the event loop before they pause."""
PAUSE_SHARE = 0.1
"""The length of a pause, as a share of the time that the workers occupied the event loop. An API request needs many
iterations of the loop, so yielding for a single iteration would not let the request finish."""
MAX_PAUSE_SECONDS = 0.1


class TimeSlice:
    """Shared by the workers of one controller. Virtual time stands still while code runs, so it causes no pauses."""

    __slots__ = ("_clock", "_occupied_seconds", "_resume_at", "cpu_seconds")

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._occupied_seconds = 0.0
        self._resume_at = 0.0
        self.cpu_seconds = 0.0
        """The CPU time of all work so far."""

    @types.coroutine
    def run_measured(self, work: Coroutine[Any, Any, None]) -> Generator[Any, Any, bool]:
        """Await ``work`` and count the time between its suspensions. Returns whether ``work`` was ever suspended."""
        error: BaseException | None = None
        was_suspended = False
        while True:
            started_at, cpu_before = self._clock.monotonic(), time.thread_time()
            try:
                awaited = work.send(None) if error is None else work.throw(error)
            except StopIteration:
                return was_suspended
            finally:
                error = None
                self.cpu_seconds += time.thread_time() - cpu_before
                self._occupied_seconds += self._clock.monotonic() - started_at
            was_suspended = True
            try:
                yield awaited
            except BaseException as thrown:  # A cancellation, or the error of an awaited future, belongs to ``work``.
                error = thrown

    def compute_pause(self) -> float:
        """The seconds that a worker must wait before its next key; zero while the slice lasts."""
        if self._occupied_seconds >= SLICE_SECONDS:
            self._resume_at = self._clock.monotonic() + min(self._occupied_seconds * PAUSE_SHARE, MAX_PAUSE_SECONDS)
            self._occupied_seconds = 0.0
        if self._resume_at and (remaining := self._resume_at - self._clock.monotonic()) > 0:
            return remaining
        self._resume_at = 0.0
        return 0.0
