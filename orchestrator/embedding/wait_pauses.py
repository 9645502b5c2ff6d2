"""The pauses between the checks of a ``wait``. They grow with the wait, and a change of the object ends a long one."""

import asyncio
from collections.abc import Callable
from contextlib import aclosing, suppress

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.reflector import WatchQuery
from orchestrator.embedding.runtime import EmbeddedRuntime
from orchestrator.embedding.watching import watch_changes

POLL_SECONDS = 0.05
"""The longest pause in real time, and the shortest in virtual time."""
FIRST_POLL_SECONDS = 0.005
"""The first pause in real time, where most goals are met within milliseconds."""
REAL_SHARE = 1 / 8
VIRTUAL_SHARE = 1 / 32
"""Each pause is this share of the time waited so far."""


class WaitPauses:
    """Watches the object of ``query`` from the first pause that is longer than ``POLL_SECONDS`` until it is closed."""

    def __init__(self, runtime: EmbeddedRuntime, query: WatchQuery) -> None:
        self._runtime, self._query = runtime, query
        self._has_changed = False
        self._alarm = asyncio.Event()
        self._watch: asyncio.Task[None] | None = None

    def close(self) -> None:
        if self._watch is not None:
            self._watch.cancel()

    async def pause(self, waited_seconds: float, remaining_seconds: float, is_met: Callable[[], bool] | None) -> None:
        """``is_met`` is for a goal that can be met without a change of the object. It is polled during the pause."""
        if self._runtime.is_virtual:
            seconds = max(min(VIRTUAL_SHARE * waited_seconds, remaining_seconds), POLL_SECONDS)
        else:
            seconds = min(max(REAL_SHARE * waited_seconds, FIRST_POLL_SECONDS), POLL_SECONDS)
        if seconds <= POLL_SECONDS:
            await self._runtime.system.clock.sleep(seconds)
        elif self._watch is None or self._watch.done():
            self._watch = self._runtime.watch_tasks.start(self._follow_changes(), "changes for wait")
            await self._runtime.system.clock.sleep(POLL_SECONDS)  # The object may change before the watch opens.
        else:
            await self._wait_for_change(seconds, is_met)

    async def _wait_for_change(self, seconds: float, is_met: Callable[[], bool] | None) -> None:
        steps = 1 if is_met is None else int(seconds / POLL_SECONDS)
        for _ in range(steps):
            timer = self._runtime.system.clock.call_later(POLL_SECONDS if is_met else seconds, self._alarm.set)
            try:
                await self._alarm.wait()
            finally:
                timer.cancel()
                self._alarm.clear()
            if self._has_changed or (is_met is not None and is_met()):
                break
        self._has_changed = False

    async def _follow_changes(self) -> None:
        with suppress(StatusError, TransportError):  # The next pause opens another watch.
            async with aclosing(watch_changes(self._runtime.system, self._runtime.client, self._query, 0)) as changes:
                async for _ in changes:
                    self._end_pause()
        self._end_pause()

    def _end_pause(self) -> None:
        self._has_changed = True
        self._alarm.set()
