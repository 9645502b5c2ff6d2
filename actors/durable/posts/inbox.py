"""Runs the handler of a durable actor once for each posted message, and answers the repeats."""

import asyncio
import os
from collections.abc import Awaitable
from typing import Any

from actors._core.asks import OK
from actors._core.cell import Cell
from actors._core.owned import ELSEWHERE, Later
from actors.call import read_call
from actors.durable.posts import records
from actors.durable.posts.records import RECEIVED, Letter, ReceivedRecord
from actors.durable.posts.returned import open_letter
from actors.durable.saver import StateSaver
from actors.durable.schedule import Schedule, ScheduleTimer
from actors.durable.storage import require_storage
from actors.encoding.refusals import encode_refusal
from actors.encoding.supplement import wrap
from actors.errors import UNSUPPORTED, MailboxFull, OutboxFull, Refused, StoreFailed, find_refusal
from actors.exit import describe_error
from actors.message import Outcome, Parcel, Postal, Receipt, Release

TICKET_SECONDS = 10.0
"""How long a ticket is valid. Meanwhile the key is not stopped as idle."""
UNKNOWN_CHANNEL = ReceivedRecord(0)


async def receive_posted(cell: Cell, message: Postal) -> Any:
    """Takes the place of the actor's handler."""
    if (saver := cell.context._find_interceptor(StateSaver)) is not None:
        return await saver.require_inbox().receive(message)
    if isinstance(message, Release):
        return None
    if cell.actor is not None and cell.actor._takes_parcels:
        return await cell.receive(message)
    raise Refused(UNSUPPORTED, f"{cell.path} has no Durable fields, so it cannot store the effect of a posted message")


class Attempt:
    """A letter whose handler or ``later`` task runs."""

    __slots__ = ("has_stored_changes", "is_in_handler", "parcel", "task")

    def __init__(self, parcel: Parcel) -> None:
        self.parcel = parcel
        self.is_in_handler = True
        self.task: asyncio.Task[Any] | None = None
        self.has_stored_changes = False


