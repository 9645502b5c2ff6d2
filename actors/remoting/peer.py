"""A connected node: sends messages to it, and delivers the messages it sends."""

import asyncio
import math
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, cast

import msgspec

from actors._core.asks import CYCLE, DOWN, FULL, OK, REFUSED, TIMEOUT, TOO_LARGE, OpenAsk
from actors.call import PLAIN, encode_call
from actors.codec import Frame, Route, UrgentFrame
from actors.errors import MailboxFull
from actors.exit import MISSING, SYSTEM_STOPS
from actors.mailbox import Policy
from actors.ref import Ref
from actors.remote_errors import DISCONNECTED, UNREADABLE, ConnectionViolation, FrameTooLarge
from actors.remoting import chase, wire
from actors.remoting.handshake import ClosedByPeer, Hello
from actors.remoting.limits import MAX_KNOWN_PATHS, MAX_OPEN_ASKS, WRITE_BYTES, Limits
from actors.remoting.outbox import Outbox
from actors.remoting.remote_ask import RemoteAsk, RemoteSenderSlot
from actors.remoting.session import Event
from actors.remoting.sharing import KeySharing
from actors.remoting.statistics import PeerStatistics
from actors.remoting.watches import IncomingWatches, OutgoingWatches
from actors.trace import Trace

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors._core.runtime import Runtime
    from actors.remoting.connection import NodeConnection

STATUSES = (OK, REFUSED, DOWN, TIMEOUT, FULL, CYCLE)
_decode_trace = msgspec.msgpack.Decoder(Trace).decode


