"""What both ends of a stream agree on: the window, the item type, and the reply slot that also takes items."""

import asyncio
import math
from collections.abc import Callable
from typing import Any, Protocol

import msgpack

from actors._core.asks import Reply
from actors.codec import Codec, Frame
from actors.encoding.annotations import find_type_argument
from actors.encoding.typed import TypedCodec
from actors.errors import UNHANDLED, Refused
from actors.message import STREAM_MARK, Streamed, type_name

WINDOW_ITEMS = 64
WINDOW_BYTES = 1 << 20
"""The producer waits while this many items, or items of this size, are on their way or unread."""

Grant = Callable[[int], object]
"""Tells the producer that the reader has taken this many further items."""


class ItemSink(Protocol):
    """The reply slot of an ask that opens a stream. The ask's reply ends the stream."""

    def open_stream(self, grant: Grant) -> None:
        """Called once, before the first item."""

    def put_item(self, body: bytes) -> None: ...

    def is_congested(self) -> bool:
        """Whether the producer should wait, because the connection has too much to send."""
        ...

    def done(self) -> bool: ...
    def add_done_callback(self, function: Callable[[Any], object], /) -> None: ...


def get_item_codec(codec: Codec, cls: type) -> TypedCodec:
    return codec.get_typed_codec(find_type_argument(cls, Streamed), f"{cls.__qualname__} item")


def read_open_timeout(frame: Frame, default: float) -> float:
    """How long the reader waits for its stream to open: the envelope's third value, which 0.7.0 does not send."""
    match msgpack.unpackb(frame[0]):
        case [_, _, float(seconds)]:
            return seconds
    return default


class StreamAsk:
    """The ask that opens a stream from the actor at ``ref``, and its reply slot. Subclasses take the items."""

    def __init__(self, ref: Any, message: Any) -> None:
        self.reply: asyncio.Future[Reply] = ref._system.loop.create_future()
        self.ref = ref
        self.message_type = type(message)
        self.is_open = False

    def done(self) -> bool:
        return self.reply.done()

    def set_result(self, reply: Reply) -> None:
        self.reply.set_result(reply)

    def add_done_callback(self, function: Callable[[Any], object]) -> None:
        self.reply.add_done_callback(function)

    def send(self, body: bytes, *, urgent: bool, timeout: float | None = None) -> None:
        """Send the encoded message. The caller enforces ``timeout``, and must call ``close``."""
        system, (sender, trace) = self.ref._system, self.ref._describe_sender()
        seconds = math.inf if timeout is None else float(timeout)
        envelope = system.codec.encode_raw((STREAM_MARK + type_name(self.message_type), sender, seconds))
        self._ask = system.asks.open(None, trace, self)
        self._room = self.ref._deliver_frame((envelope, self._ask[1], body), urgent)

    def close(self) -> None:
        """Release the slot. Unless the stream has ended, this cancels its producer."""
        self.reply.cancel()
        self.ref._system.asks.close(self._ask)
        if not isinstance(self._room, bool):
            self._room.cancel()
        self.ref._forget_ask(self._ask[0])

    def find_error(self) -> Exception | None:
        """Why the stream, whose ask is answered, has failed. None if it is complete."""
        status, body = self.reply.result()
        name = self.message_type.__qualname__
        if status:
            error: Exception = self.ref._build_ask_error(status, body, name, self._ask[3].seconds)
            return error
        return None if self.is_open else Refused(UNHANDLED, f"{self.ref.path} returned no async iterator for {name}")
