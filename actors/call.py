"""The second part of a frame: the expected reply, its deadline, and the trace."""

from collections.abc import Callable
from typing import Final, Protocol

import msgspec

from actors.trace import Trace

Call = tuple[int, float, Trace | None]
"""Correlation ID (0 if no reply is expected), deadline on the monotonic clock (0 without a reply), trace."""

PLAIN: Final = msgspec.msgpack.encode(None)
"""The encoded call of a frame that expects no reply and has no trace."""

encode_call: Callable[[Call], bytes] = msgspec.msgpack.Encoder().encode
decode_call: Callable[[bytes], Call] = msgspec.msgpack.Decoder(tuple[int, float, Trace | None]).decode


class TickSource(Protocol):
    """The timer that has sent a message."""

    cancelled: bool

    def _settle(self) -> None:
        """Called when the message has left the mailbox, to be handled or as a dead letter."""

    def _unsettle(self) -> None:
        """Called when the receiver stashes the message."""


class TickCall(bytes):
    """The encoded call of a timer's message. It stays with the frame when the frame is stashed or forwarded locally."""

    timer: TickSource


def is_cancelled_tick(call: bytes) -> bool:
    return isinstance(call, TickCall) and call.timer.cancelled


def read_call(call: bytes) -> Call:
    """Decode ``call``, with a shortcut for ``PLAIN``."""
    return (0, 0.0, None) if call == PLAIN else decode_call(call)
