"""Makes a router's writes in the background, so that a slow API server delays no change of the routes."""

from collections import OrderedDict
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator
from contextlib import contextmanager

from actors import Context, Timer
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.boundary import Guard
from orchestrator.client.messages import Enqueue
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork

RETRY_SECONDS = 10.0
UPDATE_NOW, UPDATE_LATER = ("now",), ("later",)
"""The only work queue keys of a router. Its ``ChangeLog`` says what has changed."""
LATER_SECONDS = 5.0
"""The delay before a router restores what it has written, so that two writers cannot keep each other busy."""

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


def choose_update_time(old: View | None, new: View | None) -> Iterable[str]:
    """The keys for an object that a router serves. Every change needs an update, but its status is not urgent."""
    if old is None or new is None or old.encoded.rest != new.encoded.rest:
        return UPDATE_NOW
    return UPDATE_LATER if (old.annotations, old.deleting) == (new.annotations, new.deleting) else UPDATE_NOW


class WriteQueue:
    """Makes the latest write of each object in order, and reports the failures as ``work``."""

    def __init__(self, work: BackgroundWork) -> None:
        self._work = work
        self._pending: OrderedDict[str, Write | None] = OrderedDict()
        self._current_key = ""
        self._failures: dict[str, str] = {}
        self._timer: Timer | None = None
        self._is_writing = False
        self._later_timer: Timer | None = None

    def request_later_update(self, context: Context) -> None:
        if self._later_timer is None:
            self._later_timer = context.send_after(LATER_SECONDS, Enqueue("", [], [], 0))

    @property
    def failed_keys(self) -> Collection[str]:
        """The objects that the next update must visit, because their last write has failed."""
        return self._failures.keys()

    @contextmanager
    def track_update(self, context: Context) -> Iterator[Writes]:
        """Enclose an update, which adds its writes to the mapping. They replace the pending writes of their objects.

        If a write records a failure, the actor later gets another ``Enqueue``.
        """
        if self._later_timer is not None:
            self._later_timer.cancel()
            self._later_timer = None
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
