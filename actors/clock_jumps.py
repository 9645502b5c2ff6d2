"""Notices when the wall clock is set, and corrects timestamps that were taken before."""

import time
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

from actors.clock import Clock, Handle
from actors.delays import align_delay

MIN_JUMP_SECONDS = 2.0
"""A smaller step of the wall clock is ignored."""
POLL_SECONDS = 1.0
MAX_PERIODS = 64
"""The number of jumps that are remembered."""
MAX_SKEW_SECONDS = 60.0
"""A timestamp that is further in the future was taken by a wrong clock, or is compared with a wrong clock."""
MAX_FUTURE_TIMESTAMPS = 65_536

JumpListener = Callable[[float], object]
"""Is called with the seconds by which the wall clock has jumped; they are negative if it was set back."""


class _Period(NamedTuple):
    """The wall-clock times between two jumps, during which the wall clock was ``offset`` ahead of monotonic time."""

    begin: float
    end: float
    offset: float


class ClockJumpMonitor:
    """A ``Clock`` that tells its listeners of a jump before it returns the first time after that jump.

    Timers count monotonic time, so whoever has set a timer for a wall-clock time must set it again after a jump. While
    there are listeners, the monitor polls the machine's clock. It does not poll virtual time. A machine that wakes
    from suspension sees a jump forward.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self.monotonic, self.sleep, self.call_later = clock.monotonic, clock.sleep, clock.call_later
        self._period_begin = clock.time()
        self._offset = self._period_begin - clock.monotonic()
        self._past_periods: deque[_Period] = deque(maxlen=MAX_PERIODS)
        self._first_seen: dict[float, float] = {}
        """For each timestamp in the future, the monotonic time at which it was first corrected."""
        self._listeners: dict[JumpListener, None] = {}
        self._poll_timer: Handle | None = None

    def add_listener(self, listener: JumpListener) -> None:
        self.time()  # The listener must not hear of an earlier jump.
        self._listeners[listener] = None
        if self._poll_timer is None and self._clock.time is time.time:
            self._poll()

    def remove_listener(self, listener: JumpListener) -> None:
        self._listeners.pop(listener, None)
        if not self._listeners and self._poll_timer is not None:
            self._poll_timer.cancel()
            self._poll_timer = None

    def time(self) -> float:
        """Unix time."""
        before, now, after = self.monotonic(), self._clock.time(), self.monotonic()
        if after - before > MIN_JUMP_SECONDS / 4:  # The process was paused between the readings.
            return self.time()
        old_offset, self._offset = self._offset, now - after
        if abs(self._offset - old_offset) >= MIN_JUMP_SECONDS:
            self._past_periods.append(_Period(self._period_begin, after + old_offset, old_offset))
            self._period_begin = now
            for listener in list(self._listeners):
                listener(self._offset - old_offset)
        return now

    def correct_timestamp(self, timestamp: float) -> float:
        """What the present clock would have shown at the moment ``timestamp``, so that a duration can count from it.

        A timestamp in the future that no known jump explains counts from the moment at which it was first corrected.
        """
        now = self.time()
        if self._period_begin - MIN_JUMP_SECONDS <= timestamp <= now + MIN_JUMP_SECONDS:
            return timestamp
        for period in reversed(self._past_periods):
            if period.begin - MIN_JUMP_SECONDS <= timestamp <= period.end:
                return timestamp - period.offset + self._offset
        if timestamp <= now + MAX_SKEW_SECONDS:
            return timestamp
        if len(self._first_seen) >= MAX_FUTURE_TIMESTAMPS:
            self._first_seen.clear()
        return self._first_seen.setdefault(timestamp, self.monotonic()) + self._offset

    def _poll(self) -> None:
        self._poll_timer = self.call_later(align_delay(self.monotonic(), POLL_SECONDS), self._poll)
        self.time()
