"""Watches across a connection: those of local actors at the peer, and those of the peer here."""

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Protocol

import msgspec

from actors.ref import Down, Ref
from actors.remote_errors import DISCONNECTED, UNREADABLE, ConnectionViolation
from actors.remoting import wire
from actors.remoting.limits import MAX_WATCHES

if TYPE_CHECKING:
    from actors._core.cell import Watcher

REFUSED = "refused"
"""The reason of the ``Down`` if the other node has too many watches."""


class Writer(Protocol):
    """The connection to the peer."""

    def write(self, data: bytes) -> None: ...


class DownPayload(msgspec.Struct, frozen=True, array_like=True):
    """The content of a ``DOWN`` frame."""

    reason: str
    error: str = ""
    restarting: bool = False


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(DownPayload).decode


class OutgoingWatches:
    """The peer's actors watched by local ones.

    All local watchers of a path share one watch. Its number distinguishes successive watches of the same path.
    """

    def __init__(self, connection: Writer) -> None:
        self._connection = connection
        self._last_number = 0
        self._numbers: dict[bytes, int] = {}
        self._watches: dict[int, tuple[bytes, Ref[Any], dict[Watcher, None]]] = {}

    def __len__(self) -> int:
        return len(self._watches)

    def add(self, path: bytes, ref: Ref[Any], watcher: Watcher) -> None:
        """Watch ``ref``, which the peer knows by ``path``."""
        number = self._numbers.get(path)
        if number is None:
            self._last_number = number = self._last_number + 1
            self._numbers[path] = number
            self._watches[number] = (path, ref, {})
            self._connection.write(wire.encode_watch(wire.WATCH, number, path))
        self._watches[number][2][watcher] = None

    def remove(self, path: bytes, watcher: Watcher) -> None:
        number = self._numbers.get(path)
        if number is None:
            return
        watchers = self._watches[number][2]
        watchers.pop(watcher, None)
        if not watchers:
            del self._numbers[path], self._watches[number]
            self._connection.write(wire.encode_watch(wire.UNWATCH, number))

    def handle_down(self, number: int, body: bytes) -> None:
        """Handle the end of a watched actor. Without watchers, the peer's message has crossed the ``UNWATCH``."""
        watch = self._watches.pop(number, None)
        if watch is None:
            return
        path, ref, watchers = watch
        del self._numbers[path]
        try:
            end = _decode(body)
        except UNREADABLE as error:
            raise ConnectionViolation("frame", f"an end that cannot be read: {error}") from None
        for watcher in watchers:
            watcher.hear(Down(ref, end.reason, end.error, end.restarting))

    def notify_disconnected(self, text: str) -> None:
        watches, self._watches = self._watches, {}
        self._numbers.clear()
        for _, ref, watchers in watches.values():
            for watcher in watchers:
                watcher.hear(Down(ref, DISCONNECTED, text))


class IncomingWatch:
    """One watch of the peer here."""

    __slots__ = ("_table", "number", "ref")

    def __init__(self, table: IncomingWatches, number: int, ref: Ref[Any]) -> None:
        self._table = table
        self.number = number
        self.ref = ref

    def hear(self, down: Down) -> None:
        self._table.send_down(self.number, DownPayload(down.reason, down.message, down.restarting))


class IncomingWatches:
    """The local actors watched by the peer."""

    def __init__(self, connection: Writer) -> None:
        self._connection = connection
        self._watches: dict[int, IncomingWatch] = {}

    def __len__(self) -> int:
        return len(self._watches)

    def add(self, number: int, ref: Ref[Any]) -> None:
        if number in self._watches:
            raise ConnectionViolation("frame", f"the watch {number} exists already")
        if len(self._watches) >= MAX_WATCHES:
            self.send_down(number, DownPayload(REFUSED, f"the node keeps at most {MAX_WATCHES} watches of one peer"))
            return
        watched = self._watches[number] = IncomingWatch(self, number, ref)
        ref._add_watcher(watched)

    def remove(self, number: int) -> None:
        watched = self._watches.pop(number, None)
        if watched is not None:
            watched.ref._remove_watcher(watched)

    def send_down(self, number: int, end: DownPayload) -> None:
        self._watches.pop(number, None)
        self._connection.write(wire.encode_watch(wire.DOWN, number, _encode(end)))

    def end_watches_of(self, watchers: Iterable[object], end: DownPayload) -> None:
        """End those of an actor's ``watchers`` that belong to the peer, although the actor goes on."""
        for watcher in list(watchers):
            if isinstance(watcher, IncomingWatch) and self._watches.get(watcher.number) is watcher:
                self.remove(watcher.number)
                self.send_down(watcher.number, end)

    def remove_all(self) -> None:
        for number in list(self._watches):
            self.remove(number)
