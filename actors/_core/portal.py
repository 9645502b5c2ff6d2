"""Runs calls on an event loop for code outside that loop."""

import asyncio
import contextvars
import os
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import CancelledError, Future
from typing import Any


class Portal:
    """The way into ``loop``. Create it on the thread that runs the loop. Subclasses word the errors."""

    fork_message = "the event loop runs in the parent process"
    deadlock_message = "a blocking method was called on the thread of its event loop, where it would wait forever"

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.is_closing = False
        """Whether the loop is about to cancel its tasks and close."""
        self._process_id = os.getpid()
        self._thread = threading.current_thread()
        self._pending: dict[Future[Any], Coroutine[Any, Any, Any]] = {}

    def is_caller_inside(self) -> bool:
        """Whether the caller runs on the loop's thread. A program beside a cluster does so with another loop."""
        return self.loop.is_running() and threading.current_thread() is self._thread

    def check_process(self) -> None:
        """Raise ``RuntimeError`` after a fork, which does not copy the loop's thread."""
        if os.getpid() != self._process_id:
            raise RuntimeError(self.fork_message)

    def call[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Block until the loop has run ``coroutine``. Raises an error if the loop cannot do so."""
        self._check_call(coroutine)
        return self._wait_for_result(coroutine)

    async def call_async[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Like ``call``, for a caller on any event loop."""
        if self.is_caller_inside():
            return await coroutine
        self._check_call(coroutine)
        if hasattr(asyncio.get_running_loop(), "wall_time"):  # A loop with virtual time cannot await a thread.
            return self._wait_for_result(coroutine)
        return await self._await_result(coroutine)

    def call_function[T](self, function: Callable[[], T]) -> T:
        """Call a plain function while the loop runs nothing else."""

        async def call_on_loop() -> T:
            return function()

        return function() if self.loop.is_closed() or self.is_caller_inside() else self.call(call_on_loop())

    def fail_pending_calls(self) -> None:
        """Release the callers whose calls reached the loop too late. Call this method after closing the loop."""
        for future in list(self._pending):
            self._fail_call(future)

    def _build_stopped_error(self) -> Exception:
        return RuntimeError("the event loop is closed")

    def _create_context(self) -> contextvars.Context:
        """The context variables of a call."""
        return contextvars.copy_context()

    def _check_call(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        try:
            self.check_process()
            if self.loop.is_closed():
                raise self._build_stopped_error()
            if self.is_caller_inside():
                raise RuntimeError(self.deadlock_message)
        except Exception:
            coroutine.close()
            raise

    def _wait_for_result[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        future = self._submit(coroutine)
        try:
            return future.result()
        except CancelledError:
            if not self.is_closing:
                raise
            raise self._build_stopped_error() from None
        finally:
            future.cancel()  # An interrupted caller must not leave its call running.

    async def _await_result[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        try:
            return await asyncio.wrap_future(self._submit(coroutine))
        except asyncio.CancelledError:
            caller = asyncio.current_task()
            if not self.is_closing or caller is None or caller.cancelling():
                raise
            raise self._build_stopped_error() from None

    def _submit[T](self, coroutine: Coroutine[Any, Any, T]) -> Future[T]:
        try:
            future = self._create_context().run(asyncio.run_coroutine_threadsafe, coroutine, self.loop)
        except RuntimeError:  # The loop was closed a moment ago.
            coroutine.close()
            raise self._build_stopped_error() from None
        self._pending[future] = coroutine
        future.add_done_callback(lambda _: self._pending.pop(future, None))
        if self.loop.is_closed():
            self._fail_call(future)
        return future

    def _fail_call(self, future: Future[Any]) -> None:
        if (coroutine := self._pending.pop(future, None)) is not None:
            coroutine.close()
            future.cancel()
