"""Programs that run in the thread and the time of an embedded cluster."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from actors import Clock
from orchestrator.embedding.virtual_time.guest_loop import GuestLoop

END_SECONDS = 30.0
"""How long a program may take to end, on the cluster's clock, before it is cancelled."""


class Guest:
    """A running program. ``end`` is called on its loop to ask it to end; by default it is cancelled."""

    def __init__(
        self, program: Coroutine[Any, Any, Any], clock: Clock, *, end: Callable[[], object] | None = None
    ) -> None:
        self._clock = clock
        self._end = end
        self.loop = GuestLoop(clock)
        self._ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._preparation = self.loop.create_task(self.loop.find_anyio_limiter())
        self._task: asyncio.Task[Any] = self.loop.create_task(program)
        self._task.add_done_callback(self._on_task_done)
        self.loop.call_soon_threadsafe(lambda: None)

    @property
    def running(self) -> bool:
        return not self._task.done()

    def _on_task_done(self, _: object) -> None:
        if not self._ended.done():
            self._ended.set_result(None)

    async def stop(self) -> None:
        """End the program. Raises the exception that it ended with. A second call does nothing."""
        if self.loop.is_closed():
            return
        if self._end is not None and self.running:
            self.loop.call_soon_threadsafe(self._end)
            cancel_timer = self._clock.call_later(END_SECONDS, self._cancel_task)
            await self._ended
            cancel_timer.cancel()
        self._cancel_task()
        await self._ended
        await self._clean_up_tasks()
        self.loop.release()
        if not self._task.cancelled() and (failure := self._task.exception()) is not None:
            raise failure

    def _cancel_task(self) -> None:
        self.loop.call_soon_threadsafe(self._task.cancel)

    async def _clean_up_tasks(self) -> None:
        """Cancel the tasks that the program has left, and end its asynchronous generators."""
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()

        async def cancel_remaining_tasks() -> None:
            remaining = [task for task in asyncio.all_tasks() if task is not asyncio.current_task()]
            for task in remaining:
                task.cancel()
            await asyncio.gather(*remaining, return_exceptions=True)
            await self.loop.shutdown_asyncgens()

        cleaning: list[asyncio.Task[None]] = []

        def start_cleanup() -> None:
            cleaning.append(self.loop.create_task(cancel_remaining_tasks()))
            cleaning[0].add_done_callback(lambda _: done.set_result(None))

        self.loop.call_soon_threadsafe(start_cleanup)
        await done


class GuestGroup:
    """The programs that run beside a cluster and end before it."""

    def __init__(self) -> None:
        self._guests: list[Guest] = []

    def __len__(self) -> int:
        return len(self._guests)

    def add(self, guest: Guest) -> None:
        self._guests.append(guest)

    def list_loops(self) -> list[GuestLoop]:
        return [guest.loop for guest in self._guests]

    def has_working_thread(self) -> bool:
        """Whether virtual time stands still for a thread of one of these programs."""
        return any(guest.loop.time_freezes for guest in self._guests)

    def have(self, port: int) -> bool:
        """Whether one of these programs opened the connection that comes from ``port``."""
        return any(guest.loop.owns_port(port) for guest in self._guests)

    async def stop(self, keep: int = 0) -> None:
        """End all but the ``keep`` oldest guests, the newest first. Raises the first exception that one ended with."""
        failures = []
        while len(self._guests) > keep:
            try:
                await self._guests.pop().stop()
            except Exception as failure:
                failures.append(failure)
        if failures:
            raise failures[0]
