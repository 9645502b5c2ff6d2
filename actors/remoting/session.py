"""The protocol of one connection as a state machine: takes bytes, returns events and output. Time is a parameter.

After the handshake each side has credit for a number of bytes of messages (``TELL`` and ``ASK`` frames). A frame may be
sent while any credit is left, and the receiver returns credit as its mailboxes take the messages. Other frames need no
credit. A side that has nothing to send sends heartbeats; if none arrive, the connection is lost.
"""

from typing import Any, NoReturn

from actors.remote_errors import ConnectionViolation
from actors.remoting import wire
from actors.remoting.handshake import Handshake, HandshakeStep, Hello, decode_close_reason, encode_close_frame
from actors.remoting.limits import HANDSHAKE_FRAME_BYTES, Limits
from actors.remoting.wire import ASK, ASK_HEAD, CREDIT, REPLY, REPLY_HEAD, TELL, FrameSplitter, read_tell

Event = tuple[Any, ...]
"""``(OPENED, hello)``; ``(TELL, urgent, path, envelope, call, body, size)``;
``(ASK, urgent, path, envelope, trace, body, size, correlation, seconds)``; ``(REPLY, status, correlation, body)``;
``(WATCH, number, path)``; ``(UNWATCH, number)``; ``(DOWN, number, body)``; ``(GOODBYE, code, text)``;
``(CREDIT,)``: the peer returned credit; ``(CHASE, body)``; ``(WITHDRAW, correlation)``; ``(SHARE, path)``;
``(LEAVE, b"")``; ``(LEAVE_SEEN, b"")``.
"""
OPENED = 0
MIN_FRAME_BYTES = {
    TELL: 8,
    ASK: 24,
    REPLY: 10,
    CREDIT: 5,
    wire.WATCH: 9,
    wire.UNWATCH: 9,
    wire.DOWN: 9,
    wire.WITHDRAW: 9,
}
"""Minimum frame size by kind, without the length field."""


