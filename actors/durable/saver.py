"""Loads the state of an actor's instance, and saves it after each message that changed it.

A reply leaves after the commit of everything that its handler could see. Meanwhile the actor handles further messages,
so that many changes of one actor share a commit as well.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Coroutine
from typing import TYPE_CHECKING, Any

from actors._core.asks import OK
from actors._core.call import TickCall, read_call
from actors._core.cell import Cell, State
from actors._core.lifecycle import wait_until_done
from actors._core.owned import ELSEWHERE, Later
from actors.codec import Frame
from actors.durable.fields import DurableFields
from actors.durable.journal import Journal, JournalEntry, wait_for_commit
from actors.durable.key import state_key
from actors.durable.reminders import Delivery, Reminders
from actors.durable.state import REPLY_EVENT_PREFIXES, ActorState
from actors.durable.store import Change
from actors.durable.stranded import warn_about_unstable_key
from actors.durable.wakeups import WakeupMark
from actors.errors import MailboxFull, Refused, StateUnreadable, StoreFailed, Unpackable
from actors.exit import CRASHED, MOVED, Exit, describe_error
from actors.log import log

if TYPE_CHECKING:
    from actors._core.cell import Instance
    from actors.durable.replies import Replies

MAX_PENDING_EVENTS = 1024
"""Events of one actor that wait for a commit. Beyond that its handler waits, too."""
LISTING_SECONDS = 1.0
"""How long an erasure waits for the list of subscriptions, in order to delete them in the same commit."""
LISTING_SHARE = 0.8
"""The part of ``stop_seconds`` that the listing may take, so that it ends before the actor is cancelled."""


class StateSaver:
    """The state of one instance of an actor with ``Durable`` fields."""

    def __init__(self, cell: Cell, actor: Instance, fields: DurableFields) -> None:
        if cell.system.journal is None:
            raise RuntimeError(f"{type(actor).__qualname__} has durable fields, which need System(store=...)")
        self._cell = cell
        self._key = state_key(cell)
        warn_about_unstable_key(cell)
        self._actor = actor
        self._journal: Journal = cell.system.journal
        self._lease = self._journal.lease
        self.handler: Callable[[Any], Awaitable[Any]] = cell.receive
        self._state = ActorState(cell, self._key, actor, fields, self._create_reminders)
        self._mark: WakeupMark | None = None  # created on first use
        self._replies: Replies | None = None  # only if there are asks with IDs
        self.has_stashed = False  # set by ``Context.stash``
        self._handling = False  # whether ``start`` or a handler runs, whose changes may be incomplete
        self.ending = False  # ``stop`` has begun
        self._entry: JournalEntry | None = None  # the last changes that were not stored immediately
        self._erase_pending = False  # ``erase`` was called, and the next save deletes the state
        self._erased = self._had_children = False
        self._ended_subscriptions: list[Change] | None = None  # what the erasure deletes besides the state
        self._listing: asyncio.Task[None] | None = None  # sets ``_ended_subscriptions``
        self._saving_disabled = True  # not loaded yet, has ended, or the fields may be half changed

    async def load(self) -> None:
        """Set the fields and save them after each message from now on. Raises ``StateUnreadable``, ``StoreFailed``."""
        stored = await self._journal.load(self._key)
        self._state.set_defaults()
        self._handling = True
        try:
            if stored.events and any(event.startswith(REPLY_EVENT_PREFIXES) for event in stored.events):
                self._state.restore(self.require_replies().restore(stored))
            else:
                self._state.restore(stored)
        except Exception as error:
            if stored.state is None and not stored.events:
                raise
            cause = str(error) if isinstance(error, ValueError | TypeError) else describe_error(error)
            raise StateUnreadable(self._cell.path, cause) from error
        if self._state.reminders is not None or self._key in self._journal.due_marks:
            self._write_reminders()  # The mark is rewritten, or deleted if stale.
        self._cell.receive = self.receive
        self._saving_disabled = False

    def finish_start(self) -> None:
        """Check the fields after ``start``, and save the reminders that it has set. Raises ``Unpackable``."""
        self._handling = False
        self._state.check_fields()
        if self._erase_pending or (self._state.reminders is not None and self._state.reminders.unsaved):
            self.save()

    def require_replies(self) -> Replies:
        """The actor's stored replies. Most actors have none, so the object is created on first use."""
        if self._replies is None:
            from actors.durable.replies import Replies  # needed only here

            limit = min(self._journal.max_change_bytes, self._journal.parent_change_bytes)
            self._replies = Replies(self._key, limit, self._state.measure_events())
        return self._replies

    def has_unsaved_changes(self) -> bool:
        """Whether the next save changes the fields, events or reminders."""
        return self._erase_pending or self._state.has_unsaved_changes()

    def record(self, event: Any) -> None:
        """Apply ``event`` and store it with the next save."""
        self._state.record(event)

    @property
    def reminders(self) -> Reminders:
        """The actor's reminders."""
        return self._state.require_reminders()

    def _create_reminders(self) -> Reminders:
        # Half of a change is left for the fields, which are in the same snapshot.
        return Reminders(self._cell, self._journal.max_change_bytes / 2, self._save_reminders_between_messages)

    def _save_reminders_between_messages(self) -> None:
        if not self._handling and not self._saving_disabled:
            try:
                self.save()
            except Exception as error:
                self._discard_changes(error)
                self._cell.end(Exit(CRASHED, describe_error(error)), error)

    def save(self) -> JournalEntry | None:
        """Write what has changed. Returns the changes that are not stored yet, if any."""
        if self._saving_disabled:
            raise RuntimeError(f"{self._cell.path} has ended, so that nothing is saved any more")
        if self._erase_pending:
            self._write_erasure()
        change = None if self._erased else self._state.collect_change()
        if self._replies is not None and not self._erased and (change is not None or self._replies.unsaved):
            change = self._add_replies(self._replies, change)
        return self._journal.find_pending_entry(self._key) if change is None else self._write_change(change)

    def _add_replies(self, replies: Replies, change: Change | None) -> Change:
        replies.remove_expired(self._cell.system.clock.time(), getattr(self._cell.actor, "keep_replies_seconds", None))
        if replies.needs_snapshot() and (change is None or change.state is None):
            try:
                change = self._state.collect_snapshot()
            except Unpackable as error:
                log.error("events are not replaced by a snapshot", actor=self._key, error=str(error))
                replies.postpone_snapshot()
        return replies.add_to_change(change)

    def _write_reminders(self) -> None:
        change = self._state.collect_reminder_change([])
        self._write_change(change if self._replies is None else self._replies.append_events(change.events))

    def _write_change(self, change: Change) -> JournalEntry:
        if self._journal.lease != self._lease:
            raise StoreFailed(self._key, "the lease under which the state was loaded is over")
        marks = self._move_mark()
        if self._erased and self._ended_subscriptions:
            marks, self._ended_subscriptions = marks + self._ended_subscriptions, []
        entry = self._journal.write(change, marks)
        if entry is not self._entry:
            self._entry = entry
            entry.callbacks.append(self._crash_on_store_failure)
        return entry

    def _move_mark(self) -> list[Change]:
        reminders = self._state.reminders
        if self._mark is None:
            if reminders is None and self._key not in self._journal.due_marks:
                return []
            self._mark = WakeupMark(self._cell, self._journal, self._key)
        return self._mark.move(None if reminders is None or self._erased else reminders.find_wakeup())

    async def commit(self) -> None:
        """Save, and wait until everything is stored. Raises ``StoreFailed``."""
        if self._erase_pending:
            await self._find_subscriptions()
        entry = self.save()
        failure = None if entry is None else await wait_for_commit(entry)
        if failure is not None:
            raise failure

    async def wait_until_stored(self) -> None:
        """Wait for the changes that were saved before, and save no others. Raises ``StoreFailed``."""
        entry = self._journal.find_pending_entry(self._key)
        if entry is not None and (failure := await wait_for_commit(entry)) is not None:
            raise failure

    def erase(self) -> None:
        """Delete the stored state with the next save, or immediately in ``stop``. Later changes are not saved."""
        if self.ending:
            self._write_erasure()
        else:
            self._erase_pending = True

    def _write_erasure(self) -> None:
        self._erase_pending, self._erased = False, True
        self._had_children = self._cell.restart_manager is not None  # Their topics run until the instance ends.
        self._write_change(Change(self._key, b""))

    async def _find_subscriptions(self, seconds: float = LISTING_SECONDS) -> bool:
        """Returns False if the store has not listed them in time. The listing then continues."""
        system, longest = self._cell.system, self._cell.spec.stop_seconds * LISTING_SHARE
        if system.claims is None or not system.claims.holds(self._cell):
            return True
        if self._listing is None or self._listing.done():
            self._listing = system.create_task(self._list_subscriptions(longest), "list subscriptions")
        await wait_until_done(system.clock, min(seconds, longest), [self._listing])
        return self._ended_subscriptions is not None

    async def _list_subscriptions(self, seconds: float) -> None:
        from actors.patterns.topic_records import collect_deletions  # needed only with a shared store

        self._ended_subscriptions = await collect_deletions(self._journal, self._cell.system.clock, self._key, seconds)

    async def end_subscriptions(self) -> None:
        """After ``stop``, delete the subscriptions that were not found before the erasure was saved."""
        if not self._erased:
            return
        if self._had_children:
            if self._listing is not None:
                self._listing.cancel()
            self._listing = self._ended_subscriptions = None
        if self._ended_subscriptions is None and not await self._find_subscriptions(math.inf):
            log.warning("the store does not answer, so an erased actor may stay subscribed", actor=self._key)
        if self._ended_subscriptions:
            self._write_change(Change(self._key, b""))

    def begin_stop(self, exit_: Exit) -> None:
        """Save an erasure that a task has requested, so that a failure of ``stop`` cannot lose the erasure."""
        self.ending = True
        if self._erase_pending and not self._saving_disabled and not exit_.abnormal and exit_.reason != MOVED:
            self._write_erasure()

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

    async def receive(self, message: Any, wrapper: Callable[[Any], Awaitable[Any]] | None = None) -> Any:
        """Let the handler, or its ``wrapper``, handle ``message``. The reply leaves when the state is stored."""
        frame = self._cell.frame
        delivery = self._find_delivery(frame)
        self._handling = True
        try:
            try:
                result = await (wrapper or self.handler)(message)
            except (Refused, MailboxFull) as refusal:
                self._finish_delivery(delivery, frame, refusal)
                await self.commit()
                raise
            if result.__class__ is Later and result.to is None:
                return self._defer_reply(result, delivery, frame)
            self._finish_delivery(delivery, frame)
            if self._erase_pending:
                await self._find_subscriptions()
            return await self._save_and_reply(frame, result)
        except (Refused, MailboxFull):
            raise
        except BaseException as error:
            self._discard_changes(error, delivery)
            raise
        finally:
            self._handling = False

    def _find_delivery(self, frame: Frame | None) -> Delivery | None:
        """The delivery of one of this instance's reminders that ``frame`` belongs to, if any."""
        timer: object = frame[1].timer if frame is not None and isinstance(frame[1], TickCall) else None
        return timer if isinstance(timer, Delivery) and timer.reminders is self._state.reminders else None

    def _finish_delivery(
        self, delivery: Delivery | None, frame: Frame | None, refusal: Refused | MailboxFull | None = None
    ) -> None:
        if delivery is None or frame is None or delivery.stashed:
            return
        if isinstance(refusal, MailboxFull):
            delivery.reminders.retry(delivery)
            return
        if refusal is not None:
            self._cell.system.dead_letters.publish(self._cell.path, frame, "refused")
        delivery.reminders.complete(delivery)

    def _discard_changes(self, error: BaseException, delivery: Delivery | None = None) -> None:
        """Save nothing further, except that the reminder of ``delivery`` has failed. The instance must then end."""
        may_write = not self._saving_disabled and not self._erased and self._journal.lease == self._lease
        self._saving_disabled = True
        if delivery is not None and may_write and isinstance(error, Exception):
            delivery.reminders.roll_back()
            delivery.reminders.retry(delivery)
            self._write_reminders()

    async def _save_and_reply(self, frame: Frame | None, result: Any) -> Any:
        replies_now = frame is not None and result is not ELSEWHERE and result.__class__ is not Later
        correlation = read_call(frame[1])[0] if frame is not None and replies_now else 0
        if not correlation:
            entry = self.save()
            if entry is not None and len(entry.change.events) > MAX_PENDING_EVENTS:
                await wait_for_commit(entry)
            return result
        assert frame is not None, "a message with a correlation ID has a frame"
        codec = self._cell.system.codec
        body = codec.encode_reply(codec.find_message_type(frame), result)
        entry = self.save()
        if entry is None:
            return result
        self._release_asker(frame, correlation)
        entry.callbacks.append(lambda failure: self._send_committed_reply(frame, correlation, body, failure))
        return ELSEWHERE

    def _defer_reply(self, later: Later, delivery: Delivery | None, frame: Frame | None) -> Later:
        """Save the changes of the handler now, so that they can be told apart from those of ``later``."""
        try:
            self.save()
        except BaseException:
            if isinstance(later.reply, Coroutine):
                later.reply.close()
            raise
        return Later(self._reply_later(later.reply, delivery, frame), later.name, while_asked=later.while_asked)

    async def _reply_later(self, reply: Awaitable[Any], delivery: Delivery | None, frame: Frame | None) -> Any:
        try:
            try:
                result = await reply
            except Refused as refusal:
                self._finish_delivery(delivery, frame, refusal)
                await self.commit()
                raise
            self._finish_delivery(delivery, frame)
            await self.commit()
        except Refused:
            raise
        except Exception as error:
            must_discard = delivery is not None or self._erase_pending
            if not self._saving_disabled and (must_discard or self._state.has_unsaved_changes()):
                self._discard_changes(error, delivery)
                self._cell.end(Exit(CRASHED, f"{describe_error(error)} (in a later reply)"), error)
            raise
        except asyncio.CancelledError as error:
            # As in a handler, a cancellation discards changes only if the instance ends, not if the asker leaves.
            # An erasure is kept, because ``erase`` itself ends the instance and thereby cancels the reply.
            if self._cell.state is not State.RUNNING and not self._erase_pending and self._state.has_unsaved_changes():
                self._discard_changes(error)
            raise
        return result

    def reply_when_stored(self, frame: Frame, status: int, body: bytes) -> None:
        """Send an encoded reply as soon as everything that was saved before is stored."""
        correlation, entry = read_call(frame[1])[0], self.save()
        if entry is None:
            self._send_committed_reply(frame, correlation, body, None, status)
        else:
            self._release_asker(frame, correlation)
            entry.callbacks.append(
                lambda failure: self._send_committed_reply(frame, correlation, body, failure, status)
            )

    def _release_asker(self, frame: Frame, correlation: int) -> None:
        """The asker waits for the disk and no longer for this actor, which may thus ask it something."""
        system = self._cell.system
        system.asks.redirect(correlation, None)
        asker = system.cells.get(system.codec.decode_sender(frame[0]) or "")
        if asker is not None and asker.asked == correlation:
            asker.asking = None

    def _send_committed_reply(
        self, frame: Frame, correlation: int, body: bytes, failure: StoreFailed | None, status: int = OK
    ) -> None:
        system, cell = self._cell.system, self._cell
        if failure is not None:
            system.answer_down(correlation, cell, Exit(CRASHED, f"its state was not saved: {failure}"))
        elif not system.asks.complete(correlation, status, body):
            system.dead_letters.publish(cell.path, frame, "late")