class Inbox:
    """The receiving halves of the channels to the current instance of ``cell``, whose state is under ``key``."""

    def __init__(self, cell: Cell, saver: StateSaver, key: str) -> None:
        self._cell = cell
        self._saver = saver
        self._owner = key.split("/")[1] if key.startswith("/") else ""
        self._home = require_storage(cell.system).home
        self._attempts: dict[str, Attempt] = {}  # by channel
        self._stashed: dict[str, int] = {}  # by channel: the letter that may run again although it has stored changes
        self._tickets: dict[str, bytes] = {}  # by channel
        self._expiries = Schedule()
        self._timer = ScheduleTimer(cell, self._expiries, self._expire_tickets)

    async def receive(self, message: Postal) -> Any:
        frame = self._cell.frame
        assert frame is not None, "a message is being handled"
        try:
            return await self._saver.receive(self._handle, message)
        except Exception as error:
            self._report_crash(read_call(frame[1])[0], error)
            raise
        finally:
            if (attempt := self._attempts.get(message.channel)) is not None and attempt.is_in_handler:
                attempt.is_in_handler = False
                if message.channel in self._stashed:
                    del self._attempts[message.channel]

    def prepare_save(self) -> None:
        """If a save includes changes of a handler that has not ended, store with them that it must not run again."""
        for attempt in self._attempts.values():
            is_running = attempt.is_in_handler or attempt.task is asyncio.current_task()
            if is_running and not attempt.has_stored_changes and self._saver.has_unsaved_changes():
                attempt.has_stored_changes = True
                self._write(attempt.parcel, is_partial=True)

    async def _handle(self, message: Any) -> Any:
        if isinstance(message, Release):
            self._release(message)
            return None
        if (receipt := self._find_obstacle(message)) is not False:
            return receipt
        try:
            opened = open_letter(self._cell.system, self._home, Letter(message.type, message.body))
        except Exception as error:  # Further lines of a pydantic error quote the value, which may be secret.
            return Receipt(Outcome.UNREADABLE, str(error).partition("\n")[0])
        cell = self._cell
        if not cell.system.codec.accepts(cell.routes, type(cell.actor), type(opened)):
            return Receipt(Outcome.UNREADABLE, f"{cell.path} has no case for {message.type}")
        return await self._run_handler(message, opened)

    def _find_obstacle(self, parcel: Parcel) -> Any:
        """The answer to a parcel whose handler must not run, or False."""
        channel, number = parcel.channel, parcel.number
        if channel in self._attempts:
            return Receipt(Outcome.BUSY)
        received = self._read(channel)
        if received is UNKNOWN_CHANNEL and (not parcel.ticket or parcel.ticket != self._tickets.get(channel)):
            return self._issue_ticket(channel)
        if number > received.number:
            is_next = number == parcel.first or (number == received.number + 1 and not received.is_partial)
            return False if is_next else Receipt(Outcome.BUSY)
        if number < received.number or not received.is_partial:
            return Receipt(Outcome.REFUSED, "", received.refusals[number]) if number in received.refusals else None
        if parcel.is_forced or self._stashed.get(channel) == number:
            return False
        return Receipt(Outcome.INTERRUPTED, "the handler has stored a part of its changes, and has not ended")

    # Handlers

    async def _run_handler(self, parcel: Parcel, message: Any) -> Any:
        self._saver.has_stashed = False
        self._stashed.pop(parcel.channel, None)
        self._attempts[parcel.channel] = attempt = Attempt(parcel)
        result = await self._record_outcome(parcel, self._cell.handler(message))
        if result is ELSEWHERE and self._saver.has_stashed:
            self._stashed[parcel.channel] = parcel.number
        elif result is ELSEWHERE or (result.__class__ is Later and result.to is not None):
            raise RuntimeError("a posted message cannot be forwarded: post it to the next receiver")
        elif result.__class__ is Later:
            assert self._cell.frame is not None, "a message is being handled"
            result.reply = self._finish_later(attempt, result.reply, read_call(self._cell.frame[1])[0])
        return result

    async def _finish_later(self, attempt: Attempt, work: Awaitable[Any], correlation: int) -> Any:
        attempt.task = asyncio.current_task()
        try:
            return await self._record_outcome(attempt.parcel, work)
        except Exception as error:
            self._report_crash(correlation, error)
            raise
        finally:
            self._attempts.pop(attempt.parcel.channel, None)

    async def _record_outcome(self, parcel: Parcel, work: Awaitable[Any]) -> Any:
        """The caller saves the outcome before anything else can run, and thus together with the changes."""
        refusal = b""
        try:
            result = await work
        except (Refused, MailboxFull, ExceptionGroup) as error:
            if (found := find_refusal(error)) is None:
                raise
            refused = found if isinstance(found, Refused) else Refused("mailbox full", str(found))
            refusal = wrap(*encode_refusal(self._cell.system.codec.formats, refused))
        else:
            if result is ELSEWHERE or result.__class__ is Later:
                return result
        del self._attempts[parcel.channel]
        self._write(parcel, refusal=refusal)
        return Receipt(Outcome.REFUSED, "", refusal) if refusal else None

    def _report_crash(self, correlation: int, error: Exception) -> None:
        """``Down`` would not tell the sender whether its letter is the cause."""
        if not isinstance(error, StoreFailed | OutboxFull | Refused):
            system = self._cell.system
            text = describe_error(error).encode(errors="replace").decode()
            system.asks.complete(correlation, OK, system.codec.encode_raw(Receipt(Outcome.CRASHED, text)))

    # Records

    def _read(self, channel: str) -> ReceivedRecord:
        record = self._saver.reminders.records.get(RECEIVED + channel)
        return UNKNOWN_CHANNEL if record is None else records.decode_received(record.body)

    def _write(self, parcel: Parcel, *, is_partial: bool = False, refusal: bytes = b"") -> None:
        kept = self._read(parcel.channel).refusals
        refusals = {number: body for number, body in kept.items() if number >= parcel.first}
        if refusal:
            refusals[parcel.number] = refusal
        record = ReceivedRecord(parcel.number, is_partial, refusals)
        self._saver.reminders.keep(
            RECEIVED + parcel.channel, records.wrap_passive(record, self._cell.system.clock.time())
        )
        self._revoke_ticket(parcel.channel)

    def _release(self, release: Release) -> None:
        """A release that comes late leaves the record of a later letter."""
        received = self._read(release.channel)
        if received is not UNKNOWN_CHANNEL and received.number <= release.number:
            self._saver.reminders.keep(RECEIVED + release.channel, None)

    # Tickets

    def _issue_ticket(self, channel: str) -> Receipt:
        if not self._saver.reminders.has_room():
            return Receipt(
                Outcome.BUSY, f"the reminders and channels of {self._cell.path} fill their part of its state"
            )
        if channel not in self._tickets:
            self._tickets[channel] = os.urandom(8)
        self._expiries.set(channel, self._cell.system.clock.time() + TICKET_SECONDS)
        self._timer.update()
        return Receipt(Outcome.TICKET, self._owner, self._tickets[channel])

    def _revoke_ticket(self, channel: str) -> None:
        if self._tickets.pop(channel, None) is not None:
            self._expiries.set(channel, None)
            if not self._tickets:
                self._timer.update()

    def _expire_tickets(self) -> None:
        now = self._cell.system.clock.time()
        while (channel := self._expiries.pop_due(now)) is not None:
            if len(self._cell.box):  # The letter with the ticket may be among these messages.
                self._expiries.set(channel, now + TICKET_SECONDS)
            else:
                del self._tickets[channel]
        self._timer.update()
