"""Asks from other nodes: local replacements for the asker's future and for a sender that waits for room."""

from collections.abc import Callable
from typing import Any, Protocol

from actors._core.asks import OpenAsk, Reply
from actors.ref import Ref
from actors.remoting import wire


class AskOrigin(Protocol):
    """The node that sent the ask: a ``Peer``."""

    node: str
    alive: bool
    forwarded: dict[int, tuple[Ref[Any], int]]

    def complete_ask(self, correlation: int, ask: OpenAsk | None, status: int, body: bytes) -> None: ...
    def send_stream_frame(self, status: int, correlation: int, body: bytes) -> None: ...
    def close_relayed_stream(self, slot: object) -> None: ...
    def is_congested(self) -> bool: ...
    def return_delayed_credit(self, size: int) -> None: ...
    def call_soon(self, function: Callable[[Any], object], argument: Any) -> None: ...


class RemoteAsk:
    """Takes the place of an asker's future and sends the reply over the connection."""

    __slots__ = ("_answered", "_callbacks", "ask", "correlation", "grant", "path", "peer", "room")

    def __init__(self, peer: AskOrigin, correlation: int, path: bytes) -> None:
        self.peer = peer
        self.correlation = correlation
        self.path = path  # of the actor to which the peer sent the ask
        self._answered = False
        self._callbacks: tuple[Callable[[RemoteAsk], object], ...] = ()
        self.ask: OpenAsk | None = None
        self.room: RemoteSenderSlot | None = None
        """Set while the message waits for room in a mailbox."""

    def done(self) -> bool:
        return self._answered or not self.peer.alive

    def set_result(self, reply: Reply) -> None:
        self._answered = True
        if self.room is not None:  # An answered or expired ask stops waiting for room.
            self.room.set_result(False)
        self.peer.complete_ask(self.correlation, self.ask, *reply)
        if self._callbacks:
            self.run_callbacks()

    def add_done_callback(self, function: Callable[[RemoteAsk], object]) -> None:
        self._callbacks += (function,)

    def run_callbacks(self) -> None:
        """The asker waits no longer: it has a reply, or its node is lost."""
        callbacks, self._callbacks = self._callbacks, ()
        for function in callbacks:
            self.peer.call_soon(function, self)

    # The ``ItemSink`` of a stream

    @property
    def is_open(self) -> bool:
        return hasattr(self, "grant")

    def open_stream(self, grant: Callable[[int], object]) -> None:
        self.grant = grant  # Other asks never set this attribute.
        self.add_done_callback(self.peer.close_relayed_stream)
        self.peer.send_stream_frame(wire.STREAM_OPEN, self.correlation, b"")

    def put_item(self, body: bytes) -> None:
        self.peer.send_stream_frame(wire.STREAM_ITEM, self.correlation, body)

    def is_congested(self) -> bool:
        return self.peer.is_congested()


class RemoteSenderSlot:
    """Takes the place of a sender waiting for room in a mailbox, and returns the message's credit when it is done."""

    __slots__ = ("_peer", "_size")

    def __init__(self, peer: AskOrigin, size: int) -> None:
        self._peer = peer
        self._size = size

    def done(self) -> bool:
        return self._size == 0

    def cancelled(self) -> bool:
        return False

    def set_result(self, accepted: bool) -> None:
        size, self._size = self._size, 0
        if size:
            self._peer.return_delayed_credit(size)
