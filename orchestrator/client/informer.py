"""The actor that keeps the cache of one kind up to date and notifies its subscribers.

Subscribers are notified after the cache shows the change. An informer that is restarted lists again and reports what
changed meanwhile.
"""

import asyncio
from collections.abc import Sequence
from typing import Any

from actors import Tell
from actors.delays import compute_delay
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.interned import intern_revision
from orchestrator.client.cache import Change, MutableCache
from orchestrator.client.client import Client, Listing
from orchestrator.client.messages import InformerRequest, RequestProgress, Subscribed, WaitForSync
from orchestrator.client.reflector import Reflector, ReflectorMessage, WatchQuery
from orchestrator.client.served_kinds import describe_missing_kind, list_served_kinds
from orchestrator.client.subscription import Subscriptions
from orchestrator.store.protocol import Changes, Event

QUIET_FAILURES = 4
"""A missing kind is logged after this many attempts, about 0.5 s, because its definition may just have been applied."""
RETRY_FLUSH_SECONDS = 0.02
RETRY_FLUSH_MAX_SECONDS = 1.0
"""The longest delay before subscribers with a full mailbox are notified again.

It doubles from ``RETRY_FLUSH_SECONDS``.
"""


class RetryFlush(Tell, wire_name="orchestrator.client.informer.Flush"):
    """Notify the subscribers whose mailbox was full."""


class Informer(Reflector):
    """Keeps ``cache`` up to date and notifies ``subscriptions``. Only this actor changes them, and they outlive it.

    ``first_client`` makes the first attempt to list and watch, in place of ``client``.
    """

    def __init__(
        self, client: Client, cache: MutableCache, subscriptions: Subscriptions, first_client: Client | None = None
    ) -> None:
        super().__init__(first_client or client)
        self._later_client = client
        self._cache = cache
        self._subscriptions = subscriptions
        self._progress_requested = False
        """Whether a progress frame was requested and no frame has arrived since."""
        self._flush_scheduled = False
        self._flush_retries = 0
        self._rejection: StatusError | None = None
        """The server's 403 or 404 for the latest attempt."""
        self._sync_waiters: list[asyncio.Future[int]] = []

    async def receive(self, message: InformerRequest | RetryFlush | ReflectorMessage) -> Any:
        match message:
            case Changes():
                await self._handle_watch_frame(message)
            case Subscribed():
                self._flush_notifications()
            case RetryFlush():
                self._flush_scheduled = False
                self._flush_notifications()
            case RequestProgress():
                await self._reopen_if_silent()
                self._progress_requested = True
                await self._request_progress()
            case WaitForSync():
                return self.context.later(self._wait_until_synced())
            case _:
                await super().receive(message)
        return None

    async def _request_progress(self) -> None:
        """Request a progress frame with the server's current revision, by granting a credit of 0."""
        if self._watch is not None:
            await self._watch.credit(0)

    async def _list_and_watch(self) -> None:
        await super()._list_and_watch()
        rejection, self._rejection = self._rejection, None
        if rejection is not None and self._cache.is_required and not self._cache.synced:
            await self._explain_rejection(rejection)
        self._client = self._later_client
        if self._progress_requested:
            await self._request_progress()

    async def _explain_rejection(self, failure: StatusError) -> None:
        """Ask discovery, because a client without cluster-wide rights also gets 403 for a kind that does not exist."""
        cache, kind = self._cache, self._cache.kind
        served = await list_served_kinds(self._client, kind)
        found = next((other for other in served or () if other.resource == kind.resource), None)
        if served is not None and found is None:
            cache.refusal = describe_missing_kind(kind, served)
            if self._failures > QUIET_FAILURES:
                self.context.log.error("a controller waits for a kind", kind=kind.label, error=cache.refusal)
        elif found is not None and not found.namespaced and cache.scope.namespace:
            cache.scope = cache.scope._replace(namespace="")  # A kind that was given as text did not tell its scope.
        else:
            cache.refusal = f"{kind.label} cannot be listed: {failure}"

    def _on_watch_rejected(self, failure: StatusError) -> None:
        if failure.code in (403, 404):
            self._rejection = failure
        if failure.code == 403:
            self.context.log.warning("a permission is missing", kind=self._cache.kind.label, reason=str(failure))
        super()._on_watch_rejected(failure)

    def _build_watch_query(self) -> WatchQuery:
        return WatchQuery(self._cache.kind, *self._cache.scope)

    def _differs_from(self, listing: Listing) -> bool:
        return len(listing.items) != len(self._cache) or super()._differs_from(listing)

    async def _replace_objects(self, listing: Listing) -> None:
        self._cache.refusal = ""
        if self._cache.statistics().relists:
            self._cache.relisted_at = self.context.clock.time()
            self._subscriptions.request_notification()  # A subscriber may wait for an event that will never come.
        self._notify_subscribers(self._cache.replace(listing.items, listing.revision))
        for waiting in self._sync_waiters:
            if not waiting.done():
                waiting.set_result(listing.revision)
        self._sync_waiters.clear()

    def _apply_watch_events(self, events: list[Event]) -> None:
        self._progress_requested = False
        changes = [change for change in map(self._apply_event, events) if change is not None]
        self._cache.revision = self._revision
        if changes:
            self._notify_subscribers(changes)

    def _apply_event(self, event: Event) -> Change | None:
        value = event.value
        key = value.key.split("/", 2)[2]
        if event.deleted:
            return self._cache.remove(key, value.mod_revision)
        before = self._cache.get_key(key)
        previous_parts = () if before is None else before.encoded.parts()
        metadata, status, rest = intern_revision(value.mod_revision, value.parts, previous_parts)
        return self._cache.put(EncodedObject(metadata, status, rest, value.mod_revision), before)

    def _notify_subscribers(self, changes: Sequence[Change]) -> None:
        self._subscriptions.record_changes(changes)
        self._flush_notifications()

    def _flush_notifications(self) -> None:
        if self._subscriptions.flush():
            self._flush_retries = 0
        elif not self._flush_scheduled:
            self._flush_scheduled = True
            delay = compute_delay(RETRY_FLUSH_SECONDS, RETRY_FLUSH_MAX_SECONDS, self._flush_retries)
            self.context.send_after(delay, RetryFlush())
            self._flush_retries += 1

    async def _wait_until_synced(self) -> int:
        if not self._cache.synced:
            waiter: asyncio.Future[int] = asyncio.get_running_loop().create_future()
            self._sync_waiters.append(waiter)
            await waiter
        return self._cache.revision
