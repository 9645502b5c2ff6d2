"""Joins the batches that the clients of a process send in one turn of the loop into one message.

A thousand kubelets may each write a status or two at the same time, and each worker of a controller may write a pod.
If every write had its own message, the messages would cost more than the writes.
"""

import asyncio
import contextvars
from collections.abc import Iterator
from itertools import chain, islice

from actors import Ref
from actors.patterns.tasks import RequestTasks
from orchestrator.client.protocol import MAX_BATCH_REQUESTS, Batch, BatchReply, BatchRequest, Response

_PendingBatch = tuple[Batch, "asyncio.Future[list[Response]]"]


class BatchCoalescer:
    """Combines the batches of all clients of a process.

    Its tasks belong to no client, so they continue when one client stops. At most one batch of each caller waits here,
    because callers wait for their responses.
    """

    __slots__ = ("_api", "_context", "_send_tasks", "_waiting")

    def __init__(self, api: Ref[BatchRequest]) -> None:
        self._api = api
        self._context = contextvars.copy_context()
        self._waiting: list[_PendingBatch] = []
        self._send_tasks = RequestTasks()

    def send(self, batch: Batch, timeout_seconds: float) -> asyncio.Future[list[Response]]:
        """Queue ``batch``. The future gets its responses in order, or the error of the ask to the API server.

        All batches of one message use the timeout of the first.
        """
        loop = asyncio.get_running_loop()
        future: asyncio.Future[list[Response]] = loop.create_future()
        self._waiting.append((batch, future))
        if len(self._waiting) == 1:
            loop.call_soon(self._flush_pending, timeout_seconds, context=self._context)
        return future

    def _flush_pending(self, timeout_seconds: float) -> None:
        waiting, self._waiting = self._waiting, []
        for group in _split_into_messages(waiting):
            self._send_tasks.start(self._send_and_distribute(group, timeout_seconds), "coalesced batches")

    async def _send_and_distribute(self, group: list[_PendingBatch], timeout_seconds: float) -> None:
        """Send one message, and give each caller its responses; skip callers that have stopped waiting."""
        try:
            reply: BatchReply = await self._api.ask(BatchRequest(_merge_batches(group)), timeout=timeout_seconds)
        except asyncio.CancelledError:
            for _, future in group:
                future.cancel()
            raise
        except Exception as failure:
            for _, future in group:
                if not future.done():
                    future.set_exception(failure)
            return
        remaining = chain.from_iterable(reply.replies)
        for batch, future in group:
            responses = list(islice(remaining, len(batch.requests)))
            if not future.done():
                future.set_result(responses)


def _merge_batches(group: list[_PendingBatch]) -> list[Batch]:
    """Merge consecutive batches of the same client, so that the server authorizes what they have in common once."""
    merged: list[Batch] = []
    for batch, _ in group:
        if merged and merged[-1].identity is batch.identity and merged[-1].actor == batch.actor:
            merged[-1].requests.extend(batch.requests)
        else:
            merged.append(Batch(batch.identity, batch.requests.copy(), batch.actor))
    return merged


def _split_into_messages(waiting: list[_PendingBatch]) -> Iterator[list[_PendingBatch]]:
    """Split the waiting batches, in order, into groups of at most ``MAX_BATCH_REQUESTS`` requests."""
    group: list[_PendingBatch] = []
    size = 0
    for pending in waiting:
        request_count = len(pending[0].requests)
        if group and size + request_count > MAX_BATCH_REQUESTS:
            yield group
            group, size = [], 0
        group.append(pending)
        size += request_count
    if group:
        yield group
