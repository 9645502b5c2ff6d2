"""Shuts a system down: waits for a signal, lets actors finish their work, and stops them within a deadline."""

import asyncio
from collections.abc import Coroutine
from typing import TYPE_CHECKING, Any

import anyio

from actors._core import current, lifecycle
from actors._core.drain import drain
from actors._core.scheduling import schedule_task
from actors.exit import SHUTDOWN, SYSTEM_STOPS, Exit
from actors.log import log

if TYPE_CHECKING:
    import signal

    from actors._core.cell import Cell
    from actors._core.signals import SignalHandler
    from actors._core.worker import Workers

DURABLE_DRAIN_SECONDS = 10.0
"""How long durable actors get for their accepted messages, unless ``drain_seconds`` is set."""


class Shutdown:
    """Stops the system of ``root``, once."""

    def __init__(self, root: Cell, workers: Workers, seconds: float) -> None:
        self._system = root.system
        self._root = root
        self._workers = workers
        self._seconds = seconds
        self._draining: asyncio.Task[bool] | None = None
        self._done: asyncio.Future[None] | None = None  # None until the stop begins
        self._signals: SignalHandler | None = None

    async def until_signal(self) -> signal.Signals | None:
        """Wait for the first SIGTERM or SIGINT, or until the system has stopped."""
        from actors._core.signals import SignalHandler  # needed only here

        if self._signals is None:
            if self._done is not None and self._done.done():
                return None
            self._signals = SignalHandler(self._system.loop, lambda: self._draining and self._draining.cancel())
        return await asyncio.shield(self._signals.first)

    async def wait_until_done(self) -> None:
        """Wait for a stop that has begun."""
        if self._done is not None and not self._done.done():
            await _wait_despite_cancellation(self._done)

    async def run(self, drain_seconds: float | None) -> None:
        """Drain and stop the system, unless a stop has already begun. With None, only durable actors are drained.

        Cancelling the caller ends the drain, but the cancellation is raised only when the system has stopped.
        """
        system = self._system
        if self._done is not None:
            return
        cell = current.actor.get()
        if cell is not None and cell.system is system and asyncio.current_task() in (cell.worker, *(cell.tasks or ())):
            # Use a separate task: the stop would cancel the calling task and any task made by ``Runtime.create_task``.
            context = system.context.copy()
            self._task = schedule_task(system.loop, self.run(drain_seconds), "stop for an actor", context)
            return
        self._done = system.loop.create_future()
        try:
            if drain_seconds is None:
                for extension in system.extensions:
                    if (accepted := extension.drain_accepted()) is not None:
                        await self._wait_for_drain(accepted)
            elif drain_seconds:
                for extension in system.extensions:
                    extension.begin_drain()
                await self._wait_for_drain(self._wait_for_work(drain_seconds))
        finally:
            if system.placement is None or not system.placement.has_peers:
                system._mark_closed()
            stopping = schedule_task(system.loop, self._stop_system(), "shutdown", system.context.copy())
            stopping.add_done_callback(self._on_system_stopped)
            await _wait_despite_cancellation(stopping)

    def _on_system_stopped(self, stopping: asyncio.Task[None]) -> None:
        assert self._done is not None, "the stop has begun"
        self._done.set_result(None)
        signals, self._signals = self._signals, None
        if signals is not None:
            signals.close()

    async def _wait_for_drain(self, wait: Coroutine[Any, Any, bool]) -> None:
        draining = self._draining = self._system.create_task(wait, "drain")
        try:
            await asyncio.wait([draining])
        finally:
            draining.cancel()
        if draining.cancelled() or not draining.result():
            log.warning(
                "the system stops before its actors have finished", system=self._system.name, setting="drain_seconds"
            )

    async def _wait_for_work(self, seconds: float) -> bool:
        """Returns False on timeout."""
        extensions, deadline = self._system.extensions, self._system.clock.monotonic() + seconds
        if not await drain(self._root, seconds, lambda: any(extension.has_work() for extension in extensions)):
            return False
        return all([await extension.finish_drain(deadline) for extension in reversed(extensions)])

    async def _stop_system(self) -> None:
        system, seconds = self._system, self._seconds
        deadline = system.clock.monotonic() + seconds
        system.ordered_stop_deadline = deadline - seconds / 2
        try:
            for extension in reversed(system.extensions):
                await extension.hand_over(system.ordered_stop_deadline, deadline)
        finally:
            system._mark_closed()
        stopping = system.create_task(lifecycle.stop(self._root), "stop the system")
        remaining_seconds = max(0.0, deadline - system.clock.monotonic())
        try:
            has_stopped = await lifecycle.wait_until_done(system.clock, remaining_seconds, [stopping])
        finally:
            system.completes_stops = False
        if not has_stopped:
            setting = lifecycle.SYSTEM_STOP_SETTING
            log.error("the system did not stop in time", system=system.name, after_seconds=seconds, setting=setting)
        for extension in reversed(system.extensions):
            await extension.close(seconds)
        for task in list(system._tasks):
            task.cancel()
        await self._workers.stop()
        await asyncio.gather(*system._tasks, return_exceptions=True)
        if not self._root.is_dead():
            await lifecycle.wait_until_done(system.clock, lifecycle.CANCEL_GRACE_SECONDS, lifecycle.abort(self._root))
        for extension in reversed(system.extensions):
            await extension.stop()
        # Answer pending asks now, because their timeout timers stop with the system.
        for correlation in list(system.asks.waiting):
            system.answer_down(correlation, self._root, Exit(SHUTDOWN, SYSTEM_STOPS))
        system.asks.stop()
        system.dead_letters._log_dropped_at_stop()


async def _wait_despite_cancellation(future: asyncio.Future[None]) -> None:
    """Wait for ``future`` and raise a cancellation only afterwards. A second ``Task.cancel`` ends the wait."""
    try:
        await asyncio.shield(future)
    except asyncio.CancelledError:
        with anyio.CancelScope(shield=True):  # A cancelled anyio scope repeats its cancellation at every await.
            await asyncio.wait([future])
        raise
