"""An asyncio protocol that connects a ``ProtocolSession`` to a transport, with one write per turn of the event loop."""

import asyncio
import contextlib
import contextvars
import ssl
from typing import Protocol, cast

from actors._core.loops import Loops
from actors.clock import Clock, Handle
from actors.remote_errors import ConnectionViolation
from actors.remoting.handshake import ClosedByPeer, Hello
from actors.remoting.limits import SOCKET_BYTES, WRITE_BYTES, Limits
from actors.remoting.security import Security, Tls
from actors.remoting.session import OPENED, Event, ProtocolSession
from actors.remoting.wire import GOODBYE

LINGER_SECONDS = 1.0
"""Time for the final frames to reach the peer before the transport is aborted."""


class EventReceiver(Protocol):
    """Handles the events of an open connection: ``Peer``."""

    node: str

    def handle_events(self, events: list[Event]) -> None: ...
    def send_queued(self) -> None: ...
    def on_disconnected(self, violation: ConnectionViolation | None) -> None: ...


class ConnectionOwner(Protocol):
    """Decides about connections and learns how they end: ``Remoting``."""

    limits: Limits

    @property
    def clock(self) -> Clock: ...
    @property
    def loop(self) -> asyncio.AbstractEventLoop: ...
    @property
    def loops(self) -> Loops: ...
    @property
    def context(self) -> contextvars.Context: ...
    def new_session(
        self, security: Security, transport: asyncio.BaseTransport, *, dialer: bool, handshake_timeout: float
    ) -> ProtocolSession: ...
    def admit_connection(self, connection: NodeConnection) -> bool: ...
    def choose_connection(self, connection: NodeConnection, hello: Hello) -> None: ...
    def on_connection_opened(self, connection: NodeConnection, hello: Hello) -> EventReceiver: ...
    def on_connection_ended(self, connection: NodeConnection, violation: ConnectionViolation | None) -> None: ...
    def on_transport_closed(self, connection: NodeConnection) -> None: ...