class Peer:
    """The node at the other end of an open connection, until the connection ends."""

    def __init__(
        self, system: Runtime, nodes: chase.ChasePeers, limits: Limits, connection: NodeConnection, hello: Hello
    ) -> None:
        self._system = system
        self._nodes = nodes
        self._session = connection.session
        self._refs: dict[bytes, Ref[Any]] = {}
        self._outbox = Outbox(limits)
        self._unread_bytes = limits.unread_bytes
        self.connection = connection
        self.node = hello.node
        self.incarnation = hello.incarnation
        self.alive = True
        self.process: object = None
        """If the peer is a worker process of this node, what its owner keeps about it."""
        self.frame_bytes = min(hello.frame, limits.frame_bytes)
        """The largest frame that both sides accept."""
        self.asked: dict[int, Ref[Any]] = {}
        """Unanswered asks of local actors to this peer, by correlation ID."""
        self.redeliverable_frames: dict[int, Frame] = {}
        """The frames of pending asks to keyed actors. If the peer stops first, they go to the next holder."""
        self.sharing = KeySharing(system, connection)
        self.watching = OutgoingWatches(connection)
        self.watched = IncomingWatches(connection)
        self.forwarded: dict[int, tuple[Ref[Any], int]] = {}
        """Asks of the peer that were forwarded: the new receiver and the local correlation ID."""
        self.open_asks = 0
        """Asks of the peer that are not answered yet."""
        self._slots: dict[int, RemoteAsk] = {}  # of these, by the peer's correlation ID

    def statistics(self) -> PeerStatistics:
        return PeerStatistics(
            node=self.node,
            credit=self._session.credit,
            owed=self._session.owed,
            waiting=self._outbox.count,
            waiting_bytes=self._outbox.size,
            asked=len(self.asked),
            open_asks=self.open_asks,
            watching=len(self.watching),
            watched=len(self.watched),
        )

    # Sending

    def send(
        self, data: bytes, urgent: bool, may_wait: bool, asker: asyncio.Future[Any] | None
    ) -> asyncio.Future[bool] | bool:
        """Send a message. Returns True, False if it was not taken, or a future if it waits for room in the outbox."""
        session = self._session
        if session.credit > 0 and not self._outbox.count and not self.connection.paused:
            session.credit -= len(data)
            self.connection.write(data)
            return True
        outbox = self._outbox
        if not outbox.waiting and outbox.has_room():
            outbox.put(data, urgent)
            return True
        if not may_wait:
            self._report_undelivered(data, "full")
            return False
        room: asyncio.Future[bool] = self._system.loop.create_future()
        outbox.waiting.append((data, urgent, room, asker))
        return room

    def write(self, data: bytes) -> None:
        """Send a frame that needs no credit."""
        self.connection.write(data)

    def withdraw_ask(self, correlation: int) -> None:
        """Tell the peer that nobody waits for this ask any more. It is ignored if the ask still waits for credit."""
        if self.alive:
            self.connection.write(wire.encode_watch(wire.WITHDRAW, correlation))

    def call_soon(self, function: Callable[[Any], object], argument: Any) -> None:
        """Call ``function`` in the next turn of the event loop, as a future calls its callbacks."""
        self._system.loop.call_soon(function, argument, context=self._system.context)

    def send_queued(self) -> None:
        """Send waiting messages while there is credit."""
        session, outbox, connection = self._session, self._outbox, self.connection
        while outbox.count and session.credit > 0 and not connection.paused:
            data = outbox.take()
            session.credit -= len(data)
            connection.write(data)
        if self.sharing.owed_confirmations and not outbox.count:
            self.sharing.confirm_leaves()

    def complete_ask(self, correlation: int, ask: OpenAsk | None, status: int, body: bytes) -> None:
        """Send the reply to an ask of the peer, which may be a timeout."""
        self.open_asks -= 1
        self._slots.pop(correlation, None)
        if self.forwarded:
            self.forwarded.pop(correlation, None)
        if ask is not None:
            self._system.asks.close(ask)
        if self.alive:
            self._send_reply(status, correlation, body)

    def _send_reply(self, status: int, correlation: int, body: bytes) -> None:
        if len(body) + wire.REPLY_HEAD.size > self.frame_bytes:
            status, body = self._build_too_large_reply(str(FrameTooLarge("the reply", len(body), self.frame_bytes)))
        elif (
            len(body) > WRITE_BYTES
            and (unread := self.connection.unsent_bytes) + len(body) > self._unread_bytes
            and unread
        ):
            text = f"{self.node} has {unread} bytes of other messages to read before this reply"
            status, body = REFUSED, self._system.codec.encode_value(("busy", text, None))
        elif status == TOO_LARGE:  # The protocol has no such status.
            status, body = self._build_too_large_reply(str(FrameTooLarge(*self._system.codec.decode_value(body))))
        self.connection.write(wire.encode_reply(status, correlation, body))

    def _build_too_large_reply(self, text: str) -> tuple[int, bytes]:
        return REFUSED, self._system.codec.encode_value(("too large", text, None))

    # Receiving

    def handle_events(self, events: list[Event]) -> None:
        """Handle events of the session, until one ends the connection. Raises ``ConnectionViolation``."""
        refs, routes = self._refs, self._system.codec.routes
        last_envelope = b""  # the last envelope: the actor recognizes it faster than an equal one
        consumed_bytes = 0
        for event in events:
            if event[0] == wire.TELL:
                _, urgent, path, envelope, trace, body, size = event
                ref = refs.get(path)
                cell = None if ref is None or urgent or trace else ref._cell
                if cell is not None and len(cell.box.normal) < cell.box.limit:
                    if envelope != last_envelope:
                        last_envelope = envelope if envelope in routes else b""
                    if last_envelope:
                        cell.box.normal.append((last_envelope, PLAIN, body))
                        if not cell.scheduled:
                            cell.schedule()
                        consumed_bytes += size
                        continue
                self._handle_tell(urgent, path, envelope, trace, body, size)
            else:
                self._handle_non_tell_event(event)
            if not self.alive:
                return
        if consumed_bytes:
            self._session.return_credit(consumed_bytes)

    def _handle_non_tell_event(self, event: Event) -> None:
        match event[0]:
            case wire.REPLY:
                self._handle_reply(*event[1:])
            case wire.ASK:
                self._handle_ask(*event[1:])
            case wire.CREDIT:
                self.send_queued()
            case wire.WATCH:
                self._handle_watch(*event[1:])
            case wire.UNWATCH:
                self.watched.remove(event[1])
            case wire.DOWN:
                self.watching.handle_down(*event[1:])
            case wire.WITHDRAW:
                self._handle_withdraw(event[1])
            case wire.CHASE:
                chase.handle_chase(self._system, self._nodes, self, event[1])
            case wire.SHARE | wire.LEAVE | wire.LEAVE_SEEN:
                self.sharing.handle_frame(*event)
                self.send_queued()
            case wire.GOODBYE:
                self.connection.on_goodbye(ClosedByPeer(*event[1:]))

    def _handle_tell(self, urgent: int, path: bytes, envelope: bytes, trace: bytes, body: bytes, size: int) -> None:
        call = PLAIN if not trace else encode_call((0, 0.0, self._read_trace(trace)))
        self._deliver_frame(path, (envelope, call, body), bool(urgent), size, None)

    def _handle_ask(
        self,
        urgent: int,
        path: bytes,
        envelope: bytes,
        trace: bytes,
        body: bytes,
        size: int,
        correlation: int,
        seconds: float,
    ) -> None:
        if self.open_asks >= MAX_OPEN_ASKS:
            self._session.return_credit(size)
            self._send_reply(FULL, correlation, self._system.codec.encode_value((self._system.name, MAX_OPEN_ASKS)))
            return
        self.open_asks += 1
        slot = self._slots[correlation] = RemoteAsk(self, correlation, path)
        ask = slot.ask = self._system.asks.open(
            _round_up_timeout(seconds), self._read_trace(trace) if trace else None, slot
        )
        self._deliver_frame(path, (envelope, ask[1], body), bool(urgent), size, slot)

    def _handle_withdraw(self, correlation: int) -> None:
        """End an ask of the peer as its deadline would, also on the node to which it was forwarded."""
        slot = self._slots.get(correlation)
        if slot is not None and slot.ask is not None:
            self._system.asks.complete(slot.ask[0], TIMEOUT, b"")
            self._system.asks.withdraw(slot.ask[0])

    def _deliver_frame(self, path: bytes, frame: Frame, urgent: bool, size: int, asker: RemoteAsk | None) -> None:
        """Put a frame into a mailbox.

        Its credit is returned when the mailbox has taken it or it became a dead letter.
        """
        system = self._system
        ref = self._refs.get(path)
        if ref is None:
            ref = self._resolve_path(path)
            if ref.node != system.name:
                self._relay_frame(ref, frame, urgent, size)
                return
        route = system.codec.routes.get(frame[0]) or self._resolve_route(frame[0])
        cell = system.cells.get(ref.path)
        waits = False
        if cell is None or cell.closed:
            cell = system._create_keyed_cell(ref.path)
        elif cell.ref is not ref and path in self._refs:
            self._refs[path] = cell.ref  # a successor at the same path
        if cell is None:
            system.dead_letters.publish(ref.path, frame, MISSING)
        elif route.decode is None:
            system.undecodable(cell, frame, route, TypeError("unknown"))
        else:
            try:
                waits = self._put_in_mailbox(cell, frame, urgent, size, asker)
            except MailboxFull:
                system.dead_letters.publish(ref.path, frame, "full")
            except FrameTooLarge as error:
                system.too_large(ref.path, frame, error.size, error.limit)
            except UNREADABLE as error:  # A full mailbox with keys decodes the message.
                system.undecodable(cell, frame, route, error)
            if asker is not None and (cell.asking is not None or cell.task_asks):
                chase.start_chase(
                    system, self._nodes, self.node, asker.correlation, system.codec.decode_sender(frame[0]), cell
                )
        if not waits:
            self._session.return_credit(size)

    def _relay_frame(self, ref: Ref[Any], frame: Frame, urgent: bool, size: int) -> None:
        """Relay a message to another node. Its credit is returned when it has been sent on or became a dead letter."""
        accepted = ref._deliver_frame(frame, urgent)
        if accepted is True or accepted is False:
            self._session.return_credit(size)
        else:
            accepted.add_done_callback(lambda _: self.return_delayed_credit(size))

    def _put_in_mailbox(self, cell: Cell, frame: Frame, urgent: bool, size: int, asker: RemoteAsk | None) -> bool:
        """Put a frame into the mailbox of ``cell``. Returns True if the frame waits for room in a full mailbox.

        Raises ``MailboxFull``.
        """
        box = cell.box
        if box.overflow.policy is not Policy.WAIT or not box.is_full(urgent):
            cell.put(frame, None, urgent, True, cast(Any, asker))
            return False
        room = RemoteSenderSlot(self, size)
        if asker is not None:
            asker.room = room
        cell.wait_for_room(frame, urgent, room, asker)
        return True

    def return_delayed_credit(self, size: int) -> None:
        """Return the credit of a message that waited for room."""
        if self.alive:
            self._session.return_credit(size)
            self.connection.send_session_output()

    def _handle_reply(self, status: int, correlation: int, body: bytes) -> None:
        if status not in STATUSES:
            self._handle_stream_frame(status, correlation, body)
            return
        ref = self.asked.pop(correlation, None)
        if ref is None:
            return  # The reply is late.
        frame = self.redeliverable_frames.pop(correlation, None) if self.redeliverable_frames else None
        if frame is not None and status == DOWN and self._is_returned_unhandled(ref, body):
            self._system.ref(ref.path)._deliver_frame(frame, isinstance(frame, UrgentFrame))
        else:
            self._system.asks.complete(correlation, status, body)

    def _is_returned_unhandled(self, ref: Ref[Any], down: bytes) -> bool:
        """Whether the ask has not reached ``ref``. If the reply names another actor, ``ref`` has forwarded the ask."""
        return bool(self._system.codec.decode_value(down)[:3] == [ref.path, MISSING, SYSTEM_STOPS])

    def _handle_watch(self, number: int, path: bytes) -> None:
        """Watch an actor for the peer. An empty path stands for this node: its end is that of the connection."""
        if path:
            self.watched.add(number, self._resolve_path(path))

    def _resolve_path(self, path: bytes) -> Ref[Any]:
        """The local ref for a path or registered name."""
        try:
            name = path.decode()
        except UnicodeDecodeError:
            raise ConnectionViolation("frame", f"expected the path of an actor, found {path[:32]!r}") from None
        system = self._system
        if path.startswith(wire.FOREIGN):
            return self._resolve_foreign_path(name)
        cell = system.cells.get(name)
        if cell is None:
            return system.whereis(name) or Ref(system, name)
        if len(self._refs) >= MAX_KNOWN_PATHS:
            self._refs.clear()
        self._refs[path] = cell.ref
        return cell.ref

    def _resolve_foreign_path(self, name: str) -> Ref[Any]:
        """The ref of an actor on another node. Relays only between worker processes of this node."""
        node, _, path = name.removeprefix("/").partition("/")
        other = self._nodes.peers.get(node)
        if self.process is None or (other is not None and other.process is None):
            return Ref(self._system, name)  # There is no such path, as it begins with a slash.
        return self._system.ref(path, node)

    def _resolve_route(self, envelope: bytes) -> Route:
        try:
            return self._system.codec.resolve_route(envelope)
        except Exception as error:
            raise ConnectionViolation(
                "frame", f"expected the envelope of a message, found {envelope[:32]!r}"
            ) from error

    def _read_trace(self, packed: bytes) -> Trace:
        try:
            return _decode_trace(packed)
        except UNREADABLE as error:
            raise ConnectionViolation("frame", f"expected a trace: {error}") from None

    # Streamed replies

    def _handle_stream_frame(self, status: int, correlation: int, body: bytes) -> None:
        if status not in wire.STREAM_STATUSES:
            raise ConnectionViolation("frame", f"expected the status of a reply, found {status}")
        if status == wire.STREAM_CREDIT:
            if (slot := self._slots.get(correlation)) is not None and slot.is_open:
                slot.grant(int.from_bytes(body))
            return
        sink: Any = self._system.asks.waiting.get(correlation) if correlation in self.asked else None
        if sink is None or sink.done():
            if status == wire.STREAM_OPEN:  # A withdrawal is ignored while its ask waits for credit.
                self.withdraw_ask(correlation)
                self.close_relayed_stream(sink)
        elif not hasattr(sink, "open_stream") or sink.is_open is (status == wire.STREAM_OPEN):
            raise ConnectionViolation("frame", "expected the items of a stream after its opening")
        elif status == wire.STREAM_ITEM:
            sink.put_item(body)
        else:
            self.redeliverable_frames.pop(correlation, None)
            sink.open_stream(lambda items: self.send_stream_frame(wire.STREAM_CREDIT, correlation, items.to_bytes(4)))

    def send_stream_frame(self, status: int, correlation: int, body: bytes) -> None:
        """Send a frame of ``wire.STREAM_STATUSES``. An item that is too large ends its stream."""
        if len(body) + wire.REPLY_HEAD.size <= self.frame_bytes:
            if self.alive:
                self.connection.write(wire.encode_reply(status, correlation, body))
        elif (slot := self._slots.get(correlation)) is not None and slot.ask is not None:
            error = FrameTooLarge("an item", len(body), self.frame_bytes)
            self._system.asks.withdraw(slot.ask[0])
            self._system.asks.complete(slot.ask[0], *self._build_too_large_reply(str(error)))

    def is_congested(self) -> bool:
        """Whether the items of many streams together might otherwise exceed ``Limits.unread_bytes``."""
        return self.connection.paused

    def close_relayed_stream(self, slot: object) -> None:
        """Release the slot of a stream whose reader's node is lost, and tell the node of the producer, if any."""
        if isinstance(slot, RemoteAsk) and slot.ask is not None:
            self._system.asks.close(slot.ask)

    # Disconnecting

    def on_disconnected(self, violation: ConnectionViolation | None) -> None:
        """The connection has ended: answer pending asks, report unsent messages, and notify watchers."""
        self.alive = False
        text = f"the connection to {self.node} is over: {violation or 'it was closed'}"
        self.redeliverable_frames.clear()
        pending_asks, self.asked = self.asked, {}
        for correlation, ref in pending_asks.items():
            body = self._system.codec.encode_value((ref.path, DISCONNECTED, text, False))
            self._system.asks.complete(correlation, DOWN, body)
        for data in self._outbox.drain():
            self._report_undelivered(data, DISCONNECTED)
        for slot in self._slots.values():
            slot.run_callbacks()
        self.watching.notify_disconnected(text)
        self.watched.remove_all()

    def _report_undelivered(self, data: bytes, reason: str) -> None:
        """Report an unsent message as a dead letter and answer its asker."""
        path, envelope, body, correlation = wire.decode_message_frame(data)
        if correlation and self.asked.pop(correlation, None) is not None:
            reply = self._system.codec.encode_value((path, self._outbox.capacity))
            self._system.asks.complete(correlation, FULL, reply)
        self._system.dead_letters.publish(f"{self.node}/{path}", (envelope, PLAIN, body), reason)


def _round_up_timeout(seconds: float) -> float:
    """Round a timeout up.

    Asks with equal timeouts share a timer, while forwarded ones have arbitrary remaining times.
    """
    return math.ceil(seconds) if seconds > 1.0 else math.ceil(seconds * 10) / 10