class ProtocolSession:
    """One side of a connection."""

    def __init__(self, handshake: Handshake, limits: Limits, now: float) -> None:
        self._handshake = handshake
        self._limits = limits
        self._framer = FrameSplitter(HANDSHAKE_FRAME_BYTES)
        self._window = limits.window_bytes
        self.silence_seconds = limits.silence_seconds
        """Infinite if the operating system reports the end of the peer."""
        self._opened = False
        self._started_at = self._last_received_at = self._last_sent_at = now
        self._consumed_bytes = 0  # bytes taken by mailboxes here, for which credit was not returned yet
        self.owed = 0  # bytes of messages received, for which credit was not returned yet
        self.credit = 0
        """Bytes of messages that may be sent. The last frame may exceed it, so it can be negative."""
        self.output: list[bytes] = [first] if (first := handshake.begin()) else []
        """Frames of the protocol itself, to be sent by the caller."""

    @property
    def open(self) -> bool:
        return self._handshake.stage is HandshakeStep.DONE

    @property
    def peer(self) -> Hello:
        assert self._handshake.peer is not None, "known from the other side's hello on"
        return self._handshake.peer

    @property
    def unverified_peer(self) -> Hello | None:
        """The other side's hello, which is not authenticated before the session is open."""
        return self._handshake.peer

    @property
    def buffered_bytes(self) -> int:
        """Bytes of incomplete frames."""
        return self._framer.buffered_bytes

    def receive(self, data: bytes, now: float) -> list[Event]:
        """Decode ``data`` into events. Raises ``ConnectionViolation``, which ends the connection."""
        self._last_received_at = now
        events: list[Event] = []
        for buffer, start, stop in self._framer.feed(data):
            if self._opened:
                if buffer[start] == TELL and stop - start >= MIN_FRAME_BYTES[TELL]:
                    _, _, urgent, paths, envelopes, calls = read_tell(buffer, start - 4)
                    first = start + 8
                    second = first + paths
                    third = second + envelopes
                    body = third + calls
                    size = stop - start + 4
                    if body > stop or self.owed >= self._window:
                        self._raise_message_violation(body > stop)
                    self.owed += size
                    parts = buffer[first:second], buffer[second:third], buffer[third:body], buffer[body:stop]
                    events.append((TELL, urgent, *parts, size))
                else:
                    self._decode_frame(events, buffer, start, stop)
            else:
                self._advance_handshake(events, buffer[start], buffer[start + 1 : stop])
        return events

    def return_credit(self, size: int) -> None:
        """Return the credit of ``size`` bytes to the peer, combined into larger grants."""
        self._consumed_bytes += size
        if self._consumed_bytes * 4 >= self._limits.window_bytes:
            grant = min(self._consumed_bytes, wire.MAX_GRANT)
            self._consumed_bytes -= grant
            self.owed -= grant
            self.output.append(wire.encode_credit(grant))

    def record_send(self, now: float) -> None:
        """Note that something was sent."""
        self._last_sent_at = now

    def tick(self, now: float) -> float:
        """Check timeouts and send heartbeats. Returns the seconds until the next call.

        Raises ``ConnectionViolation`` if the handshake takes too long or the peer is silent.
        """
        limits = self._limits
        if not self.open:
            handshake_deadline = self._started_at + limits.handshake_seconds
            if now >= handshake_deadline:
                text = f"expected the handshake's end within {limits.handshake_seconds:g} s"
                raise ConnectionViolation("late", f"{text}, set by Limits.handshake_seconds")
            return handshake_deadline - now
        silence_deadline = self._last_received_at + self.silence_seconds
        if now >= silence_deadline:
            text = f"expected a sign of life within {self.silence_seconds:g} s, set by Limits.silence_seconds"
            raise ConnectionViolation("silence", text)
        if now >= self._last_sent_at + limits.heartbeat_seconds:
            self.output.append(wire.PING_FRAME)
            self._last_sent_at = now
        return min(self._last_sent_at + limits.heartbeat_seconds, silence_deadline) - now

    def encode_goodbye(self, code: str, text: str, *, proved: bool = True) -> bytes:
        """Encode the final frame with the reason for closing. ``proved`` is whether this side has sent its proof."""
        return encode_close_frame(wire.GOODBYE if proved else wire.REFUSE, code, text)

    def _advance_handshake(self, events: list[Event], kind: int, payload: bytes) -> None:
        reply = self._handshake.receive(kind, payload)
        if reply:
            self.output.append(reply)
        if self._handshake.stage is HandshakeStep.DONE:
            self._opened = True
            self._framer.limit = self._limits.frame_bytes
            self.credit = self.peer.window
            events.append((OPENED, self.peer))

    def _decode_frame(self, events: list[Event], buffer: bytes, start: int, stop: int) -> None:
        kind = buffer[start]
        if stop - start < MIN_FRAME_BYTES.get(kind, 1):
            raise ConnectionViolation("frame", f"a frame of kind {kind} ends too early")
        if kind == REPLY:
            _, _, status, correlation = REPLY_HEAD.unpack_from(buffer, start - 4)
            events.append((REPLY, status, correlation, buffer[start + 10 : stop]))
        elif kind == ASK:
            self._decode_ask(events, buffer, start, stop)
        elif kind == CREDIT:
            self._add_credit(wire.CREDIT_FRAME.unpack_from(buffer, start - 4)[2])
            events.append((CREDIT,))
        elif kind == wire.GOODBYE:
            reason = decode_close_reason(buffer[start + 1 : stop])
            events.append((kind, reason.code, reason.text))
        elif kind in (wire.WATCH, wire.UNWATCH, wire.DOWN, wire.WITHDRAW):
            _, _, number = wire.WATCH_HEAD.unpack_from(buffer, start - 4)
            events.append((kind, number, buffer[start + 9 : stop]))
        elif kind == wire.CHASE or kind in wire.SHARING:
            events.append((kind, buffer[start + 1 : stop]))
        elif kind != wire.PING:
            raise ConnectionViolation("frame", f"expected a frame of a known kind, found {kind}")

    def _decode_ask(self, events: list[Event], buffer: bytes, start: int, stop: int) -> None:
        _, _, urgent, paths, envelopes, traces, correlation, seconds = ASK_HEAD.unpack_from(buffer, start - 4)
        first = start + 24
        second = first + paths
        third = second + envelopes
        body = third + traces
        if body > stop or self.owed >= self._window:
            self._raise_message_violation(body > stop)
        size = stop - start + 4
        self.owed += size
        if not 0.0 <= seconds < 1e9:  # neither infinite nor NaN
            raise ConnectionViolation("frame", f"expected the seconds of an ask, found {seconds}")
        parts = buffer[first:second], buffer[second:third], buffer[third:body], buffer[body:stop]
        events.append((ASK, urgent, *parts, size, correlation, seconds))

    def _raise_message_violation(self, truncated: bool) -> NoReturn:
        """Refuse a message with parts that are longer than its frame, or that came without credit."""
        if truncated:
            raise ConnectionViolation("frame", "the parts of a message are longer than its frame")
        raise ConnectionViolation("credit", f"mail came without credit, {self.owed} bytes are under way already")

    def _add_credit(self, grant: int) -> None:
        self.credit += grant
        if self.credit > self.peer.window:
            raise ConnectionViolation(
                "credit", f"expected a credit of at most {self.peer.window} bytes, found {self.credit}"
            )
