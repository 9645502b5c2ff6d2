"""Loads the state of an actor's instance, and saves it after each message that changed it.

A reply leaves after the commit of everything that its handler could see. Meanwhile the actor handles further messages,
so that many changes of one actor share a commit as well.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from typing import TYPE_CHECKING, Any

import msgspec

from actors._core.asks import OK
from actors._core.call import read_call
from actors._core.cell import Cell
from actors._core.owned import ELSEWHERE, Later
from actors.codec import Frame
from actors.durable.fields import DurableFields, event_name, set_defaults
from actors.durable.journal import Journal, JournalEntry, wait_for_commit
from actors.durable.key import state_key
from actors.durable.store import Change, Stored
from actors.errors import MailboxFull, Refused, StateUnreadable, StoreFailed, Unpackable
from actors.exit import CRASHED, MOVED, Exit

if TYPE_CHECKING:
    from actors._core.cell import Instance

MIN_EVENT_BYTES = 64 << 10
"""Events are replaced by a snapshot when they take more than the last snapshot, but not before this size.

Recovery thus reads at most as many events as state, and all snapshots together write no more than the events.
"""
MAX_PENDING_EVENTS = 1024
"""Events of one actor that wait for a commit. Beyond that its handler waits, too."""


class StateSaver:
    """The state of one instance of an actor with ``Durable`` fields."""

    def __init__(self, cell: Cell, actor: Instance, fields: DurableFields) -> None:
        if cell.system.journal is None:
            raise RuntimeError(f"{type(actor).__qualname__} has durable fields, which need System(store=...)")
        self._cell = cell
        self._key = state_key(cell)
        self._actor = actor
        self._fields = fields
        self._journal: Journal = cell.system.journal
        self._lease = self._journal.lease
        self._handler: Callable[[Any], Awaitable[Any]] = cell.receive
        self._last_snapshot = b""  # the last snapshot
        self._events: list[bytes] = []  # recorded since the last save
        self._event_count = self._event_bytes = 0  # stored since the last snapshot
        self.ending = False  # ``stop`` has begun
        self._entry: JournalEntry | None = None  # the last changes that were not stored immediately
        self._erased = False
        self._saving_disabled = True  # not loaded yet, has ended, or the fields may be half changed

    async def load(self) -> None:
        """Set the fields and save them after each message from now on. Raises ``StateUnreadable``, ``StoreFailed``."""
        stored = await self._journal.load(self._key)
        set_defaults(self._actor, self._fields.types)
        try:
            self._restore_fields(stored)
        except (msgspec.MsgspecError, TypeError, ValueError) as error:
            raise StateUnreadable(self._cell.path, str(error)) from error
        self._cell.receive = self.receive
        self._saving_disabled = False

    def set_handler(self, handler: Callable[[Any], Awaitable[Any]]) -> None:
        """Replace the handler of messages."""
        self._handler = handler

    def _restore_fields(self, stored: Stored) -> None:
        codec, actor = self._cell.system.codec, self._actor
        if stored.state is not None:
            migrate = getattr(actor, "migrate", None)
            body = stored.state if migrate is None else codec.encode(migrate(codec.decode_value(stored.state)))
            for name, raw in msgspec.msgpack.decode(body, type=dict[str, msgspec.Raw]).items():
                if name in self._fields.types:
                    setattr(actor, name, self._decode_stored_value(name, self._fields.types[name], raw))
        self._last_snapshot = stored.state or self._encode_snapshot()
        for event in stored.events:
            name, raw = msgspec.msgpack.decode(event, type=tuple[str, msgspec.Raw])
            event_types = self._fields.events or {}
            if name not in event_types:
                raise ValueError(f"expected an event among {', '.join(event_types) or 'none'}, found {name}")
            actor.apply(self._decode_stored_value(name, event_types[name], raw))  # type: ignore[attr-defined]
            self._event_count += 1
            self._event_bytes += len(event)

    def _decode_stored_value(self, name: str, type_: Any, raw: msgspec.Raw) -> Any:
        try:
            return self._cell.system.codec.decode_as(type_, bytes(raw))
        except msgspec.MsgspecError as error:
            raise ValueError(f"{name}: {error}") from error

    def _encode_snapshot(self) -> bytes:
        actor, codec = self._actor, self._cell.system.codec
        values = {name: getattr(actor, name) for name in self._fields.types}
        try:
            return codec.encode_raw(values)
        except Exception:
            for name, value in values.items():
                try:
                    codec.encode_raw(value)
                except Exception as error:
                    raise Unpackable(type(actor).__qualname__, name, str(error)) from error
            raise

    def record(self, event: Any) -> None:
        """Apply ``event`` and store it with the next save."""
        name = event_name(type(event))
        if type(event) is not (self._fields.events or {}).get(name):
            raise TypeError(f"{type(self._actor).__qualname__}.apply does not take {type(event).__qualname__}")
        body = self._cell.system.codec.encode_value((name, event))
        self._actor.apply(event)  # type: ignore[attr-defined]
        self._events.append(body)

    def save(self) -> JournalEntry | None:
        """Write what has changed. Returns the changes that are not stored yet, if any."""
        if self._saving_disabled:
            raise RuntimeError(f"{self._cell.path} has ended, so that nothing is saved any more")
        change = None if self._erased else self._collect_change()
        return self._journal.find_pending_entry(self._key) if change is None else self._write_change(change)

    def _write_change(self, change: Change) -> JournalEntry:
        if self._journal.lease != self._lease:
            raise StoreFailed(self._key, "the lease under which the state was loaded is over")
        entry = self._journal.write(change)
        if entry is not self._entry:
            self._entry = entry
            entry.callbacks.append(self._crash_on_store_failure)
        return entry

    def _collect_change(self) -> Change | None:
        if self._fields.events is None:
            state = self._encode_snapshot()
            if state == self._last_snapshot:
                return None
        elif self._events:
            events, self._events = self._events, []
            self._event_bytes += sum(map(len, events))
            if self._event_bytes <= max(MIN_EVENT_BYTES, len(self._last_snapshot)):
                first, self._event_count = self._event_count, self._event_count + len(events)
                return Change(self._key, None, events, first)
            self._event_count = self._event_bytes = 0
            state = self._encode_snapshot()
        else:
            return None
        self._last_snapshot = state
        return Change(self._key, state)

    async def commit(self) -> None:
        """Save, and wait until everything is stored. Raises ``StoreFailed``."""
        entry = self.save()
        failure = None if entry is None else await wait_for_commit(entry)
        if failure is not None:
            raise failure

    def erase(self) -> None:
        """Delete the stored state. Later changes are not saved."""
        self._write_change(Change(self._key, b""))
        self._erased = True

    def end(self, exit_: Exit) -> None:
        """Save what ``stop`` has changed, unless the instance ended abnormally."""
        if not self._saving_disabled and not exit_.abnormal and exit_.reason != MOVED:
            self.save()
        self._saving_disabled = True

    def _crash_on_store_failure(self, failure: StoreFailed | None) -> None:
        """End the instance if its changes were lost: the next one begins with what is stored."""
        if failure is not None and self._cell.actor is self._actor:
            self._saving_disabled = True
            self._cell.end(Exit(CRASHED, f"its state was not saved: {failure}"), failure)

    # Messages

    async def receive(self, message: Any) -> Any:
        """Let the handler handle ``message``. Its reply leaves when the state is stored."""
        frame = self._cell.frame
        try:
            result = await self._handler(message)
        except (Refused, MailboxFull):
            await self.commit()
            raise
        except BaseException:
            self._saving_disabled = True
            raise
        if result.__class__ is Later and result.to is None:
            return Later(self._reply_later(result.reply), result.name, while_asked=result.while_asked)
        replies_now = frame is not None and result is not ELSEWHERE and result.__class__ is not Later
        correlation = read_call(frame[1])[0] if frame is not None and replies_now else 0
        if not correlation:
            entry = self.save()
            if entry is not None and len(entry.change.events) > MAX_PENDING_EVENTS:
                await wait_for_commit(entry)
            return result
        body = self._cell.system.codec.encode_value(result)
        entry = self.save()
        if entry is None:
            return result
        assert frame is not None, "a message with a correlation ID has a frame"
        self._release_asker(frame, correlation)
        entry.callbacks.append(lambda failure: self._send_committed_reply(frame, correlation, body, failure))
        return ELSEWHERE

    async def _reply_later(self, reply: Coroutine[Any, Any, Any] | asyncio.Future[Any]) -> Any:
        try:
            result = await reply
        except Refused:
            await self.commit()
            raise
        await self.commit()
        return result

    def _release_asker(self, frame: Frame, correlation: int) -> None:
        """The asker waits for the disk and no longer for this actor, which may thus ask it something."""
        system = self._cell.system
        system.asks.redirect(correlation, None)
        asker = system.cells.get(system.codec.decode_sender(frame[0]) or "")
        if asker is not None and asker.asked == correlation:
            asker.asking = None

    def _send_committed_reply(self, frame: Frame, correlation: int, body: bytes, failure: StoreFailed | None) -> None:
        system, cell = self._cell.system, self._cell
        if failure is not None:
            system.answer_down(correlation, cell, Exit(CRASHED, f"its state was not saved: {failure}"))
        elif not system.asks.complete(correlation, OK, body):
            system.dead_letters.publish(cell.path, frame, "late")
