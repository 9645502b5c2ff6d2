"""Saves the state of an actor's instance after each message that changed it.

A reply leaves after the commit of everything that its handler could see. Meanwhile the actor handles further messages,
so that many changes of one actor share a commit as well.
"""

import asyncio
from collections.abc import Awaitable, Coroutine
from typing import TYPE_CHECKING, Any

from actors._core.asks import OK
from actors._core.cell import Cell, State
from actors._core.interceptors import Handler
from actors._core.owned import ELSEWHERE, Later
from actors.call import TickCall, read_call
from actors.codec import Frame, UrgentFrame
from actors.durable.fields import DurableFields
from actors.durable.journal import JournalEntry, wait_for_commit
from actors.durable.keeper import LISTING_SECONDS, StateKeeper
from actors.durable.reminders import Delivery
from actors.errors import MailboxFull, Refused, StoreFailed, find_refusal
from actors.exit import CRASHED, NORMAL, Exit, describe_error
from actors.message import Postal, Release

if TYPE_CHECKING:
    from actors.actor import Actor
    from actors.durable.posts.inbox import Inbox

MAX_PENDING_EVENTS = 1024
"""Events of one actor that wait for a commit. Beyond that its handler waits, too."""


class StateSaver(StateKeeper):
    """The interceptor of an actor with ``Durable`` fields."""

    def __init__(self, cell: Cell, actor: Actor, fields: DurableFields) -> None:
        super().__init__(cell, actor, fields)
        self._inbox: Inbox | None = None  # only if messages were posted to the actor
        self.deferred_frames = {}

    def save(self) -> JournalEntry | None:
        if self._inbox is not None and not self._saving_disabled:
            self._inbox.prepare_save()
        return super().save()

    async def receive(self, inner: Handler, message: Any) -> Any:
        """The reply leaves when the state is stored."""
        if self._is_erasing:
            return await self._receive_while_erasing(message)
        frame = self._cell.frame
        delivery = self._find_delivery(frame)
        self._handling = True
        try:
            try:
                result = await inner(message)
            except (Refused, MailboxFull, ExceptionGroup) as error:
                if (refusal := find_refusal(error)) is None:
                    raise
                self._finish_delivery(delivery, frame, refusal)
                await self.commit()
                raise refusal from refusal.__cause__
            if result.__class__ is Later and result.to is None:
                return self._defer_reply(result, delivery, frame)
            self._finish_delivery(delivery, frame)
            if self._is_large:
                await self._state.prepare_save()
            if self._erase_pending:
                await self._require_erasure().find_remains(LISTING_SECONDS)
            return await self._save_and_reply(frame, result)
        except Refused, MailboxFull:
            raise
        except BaseException as error:
            self._discard_changes(error, frame)
            raise
        finally:
            self._handling = False
            if self._owes_save:  # It was requested while the handler's own save was being stored.
                self._save_between_messages()

    async def receive_posted(self, message: Postal) -> Any:
        """Takes the place of the actor's handler."""
        if self._is_erasing:
            return await self._receive_while_erasing(message)
        if self._inbox is None:
            from actors.durable.posts.inbox import Inbox  # needed only here

            self._inbox = Inbox(self._cell, self, self._key)
        return await self._inbox.receive(message)

    async def _receive_while_erasing(self, message: Any) -> Any:
        """Any message but a release is for the next actor of the key."""
        frame = self._cell.frame
        if isinstance(message, Release):
            self._end_if_nothing_is_left()
            return None
        if frame is not None:
            self._cell.box.put_back([frame], urgent=isinstance(frame, UrgentFrame))
        self._cell.end(Exit(NORMAL))
        return ELSEWHERE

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

    def _discard_changes(self, error: BaseException, frame: Frame | None = None) -> None:
        """Save nothing further, except that a stored message of the actor has failed. The instance must then end."""
        may_write = not self._saving_disabled and not self._erased and self._journal.lease == self._lease
        self._saving_disabled = True
        if frame is None or not may_write or not isinstance(error, Exception):
            return
        if (delivery := self._find_delivery(frame)) is not None:
            delivery.reminders.roll_back()
            delivery.reminders.retry(delivery)
            self._write_reminders()
        elif self._outbox is not None and self._outbox.record_crash(frame, error):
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
        if frame is not None and isinstance(later.reply, Coroutine):
            self.deferred_frames[later.reply] = frame
        return Later(self._reply_later(later.reply, delivery, frame), later.name, while_asked=later.while_asked)

    async def _reply_later(self, reply: Awaitable[Any], delivery: Delivery | None, frame: Frame | None) -> Any:
        try:
            try:
                result = await reply
            except (Refused, ExceptionGroup) as error:
                if not isinstance(refusal := find_refusal(error), Refused):
                    raise
                self._finish_delivery(delivery, frame, refusal)
                await self.commit()
                raise refusal from refusal.__cause__
            self._finish_delivery(delivery, frame)
            await self.commit()
        except Refused:
            raise
        except Exception as error:
            must_discard = delivery is not None or self._erase_pending
            if not self._saving_disabled and (must_discard or self._state.has_unsaved_changes()):
                self._discard_changes(error, frame)
                self._cell.end(Exit(CRASHED, f"{describe_error(error)} (in a later reply)"), error)
            raise
        except asyncio.CancelledError as error:
            # As in a handler, a cancellation discards changes only if the instance ends, not if the asker leaves.
            # An erasure is kept, because ``erase`` itself ends the instance and thereby cancels the reply.
            if self._cell.state is State.RUNNING:
                self._save_or_crash()
            elif not self._erase_pending and self._state.has_unsaved_changes():
                self._discard_changes(error)
            raise
        finally:
            self.deferred_frames.pop(reply, None)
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
