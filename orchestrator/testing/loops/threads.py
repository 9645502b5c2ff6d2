"""The event loop of an async test that has neither a seed nor another runner. It is deterministic without threads."""

import asyncio
import math
import threading
import time
from collections.abc import Callable
from typing import Any

from actors.testing import DeterministicLoop
from actors.testing.loop import list_working_anyio_threads

THREAD_SECONDS = 5.0
"""The most real time for which virtual time stands still while a thread works. The thread may wait for virtual time."""
POLL_SECONDS = 0.001


class ThreadTolerantLoop(DeterministicLoop):
    """Runs threads, and lets virtual time wait for those of executors and of anyio."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed, shuffle=True)
        self.on_thread_use: Callable[[], object] = lambda: None
        """Called whenever a thread takes part in the run, which the seed then no longer determines."""
        self._has_callback = threading.Event()
        self._earlier_threads = set(threading.enumerate())
        self._calls: set[asyncio.Future[Any]] = set()
        self._deadlines: dict[object, float] = {}
        """For each working call or thread, the real time at which virtual time goes on without it."""

    def _wait(self, timeout: float | None) -> None:
        if timeout == 0 and not self._deadlines:
            return
        now, working = time.perf_counter(), [*self._calls, *list_working_anyio_threads()]
        self._deadlines = {work: self._deadlines.get(work, now + THREAD_SECONDS) for work in working}
        if timeout == 0:
            return
        if working:
            self.on_thread_use()
        if max(self._deadlines.values(), default=-math.inf) > now or (working and timeout is None):
            self._has_callback.wait(POLL_SECONDS)
        elif timeout is None and set(threading.enumerate()) - self._earlier_threads:
            self._has_callback.wait(THREAD_SECONDS)  # Nothing tells whether the program's own thread is at work.
            if not self._has_callback.is_set():
                super()._wait(timeout)
        elif not self._has_callback.is_set():
            super()._wait(timeout)
        self._has_callback.clear()

    def _write_to_self(self) -> None:
        self._has_callback.set()

    def call_soon_threadsafe(self, *args: Any, **options: Any) -> asyncio.Handle:  # type: ignore[override]
        self.on_thread_use()
        return asyncio.BaseEventLoop.call_soon_threadsafe(self, *args, **options)

    def run_in_executor(self, *args: Any) -> asyncio.Future[Any]:  # type: ignore[override]
        self.on_thread_use()
        call: asyncio.Future[Any] = asyncio.BaseEventLoop.run_in_executor(self, *args)
        self._calls.add(call)
        call.add_done_callback(self._calls.discard)
        return call

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:
        """Leave the executor to ``close``, because a timeout in virtual time would expire at once."""
