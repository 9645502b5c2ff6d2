"""Asking many actors at once."""

import asyncio
from collections.abc import Iterable
from typing import Any

from actors._core import current
from actors.errors import ActorError
from actors.message import Ask
from actors.ref import DEFAULT_ASK_SECONDS, Ref


async def ask_many[R](
    refs: Iterable[Ref[Any]], message: Ask[R], timeout: float | None = DEFAULT_ASK_SECONDS
) -> list[R | ActorError]:
    """Ask all ``refs`` concurrently. Returns the replies in the order of ``refs``, an ``ActorError`` for each failure.

    Raises ``AskCycle`` if one of the actors waits for the asker.
    """
    targets = list(refs)
    sender = current.actor.get()
    if sender is not None and current.is_in_handler(sender):
        for ref in targets:
            ref._check_cycle(sender)
    replies: list[Any] = await asyncio.gather(*(ref.ask(message, timeout) for ref in targets), return_exceptions=True)
    for reply in replies:
        if isinstance(reply, BaseException) and not isinstance(reply, ActorError):
            raise reply
    return replies
