"""Asks from other nodes: local replacements for the asker's future and for a sender that waits for room."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol

from actors.asks import Answer, OpenAsk
from actors.ref import Ref


class Origin(Protocol):
    """The node that sent the ask: a ``Peer``."""

    node: str
    alive: bool
    forwarded: dict[int, tuple[Ref[Any], int]]

    def answered(self, correlation: int, ask: OpenAsk | None, status: int, body: bytes) -> None: ...
    def consumed_late(self, size: int) -> None: ...
    def soon(self, function: Callable[[Any], object], argument: Any) -> None: ...


class RemoteAsk:
    """Takes the place of an asker's future and sends the answer over the connection."""

    __slots__ = ("_answered", "_callbacks", "ask", "correlation", "peer", "room")

    def __init__(self, peer: Origin, correlation: int) -> None:
        self.peer = peer
        self.correlation = correlation
        self._answered = False
        self._callbacks: tuple[Callable[[RemoteAsk], object], ...] = ()
        self.ask: OpenAsk | None = None
        self.room: Room | None = None
        """Set while the message waits for room in a mailbox."""

    def done(self) -> bool:
        return self._answered or not self.peer.alive

    def set_result(self, answer: Answer) -> None:
        self._answered = True
        if self.room is not None:  # An answered or expired ask stops waiting for room.
            self.room.set_result(False)
        self.peer.answered(self.correlation, self.ask, *answer)
        if self._callbacks:
            self.call_back()

    def add_done_callback(self, function: Callable[[RemoteAsk], object]) -> None:
        self._callbacks += (function,)

    def call_back(self) -> None:
        """The asker waits no longer: it has an answer, or its node is lost."""
        callbacks, self._callbacks = self._callbacks, ()
        for function in callbacks:
            self.peer.soon(function, self)


class Room:
    """Takes the place of a sender waiting for room in a mailbox, and returns the message's credit when it is done."""

    __slots__ = ("_peer", "_size")

    def __init__(self, peer: Origin, size: int) -> None:
        self._peer = peer
        self._size = size

    def done(self) -> bool:
        return self._size == 0

    def cancelled(self) -> bool:
        return False

    def set_result(self, taken: bool) -> None:
        size, self._size = self._size, 0
        if size:
            self._peer.consumed_late(size)
