"""Repeats a router's update while the API server does not accept one of its writes."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from actors import Context, Timer
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.messages import Enqueue
from orchestrator.health import BackgroundWork

RETRY_SECONDS = 10.0


class WriteRetries:
    """Collects the failed writes of one update, and reports them as ``work``."""

    def __init__(self, work: BackgroundWork) -> None:
        self._work = work
        self._failures: list[str] = []
        self._timer: Timer | None = None

    def record_failure(self, subject: str, cause: Exception | str) -> None:
        if not (isinstance(cause, StatusError) and cause.code == 404):  # The object was deleted meanwhile.
            self._failures.append(f"{subject}: {cause}")

    @contextmanager
    def track_update(self, context: Context) -> Iterator[None]:
        """Enclose an update. If it records a failure, the actor later gets another ``Enqueue``."""
        self._failures.clear()
        if self._timer is not None:
            self._timer.cancel()
        yield
        if self._failures:
            self._work.report_failure(self._failures[0])
            self._timer = context.send_after(RETRY_SECONDS, Enqueue("", [], [], 0))
        else:
            self._work.report_success()
