"""Runs calls on a cluster's event loop for code outside that loop."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from actors.testing.loop import DeterministicLoop

T = TypeVar("T")

DEADLOCK_MESSAGE = (
    "a blocking method of the cluster was called on the cluster's own thread, where it would wait forever: "
    "a goal of wait, a behaviour or a program beside the cluster cannot call such a method"
)


class Portal:
    """The way into ``loop``. Create it on the thread that runs the loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.is_always_awaited = False
        """Whether awaitable proxies return coroutines even to callers without an event loop."""
        self._process_id = os.getpid()
        self._thread = threading.current_thread()

    def is_caller_inside(self) -> bool:
        """Whether the loop runs the caller. A program beside a cluster has another loop, but shares the thread."""
        return self.loop.is_running() and threading.current_thread() is self._thread

    def call(self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Block until the loop has run ``coroutine``. Raises ``RuntimeError`` if the loop cannot do so."""
        if os.getpid() != self._process_id:
            coroutine.close()
            raise RuntimeError("the cluster runs in the parent process; give a forked process its kubeconfig instead")
        if self.loop.is_closed() or self.is_caller_inside():
            coroutine.close()
            raise RuntimeError("the cluster has stopped" if self.loop.is_closed() else DEADLOCK_MESSAGE)
        return self._wait_for_result(coroutine)

    def _wait_for_result(self, coroutine: Coroutine[Any, Any, T]) -> T:
        future = asyncio.run_coroutine_threadsafe(coroutine, self.loop)
        try:
            return future.result()
        finally:
            future.cancel()  # An interrupted caller must not leave its call running.

    async def call_async(self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Like ``call``, for a caller on any event loop."""
        if self.is_caller_inside():
            return await coroutine
        if (
            self.loop.is_closed()
            or os.getpid() != self._process_id
            or isinstance(asyncio.get_running_loop(), DeterministicLoop)
        ):
            return self.call(coroutine)  # A deterministic loop cannot await a thread.
        return await self._await_result(coroutine)

    async def _await_result(self, coroutine: Coroutine[Any, Any, T]) -> T:
        return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(coroutine, self.loop))

    def call_function(self, function: Callable[[], T]) -> T:
        """Call a plain function while the loop runs nothing else."""

        async def call_on_loop() -> T:
            return function()

        return function() if self.loop.is_closed() or self.is_caller_inside() else self.call(call_on_loop())
