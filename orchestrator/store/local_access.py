"""Lets the components of one process read an actor's state without a message."""

import asyncio
from collections.abc import Callable, Sequence

from orchestrator.store.protocol import GetReply

KeyReader = Callable[[Sequence[str]], GetReply | None]
"""The store's reader. It returns the reply to a ``Get`` of the current values, or None if that reply has to wait."""


class LocalAccess[T]:
    """A reader that an actor offers while it runs.

    ``reader`` is None while the actor restarts, and in any process that does not run the actor. A caller then sends a
    message.
    """

    __slots__ = ("reader",)

    def __init__(self) -> None:
        self.reader: T | None = None

    async def offer(self, reader: T) -> None:
        """Offer ``reader`` until cancelled. Run this as a task of the actor, so that even a kill ends the offer."""
        self.reader = reader
        try:
            await asyncio.Event().wait()
        finally:
            if self.reader is reader:
                self.reader = None
