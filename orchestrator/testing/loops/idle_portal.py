"""The way into the event loop of an async test, which is idle whenever pytest runs synchronous code."""

import asyncio
import threading
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from typing import Any

from actors.system import RUNNING
from orchestrator.embedding.proxies.portal import Portal
from orchestrator.embedding.virtual_time.clock import running_loop

SLICE_SECONDS = 0.01
"""How long another thread runs a lent loop at a time."""
PAUSE_SECONDS = 0.002
"""The pause between two slices, in which the test's thread can take the loop back."""


class IdlePortal(Portal):
    """Runs ``loop`` for the duration of each call. Other threads than the test's run the loop only while it is lent."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(loop)
        self._test_thread = self._thread
        self._lock = threading.RLock()
        """Held while this object runs the loop."""
        self._is_lent = False
        self._wakeup = threading.Event()

    def set_lent(self, is_lent: bool) -> bool:
        """Lend the loop to other threads, or take it back. Returns the previous state."""
        was_lent, self._is_lent = self._is_lent, is_lent
        self._wakeup.set()
        with self._lock:
            return was_lent

    @contextmanager
    def serve_while_lent(self, has_clients: Callable[[], bool]) -> Iterator[None]:
        """Within this context a thread runs the lent loop for the HTTPS clients of synchronous fixtures."""
        is_stopping, had_clients = threading.Event(), threading.Event()

        def is_needed() -> bool:
            if has_clients():  # It misses a client in the middle of its TLS handshake.
                had_clients.set()
            return had_clients.is_set()

        def serve_clients() -> None:
            while not is_stopping.wait(PAUSE_SECONDS):
                self._run_slice(is_needed)
                if not self._is_lent:
                    self._wakeup.wait()
                    self._wakeup.clear()

        thread = threading.Thread(target=serve_clients, name="podium fixtures", daemon=True)
        thread.start()
        try:
            yield
        finally:
            is_stopping.set()
            self._wakeup.set()
            thread.join()

    def _wait_for_result[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        if threading.current_thread() is not self._test_thread:
            future = asyncio.run_coroutine_threadsafe(coroutine, self.loop)
            while not wait([future], PAUSE_SECONDS).done:
                if self.loop.is_closed():
                    raise RuntimeError("the cluster has stopped")
                self._run_slice(lambda: True)
            return future.result()
        if running_loop() is None:
            return self._run_loop(coroutine)
        with ThreadPoolExecutor(1) as helper:  # The caller is a fixture on another loop, and loops cannot be nested.
            return helper.submit(self._run_loop, coroutine).result()

    async def _await_result[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        return self._wait_for_result(coroutine)

    def _run_slice(self, is_needed: Callable[[], bool]) -> None:
        if self._lock.acquire(blocking=False):
            try:
                if self._is_lent and not self.loop.is_running() and is_needed():
                    self._run_loop(asyncio.tasks.sleep(SLICE_SECONDS))
            finally:
                self._lock.release()

    def _run_loop[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        with self._lock:
            self._move_to_thread(threading.current_thread())
            try:
                return self.loop.run_until_complete(coroutine)
            finally:
                self._move_to_thread(self._test_thread)

    def _move_to_thread(self, thread: threading.Thread) -> None:
        """An actor system takes messages directly only from the thread that runs its loop."""
        self._thread = thread
        for system in list(RUNNING):
            if system.loop is self.loop and thread.ident is not None:
                system.thread = thread.ident
