"""The event loop of an async test that has neither a seed nor another runner. It is deterministic without threads."""

import asyncio
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from actors.testing import DeterministicLoop
from actors.testing.loop import list_working_anyio_threads

THREAD_SECONDS = 5.0
"""The most real time for which threads can hold virtual time without a break. They may wait for virtual time."""
POLL_SECONDS = 0.001
"""For how long they hold each further jump of the time."""


class ThreadTolerantLoop(DeterministicLoop):
    """Runs threads, and lets virtual time wait for those of executors and of anyio."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed, shuffle=True)
        self.on_thread_use: Callable[[], object] = lambda: None
        """Called whenever a thread takes part in the run, which the seed then no longer determines."""
        self._has_callback = threading.Event()
        self._earlier_threads = set(threading.enumerate())
        self._calls: set[asyncio.Future[Any]] = set()
        self._patience_seconds = THREAD_SECONDS

    def _wait(self, timeout: float | None) -> None:
        if timeout == 0:
            return
        if self._calls or not all(map(self._works_for_other_loop, list_working_anyio_threads())):
            self._wait_for_threads(timeout)
        else:
            self._patience_seconds = THREAD_SECONDS
            if timeout is None and set(threading.enumerate()) - self._earlier_threads:
                self._has_callback.wait(THREAD_SECONDS)  # Nothing tells whether the program's own thread is at work.
            if not self._has_callback.is_set():
                super()._wait(timeout)
        self._has_callback.clear()

    def _wait_for_threads(self, timeout: float | None) -> None:
        if timeout is not None and self._patience_seconds <= 0:
            self._patience_seconds = POLL_SECONDS
            super()._wait(timeout)
        else:
            started_at = time.perf_counter()
            self._has_callback.wait(POLL_SECONDS)
            self._patience_seconds -= time.perf_counter() - started_at

    def _works_for_other_loop(self, worker: threading.Thread) -> bool:
        """All loops share anyio's threads. Only a worker's stack has the future that it will complete."""
        top = sys._current_frames().get(worker.ident or 0)
        frames = [frame for frame, _ in traceback.walk_stack(top)] if top else []
        futures = (frame.f_locals.get("future") for frame in frames if "anyio" in frame.f_code.co_filename)
        return any(isinstance(future, asyncio.Future) and future.get_loop() is not self for future in futures)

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
