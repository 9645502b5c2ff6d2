"""Pending asks: a slot for each reply, and the deadlines.

Most asks use a few different timeouts. Asks with the same timeout expire in the order in which they were made, so they
share one timer.
"""

import asyncio
import math
from collections.abc import Callable
from itertools import takewhile
from typing import Any

from actors._core.slips import build_seconds_error
from actors._core.task_asks import TaskAsk
from actors.call import encode_call
from actors.clock import Clock, Handle
from actors.trace import Trace

OK, REFUSED, DOWN, TIMEOUT, FULL, CYCLE, TOO_LARGE = range(7)
Reply = tuple[int, bytes]
"""Status and body."""

MAX_SHARED_TIMERS = 64
"""How many different timeouts get a shared timer. Asks with other timeouts get a timer each."""

OpenAsk = tuple[int, bytes, "asyncio.Future[Reply]", "Deadlines"]
"""A pending ask: its correlation ID, its encoded ``Call``, the reply's future, and its timeout's ``Deadlines``."""


class Deadlines:
    """The deadlines of pending asks with one timeout, the earliest first."""

    __slots__ = ("by_ask", "seconds", "shared", "timer")

    def __init__(self, seconds: float, shared: bool) -> None:
        self.seconds = seconds
        self.shared = shared
        self.by_ask: dict[int, float] = {}  # by correlation ID
        self.timer: Handle | None = None

    def find_expired(self, now: float) -> list[int]:
        """The correlation IDs of the asks whose deadline has passed at ``now``."""
        return [correlation for correlation, _ in takewhile(lambda item: item[1] <= now, self.by_ask.items())]


class PendingAsks:
    """The pending asks of one system."""

    def __init__(self, clock: Clock, loop: asyncio.AbstractEventLoop) -> None:
        self._clock = clock
        self._loop = loop
        self._deadlines: dict[float, Deadlines] = {}
        self._last_correlation = 0
        self._max_shared_timers = MAX_SHARED_TIMERS
        self.waiting: dict[int, asyncio.Future[Reply]] = {}
        self.task_asks: dict[int, TaskAsk] = {}
        self.withdraw: Callable[[int], object] = lambda correlation: None
        """Called when the asker stops waiting before the reply, to notify the node that received the ask."""

    def open(self, seconds: float | None, trace: Trace | None, slot: Any = None) -> OpenAsk:
        """Reserve a reply slot: a new future, or ``slot`` for an ask from another node."""
        correlation = self._last_correlation = self._last_correlation + 1
        if seconds is None:
            seconds = math.inf
        try:
            deadline = self._clock.monotonic() + seconds
        except TypeError:
            raise build_seconds_error("timeout", seconds) from None
        deadlines = self._deadlines.get(seconds)
        if deadlines is None:
            deadlines = self._create_deadlines(seconds)
        future: asyncio.Future[Reply] = slot or asyncio.Future(loop=self._loop)
        self.waiting[correlation] = future
        deadlines.by_ask[correlation] = deadline
        if deadlines.timer is None and seconds != math.inf:
            deadlines.timer = self._clock.call_later(seconds, lambda: self._expire_asks(deadlines))
        return correlation, encode_call((correlation, deadline, trace)), future, deadlines

    def close(self, ask: OpenAsk) -> None:
        """Release the slot; a later reply is discarded."""
        correlation, _, _, deadlines = ask
        if correlation in self.waiting:
            del self.waiting[correlation]
            self.withdraw(correlation)
        deadlines.by_ask.pop(correlation, None)
        if not deadlines.shared and not deadlines.by_ask and deadlines.timer is not None:
            deadlines.timer.cancel()

    def complete(self, correlation: int, status: int, body: bytes) -> bool:
        """Complete an ask. Returns False if nobody waits for it any more."""
        future = self.waiting.pop(correlation, None)
        if future is None or future.done():
            return False
        future.set_result((status, body))
        return True

    def redirect(self, correlation: int, target: Any) -> None:
        """Record whose handler the ask of a task waits for now; None if the reply depends on no handler."""
        if correlation in self.task_asks:
            self.task_asks[correlation].target = target

    def stop(self) -> None:
        for deadlines in self._deadlines.values():
            if deadlines.timer is not None:
                deadlines.timer.cancel()
        self._deadlines.clear()
        # ``close`` cancels only unshared timers, so asks made after the system stops each get their own.
        self._max_shared_timers = 0

    def _create_deadlines(self, seconds: float) -> Deadlines:
        deadlines = Deadlines(seconds, len(self._deadlines) < self._max_shared_timers)
        if deadlines.shared:
            self._deadlines[seconds] = deadlines
        return deadlines

    def _expire_asks(self, deadlines: Deadlines) -> None:
        now = self._clock.monotonic()
        deadlines.timer = None
        for correlation in deadlines.find_expired(now):
            del deadlines.by_ask[correlation]
            self.complete(correlation, TIMEOUT, b"")
        if deadlines.by_ask:
            next_deadline = next(iter(deadlines.by_ask.values()))
            deadlines.timer = self._clock.call_later(next_deadline - now, lambda: self._expire_asks(deadlines))
