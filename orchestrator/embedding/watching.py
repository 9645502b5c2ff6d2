"""Changes of one kind as an async iterator, which continues where it was when the server restarts."""

import asyncio
import math
from collections.abc import AsyncGenerator
from typing import Any

import msgspec

from actors import System
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apimachinery.errors import StatusError, expired
from orchestrator.client.client import Client, Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.reflector import OpenWatch, Reflector, ReflectorMessage, WatchQuery
from orchestrator.embedding.fields import Fields, wrap_object
from orchestrator.store.protocol import Event


class WatchEvent(msgspec.Struct, frozen=True):
    """One change: ``type`` is ADDED, MODIFIED or DELETED."""

    type: str
    object: Fields


class QueueingReflector(Reflector):
    """Queues changes for an iterator, which grants the server credit for each frame that it has taken."""

    credit_frames = math.inf
    backoff_max_seconds = 1.0

    def __init__(self, client: Client, query: WatchQuery, revision: int, queue: asyncio.Queue[Any]) -> None:
        super().__init__(client)
        self._watch_query, self._change_queue = query, queue
        self._listed, self._revision = revision > 0, revision

    async def receive(self, message: ReflectorMessage) -> None:
        if isinstance(message, OpenWatch) and not self._change_queue.empty():
            # The iterator returns this ``OpenWatch`` to the actor after reading the queued changes. This bounds the
            # queue.
            self._change_queue.put_nowait(message)
        else:
            await super().receive(message)

    async def stop(self, exit: Any) -> None:
        await super().stop(exit)
        self._change_queue.put_nowait(TransportError("watch", f"that its actor ended: {exit.reason}"))

    def _build_watch_query(self) -> WatchQuery:
        return self._watch_query

    async def _replace_objects(self, listing: Listing) -> None:
        if self._revision:
            raise expired(f"the changes after revision {self._revision} are no longer kept")

    def _apply_watch_events(self, events: list[Event]) -> None:
        self._change_queue.put_nowait((events, self._watch))

    def _on_watch_rejected(self, failure: StatusError) -> None:
        self._change_queue.put_nowait(failure)

    def _distrust_revision(self) -> None:
        """A list cannot replace the changes that an iterator promises, so the watch resumes."""

    def _is_silent(self) -> bool:
        return self._change_queue.empty() and super()._is_silent()


async def watch_changes(system: System, client: Client, query: WatchQuery, revision: int) -> AsyncGenerator[WatchEvent]:
    """Every change after ``revision`` (0: from now on), in order. Raises ``StatusError`` when it is too old."""
    queue: asyncio.Queue[Any] = asyncio.Queue()
    ref = await system.spawn(QueueingReflector, client, query, revision, queue)
    try:
        while True:
            match await queue.get():
                case (events, subscription):
                    for event in events:
                        event_type = "DELETED" if event.deleted else "ADDED" if event.created else "MODIFIED"
                        metadata, status, rest = event.value.parts
                        encoded = EncodedObject(metadata, status, rest, event.value.mod_revision)
                        yield WatchEvent(event_type, wrap_object(encoded))
                    await subscription.credit(1)
                case OpenWatch() as postponed:
                    ref.tell_nowait(postponed)
                case failure:
                    raise failure
    finally:
        await system.stop_actor(ref)
