"""The event loop of a program that runs on the cluster's clock, such as an operator under test.

It runs within callbacks of the cluster's loop, in the same thread: whenever one of its sockets is ready, or one of its
timers is due on the cluster's clock. So virtual time advances only when neither the cluster nor the program has work.
"""

import asyncio
import contextvars
import selectors
import socket
import weakref
from collections.abc import Callable
from contextlib import ExitStack, nullcontext
from typing import Any

import anyio.to_thread

from actors import Clock, Handle
from orchestrator.embedding.virtual_time.clock import VirtualClock
from orchestrator.embedding.virtual_time.wall_clock_patch import WallClockPatch

MAX_ITERATIONS = 64
"""The maximum number of consecutive iterations before this loop yields to the cluster's loop."""
THREAD_SECONDS = 1.0
"""The most real time for which virtual time stands still while a thread of the program works, such as a handler that is
not async. A thread that works longer, such as a kopf daemon, continues in real time."""
RESOLUTION_SECONDS = 1e-6
"""How early a timer may fire. Virtual time is a sum of floats, so it has rounding errors."""
AIOHTTP_CLEANUP_TIMER = ("aiohttp.helpers", "_weakref_handle")
"""The timer by which a connection pool of aiohttp looks every 15 s for connections that were idle, in real time."""
AIOHTTP_CLEANUP_DELAY_SECONDS = 86_400.0
"""The extra delay of the ``AIOHTTP_CLEANUP_TIMER`` timer, so that it fires 7 times in a virtual week, not 40,000
times."""


class NonBlockingSelector(selectors.DefaultSelector):
    """A selector that never blocks. The cluster's loop does the waiting, and calls ``on_ready`` for a ready socket.

    That loop watches the descriptor of epoll or kqueue. On Windows, which has neither, it watches each socket.
    ``on_poll`` learns for how long each poll would have blocked: zero if there is work, and None without a timer.
    """

    def __init__(self, on_ready: Callable[[], None], on_poll: Callable[[float | None], None]) -> None:
        super().__init__()
        self._on_poll = on_poll
        self._host_loop, self._on_ready = asyncio.get_running_loop(), on_ready
        self._has_descriptor = hasattr(self, "fileno")
        if self._has_descriptor:
            self._host_loop.add_reader(self.fileno(), on_ready)

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        ready = super().select(0)
        self._on_poll(0 if ready else timeout)
        return ready

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        key = super().register(fileobj, events, data)
        if not self._has_descriptor and events & selectors.EVENT_READ:
            self._host_loop.add_reader(key.fd, self._on_ready)
        if not self._has_descriptor and events & selectors.EVENT_WRITE:
            self._host_loop.add_writer(key.fd, self._on_ready)
        return key

    def unregister(self, fileobj: Any) -> selectors.SelectorKey:
        key = super().unregister(fileobj)
        if not self._has_descriptor:
            self._host_loop.remove_reader(key.fd)
            self._host_loop.remove_writer(key.fd)
        return key

    def close(self) -> None:
        if self._has_descriptor:
            self._host_loop.remove_reader(self.fileno())
        for key in list(self.get_map().values()):
            self.unregister(key.fd)
        super().close()


