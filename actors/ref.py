"""Refs: actor addresses, through which all messages are sent."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager
from threading import get_ident
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from actors._core import current
from actors._core.asks import CYCLE, FULL, REFUSED, TIMEOUT, TOO_LARGE
from actors.call import PLAIN, encode_call
from actors.codec import Address
from actors.encoding.refusals import decode_refusal
from actors.encoding.supplement import unwrap
from actors.errors import UNHANDLED, ActorError, AskCycle, AskTimeout, MailboxFull, Refused
from actors.exit import IDLE, MISSING, Exit
from actors.message import AskOf, StreamedOf, TellOf
from actors.remote_errors import UNREADABLE, FrameTooLarge

if TYPE_CHECKING:
    from uuid import UUID

    from actors._core.cell import Cell, Watcher
    from actors._core.runtime import Runtime
    from actors.codec import Frame
    from actors.trace import Trace

_get_current_actor = current.actor.get
_get_current_cause = current.cause.get
P = TypeVar("P", contravariant=True)
R = TypeVar("R")

DEFAULT_ASK_SECONDS = 5.0
"""Default timeout of an ask."""


class Down(ActorError):
    """An actor's instance has ended. Raised in callers waiting for its reply; received as a message by its watchers.

    ``reason`` is that of its ``Exit`` ("crashed", "normal", ...), or "missing" if there was no such actor.
    ``restarting`` is true if the supervisor restarts the actor.
    """

    __match_args__ = ("ref", "reason")

    def __init__(self, ref: Ref[Any], reason: str, message: str = "", restarting: bool = False) -> None:
        super().__init__(ref, reason, message, restarting)
        self.ref = ref
        self.reason = reason
        self.message = message
        self.restarting = restarting

    def __str__(self) -> str:
        return f"{self.ref.path} is down: {self.reason}" + (f" ({self.message})" if self.message else "")


class Ref(Address, Generic[P]):
    """The address of an actor. It stays valid across restarts and can be created before the actor.

    The type parameter ``P`` is the union of the messages that the actor accepts, such as ``Ref[Add | Total]``. Type
    checkers then reject other messages, an ``Ask`` that is told, a ``Tell`` that is asked, and wrong reply types.
    ``Ref[Any]`` accepts all messages. The coroutines of a ref can be awaited on any event loop.
    """

    __slots__ = ("_cell", "_system", "path")
    asking: Any = None
    """Always None, so that deadlock detection stops at a ref: this node does not know what a remote actor waits for."""

    def __init__(self, system: Runtime, path: str, cell: Cell | None = None) -> None:
        self._system = system
        self._cell = cell
        self.path = path

    async def tell(self, message: TellOf[P], *, urgent: bool = False) -> None:
        """Enqueue ``message``. Waits only if the mailbox is full and its policy is ``wait``.

        Raises ``Unpackable``, ``MailboxFull`` (policy ``fail``), and ``AskCycle`` if waiting would deadlock.
        """
        cell = self._cell
        if (
            cell is not None and not urgent and _get_current_cause() is None
        ):  # the fast path of ``_send_tell``, inlined for speed
            box = cell.box
            normal = box.normal
            if len(normal) < box.limit:
                system = self._system
                sender = _get_current_actor()
                cls: Any = type(message)
                envelope = None
                if sender is not None:
                    if sender.trace is None and sender.system is system:
                        envelope = sender.envelopes.get(cls)
                elif get_ident() == system.thread and system.spans is None:
                    envelope = system.envelopes.get(cls)
                if envelope is not None:
                    try:
                        normal.append((envelope, PLAIN, system._encoders[cls](message)))
                    except Exception:  # ``encode`` adds the encoder of a new type, or names the offending field.
                        normal.append((envelope, PLAIN, system.codec.encode(message)))
                    if not cell.scheduled:
                        cell.schedule()
                    return
        accepted = self._send_tell(message, urgent, True)
        if accepted is not True and accepted is not False:
            await self._wait_for_room(accepted)

    def tell_nowait(self, message: TellOf[P], *, urgent: bool = False) -> bool:
        """Like ``tell``, but never waits. Returns False if the mailbox did not take the message.

        It may be called in any thread.
        """
        return self._send_tell(message, urgent, False) is True

    def hand(self, message: Any) -> bool:
        """Like ``tell_nowait``, for a ``Shared`` message whose last field is not copied. Returns False if not taken."""
        cell = self._cell
        if cell is None or cell.closed:
            cell = self._resolve_cell()
        sender = current.actor.get()
        system = self._system
        table = system.envelopes if sender is None else sender.envelopes
        envelope = table.get(type(message)) or self._get_envelope(message, sender)
        trace = current.current_cause()
        if trace is None and sender is None and system.spans is not None:
            trace = system.spans.current()
        body = system.codec.encode_shared(message)
        frame = (envelope, PLAIN if trace is None else encode_call((0, 0.0, trace)), body)
        if cell is None:
            cell = self._create_keyed_cell()
            if cell is None:
                system.dead_letters.publish(self.path, frame, "missing")
                return False
        return cell.put(frame, message, False, False, None) is True

    async def ask(
        self,
        message: AskOf[P, R],
        timeout: float | None = DEFAULT_ASK_SECONDS,
        *,
        urgent: bool = False,
        id: str | None = None,
    ) -> R:
        """Send ``message`` and wait at most ``timeout`` seconds for the reply, or without a limit if it is None.

        Raises ``AskTimeout``, ``Refused`` (by the handler), ``Down`` (no such actor, or it ended before replying),
        ``AskCycle``, ``MailboxFull`` and ``Unpackable``.

        With an ``id`` of up to 256 characters, an actor with ``Durable`` fields stores its reply or refusal together
        with the handler's changes. A repeat of the ask gets that reply, and the handler does not run again. The library
        refuses such an ask with the codes "id reused", "outcome unknown", "replies full" and "unsupported".
        """
        if id is not None:
            return await self._ask_with_id(message, id, timeout, urgent)
        system = self._system
        if get_ident() != system.thread and not system._portal.is_caller_inside():
            return await system._portal.call_async(self.ask(message, timeout, urgent=urgent))
        sender = _get_current_actor()
        cell = self._cell
        if cell is None or cell.closed:
            cell = self._resolve_cell()
        in_handler = sender is not None and sender.worker is not None and current.is_in_handler(sender)
        if in_handler:
            chain_end = check_cycle(sender, cell)  # type: ignore[arg-type]
        envelope, trace, body = self._encode_message(message, sender)
        call = system.asks.open(timeout, trace)
        correlation, header, future, deadlines = call
        in_task = False
        try:
            frame = (envelope, header, body)
            if cell is None:
                cell = self._create_keyed_cell()
            idle = False
            if cell is None:
                system.dead_letters.publish(self.path, frame, "missing")
            elif not (urgent or cell.scheduled) and len(cell.box.normal) < cell.box.limit:
                cell.box.normal.append(frame)
                idle = cell.scheduled = True
            else:
                cell.put(frame, message, urgent, True, future)
            if in_handler:
                sender.asking, sender.asked = cell, correlation  # type: ignore[union-attr]
                if cell is not None and (chain_end is not cell or cell.task_asks):
                    system._chase_ask(sender, correlation, cell)  # type: ignore[arg-type]
            elif sender is not None and sender.worker is not None:
                in_task = system._track_task_ask(sender, correlation, cell)
            if idle and system.workers.run(cell):  # type: ignore[arg-type]
                await asyncio.tasks.sleep(0)
            status, body = await future
        finally:
            system.asks.close(call)
            if in_handler:
                sender.asking = None  # type: ignore[union-attr]
            elif in_task:
                system._untrack_task_ask(sender, correlation)  # type: ignore[arg-type]
        if status == 0:
            reply: R = self._decode_reply(type(message), body)
            return reply
        if idle:
            await asyncio.tasks.sleep(0)  # Let supervisors react first, because the caller may ask again at once.
        raise self._build_ask_error(status, body, type(message).__qualname__, deadlines.seconds)

    def stream(
        self, message: StreamedOf[P, R], timeout: float | None = DEFAULT_ASK_SECONDS, *, urgent: bool = False
    ) -> AbstractAsyncContextManager[AsyncIterator[R]]:
        """Send a ``Streamed`` message: ``async with ref.stream(message) as items: async for item in items: ...``.

        ``timeout`` limits the wait until the handler has returned its iterator, but not the wait for an item. Leaving
        the block closes that iterator. Entering the block and iterating raise what ``ask`` raises.
        """
        return self._system._create_stream_reader(self, message, timeout, urgent=urgent)  # type: ignore[no-any-return]

    def _describe_sender(self) -> tuple[str | None, Trace | None]:
        """The path of the calling actor, if any, and the trace for its message."""
        sender, trace, spans = _get_current_actor(), current.current_cause(), self._system.spans
        if sender is not None:
            return sender.path, trace
        return None, spans.current() if trace is None and spans is not None else trace

    async def _ask_with_id(self, message: AskOf[P, R], ask_id: str, timeout: float | None, urgent: bool) -> R:
        from actors._core.marked import attach_id  # needed only here

        portal = self._system._portal
        if not portal.is_caller_inside():
            return await portal.call_async(self._ask_with_id(message, ask_id, timeout, urgent))
        reply: R = await self.ask(attach_id(self._system.codec, message, ask_id), timeout, urgent=urgent)
        return reply

    def _encode_message(self, message: Any, sender: Cell | None) -> tuple[bytes, Trace | None, bytes]:
        """The envelope, the trace and the body of a message from ``sender``. Raises ``Unpackable``."""
        system, cls, trace = self._system, type(message), _get_current_cause()
        if sender is None:
            if trace is None and system.spans is not None:
                trace = system.spans.current()
        elif trace is None and sender.trace is not None:
            trace = current.current_cause()
        try:
            return (sender or system).envelopes[cls], trace, system._encoders[cls](message)
        except Exception:  # The first message of its type, or one for which the codec has a better error.
            return self._get_envelope(message, sender), trace, system.codec.encode(message)

    def _decode_reply(self, cls: Any, body: bytes) -> Any:
        """The reply to a message of the type ``cls``. Raises ``Refused`` for a reply of the wrong type."""
        codec = self._system.codec
        decode = codec.reply_decoders[cls] if cls in codec.reply_decoders else codec.get_reply_decoder(cls)
        try:
            return decode(body)
        except UNREADABLE as error:
            if body == PLAIN:  # A handler without a case for the message returns None.
                raise Refused(UNHANDLED, f"{self.path} gave no reply to {cls.__qualname__}") from None
            text = f"{self.path} answered {cls.__qualname__} with something else: {error}"
            raise Refused("undecodable", text) from None

    def _send_tell(self, message: Any, urgent: bool, may_wait: bool) -> asyncio.Future[bool] | bool:
        cell = self._cell
        if cell is None or cell.closed:
            cell = self._resolve_cell()
        sender = _get_current_actor()
        system = self._system
        if (sender is None or sender.system is not system) and get_ident() != system.thread:
            return self._send_tell_from_thread(message, urgent, may_wait)
        envelope, trace, body = self._encode_message(message, sender)
        frame = (envelope, PLAIN if trace is None else encode_call((0, 0.0, trace)), body)
        if cell is None:
            cell = self._create_keyed_cell()
            if cell is None:
                system.dead_letters.publish(self.path, frame, "missing")
                return False
        box = cell.box
        normal = box.normal
        if not urgent and len(normal) < box.limit:  # inlined from Cell.put to save a call
            normal.append(frame)
            if not cell.scheduled:
                cell.schedule()
            return True
        return cell.put_checked(frame, message, urgent, may_wait, None)

    def _send_tell_from_thread(self, message: Any, urgent: bool, may_wait: bool) -> asyncio.Future[bool] | bool:
        """Send a tell from another thread than the system's: hand the message to the system's event loop.

        If the mailbox is full and would refuse the message, the message becomes a dead letter. If the mailbox fills up
        only after this check, the message waits for room.
        """
        system = self._system
        system._portal.check_process()
        if may_wait:
            told: Any = asyncio.ensure_future(system._portal.call_async(self.tell(message, urgent=urgent)))
            return told  # type: ignore[no-any-return]
        trace = current.cause.get()
        if trace is None and system.spans is not None:
            trace = system.spans.current()
        call = PLAIN if trace is None else encode_call((0, 0.0, trace))
        frame = (self._get_envelope(message, None), call, system.codec.encode(message))
        box = None if self._cell is None else self._cell.box
        full = box is not None and box.refuses(urgent)
        try:
            if full:
                system.loop.call_soon_threadsafe(system.dead_letters.publish, self.path, frame, "full")
            else:
                system.loop.call_soon_threadsafe(self._deliver_frame, frame, urgent)
        except RuntimeError:  # The event loop is closed.
            return False
        return not full

    def _deliver_frame(self, frame: Frame, urgent: bool = False) -> asyncio.Future[bool] | bool:
        """Deliver an already encoded frame to this actor.

        Returns True, False if it became a dead letter, or a future that is done when there is room for it.
        """
        cell = self._resolve_cell() or self._create_keyed_cell()
        if cell is None:
            self._system.dead_letters.publish(self.path, frame, "missing")
            return False
        try:
            return cell.put(frame, None, urgent, True, None)
        except MailboxFull:
            self._system.dead_letters.publish(self.path, frame, "full")
        except FrameTooLarge as error:  # The actor runs on another node, and the frame exceeds the connection's limit.
            self._system.too_large(self.path, frame, error.size, error.limit)
        return False

    def _forget_ask(self, correlation: int) -> None:
        """Release what ``_deliver_frame`` keeps for an ask that has got no reply."""

    def _check_cycle(self, sender: Cell) -> None:
        """Raise ``AskCycle`` if a handler of ``sender`` would deadlock by waiting for this actor."""
        check_cycle(sender, self._resolve_cell())

    @property
    def node(self) -> str:
        """The name of the system to which the actor belongs."""
        return self._system.name

    @property
    def address(self) -> bytes:
        """The ref as it is encoded in messages: node, slash and path."""
        return f"{self.node}/{self.path}".encode()

    def _add_watcher(self, watcher: Watcher) -> None:
        """Notify ``watcher`` once when the current instance ends, or immediately if there is none."""
        cell = self._resolve_cell()
        if cell is None:
            watcher.hear(Down(self, MISSING))
        else:
            cell.watch(watcher)

    def of(self, key: str | int | UUID) -> Ref[P]:
        """The actor of ``key``, if this is the address of a ``Keyed``. It need not exist yet."""
        name = name_of_key(str(key))
        if not name:
            raise ValueError("expected a key, found an empty one")
        return self._system.ref(f"{self.path}/{name}", self.node)

    async def ended(self) -> Exit:
        """Wait until the actor has ended for good, and return how. Restarts do not count.

        The reason is "missing" if there is no such actor, and "disconnected" if the connection to its node is lost.
        """
        if get_ident() != self._system.thread and not self._system._portal.is_caller_inside():
            return await self._system._portal.call_async(self.ended())
        end = _FinalExitWatcher(self._system.loop.create_future())
        self._add_watcher(end)
        try:
            return await end.exit
        finally:
            self._remove_watcher(end)

    def _remove_watcher(self, watcher: Watcher) -> None:
        """Cancel ``watch``."""
        cell = self._resolve_cell()
        if cell is not None and cell.watchers is not None:
            cell.watchers.pop(watcher, None)

    def _build_ask_error(self, status: int, body: bytes, message: str, seconds: float) -> Exception:
        """The exception to raise for the reply to an ask with a ``status`` other than OK."""
        if status == TIMEOUT:
            return AskTimeout(self.path, message, seconds)
        if status == REFUSED:
            return decode_refusal(self._system.codec.formats, *unwrap(body))
        value: Any = self._system.codec.decode_value(body)
        if status == FULL:
            return MailboxFull(*value)
        if status == CYCLE:
            return AskCycle(value)
        if status == TOO_LARGE:
            return FrameTooLarge(*value)
        return Down(Ref(self._system, value[0]), *value[1:])

    async def _wait_for_room(self, room: asyncio.Future[bool]) -> bool:
        """Wait for ``room`` in the mailbox of this actor or in a stream to it. Returns whether the message was taken.

        Raises ``AskCycle`` if the calling handler would deadlock.
        """
        sender = current.actor.get()
        if sender is None or not current.is_in_handler(sender):
            return await room
        try:
            self._check_cycle(sender)
            sender.asking = self._cell
            return await room
        finally:
            sender.asking = None
            if not room.done():
                room.cancel()

    def _resolve_cell(self) -> Cell | None:
        cell = self._cell
        if cell is None or cell.closed:
            cell = self._system.cells.get(self.path)
            if cell is not None and cell.closed:
                cell = None
            self._cell = cell
        return cell

    def _create_keyed_cell(self) -> Cell | None:
        """The actor of a key, which is created by its first message."""
        self._cell = self._system._create_keyed_cell(self.path)
        return self._cell

    def _get_envelope(self, message: Any, sender: Cell | None) -> bytes:
        table = self._system.envelopes if sender is None else sender.envelopes
        cls = type(message)
        envelope = table.get(cls)
        if envelope is None:
            if sender is not None and not table:
                table = sender.envelopes = {}
            envelope = table[cls] = self._system.codec.encode_envelope(cls, None if sender is None else sender.path)
        return envelope

    def __eq__(self, other: object) -> bool:
        return (
            isinstance(other, Ref)
            and other.path == self.path
            and other._system is self._system
            and other.node == self.node
        )

    def __hash__(self) -> int:
        return hash(self.path)

    def __repr__(self) -> str:
        return f"Ref({self.path!r})"


def name_of_key(key: str) -> str:
    """The last part of the path of the actor for ``key``, which may contain slashes."""
    return key.replace("%", "%25").replace("/", "%2F")


def key_of_name(name: str) -> str:
    """The key of an actor with this name."""
    return name.replace("%2F", "/").replace("%25", "%")


class _FinalExitWatcher:
    """Watches an actor until it ends for good."""

    def __init__(self, exit_: asyncio.Future[Exit]) -> None:
        self.exit = exit_

    def hear(self, down: Down) -> None:
        if down.restarting:
            down.ref._add_watcher(self)
        elif not self.exit.done():
            self.exit.set_result(Exit(down.reason, "" if down.message == IDLE else down.message))


def check_cycle(sender: Cell, target: Cell | Ref[Any] | None) -> Cell | Ref[Any] | None:
    """Follow the chain of actors that wait for each other, starting at ``target``, and return its last actor.

    Raises ``AskCycle`` if the chain includes ``sender``.
    """
    paths = [sender.path]
    last, waiter = None, target
    while waiter is not None:
        paths.append(waiter.path)
        if waiter is sender:
            raise AskCycle(paths)
        last, waiter = waiter, waiter.asking
    return last
