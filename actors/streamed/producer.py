"""The actor's end of a stream: runs the iterator that the handler has returned, as the task of a ``later`` reply."""

import asyncio
from collections import deque
from collections.abc import AsyncIterable, AsyncIterator, Awaitable
from typing import Any
from weakref import WeakValueDictionary

from actors._core.asks import OK
from actors._core.cell import Cell
from actors._core.interceptors import Saver
from actors._core.owned import ELSEWHERE, Later
from actors.actor import Actor
from actors.call import PLAIN, read_call
from actors.errors import UNHANDLED, Refused
from actors.log import log
from actors.streamed.slot import WINDOW_BYTES, WINDOW_ITEMS, ItemSink, get_item_codec

TURN_SECONDS = 0.001
"""After this time, an iterator that never awaits lets the event loop send its items and run other actors."""
CONGESTION_SECONDS = 0.01

_warned_instances = WeakValueDictionary[int, Actor]()  # by id, the actors whose limit of open streams was logged


async def receive_streamed(cell: Cell, message: Any) -> Any:
    """Takes the place of the actor's handler for a message that opens a stream."""
    assert cell.actor is not None, "a message is being handled"
    placement, context = cell.system.placement, cell.context
    if placement is not None and cell.frame and placement.postpone_stream(cell, cell.frame):
        return ELSEWHERE
    # The interceptors must see the stream as a ``later`` reply, so the producer goes beneath them.
    result = await context._intercept(Producer(cell, context._find_saver()).receive)(message)
    if (
        result.__class__ is Later
        and result.to is None
        and cell.pending_replies % cell.spec.later + 1 == cell.spec.later
        and id(cell.actor) not in _warned_instances
    ):
        _warned_instances[id(cell.actor)] = cell.actor
        event = "an actor has reached its limit of open streams, and its messages wait"
        log.warning(event, actor=cell.path, limit=cell.spec.later, setting="later")
    return result


class Producer:
    """Answers the current message of ``cell`` with the items of the iterator that its handler returns."""

    def __init__(self, cell: Cell, saver: Saver | None) -> None:
        assert cell.frame is not None, "a message is being handled"
        self._system = cell.system
        self._path = cell.path
        self._handler = cell.handler
        self._saver = saver
        self._correlation = read_call(cell.frame[1])[0]
        slot: Any = cell.system.asks.waiting.get(self._correlation)
        self._sink: ItemSink = slot
        self._unread_sizes: deque[int] = deque()
        self._unread_bytes = 0
        self._has_credit = asyncio.Event()
        self._task: asyncio.Task[Any] | None = None  # while it iterates

    async def receive(self, message: Any) -> Any:
        self._message_type = type(message)
        if not hasattr(self._sink, "open_stream"):
            raise Refused(UNHANDLED, "a stream needs a reader")
        result = await self._handler(message)
        if result.__class__ is not Later:
            return result if result is ELSEWHERE else Later(self._produce(self._require_iterable(result)), "stream")
        if result.to is None:
            result.reply = self._produce_later(result.reply)
        return result

    def _require_iterable(self, result: Any) -> AsyncIterable[Any]:
        if not isinstance(result, AsyncIterable):
            text = f"{self._path} returned no async iterator for {self._message_type.__qualname__}"
            raise Refused(UNHANDLED, f"{text}, but {'None' if result is None else type(result).__qualname__}")
        return result

    async def _produce_later(self, reply: Awaitable[Any]) -> Any:
        result = await reply
        if result is None or result is ELSEWHERE:  # A pool has relayed the items itself.
            return result
        return await self._produce(self._require_iterable(result))

    async def _produce(self, iterable: AsyncIterable[Any]) -> Any:
        iterator = aiter(iterable)
        try:
            if self._sink.done():
                self._system.asks.complete(self._correlation, OK, PLAIN)  # Releases the slot of a lost node.
                return ELSEWHERE
            self._task = asyncio.current_task()
            self._sink.add_done_callback(self._cancel_iteration)
            if self._saver is not None:
                await self._saver.wait_until_stored()
            self._sink.open_stream(self._add_credit)
            await self._send_items(iterator)
        finally:
            self._task = None
            if hasattr(iterator, "aclose"):
                await iterator.aclose()
        return ELSEWHERE if self._sink.done() else None

    async def _send_items(self, iterator: AsyncIterator[Any]) -> None:
        codec, clock, sink = self._system.codec, self._system.clock, self._sink
        encode = get_item_codec(codec, self._message_type).build_encoder(is_message=False)
        turn_end = clock.monotonic() + TURN_SECONDS
        async for item in iterator:
            try:
                body = encode(item)
            except Exception as error:
                raise codec.build_unpackable_error(item, error) from error
            while not sink.done() and sink.is_congested():
                await clock.sleep(CONGESTION_SECONDS)
            if sink.done():  # The iterator may have ignored its cancellation.
                return
            self._unread_sizes.append(len(body))
            self._unread_bytes += len(body)
            sink.put_item(body)
            if clock.monotonic() >= turn_end:
                await asyncio.tasks.sleep(0)
                turn_end = clock.monotonic() + TURN_SECONDS
            while len(self._unread_sizes) >= WINDOW_ITEMS or self._unread_bytes >= WINDOW_BYTES:
                self._has_credit.clear()
                await self._has_credit.wait()

    def _add_credit(self, items: int) -> None:
        for _ in range(min(items, len(self._unread_sizes))):
            self._unread_bytes -= self._unread_sizes.popleft()
        self._has_credit.set()

    def _cancel_iteration(self, _: object) -> None:
        if self._task is not None and not self._task.cancelling():
            self._task.cancel()
