"""Shuts a system down: waits for a signal, lets actors finish their work, and stops them within a deadline."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from actors._core import current, lifecycle
from actors._core.drain import drain
from actors.exit import SHUTDOWN, SYSTEM_STOPS, Exit
from actors.log import log

if TYPE_CHECKING:
    import signal

    from actors._core.cell import Cell
    from actors._core.signals import SignalHandler
    from actors._core.worker import Workers
    from actors.remoting.remoting import Remoting


class Shutdown:
    """Stops the system of ``root``, once."""

    def __init__(self, root: Cell, workers: Workers, remoting: Remoting, seconds: float) -> None:
        self._system = root.system
        self._root = root
        self._workers = workers
        self._remoting = remoting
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
            await asyncio.shield(self._done)

    async def run(self, drain_seconds: float) -> None:
        """Drain and stop the system, unless a stop has already begun.

        If the caller is cancelled during the drain, the system is still stopped.
        """
        system = self._system
        if self._done is not None:
            return
        cell = current.actor.get()
        if cell is not None and cell.system is system and asyncio.current_task() in (cell.worker, *(cell.tasks or ())):
            # Use a separate task: the stop would cancel the calling task and any task made by ``Runtime.create_task``.
            context = system.context.copy()
            self._task = system.loop.create_task(self.run(drain_seconds), name="stop for an actor", context=context)
            return
        done = self._done = system.loop.create_future()
        try:
            try:
                if drain_seconds > 0:
                    await self._drain_actors(drain_seconds)
            finally:
                await self._stop_system()
        finally:
            done.set_result(None)
            signals, self._signals = self._signals, None
            if signals is not None:
                signals.close()

    async def _drain_actors(self, seconds: float) -> None:
        draining = self._draining = self._system.create_task(
            drain(self._root, seconds, self._remoting.has_queued_messages), "drain"
        )
        try:
            await asyncio.wait([draining])
        finally:
            draining.cancel()
        if draining.cancelled() or not draining.result():
            log.warning("the system stops before its actors have finished", system=self._system.name)

    async def _stop_system(self) -> None:
        system, seconds = self._system, self._seconds
        system._mark_closed()
        stopping = system.create_task(lifecycle.stop(self._root), "stop the system")
        if not await lifecycle.wait_until_done(system.clock, seconds, [stopping]):
            log.error("the system did not stop in time", system=system.name, after_seconds=seconds)
        if system.journal is not None:
            closing = system.create_task(system.journal.close(), "close the store")
            if not await lifecycle.wait_until_done(system.clock, seconds, [closing]):
                log.error("the store did not close in time", system=system.name, after_seconds=seconds)
        for task in list(system._tasks):
            task.cancel()
        await self._workers.stop()
        await asyncio.gather(*system._tasks, return_exceptions=True)
        if not self._root.is_dead():
            await lifecycle.wait_until_done(system.clock, lifecycle.CANCEL_GRACE_SECONDS, lifecycle.abort(self._root))
        await self._remoting.stop()
        # Answer pending asks now, because their timeout timers stop with the system.
        for correlation in list(system.asks.waiting):
            system.answer_down(correlation, self._root, Exit(SHUTDOWN, SYSTEM_STOPS))
        system.asks.stop()