class NodeConnection(asyncio.Protocol):
    """One connection. When it is over, ``ended`` is set to the violation that ended it, or to None."""

    def __init__(
        self, owner: ConnectionOwner, security: Security, *, dialer: bool, handshake_timeout: float = 0.0
    ) -> None:
        self._owner = owner
        self._security = security
        self._clock = owner.clock
        self._loop = owner.loop
        self._context = owner.context
        self._transport: asyncio.WriteTransport | None = None
        self.peer_issuer: object = None
        """The issuer of the other node's certificate, as ``ssl`` reports subjects; None without TLS."""
        self._session: ProtocolSession | None = None
        self._batch: list[bytes] = []
        self._batch_bytes = 0
        self._largest = 0  # the largest frame that made the unread bytes exceed their limit, which it may do alone
        self._timer: Handle | None = None
        self._flush_scheduled = False  # a flush is scheduled
        self._closing = False
        self._leaving = False  # the goodbye is sent, and the transport stays open until the peer has read it
        self._chosen = False  # the owner has agreed to send the proof
        self._handshake_timeout = handshake_timeout
        self.dialer = dialer
        self.peer: EventReceiver | None = None
        self.paused = False
        """The transport's buffer is full, so messages wait in the outbox."""
        self.opened: asyncio.Future[None] = self._loop.create_future()
        self.ended: asyncio.Future[ConnectionViolation | None] = self._loop.create_future()
        self.transport_closed: asyncio.Future[None] = self._loop.create_future()
        """Completed when the transport is closed."""
        self.remote = ""
        """The peer's network address, for the log."""

    @property
    def session(self) -> ProtocolSession:
        assert self._session is not None, "there is a session from the connection on"
        return self._session

    # Callbacks of asyncio

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.WriteTransport, transport)
        self._transport.set_write_buffer_limits(high=SOCKET_BYTES)
        self.peer_issuer = (transport.get_extra_info("peercert") or {}).get("issuer")
        self.remote = str(transport.get_extra_info("peername") or "") or "a local socket"
        self._session = self._owner.new_session(
            self._security, transport, dialer=self.dialer, handshake_timeout=self._handshake_timeout
        )
        if isinstance(self._security, Tls) and not self._security.list_peer_names(
            transport.get_extra_info("ssl_object")
        ):
            # Such a peer can never finish the handshake, so it must not hold one of the limited places.
            self.close(ConnectionViolation("certificate", "expected the certificate of a node, found another"))
            return
        if not self._owner.admit_connection(self):
            self.abort(ConnectionViolation("busy", "too many handshakes at once"))
            return
        self.send_session_output()
        self._check_timeouts()

    def data_received(self, data: bytes) -> None:
        if self._closing:
            if self._leaving:
                self._discard_until_goodbye(data)
            return
        try:
            events = self.session.receive(data, self._clock.monotonic())
            if self.peer is None:
                self._advance_handshake(events)
            if self.peer is not None:
                self.peer.handle_events(events)
            if self.ended.done():
                return
        except ConnectionViolation as violation:
            self.close(violation)
            return
        self.send_session_output()

    def eof_received(self) -> None:
        """Return None, so that the transport closes as well."""

    def connection_lost(self, error: Exception | None) -> None:
        self._closing = True
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._batch.clear()
        self.transport_closed.set_result(None)
        self._owner.on_transport_closed(self)
        if error is None:
            self._mark_ended(None)
        else:
            code = "certificate" if isinstance(error, ssl.SSLError) else "lost"
            self._mark_ended(ConnectionViolation(code, f"the connection was lost: {error}"))

    def pause_writing(self) -> None:
        self.paused = True

    def resume_writing(self) -> None:
        self.paused = False
        if self.peer is not None:
            self.peer.send_queued()

    # Sending

    def write(self, data: bytes) -> None:
        """Queue ``data``; everything written in one turn of the event loop is sent together."""
        self._batch.append(data)
        self._batch_bytes += len(data)
        if self._batch_bytes >= WRITE_BYTES:
            self.flush_writes()
        elif not self._flush_scheduled:
            self._flush_scheduled = True
            self._loop.call_soon(self._flush_scheduled_writes, context=self._context)

    def _flush_scheduled_writes(self) -> None:
        self._flush_scheduled = False
        self.flush_writes()

    def flush_writes(self) -> None:
        if not self._batch or self._closing:
            return
        transport = self._transport
        assert transport is not None, "what is written is written to a connection"
        transport.write(self._batch[0] if len(self._batch) == 1 else b"".join(self._batch))
        self.session.record_send(self._clock.monotonic())
        unread, limit = transport.get_write_buffer_size(), self._owner.limits.unread_bytes
        self._largest = 0 if unread <= limit else max(self._largest, *map(len, self._batch))
        self._batch.clear()
        self._batch_bytes = 0
        if unread > limit + self._largest:
            text = f"the peer leaves {unread} bytes unread, more than Limits.unread_bytes"
            self.abort(ConnectionViolation("slow", text))

    @property
    def unsent_bytes(self) -> int:
        """Bytes that the transport has not sent yet."""
        return 0 if self._transport is None else self._transport.get_write_buffer_size()

    def send_session_output(self) -> None:
        """Send the session's pending output."""
        output = self.session.output
        if output:
            for data in output:
                self.write(data)
            output.clear()

    # Timeouts

    def _check_timeouts(self) -> None:
        if self._closing:
            return
        try:
            seconds = self.session.tick(self._clock.monotonic())
            self.send_session_output()
        except ConnectionViolation as violation:
            self.close(violation)
            return
        except BaseException as error:
            seconds = self._owner.loops.absorb("heartbeats", error)
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._clock.call_later(seconds, self._check_timeouts)

    # Closing

    def leave(self, text: str, seconds: float) -> None:
        """End the connection with a goodbye, and give the peer up to ``seconds`` to close the transport.

        If this side closed the transport, the peer's next write would fail, and its event loop would then drop the
        goodbye and the messages before the goodbye unread.
        """
        reason = ConnectionViolation("stopped", text)
        if self._closing or self._transport is None or self.peer is None:
            self.close(reason)
            return
        self._send_goodbye(reason)
        self._leaving = True
        self._abort_later(self._transport, seconds)
        self._mark_ended(reason)

    def _discard_until_goodbye(self, data: bytes) -> None:
        """Close the transport if the peer leaves too, because both sides would otherwise wait for each other."""
        assert self._transport is not None, "data has arrived"
        with contextlib.suppress(ConnectionViolation):
            if all(event[0] != GOODBYE for event in self.session.receive(data, self._clock.monotonic())):
                return
        self._leaving = False
        self._transport.close()

    def close(self, violation: ConnectionViolation) -> None:
        """Send the reason and close the connection without waiting for the peer."""
        if not self._closing and self._transport is not None:
            self._send_goodbye(violation)
            self._close_transport(self._transport)
        self._mark_ended(violation)

    def on_goodbye(self, farewell: ClosedByPeer) -> None:
        """Close the connection after the peer has said goodbye."""
        if self._transport is not None:
            self._close_transport(self._transport)
        self._mark_ended(farewell)

    def _send_goodbye(self, reason: ConnectionViolation) -> None:
        self.write(self.session.encode_goodbye(reason.code, reason.text, proved=self._chosen))
        self.flush_writes()

    def _close_transport(self, transport: asyncio.WriteTransport) -> None:
        transport.close()
        self._abort_later(transport, LINGER_SECONDS)

    def _abort_later(self, transport: asyncio.WriteTransport, seconds: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._clock.call_later(seconds, transport.abort)

    def abort(self, violation: ConnectionViolation) -> None:
        """Close the connection immediately; unsent data is lost."""
        if self._transport is not None and not self.transport_closed.done():
            self._transport.abort()
        self._mark_ended(violation)

    def _advance_handshake(self, events: list[Event]) -> None:
        """Let the owner reject the connection before this side's proof is sent. Raises ``ConnectionViolation``."""
        opened = bool(events) and events[0][0] == OPENED
        hello = self.session.unverified_peer
        if hello is not None and not self._chosen and (self.dialer or opened):
            self._owner.choose_connection(self, hello)
            self._chosen = True
        if opened:
            self.send_session_output()  # The proof precedes whatever the peer's owner sends.
            self.peer = self._owner.on_connection_opened(self, events.pop(0)[1])
            self.opened.set_result(None)
            self._check_timeouts()  # The timer still has the handshake's deadline, which may be later.

    def _mark_ended(self, violation: ConnectionViolation | None) -> None:
        self._closing = True
        if self.ended.done():
            return
        self.ended.set_result(violation)
        if not self.opened.done():
            self.opened.cancel()
        self._owner.on_connection_ended(self, violation)
        if self.peer is not None:
            self.peer.on_disconnected(violation)
