"""Keeps an async context manager open on an event loop in a thread of its own."""

import asyncio
import contextvars
import threading
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, suppress

from actors._core.portal import Portal


class LoopThread[T, P: Portal]:
    """Enters ``create()`` in a new thread, which inherits no context variables. Raises what entering raises."""

    value: T
    portal: P
    """The result of ``create_portal(value)``."""

    def __init__(
        self,
        name: str,
        create: Callable[[], AbstractAsyncContextManager[T]],
        create_portal: Callable[[T], P],
        create_loop: Callable[[], asyncio.AbstractEventLoop] | None = None,
    ) -> None:
        self._create, self._create_portal, self._create_loop = create, create_portal, create_loop
        self._started = threading.Event()
        self._ended = threading.Event()  # An interrupted ``Thread.join`` may report a running thread as ended.
        self._failure: BaseException | None = None
        self._thread = threading.Thread(target=contextvars.Context().run, args=[self._run], name=name, daemon=True)
        self._thread.start()
        self._started.wait()
        if not hasattr(self, "portal"):
            self._raise_failure()

    def stop(self, timeout: float | None = None) -> bool:
        """Leave the context manager, and raise what leaving raises. Returns False if ``timeout`` has passed.

        In a forked process, nothing is stopped. On the loop's own thread, the stop only begins.
        """
        if not self._thread.is_alive():
            self._raise_failure()
            return True
        with suppress(RuntimeError):  # The loop has ended by itself.
            self.portal.loop.call_soon_threadsafe(self._stopping.set)
        if threading.current_thread() is self._thread or not self._ended.wait(timeout):
            return False
        self._thread.join()
        self._raise_failure()
        return True

    def _run(self) -> None:
        try:
            with asyncio.Runner(loop_factory=self._create_loop) as runner:
                try:
                    runner.run(self._wait_for_stop())
                finally:
                    if hasattr(self, "portal"):
                        self.portal.is_closing = True
        except BaseException as failure:
            self._failure = failure
        finally:
            if hasattr(self, "portal"):
                self.portal.fail_pending_calls()
            self._started.set()
            self._ended.set()

    async def _wait_for_stop(self) -> None:
        self._stopping = asyncio.Event()
        async with self._create() as self.value:
            self.portal = self._create_portal(self.value)
            self._started.set()
            await self._stopping.wait()

    def _raise_failure(self) -> None:
        failure, self._failure = self._failure, None
        if failure is not None:
            raise failure
