"""Joins the batches that the clients of a process send in one turn of the loop into one message.

A thousand kubelets may each write a status or two at the same moment, and each worker of a controller may write a pod.
If every write had its own message, the messages would cost more than the writes.
"""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Iterator
from itertools import chain, islice

from actors import Ref
from orchestrator.client.protocol import MAX_BATCH_REQUESTS, Batch, BatchReply, BatchRequest, Response

_Asked = tuple[Batch, "asyncio.Future[list[Response]]"]


class Coalescer:
    """Combines the batches of all clients of a process.

    Its tasks belong to no client, so they continue when one client stops. At most one batch of each caller waits here,
    because callers wait for their answers.
    """

    __slots__ = ("_api", "_context", "_exchanges", "_waiting")

    def __init__(self, api: Ref[BatchRequest]) -> None:
        self._api = api
        self._context = contextvars.copy_context()
        self._waiting: list[_Asked] = []
        self._exchanges: set[asyncio.Task[None]] = set()

    def send(self, batch: Batch, timeout_seconds: float) -> asyncio.Future[list[Response]]:
        """Queue ``batch``. The future gets its responses in order, or the error of the ask to the API server.

        All batches of one message use the timeout of the first.
        """
        loop = asyncio.get_running_loop()
        answer: asyncio.Future[list[Response]] = loop.create_future()
        self._waiting.append((batch, answer))
        if len(self._waiting) == 1:
            loop.call_soon(self._go, timeout_seconds, context=self._context)
        return answer

    def _go(self, timeout_seconds: float) -> None:
        waiting, self._waiting = self._waiting, []
        for part in _parts(waiting):
            task = asyncio.get_running_loop().create_task(self._exchange(part, timeout_seconds))
            self._exchanges.add(task)
            task.add_done_callback(self._exchanges.discard)

    async def _exchange(self, part: list[_Asked], timeout_seconds: float) -> None:
        """Send one message, and give each caller its answers; skip callers that have stopped waiting."""
        try:
            reply: BatchReply = await self._api.ask(BatchRequest(_merged(part)), timeout=timeout_seconds)
        except asyncio.CancelledError:
            for _, answer in part:
                answer.cancel()
            raise
        except Exception as failure:
            for _, answer in part:
                if not answer.done():
                    answer.set_exception(failure)
            return
        following = chain.from_iterable(reply.replies)
        for batch, answer in part:
            responses = list(islice(following, len(batch.requests)))
            if not answer.done():
                answer.set_result(responses)


def _merged(part: list[_Asked]) -> list[Batch]:
    """Merge consecutive batches of the same client, so that the server authorizes what they have in common once."""
    merged: list[Batch] = []
    for batch, _ in part:
        if merged and merged[-1].identity is batch.identity and merged[-1].actor == batch.actor:
            merged[-1].requests.extend(batch.requests)
        else:
            merged.append(Batch(batch.identity, batch.requests.copy(), batch.actor))
    return merged


def _parts(waiting: list[_Asked]) -> Iterator[list[_Asked]]:
    """Split the waiting batches, in order, into groups of at most ``MAX_BATCH_REQUESTS`` requests."""
    part: list[_Asked] = []
    size = 0
    for asked in waiting:
        more = len(asked[0].requests)
        if part and size + more > MAX_BATCH_REQUESTS:
            yield part
            part, size = [], 0
        part.append(asked)
        size += more
    if part:
        yield part
