"""The ref of an actor on another node."""

import asyncio
from functools import partial
from threading import get_ident
from typing import TYPE_CHECKING, Any

from actors._core import current
from actors._core.asks import DOWN
from actors.call import PLAIN, encode_call, read_call
from actors.codec import contiguous_body
from actors.errors import Refused
from actors.message import AskOf, TellOf
from actors.ref import DEFAULT_ASK_SECONDS, Down, Ref
from actors.remote_errors import DISCONNECTED, UNREADABLE, FrameTooLarge
from actors.remoting import wire

if TYPE_CHECKING:
    from actors._core.cell import Cell, Watcher
    from actors._core.runtime import Runtime
    from actors.codec import Frame
    from actors.remoting.peer import Peer
    from actors.remoting.remoting import Remoting


MAX_WIRE_SECONDS = 9e8
"""The timeout, 28 years, that another node is told for an ask without one. The protocol allows less than 1e9."""


class RemoteRef[P](Ref[P]):
    """The address of an actor on another node. Each message uses the connection that exists when it is sent."""

    __slots__ = ("_encoded_path", "_node", "_peer", "_remoting")

    def __init__(self, system: Runtime, remoting: Remoting, node: str, path: str) -> None:
        super().__init__(system, path)
        self._remoting = remoting
        self._node = node
        self._encoded_path = path.encode()
        self._peer: Peer | None = None

    @property
    def node(self) -> str:
        return self._node

    async def tell(self, message: TellOf[P], *, urgent: bool = False) -> None:
        """Send ``message``. Waits only while the node has no credit left and the outbox is full.

        Without a connection the message becomes a dead letter. Raises ``Unpackable`` and ``FrameTooLarge``.
        """
        accepted = self._send_tell_to_peer(message, urgent, True)
        if accepted is not True and accepted is not False:
            await accepted

    def tell_nowait(self, message: TellOf[P], *, urgent: bool = False) -> bool:
        return self._send_tell_to_peer(message, urgent, False) is True

    def hand(self, message: Any) -> bool:
        """Like ``tell_nowait``: a message to another node is copied in any case."""
        return self.tell_nowait(message)

    async def ask[R](
        self,
        message: AskOf[P, R],
        timeout: float | None = DEFAULT_ASK_SECONDS,
        *,
        urgent: bool = False,
        id: str | None = None,
    ) -> R:
        """Ask as on the same node. Raises ``Down(reason="disconnected")`` without a connection or when it is lost.

        ``AskCycle`` is also raised for cycles over several nodes, when the ask that closes the cycle arrives.
        """
        if id is not None:
            return await self._ask_with_id(message, id, timeout, urgent)
        system = self._system
        if get_ident() != system.thread and not system._portal.is_caller_inside():
            return await system._portal.call_async(self.ask(message, timeout, urgent=urgent))
        sender = current.actor.get()
        peer = self._peer
        if peer is None or not peer.alive:
            peer = self._find_peer()
        envelope, trace, body = self._encode_message(message, sender)
        if peer is None and self._remoting.connector is None:
            self._report_undelivered((envelope, PLAIN, body))
            raise Down(self, DISCONNECTED, f"there is no connection to {self._node}")
        call = system.asks.open(timeout, trace if peer is None else None)
        correlation, header, future, deadlines = call
        seconds, in_task = min(deadlines.seconds, MAX_WIRE_SECONDS), False
        in_handler = sender is not None and current.is_in_handler(sender)
        try:
            encoded_trace = b"" if trace is None else system.codec.encode_raw(trace)
            data = wire.encode_ask(urgent, self._encoded_path, envelope, encoded_trace, body, correlation, seconds)
            self._check_size(peer, message, data)
            if in_handler:
                sender.asking, sender.asked = self, correlation  # type: ignore[union-attr]
            elif sender is not None and sender.worker is not None:
                in_task = system._track_task_ask(sender, correlation, self)
            if peer is None:
                self._deliver_frame((envelope, header, body), urgent)
            else:
                peer.asked[correlation] = self
                peer.send(data, urgent, True, future)
            status, reply_body = await future
        finally:
            if in_handler:
                sender.asking = None  # type: ignore[union-attr]
            elif in_task:
                system._untrack_task_ask(sender, correlation)  # type: ignore[arg-type]
            system.asks.close(call)
            if (peer := peer or self._peer) is not None:
                peer.asked.pop(correlation, None)
        if status == 0:
            reply: R = self._decode_reply(type(message), reply_body)
            return reply
        raise self._build_ask_error(status, reply_body, type(message).__qualname__, seconds)

    def _deliver_frame(self, frame: Frame, urgent: bool = False) -> asyncio.Future[bool] | bool:
        """Send an encoded frame on. The reply to an ask returns through this node."""
        correlation, deadline, trace = read_call(frame[1])
        peer = self._find_peer()
        if peer is None:
            if (accepted := self._defer_frame(frame, urgent, may_wait=True)) is not None:
                return accepted
            down_fields = (self.path, DISCONNECTED, f"there is no connection to {self._node}", False)
            self._system.asks.complete(correlation, DOWN, self._system.codec.encode_value(down_fields))
            self._report_undelivered((frame[0], PLAIN, frame[2]))
            return False
        body = contiguous_body(frame)
        encoded_trace = b"" if trace is None else self._system.codec.encode_raw(trace)
        if correlation:
            seconds = min(max(0.0, deadline - self._system.clock.monotonic()), MAX_WIRE_SECONDS)
            data = wire.encode_ask(urgent, self._encoded_path, frame[0], encoded_trace, body, correlation, seconds)
        else:
            data = wire.encode_tell(urgent, self._encoded_path, frame[0], encoded_trace, body)
        if len(data) > peer.frame_bytes:
            self._system.too_large(self.path, frame, len(data), peer.frame_bytes)
            return False
        if correlation:
            peer.asked[correlation] = self
        return peer.send(data, urgent, True, None)

    def _defer_frame(self, frame: Frame, urgent: bool, *, may_wait: bool) -> asyncio.Future[bool] | bool | None:
        """Keep ``frame`` while the node is dialled, and return as ``_deliver_frame`` does. None if nobody dials."""
        connector = self._remoting.connector
        if connector is None:
            return None
        room = self._system.loop.create_future() if connector.is_full(self._node) else None
        if room is not None and not may_wait:
            self._system.dead_letters.publish(f"{self._node}/{self.path}", frame, "full")
            return False
        if not connector.defer(self._node, partial(self._send_deferred, frame, urgent, room), len(frame[2])):
            return None
        return True if room is None else room

    def _send_deferred(self, frame: Frame, urgent: bool, room: asyncio.Future[bool] | None) -> None:
        correlation = read_call(frame[1])[0]
        gave_up = (room is not None and room.done()) or (correlation and correlation not in self._system.asks.waiting)
        accepted = not gave_up and self._deliver_frame(frame, urgent) is not False
        if room is not None and not room.done():
            room.set_result(accepted)

    def _add_watcher(self, watcher: Watcher) -> None:
        peer, connector = self._find_peer(), self._remoting.connector
        if peer is not None:
            peer.watching.add(self._encoded_path, self, watcher)
        elif connector is None or not connector.defer(
            self._node, partial(self._add_watcher, watcher), key=(self, watcher)
        ):
            watcher.hear(Down(self, DISCONNECTED, f"there is no connection to {self._node}"))

    def _remove_watcher(self, watcher: Watcher) -> None:
        peer, connector = self._find_peer(), self._remoting.connector
        if peer is not None:
            peer.watching.remove(self._encoded_path, watcher)
        elif connector is not None:
            connector.withdraw(self._node, (self, watcher))

    def _forget_ask(self, correlation: int) -> None:
        if self._peer is not None:
            self._peer.asked.pop(correlation, None)

    def _check_cycle(self, sender: Cell) -> None:
        """Does nothing: chases detect cycles over several nodes after the message is sent."""

    def _send_tell_to_peer(self, message: Any, urgent: bool, may_wait: bool) -> asyncio.Future[bool] | bool:
        if get_ident() != self._system.thread:
            return self._send_tell_from_thread(message, urgent, may_wait)
        peer = self._peer
        if peer is None or not peer.alive:
            peer = self._find_peer()
        envelope, trace, body = self._encode_message(message, current.actor.get())
        if peer is None:
            frame = (envelope, PLAIN if trace is None else encode_call((0, 0.0, trace)), body)
            if self._remoting.connector is not None:
                self._check_size(None, message, body)
            if (accepted := self._defer_frame(frame, urgent, may_wait=may_wait)) is not None:
                return accepted
            self._report_undelivered((envelope, PLAIN, body))
            return False
        encoded_trace = b"" if trace is None else self._system.codec.encode_raw(trace)
        data = wire.encode_tell(urgent, self._encoded_path, envelope, encoded_trace, body)
        if len(data) > peer.frame_bytes:
            self._check_size(peer, message, data)
        return peer.send(data, urgent, may_wait, None)

    def _check_size(self, peer: Peer | None, message: Any, data: bytes) -> None:
        limit = (peer or self._remoting.limits).frame_bytes
        if len(data) > limit:
            raise FrameTooLarge(type(message).__qualname__, len(data), limit)

    def _build_ask_error(self, status: int, body: bytes, message: str, seconds: float) -> Exception:
        try:
            if status == DOWN:
                _, reason, text, restarting = self._system.codec.decode_value(body)
                return Down(self, reason, text, restarting)
            return super()._build_ask_error(status, body, message, seconds)
        except UNREADABLE as mismatch:
            return Refused("undecodable", f"{self._node} answered something else than expected: {mismatch}")

    def _find_peer(self) -> Peer | None:
        """The connected node, or the gateway, which relays to it; None without either."""
        remoting = self._remoting
        peer = remoting.peers.get(self._node)
        if peer is not None and remoting.connector is not None:
            remoting.connector.finish(self._node)  # The messages that have waited for this connection go first.
        self._encoded_path = self.path.encode()
        if peer is None and remoting.gateway is not None and remoting.gateway.alive:
            peer = remoting.gateway
            self._encoded_path = wire.FOREIGN + self.address
        self._peer = peer
        return peer

    def _report_undelivered(self, frame: Frame) -> None:
        self._system.dead_letters.publish(f"{self._node}/{self.path}", frame, DISCONNECTED)

    def __repr__(self) -> str:
        return f"Ref({self._node}/{self.path!r})"
