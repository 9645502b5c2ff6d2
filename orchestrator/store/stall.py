"""Keeps a store alive while a write of its log does not fit on the disk.

The write is repeated until it fits. Meanwhile the store is stalled: it refuses at once what would have to wait, and
takes no part in its group, which goes on as if this member were paused.
"""

from collections.abc import Awaitable, Callable
from itertools import count

from actors import Clock
from orchestrator.store.errors import LogFull
from orchestrator.store.replication.replica import LogWrite

RETRY_SECONDS = 0.5


class Stall:
    """``make_room`` is called before a write is repeated, and ``on_change`` whenever ``reason`` has changed."""

    def __init__(self, make_room: Callable[[], Awaitable[None]], on_change: Callable[[], None]) -> None:
        self._make_room = make_room
        self._on_change = on_change
        self._clock: Clock | None = None
        self.reason = ""
        """Why the store is stalled; empty if it is not."""

    def allow_waiting(self, clock: Clock) -> None:
        """Ends the start of the store, which fails instead of waiting, so that its user learns of the full disk."""
        self._clock = clock

    async def run_write(self, write: LogWrite) -> None:
        for attempt in count():
            try:
                await write()
            except LogFull as error:
                if attempt:
                    if self._clock is None:
                        raise
                    self._set_reason(error.reason)
                    await self._clock.sleep(RETRY_SECONDS)
                await self._make_room()
            else:
                self._set_reason("")
                return

    def _set_reason(self, reason: str) -> None:
        if reason != self.reason:
            self.reason = reason
            self._on_change()
