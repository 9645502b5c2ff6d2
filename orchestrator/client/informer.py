"""The actor that keeps the cache of one kind up to date and notifies its subscribers.

Subscribers are notified after the cache shows the change. An informer that is restarted lists again and reports what
changed meanwhile.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

from actors import Tell
from orchestrator.apimachinery.encoded import Encoded
from orchestrator.apimachinery.interned import interned_at
from orchestrator.client.cache import Change, MutableCache
from orchestrator.client.client import Client, Listing
from orchestrator.client.messages import Hasten, InformerRequest, Subscribed, Synced
from orchestrator.client.reflector import Query, Reflector, ReflectorMessage
from orchestrator.client.subscription import Subscriptions
from orchestrator.store.protocol import Changes, Event

RETRY_FLUSH_SECONDS = 0.02
RETRY_FLUSH_MAX_SECONDS = 1.0
"""The longest delay before subscribers with a full mailbox are notified again.

It doubles from ``RETRY_FLUSH_SECONDS``.
"""


class Flush(Tell, wire_name="orchestrator.client.informer.Flush"):
    """Notify the subscribers whose mailbox was full."""


class Informer(Reflector):
    """Keeps ``cache`` up to date and notifies ``subscriptions``. Only this actor changes them, and they outlive it."""

    def __init__(self, client: Client, cache: MutableCache, subscriptions: Subscriptions) -> None:
        super().__init__(client)
        self._cache = cache
        self._subscriptions = subscriptions
        self._hastened = False
        """Whether a progress frame was requested and no frame has arrived since."""
        self._flushing = False
        self._patience = RETRY_FLUSH_SECONDS
        self._waiting: list[asyncio.Future[int]] = []

    async def receive(self, message: InformerRequest | Flush | ReflectorMessage) -> Any:
        match message:
            case Changes():
                await self._changes(message)
            case Subscribed():
                self._flush()
            case Flush():
                self._flushing = False
                self._flush()
            case Hasten():
                await self._check_silence()
                self._hastened = True
                await self._ask_progress()
            case Synced():
                return self.context.later(self._synced())
            case _:
                await super().receive(message)
        return None

    async def _ask_progress(self) -> None:
        """Request a progress frame with the server's current revision, by granting a credit of 0."""
        if self._watch is not None:
            await self._watch.credit(0)

    async def _open(self) -> None:
        await super()._open()
        if self._hastened:
            await self._ask_progress()

    def _query(self) -> Query:
        return Query(self._cache.kind)

    async def _replace(self, listing: Listing) -> None:
        self._announce(self._cache.replace(listing.items, listing.revision))
        for waiting in self._waiting:
            if not waiting.done():
                waiting.set_result(listing.revision)
        self._waiting.clear()

    def _apply(self, events: list[Event]) -> None:
        self._hastened = False
        changes = [change for change in map(self._change, events) if change is not None]
        self._cache.revision = self._revision
        if changes:
            self._announce(changes)

    def _change(self, event: Event) -> Change | None:
        value = event.value
        key = value.key.split("/", 2)[2]
        if event.deleted:
            return self._cache.remove(key, value.mod_revision)
        before = self._cache.get_key(key)
        held = () if before is None else before.encoded.parts()
        metadata, status, rest = interned_at(value.mod_revision, value.parts, held)
        return self._cache.put(Encoded(metadata, status, rest, value.mod_revision), before)

    def _announce(self, changes: Sequence[Change]) -> None:
        self._subscriptions.note(changes)
        self._flush()

    def _flush(self) -> None:
        if self._subscriptions.flush():
            self._patience = RETRY_FLUSH_SECONDS
        elif not self._flushing:
            self._flushing = True
            self.context.send_after(self._patience, Flush())
            self._patience = min(self._patience * 2, RETRY_FLUSH_MAX_SECONDS)

    async def _synced(self) -> int:
        if not self._cache.synced:
            waiting: asyncio.Future[int] = asyncio.get_running_loop().create_future()
            self._waiting.append(waiting)
            await waiting
        return self._cache.revision
