"""Sends audit events to an external service, as ``audit.k8s.io/v1`` lists. API requests never wait for the service."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Sequence

from actors import Context
from actors.patterns.tasks import RequestTasks
from orchestrator.apiserver.audit.log import EventEncoder
from orchestrator.apiserver.audit.losses import LostEvents
from orchestrator.apiserver.audit.settings import WebhookSettings
from orchestrator.apiserver.outbound import CallError, OutboundClient
from orchestrator.health import BackgroundWork

TRIES = 5
"""How often the webhook may refuse the content of a batch before its events are dropped."""
REFUSALS = (400, 413, 422)
BACKOFF_FACTOR = 1.5
MAX_BACKOFF_SECONDS = 60.0
TIMEOUT_SECONDS = 30.0
LAST_SECONDS = 2.0
"""How long a stopping server tries to send the buffered events."""
MAX_BYTES = 10 * 1024 * 1024
"""Once a request body reaches this size, the rest of the batch goes into another request."""
HEAD, TAIL = b'{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":[', b"]}"
DELIVERY = BackgroundWork(
    "audit-webhook", "audit events do not reach the webhook", "check that the webhook runs and keeps up", min_seconds=0
)


class AuditWebhook:
    """Sends audit events to the webhook, one batch at a time, so that they arrive in order."""

    def __init__(self, settings: WebhookSettings, outbound: OutboundClient, context: Context, lost: LostEvents) -> None:
        self._settings = settings
        self._outbound = outbound
        self._clock = context.clock
        self._waiting: deque[EventEncoder] = deque()
        self._batch: list[EventEncoder] = []
        """Events that were taken from ``_waiting`` and are not delivered yet."""
        self._calls = RequestTasks(Exception)
        """The running call of the webhook. It outlasts the actor's tasks, so that ``close`` sends no event twice."""
        self._due = asyncio.Event()
        """Set when a batch is full or its first event has waited long enough."""
        self._lost = lost
        context.task(self._send_batches_forever(), "audit webhook")

    def put(self, line: EventEncoder) -> None:
        """Have an event sent. Never waits."""
        waiting, settings = self._waiting, self._settings
        if len(waiting) >= settings.buffer_size:
            self._lost.add("the webhook's buffer is full")
            return
        waiting.append(line)
        if len(waiting) >= settings.max_size:
            self._due.set()
        elif len(waiting) == 1:
            self._clock.call_later(settings.max_wait_seconds, self._due.set)

    async def close(self) -> None:
        """Send the buffered events, once the task has ended. Each event gets one more try."""
        reason = "the webhook is too slow"
        try:
            async with asyncio.timeout(LAST_SECONDS):
                if self._calls:
                    await asyncio.wait(self._calls)
                self._batch += self._waiting
                self._waiting.clear()
                async for body, events in self._iter_request_bodies():
                    await self._post_events(body, events, LAST_SECONDS)
        except (CallError, TimeoutError) as error:
            reason = str(error) or reason
        finally:
            if events := len(self._batch) + len(self._waiting):
                self._lost.add(f"the server stops, and {reason}", events)
                self._lost.flush()
            self._calls.cancel()

    async def _send_batches_forever(self) -> None:
        waiting, size = self._waiting, self._settings.max_size
        while True:
            await self._due.wait()
            self._due.clear()
            while waiting:
                self._batch = [waiting.popleft() for _ in range(min(len(waiting), size))]
                async for body, events in self._iter_request_bodies():
                    await self._send_with_backoff(body, events)
                if 0 < len(waiting) < size:
                    self._clock.call_later(self._settings.max_wait_seconds, self._due.set)
                    break

    async def _send_with_backoff(self, body: bytes, events: int) -> None:
        """Send one request body, with backoff, until it arrives or has been refused ``TRIES`` times."""
        pause, refusals = self._settings.first_backoff_seconds, 0
        while True:
            call = self._calls.start(self._post_events(body, events, TIMEOUT_SECONDS), "audit webhook call")
            try:
                await asyncio.shield(call)
                DELIVERY.report_success()
                return
            except CallError as error:
                DELIVERY.report_failure(error)
                refusals += error.status in REFUSALS
                if refusals == TRIES:
                    del self._batch[:events]
                    self._lost.add(str(error), events)
                    return
            await self._clock.sleep(pause)
            pause = max(pause, min(pause * BACKOFF_FACTOR, MAX_BACKOFF_SECONDS))

    async def _post_events(self, body: bytes, events: int, seconds: float) -> None:
        """Send one request body and remove its events from the batch. Raises ``CallError``."""
        await self._settings.service.send(self._outbound, body, seconds)
        del self._batch[:events]

    async def _iter_request_bodies(self) -> AsyncIterator[tuple[bytes, int]]:
        """Yields request bodies until the batch is empty. A thread encodes them, because some events are large."""
        while self._batch:
            yield await asyncio.to_thread(_encode_event_list, tuple(self._batch))


def _encode_event_list(lines: Sequence[EventEncoder]) -> tuple[bytes, int]:
    """Returns a request body with as many of the events as fit, and the number of events in it."""
    events, size = [], 0
    for line in lines:
        events.append(line().rstrip())
        size += len(events[-1])
        if size >= MAX_BYTES:
            break
    return HEAD + b",".join(events) + TAIL, len(events)
