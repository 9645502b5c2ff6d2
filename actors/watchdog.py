"""Reports code that blocks ("holds") the event loop, while the loop is still blocked.

A thread schedules a heartbeat callback in the loop every 10 ms. If the callback is late, the loop is blocked: the
thread reports the current task and the stack of the loop's thread.
"""

from __future__ import annotations

import asyncio
import sys
import threading
import time
import traceback
from collections import OrderedDict
from typing import TYPE_CHECKING, Any

import msgspec

from actors.actor import Actor
from actors.exit import Exit
from actors.log import log
from actors.message import Ask, Tell
from actors.ref import Ref

if TYPE_CHECKING:
    from actors.system import System

HOLD_SECONDS = 0.05
"""Longest time for which a callback may hold the loop."""
BEAT_SECONDS = 0.01
"""Interval between heartbeats.

A heartbeat counts as late after the watchdog's limit minus this interval, so that every hold above the limit is
detected.
"""
REPORT_WINDOW_SECONDS = 10.0
"""The minimum time between two reports of one code location that blocks the loop; repeats are only counted."""
MAX_PLACES = 256
"""How many recently reported code locations are remembered."""
STACK_LINES = 30
"""The number of innermost stack frames that a report includes."""


class Hold(Tell, wire_name="actors.watchdog.Hold"):
    """A report that code blocked the event loop.

    ``actor`` is the path of the responsible actor, or the name of a task that belongs to no actor.
    """

    actor: str
    seconds: float
    stack: list[str]


class HoldStatistics(msgspec.Struct, frozen=True):
    """Statistics of a watchdog."""

    holds: int
    reported: int
    longest_seconds: float
    watching: bool
    """Whether the watchdog is active. False on a loop with virtual time, where a heartbeat cannot be late."""


class Holds(Ask[HoldStatistics], wire_name="actors.watchdog.Holds"):
    """To a watchdog: return its statistics."""


class Watchdog(Actor):
    """Logs each place that holds the loop for ``seconds``, and afterwards sends a ``Hold`` to ``report``.

    A longer hold is always detected. A hold shorter than ``seconds`` minus 10 ms is never reported. On a loop with
    virtual time the watchdog does nothing.
    """

    def __init__(self, seconds: float = HOLD_SECONDS, report: Ref[Any] | None = None) -> None:
        if seconds <= BEAT_SECONDS:
            raise ValueError(f"expected more than {BEAT_SECONDS} seconds, found {seconds}")
        self._seconds = seconds
        self._report = report
        self._sampler: _Sampler | None = None

    async def start(self) -> None:
        loop = asyncio.get_running_loop()
        if hasattr(loop, "wall_time"):
            return
        self._sampler = _Sampler(self.context.system, loop, self._seconds, self._report)
        self._sampler.start()

    async def receive(self, message: Any) -> HoldStatistics | None:
        match message:
            case Holds():
                return HoldStatistics(0, 0, 0.0, False) if self._sampler is None else self._sampler.statistics()
        return None

    async def stop(self, exit: Exit) -> None:
        if self._sampler is not None:
            self._sampler.stop()


class _Sampler(threading.Thread):
    def __init__(
        self, system: System, loop: asyncio.AbstractEventLoop, seconds: float, report: Ref[Any] | None
    ) -> None:
        super().__init__(name="actors watchdog", daemon=True)
        self._system = system
        self._loop = loop
        self._late = seconds - BEAT_SECONDS
        self._report = report
        self._loop_thread = threading.get_ident()
        self._over = threading.Event()
        self._places: OrderedDict[str, float] = OrderedDict()  # time of the last report for each place
        self._holds = self._reported = 0
        self._longest = 0.0

    def stop(self) -> None:
        self._over.set()

    def statistics(self) -> HoldStatistics:
        return HoldStatistics(self._holds, self._reported, self._longest, True)

    def run(self) -> None:
        while not self._over.wait(BEAT_SECONDS):
            beat = threading.Event()
            asked = time.monotonic()
            try:
                self._loop.call_soon_threadsafe(beat.set)
            except RuntimeError:
                return  # The loop is closed.
            if not beat.wait(self._late):
                self._held(beat, asked)

    def _held(self, beat: threading.Event, asked: float) -> None:
        task = asyncio.current_task(self._loop)
        if task is None or self._over.is_set():
            return  # The loop is idle; the machine was slow to wake it.
        actor, stack = self._actor(task), self._stack()
        place = stack[-1] if stack else actor
        self._holds += 1
        news = self._is_news(place)
        if news:
            self._reported += 1
            log.warning("the loop is held", actor=actor, over_seconds=self._late, stack="".join(stack))
        while not beat.wait(self._late):
            if self._over.is_set():
                return
        seconds = time.monotonic() - asked
        self._longest = max(self._longest, seconds)
        if news and self._report is not None:
            self._tell(Hold(actor, seconds, stack))

    def _tell(self, hold: Hold) -> None:
        assert self._report is not None, "only called with somebody to tell"
        try:
            self._loop.call_soon_threadsafe(self._report.tell_nowait, hold)
        except RuntimeError:
            pass  # The loop is closed.

    def _stack(self) -> list[str]:
        frame = sys._current_frames().get(self._loop_thread)
        return traceback.format_stack(frame)[-STACK_LINES:] if frame is not None else []

    def _actor(self, task: asyncio.Task[Any]) -> str:
        for cell in list(self._system.cells.values()):
            if cell.worker is task:
                return cell.path
        return task.get_name()  # The name of an owned task includes the actor's path.

    def _is_news(self, place: str) -> bool:
        now = time.monotonic()
        if now - self._places.get(place, -REPORT_WINDOW_SECONDS) < REPORT_WINDOW_SECONDS:
            return False
        self._places[place] = now
        self._places.move_to_end(place)
        if len(self._places) > MAX_PLACES:
            self._places.popitem(last=False)
        return True
