"""The caller's end of a stream. Any one thread or event loop can read it."""

import asyncio
from collections import deque
from contextlib import suppress
from typing import Any, Self

from actors._core.slips import build_seconds_error
from actors.errors import AskTimeout, Refused, Unpackable
from actors.message import Streamed
from actors.remote_errors import UNREADABLE
from actors.streamed.slot import WINDOW_BYTES, WINDOW_ITEMS, Grant, StreamAsk, get_item_codec


class ItemBuffer(StreamAsk):
    """Keeps the items until the reader takes them. Only ``items`` is also used outside of the system's thread."""

    def __init__(self, ref: Any, message: Any) -> None:
        super().__init__(ref, message)
        self.items: deque[bytes] = deque()
        self._waiters: list[asyncio.Future[None]] = []
        self.add_done_callback(self.wake)

    def open_stream(self, grant: Grant) -> None:
        self.grant, self.is_open = grant, True
        self.wake()

    def put_item(self, body: bytes) -> None:
        if len(self.items) >= WINDOW_ITEMS:
            system = self.ref._system
            system.asks.withdraw(self._ask[0])
            system.refuse(self._ask[0], Refused("undecodable", f"{self.ref.node} has sent items without credit"))
        else:
            self.items.append(body)
            self.wake()

    def is_congested(self) -> bool:
        return False

    def create_waiter(self) -> asyncio.Future[None]:
        """A future that is done when the stream opens, gets an item or ends."""
        waiter = self.reply.get_loop().create_future()
        self._waiters = [*(other for other in self._waiters if not other.done()), waiter]
        return waiter

    def wake(self, _: object = None) -> None:
        while self._waiters:
            if not (waiter := self._waiters.pop()).done():
                waiter.set_result(None)

    async def wait_for_item(self) -> bool:
        """Returns False at the end of the stream. Raises the error with which the stream has failed."""
        while not self.items and not self.done():
            await self.create_waiter()
        if self.reply.cancelled():
            raise _build_closed_error()
        if not self.items and (error := self.find_error()) is not None:
            raise error
        return bool(self.items)


class StreamReader[T]:
    """The result of ``Ref.stream`` and of ``BlockingRef.stream``, and the iterator that its block gets."""

    def __init__(self, ref: Any, message: Any, timeout: float | None, *, urgent: bool) -> None:
        if not isinstance(message, Streamed):
            raise TypeError(f"expected an instance of a subclass of Streamed, found {type(message).__qualname__}")
        if timeout is not None and not isinstance(timeout, int | float):
            raise build_seconds_error("timeout", timeout)
        self._ref = ref
        self._portal = ref._system._portal
        self._message = message
        self._timeout = timeout
        self._urgent = urgent
        self._buffer: ItemBuffer | None = None
        self._is_entered = self._is_closed = False
        self._taken_items = self._taken_bytes = 0  # since the last grant

    async def __aenter__(self) -> Self:
        self._enter_once()
        try:
            await self._portal.call_async(self._open())
        except BaseException:
            self._close()
            raise
        return self

    async def __aexit__(self, *exception: object) -> None:
        self._close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        buffer = self._require_buffer()
        while not buffer.items:
            if not await self._portal.call_async(buffer.wait_for_item()):
                raise StopAsyncIteration
        return self._take_item(buffer)

    def __enter__(self) -> Self:
        self._enter_once()
        try:
            self._portal.call(self._open())
        except BaseException:
            self._close()
            raise
        return self

    def __exit__(self, *exception: object) -> None:
        self._close()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        buffer = self._require_buffer()
        while not buffer.items:
            if not self._portal.call(buffer.wait_for_item()):
                raise StopIteration
        return self._take_item(buffer)

    def _enter_once(self) -> None:
        if self._is_entered:
            raise RuntimeError("a stream can be opened only once: call stream again")
        self._is_entered = True

    async def _open(self) -> None:
        system, cls = self._ref._system, type(self._message)
        body = system.codec.encode(self._message)
        try:
            system.codec.get_decoder(cls)
            typed = get_item_codec(system.codec, cls)
            decode_plain = typed.get_plain_decoder()
        except Exception as error:
            raise Unpackable(cls.__qualname__, "", f"no receiver can decode it, or its items: {error}") from error
        self._decode = typed.decode_wrapped if typed.needs_supplement else decode_plain
        if self._is_closed:  # The caller in another thread was interrupted.
            return
        buffer = ItemBuffer(self._ref, self._message)
        buffer.send(body, urgent=self._urgent, timeout=self._timeout)
        self._buffer = buffer
        timer = None if self._timeout is None else system.clock.call_later(self._timeout, buffer.wake)
        try:
            await self._ref._wait_for_room(buffer.create_waiter())
        finally:
            if timer is not None:
                timer.cancel()
        if not buffer.is_open and not buffer.reply.cancelled():
            failure = buffer.find_error() if buffer.done() else None
            raise failure or AskTimeout(self._ref.path, cls.__qualname__, self._timeout or 0.0)

    def _require_buffer(self) -> ItemBuffer:
        if self._buffer is None or self._is_closed:
            raise _build_closed_error()
        return self._buffer

    def _take_item(self, buffer: ItemBuffer) -> T:
        body = buffer.items.popleft()
        self._taken_items += 1
        self._taken_bytes += len(body)
        if 2 * self._taken_items >= WINDOW_ITEMS or 2 * self._taken_bytes >= WINDOW_BYTES:
            self._call_inside(buffer.grant, self._taken_items)
            self._taken_items = self._taken_bytes = 0
        try:
            item: T = self._decode(body)
        except UNREADABLE as error:
            name = buffer.message_type.__qualname__
            raise Refused("undecodable", f"{self._ref.path} sent {name} an item of another type: {error}") from None
        return item

    def _close(self) -> None:
        self._is_closed = True
        self._call_inside(self._close_buffer)

    def _close_buffer(self) -> None:
        buffer, self._buffer = self._buffer, None
        if buffer is not None:
            buffer.close()

    def _call_inside(self, function: Any, *args: Any) -> None:
        if self._portal.is_caller_inside():
            function(*args)
        else:
            with suppress(RuntimeError):  # The event loop is closed, and the stream has ended with the system.
                self._portal.loop.call_soon_threadsafe(function, *args)


def _build_closed_error() -> RuntimeError:
    return RuntimeError("a stream can be read only inside its block: async with ref.stream(...) as items")
