"""Makes a router's writes in the background, so that a slow API server delays no change of the routes."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Awaitable, Callable, Collection, Iterator
from contextlib import contextmanager

from actors import Context, Timer
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.boundary import Guard
from orchestrator.client.messages import Enqueue
from orchestrator.health import BackgroundWork

RETRY_SECONDS = 10.0

Write = Callable[[], Awaitable[None]]
Writes = dict[str, Write | None]
"""The write of each object that an update has visited; None if the object needs no write."""


def guard_write(guard: Guard, write: Write) -> Write:
    """A write whose exception suspends only its object."""

    async def write_guarded() -> None:
        with guard:
            await write()

    return write_guarded


def request_update(context: Context) -> None:
    context.ref.tell_nowait(Enqueue("", [], [], 0))


class WriteQueue:
    """Makes the latest write of each object in order, and reports the failures as ``work``."""

    def __init__(self, work: BackgroundWork) -> None:
        self._work = work
        self._pending: OrderedDict[str, Write | None] = OrderedDict()
        self._current_key = ""
        self._failures: dict[str, str] = {}
        self._timer: Timer | None = None
        self._is_writing = False

    @property
    def failed_keys(self) -> Collection[str]:
        """The objects that the next update must visit, because their last write has failed."""
        return self._failures.keys()

    @contextmanager
    def track_update(self, context: Context) -> Iterator[Writes]:
        """Enclose an update, which adds its writes to the mapping. They replace the pending writes of their objects.

        If a write records a failure, the actor later gets another ``Enqueue``.
        """
        writes: Writes = {}
        yield writes
        self._pending.update(writes)
        if not self._is_writing:
            self._is_writing = True
            context.task(self._write_pending(context), "writes")

    def record_failure(self, subject: str, cause: Exception | str) -> None:
        if not (isinstance(cause, StatusError) and cause.code == 404):  # The object was deleted meanwhile.
            self._failures.setdefault(self._current_key, f"{subject}: {cause}")

    async def _write_pending(self, context: Context) -> None:
        if self._timer is not None:
            self._timer.cancel()
        try:
            while self._pending:
                self._current_key, write = self._pending.popitem(last=False)
                self._failures.pop(self._current_key, None)
                if write is not None:
                    await write()
        finally:
            self._is_writing = False
        if self._failures:
            self._work.report_failure(next(iter(self._failures.values())))
            self._timer = context.send_after(RETRY_SECONDS, Enqueue("", [], [], 0))
        else:
            self._work.report_success()
