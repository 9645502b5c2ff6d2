"""A work queue like client-go's: keys are deduplicated, no key is worked on twice at once, and failures back off.

The queue starts no tasks. Its owner pops keys and reports when the work on each is done.
"""

from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, Protocol

import msgspec

from actors.delays import compute_delay
from orchestrator.client.metrics.components import Histogram

MAX_KEYS = 1_000_000
"""The maximum number of waiting keys. If the queue refuses a key, its owner must check all objects again."""
MAX_CAUSES = 8
"""The most causes (revisions of changes) kept per key. The first is recorded as the cause of the resulting writes."""
BACKOFF_FIRST_SECONDS = 0.005
BACKOFF_MAX_SECONDS = 1000.0
"""The longest retry delay.

It doubles from ``BACKOFF_FIRST_SECONDS`` (client-go's ItemExponentialFailureRateLimiter).
"""

_DURATIONS = Histogram.exponential(1e-8, 10, 10)


class TimerClock(Protocol):
    """The methods of a clock that the queue uses."""

    def monotonic(self) -> float: ...

    def call_later(self, seconds: float, function: Callable[[], None]) -> Any: ...


class WorkItem(msgspec.Struct, frozen=True):
    key: str
    causes: tuple[int, ...]
    """Revisions of the changes that led to the work, oldest first; empty if a timer caused it."""


class QueueStatistics(msgspec.Struct, frozen=True):
    waiting: int
    delayed: int
    working: int
    failing: int
    added: int
    refused: int
    retried: int = 0
    oldest_seconds: float = 0.0
    """How long the oldest waiting key has waited."""


class WorkQueue:
    """Calls ``wake`` when a key becomes ready. The owner then calls ``pop`` until None, and ``done`` for each key."""

    def __init__(self, clock: TimerClock, wake: Callable[[], None], *, capacity: int = MAX_KEYS) -> None:
        self._clock = clock
        self._wake = wake
        self._capacity = capacity
        self._ready: deque[str] = deque()
        self._dirty: dict[str, list[int]] = {}
        """Keys that need work, with their causes. A key that is also being worked on becomes ready after ``done``."""
        self._added_at: dict[str, float] = {}
        """When each key of ``_dirty`` was added, oldest first."""
        self._working: dict[str, float] = {}
        """The keys that are being worked on, with the start of the work."""
        self._delayed: dict[str, tuple[float, Any]] = {}
        self._delayed_causes: dict[str, dict[int, None]] = {}
        """Causes of delayed work. The next ``pop`` of the key returns them, even if it comes before the delay ends."""
        self._failures: dict[str, tuple[int, float]] = {}
        """How often each key has failed in a row, and when it failed first."""
        self._added = 0
        self._refused = 0
        self._retried = 0
        self.wait_durations = _DURATIONS.copy()
        self.work_durations = _DURATIONS.copy()

    def add(self, key: str, causes: Iterable[int] = ()) -> bool:
        """Request work on ``key``. False if the queue is full."""
        key_causes = self._dirty.get(key)
        if key_causes is None:
            if len(self._dirty) >= self._capacity:
                self._refused += 1
                return False
            self._dirty[key] = key_causes = []
            self._added_at[key] = self._clock.monotonic()
            self._added += 1
            if key not in self._working:
                self._ready.append(key)
                self._wake()
        room = MAX_CAUSES - len(key_causes)
        if room > 0:
            key_causes.extend(list(causes)[:room])
        return True

    def add_after(self, key: str, seconds: float, causes: Iterable[int] = ()) -> None:
        """Request work on ``key`` in ``seconds``. The shortest of several delays for one key applies."""
        if seconds <= 0:
            self.add(key, causes)
            return
        for cause in causes:
            delayed_causes = self._delayed_causes.setdefault(key, {})
            if len(delayed_causes) < MAX_CAUSES:
                delayed_causes[cause] = None
        due = self._clock.monotonic() + seconds
        scheduled = self._delayed.get(key)
        if scheduled is not None:
            if scheduled[0] <= due:
                return
            scheduled[1].cancel()
        handle = self._clock.call_later(seconds, lambda: self._on_delay_elapsed(key))
        self._delayed[key] = (due, handle)

    def cancel_delay(self, key: str) -> None:
        """Drop the delayed work on a deleted object, which may not be due for years."""
        if key in self._delayed:
            self._delayed.pop(key)[1].cancel()
            self._delayed_causes.pop(key, None)

    def end_delays(self) -> None:
        """Request work at once on all keys that wait for a delay, except those that back off after a failure."""
        for key in [key for key in self._delayed if key not in self._failures]:
            self._delayed.pop(key)[1].cancel()
            self.add(key)

    def retry(self, key: str, causes: Iterable[int] = ()) -> float:
        """Request work on ``key`` after its back-off. Returns the delay.

        The delay doubles with each failure, but grows no faster than the time for which the key has been failing.
        Otherwise, twenty events during a short outage would cause the longest delay.
        """
        now = self._clock.monotonic()
        failures, since = self._failures.get(key, (0, now))
        self._failures[key] = (failures + 1, since)
        self._retried += 1
        limit = min(BACKOFF_FIRST_SECONDS + (now - since), BACKOFF_MAX_SECONDS)
        seconds = compute_delay(BACKOFF_FIRST_SECONDS, limit, failures)
        self.add_after(key, seconds, causes)
        return seconds

    def forget(self, key: str) -> None:
        """Reset the back-off of ``key`` after a success."""
        self._failures.pop(key, None)

    def failures(self, key: str) -> int:
        return self._failures[key][0] if key in self._failures else 0

    def pop(self) -> WorkItem | None:
        if not self._ready:
            return None
        key = self._ready.popleft()
        self._working[key] = now = self._clock.monotonic()
        self.wait_durations.observe(now - self._added_at.pop(key))
        causes = dict.fromkeys([*self._delayed_causes.pop(key, ()), *self._dirty.pop(key)])
        return WorkItem(key, tuple(causes)[:MAX_CAUSES])

    def done(self, key: str) -> None:
        """Report the end of the work on ``key``. If it was added meanwhile, it is ready again."""
        if (started_at := self._working.pop(key, None)) is not None:
            self.work_durations.observe(self._clock.monotonic() - started_at)
        if key in self._dirty:
            self._ready.append(key)
            self._wake()

    def close(self) -> None:
        """Cancel all delays."""
        for _, handle in self._delayed.values():
            handle.cancel()
        self._delayed.clear()

    def __len__(self) -> int:
        return len(self._ready)

    def count_workable(self) -> int:
        """How many keys are ready or being worked on."""
        return len(self._ready) + len(self._working)

    def list_running_seconds(self) -> list[float]:
        """How long the work on each key that is being worked on has lasted."""
        now = self._clock.monotonic()
        return [now - started_at for started_at in self._working.values()]

    def statistics(self) -> QueueStatistics:
        now = self._clock.monotonic()
        return QueueStatistics(
            waiting=len(self._dirty),
            delayed=len(self._delayed),
            working=len(self._working),
            failing=len(self._failures),
            added=self._added,
            refused=self._refused,
            retried=self._retried,
            oldest_seconds=now - next(iter(self._added_at.values()), now),
        )

    def _on_delay_elapsed(self, key: str) -> None:
        self._delayed.pop(key, None)
        self.add(key)