class GuestLoop(asyncio.SelectorEventLoop):
    """An event loop of asyncio within the running one. Signals stay with the process."""

    def __init__(self, clock: Clock) -> None:
        self._cluster_clock = clock
        super().__init__(NonBlockingSelector(self.run_due_work, self._stop_when_idle))
        self._clock_resolution = RESOLUTION_SECONDS
        self._host_loop = asyncio.get_running_loop()
        self._wall_clock_patch = WallClockPatch(clock) if isinstance(clock, VirtualClock) else None
        self._sockets: weakref.WeakValueDictionary[int, socket.socket] = weakref.WeakValueDictionary()
        """The connections that this loop has opened, by local port."""
        self.time_freezes: set[ExitStack] = set()
        """An entry for each thread for which virtual time stands still."""
        self._anyio_limiter: anyio.CapacityLimiter | None = None
        self._anyio_freezes: dict[object, ExitStack] = {}
        self._iterations = 0
        self._timer: Handle | None = None

    def time(self) -> float:
        return self._cluster_clock.monotonic()

    def call_at(  # type: ignore[override]
        self, when: float, callback: Callable[..., Any], *args: Any, context: contextvars.Context | None = None
    ) -> asyncio.TimerHandle:
        if (getattr(callback, "__module__", ""), getattr(callback, "__name__", "")) == AIOHTTP_CLEANUP_TIMER:
            when += AIOHTTP_CLEANUP_DELAY_SECONDS
        return super().call_at(when, callback, *args, context=context)

    def owns_port(self, port: int) -> bool:
        """Whether ``port`` is the local port of an open connection of this loop."""
        sock = self._sockets.get(port)
        return sock is not None and sock.fileno() >= 0

    def run_due_work(self) -> None:
        """Do the work that is due now. Called in a callback of the cluster's loop, never in a task."""
        if self.is_closed():
            return
        self._iterations = 0
        with self._wall_clock_patch or nullcontext():
            asyncio._set_running_loop(None)  # asyncio exports this function for other implementations of loops.
            try:
                self.run_forever()
            finally:
                asyncio._set_running_loop(self._host_loop)

    def _stop_when_idle(self, idle_seconds: float | None) -> None:
        """End the turn unless work is due, and schedule the next turn. A ready socket triggers its own turn."""
        self._iterations += 1
        self._follow_anyio_threads()
        is_busy = idle_seconds is not None and idle_seconds < RESOLUTION_SECONDS
        if is_busy and self._iterations < MAX_ITERATIONS:
            return
        self.stop()
        if self._timer is not None:
            self._timer.cancel()
        if is_busy:
            self._schedule_turn()
        elif idle_seconds is not None:
            self._timer = self._cluster_clock.call_later(idle_seconds, self._schedule_turn)

    def _schedule_turn(self) -> None:
        self._host_loop.call_soon(self.run_due_work)

    def release(self) -> None:
        """Close the loop, whose tasks have ended."""
        if self._timer is not None:
            self._timer.cancel()
        for time_freeze in list(self.time_freezes):
            time_freeze.close()
        self.close()

    async def sock_connect(self, sock: socket.socket, address: Any) -> None:
        await super().sock_connect(sock, address)
        if sock.family in (socket.AF_INET, socket.AF_INET6):
            self._sockets[sock.getsockname()[1]] = sock

    def run_in_executor[T](self, executor: Any, func: Callable[..., T], *args: Any) -> asyncio.Future[T]:  # type: ignore[override]
        future = super().run_in_executor(executor, func, *args)
        time_freeze = self._freeze_time()
        future.add_done_callback(lambda _: time_freeze.close())
        return future

    async def find_anyio_limiter(self) -> None:
        """anyio, which kr8s and httpx use, has its own threads. Its limiter for this loop knows which are at work."""
        self._anyio_limiter = anyio.to_thread.current_default_thread_limiter()

    def _follow_anyio_threads(self) -> None:
        borrowers = set(self._anyio_limiter.statistics().borrowers) if self._anyio_limiter else set()
        for borrower in borrowers - self._anyio_freezes.keys():
            self._anyio_freezes[borrower] = self._freeze_time()
        for borrower in self._anyio_freezes.keys() - borrowers:
            self._anyio_freezes.pop(borrower).close()

    def _freeze_time(self) -> ExitStack:
        """Stop virtual time for a thread until the result is closed, but at most for ``THREAD_SECONDS``."""
        time_freeze = ExitStack()
        if isinstance(self._cluster_clock, VirtualClock) and self._wall_clock_patch is not None:
            time_freeze.enter_context(self._cluster_clock.outside())
            time_freeze.enter_context(self._wall_clock_patch)
            time_freeze.callback(self._host_loop.call_later(THREAD_SECONDS, time_freeze.close).cancel)
            self.time_freezes.add(time_freeze)
            time_freeze.callback(self.time_freezes.remove, time_freeze)
        return time_freeze

    def add_signal_handler(self, sig: int, callback: Callable[..., object], *args: Any) -> None:  # type: ignore[override]
        """Do nothing."""

    def remove_signal_handler(self, sig: int) -> bool:
        return False
