"""Reports code that blocks ("holds") the event loop, while the loop is still blocked.

A thread schedules a heartbeat callback in the loop every 10 ms. If the callback is late, the loop is blocked: the
thread reports the current task and the stack of the loop's thread.
"""

import asyncio
import sys
import threading
import time
import traceback
from collections import OrderedDict
from typing import TYPE_CHECKING, Any

from actors.actor import Actor
from actors.encoding.report import Report
from actors.errors import UNHANDLED, Refused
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
MAX_LOCATIONS = 256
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


class HoldStatistics(Report, frozen=True):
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
        self._sampler: _HeartbeatThread | None = None

    async def start(self) -> None:
        loop = asyncio.get_running_loop()
        if hasattr(loop, "wall_time"):
            return
        self._sampler = _HeartbeatThread(self.context.system, loop, self._seconds, self._report)
        self._sampler.start()

    async def receive(self, message: Any) -> HoldStatistics | None:
        match message:
            case Holds():
                return HoldStatistics(0, 0, 0.0, False) if self._sampler is None else self._sampler.statistics()
            case _:
                raise Refused(UNHANDLED, f"{self.context.path} has no case for {type(message).__qualname__}")

    async def stop(self, exit: Exit) -> None:
        if self._sampler is not None:
            self._sampler.stop()


class _HeartbeatThread(threading.Thread):
    def __init__(
        self, system: System, loop: asyncio.AbstractEventLoop, seconds: float, report: Ref[Any] | None
    ) -> None:
        super().__init__(name="actors watchdog", daemon=True)
        self._system = system
        self._loop = loop
        self._late_seconds = seconds - BEAT_SECONDS
        self._report = report
        self._loop_thread = threading.get_ident()
        self._stop_event = threading.Event()
        self._last_reports: OrderedDict[str, float] = OrderedDict()  # time of the last report for each place
        self._holds = self._reported = 0
        self._longest = 0.0

    def stop(self) -> None:
        self._stop_event.set()

    def statistics(self) -> HoldStatistics:
        return HoldStatistics(self._holds, self._reported, self._longest, True)

    def run(self) -> None:
        self._system.loops.run_blocking("watchdog", self._watch_loop)

    def _watch_loop(self) -> None:
        while not self._stop_event.wait(BEAT_SECONDS):
            beat = threading.Event()
            scheduled_at = time.monotonic()
            try:
                self._loop.call_soon_threadsafe(beat.set)
            except RuntimeError:
                return  # The loop is closed.
            if not beat.wait(self._late_seconds):
                self._report_blocked_loop(beat, scheduled_at)

    def _report_blocked_loop(self, beat: threading.Event, scheduled_at: float) -> None:
        task = asyncio.current_task(self._loop)
        if task is None or self._stop_event.is_set():
            return  # The loop is idle; the machine was slow to wake it.
        actor, stack = self._find_actor_path(task), self._capture_loop_stack()
        location = stack[-1] if stack else actor
        self._holds += 1
        should_report = self._should_report(location)
        if should_report:
            self._reported += 1
            log.warning("the loop is held", actor=actor, over_seconds=self._late_seconds, stack="".join(stack))
        while not beat.wait(self._late_seconds):
            if self._stop_event.is_set():
                return
        seconds = time.monotonic() - scheduled_at
        self._longest = max(self._longest, seconds)
        if should_report and self._report is not None:
            self._send_report(Hold(actor, seconds, stack))

    def _send_report(self, hold: Hold) -> None:
        assert self._report is not None, "only called with somebody to tell"
        try:
            self._loop.call_soon_threadsafe(self._report.tell_nowait, hold)
        except RuntimeError:
            pass  # The loop is closed.

    def _capture_loop_stack(self) -> list[str]:
        frames: dict[int, Any] = getattr(sys, "_current_frames", dict)()
        frame = frames.get(self._loop_thread)
        return traceback.format_stack(frame)[-STACK_LINES:] if frame is not None else []

    def _find_actor_path(self, task: asyncio.Task[Any]) -> str:
        for cell in list(self._system.cells.values()):
            if cell.worker is task:
                return cell.path
        return task.get_name()  # The name of an owned task includes the actor's path.

    def _should_report(self, location: str) -> bool:
        now = time.monotonic()
        if now - self._last_reports.get(location, -REPORT_WINDOW_SECONDS) < REPORT_WINDOW_SECONDS:
            return False
        self._last_reports[location] = now
        self._last_reports.move_to_end(location)
        if len(self._last_reports) > MAX_LOCATIONS:
            self._last_reports.popitem(last=False)
        return True
