"""Changes of one kind as an async iterator, which continues where it was when the server restarts."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncGenerator
from typing import Any

import msgspec

from actors import System
from orchestrator.apimachinery.encoded import join
from orchestrator.apimachinery.errors import StatusError, expired
from orchestrator.client.client import Client, Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.reflector import Open, Query, Reflector, ReflectorMessage
from orchestrator.embedding.fields import Fields, fields
from orchestrator.store.protocol import Event


class Seen(msgspec.Struct, frozen=True):
    """One change: ``type`` is ADDED, MODIFIED or DELETED."""

    type: str
    object: Fields


class Follower(Reflector):
    """Queues changes for an iterator, which grants the server credit for each frame that it has taken."""

    credit_frames = math.inf
    backoff_max_seconds = 1.0

    def __init__(self, client: Client, query: Query, revision: int, found: asyncio.Queue[Any]) -> None:
        super().__init__(client)
        self._wanted, self._found = query, found
        self._listed, self._revision = revision > 0, revision

    async def receive(self, message: ReflectorMessage) -> None:
        if isinstance(message, Open) and not self._found.empty():
            # The iterator returns this ``Open`` to the actor after reading the queued changes. This bounds the queue.
            self._found.put_nowait(message)
        else:
            await super().receive(message)

    async def stop(self, exit: Any) -> None:
        await super().stop(exit)
        self._found.put_nowait(TransportError("watch", f"that its actor ended: {exit.reason}"))

    def _query(self) -> Query:
        return self._wanted

    async def _replace(self, listing: Listing) -> None:
        if self._revision:
            raise expired(f"the changes after revision {self._revision} are no longer kept")

    def _apply(self, events: list[Event]) -> None:
        self._found.put_nowait((events, self._watch))

    def _refused(self, failure: StatusError) -> None:
        self._found.put_nowait(failure)

    def _is_silent(self) -> bool:
        return self._found.empty() and super()._is_silent()


async def watch(system: System, client: Client, query: Query, revision: int) -> AsyncGenerator[Seen, None]:
    """Every change after ``revision`` (0: from now on), in order. Raises ``StatusError`` when it is too old."""
    found: asyncio.Queue[Any] = asyncio.Queue()
    ref = await system.spawn(Follower, client, query, revision, found)
    try:
        while True:
            match await found.get():
                case (events, subscription):
                    for event in events:
                        what = "DELETED" if event.deleted else "ADDED" if event.created else "MODIFIED"
                        metadata, status, rest = event.value.parts
                        yield Seen(what, fields(join(metadata, status, rest, event.value.mod_revision)))
                    await subscription.credit(1)
                case Open() as postponed:
                    ref.tell_nowait(postponed)
                case failure:
                    raise failure
    finally:
        await system.stop_actor(ref)
