"""Tells the operator of lost audit events. Unlike a failure to deliver them, a loss does not end with a recovery."""

import asyncio
import contextvars
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from actors.log import Log
from orchestrator.health import BackgroundWork

ERROR_LOG_SECONDS = 60.0
"""The minimum time between two log entries, except for the last."""
AUDIT_LOSS = BackgroundWork(
    "audit-loss",
    "audit events were lost",
    "remove the cause; this report ends a day after the last loss",
    min_failures=1,
    min_seconds=0,
    expiry_seconds=86_400,
)

log = Log(name="orchestrator.audit")


class LostEvents:
    """Counts and logs the losses of one server, in any thread. ``report`` gets a description of each."""

    def __init__(self, report: Callable[[str], None] = lambda cause: None) -> None:
        self._report = report
        self._lock = threading.Lock()
        self._total = self._logged = 0
        self._reason = ""
        self._next_log_time = 0.0

    def add(self, reason: str, events: int = 1) -> None:
        with self._lock:
            self._total += events
            self._reason = reason
        self._report(f"{self._total:,} in all; {reason}")
        if time.monotonic() >= self._next_log_time:
            self.flush()

    def flush(self) -> None:
        """Log the losses since the last entry."""
        with self._lock:
            if events := self._total - self._logged:
                log.error("audit events are lost", reason=self._reason, events=events, total=self._total)
                self._logged, self._next_log_time = self._total, time.monotonic() + ERROR_LOG_SECONDS


def build_reporter(work: BackgroundWork) -> Callable[[str], None]:
    """A function with which any thread reports a failure of ``work``, or "" for a success, as the calling actor."""
    loop, variables = asyncio.get_running_loop(), contextvars.copy_context()

    def report_on_loop(reason: str) -> None:
        if reason:
            work.report_failure(reason)
        else:
            work.report_success()

    def report(reason: str) -> None:
        with suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(report_on_loop, reason, context=variables)

    return report
