"""Runs the handler of a durable actor once for each posted message, and answers the repeats."""

import asyncio
import os
from collections.abc import Awaitable
from typing import Any, NamedTuple, Protocol

from actors._core.asks import OK
from actors._core.cell import Cell
from actors._core.interceptors import Handler
from actors._core.owned import ELSEWHERE, Later
from actors.call import read_call
from actors.codec import Frame
from actors.durable.posts import records
from actors.durable.posts.records import RECEIVED, Letter, ReceivedRecord
from actors.durable.posts.returned import describe_crash, open_letter
from actors.durable.reminders import Reminders
from actors.durable.storage import require_storage
from actors.encoding.refusals import encode_refusal
from actors.encoding.supplement import wrap
from actors.errors import MailboxFull, Refused, find_refusal
from actors.message import Outcome, Parcel, Postal, Receipt, Release

TICKET_SECONDS = 600.0
"""How long a ticket is kept. Its letter may wait in a full mailbox."""
RETURN_SECONDS = 10.0
"""How long an idle key waits for the letter with a ticket."""
UNKNOWN_CHANNEL = ReceivedRecord(0)


class Saving(Protocol):
    """What an inbox needs of the actor's saver."""

    has_stashed: bool

    @property
    def reminders(self) -> Reminders: ...
    async def receive(self, inner: Handler, message: Any) -> Any: ...
    def has_unsaved_changes(self) -> bool: ...
    def save(self) -> object: ...


class Attempt:
    """A letter whose handler or ``later`` task runs."""

    __slots__ = ("has_stored_changes", "is_in_handler", "parcel", "task")

    def __init__(self, parcel: Parcel) -> None:
        self.parcel = parcel
        self.is_in_handler = True
        self.task: asyncio.Task[Any] | None = None
        self.has_stored_changes = False


class Stashed(NamedTuple):
    """A letter that may run again although it has stored changes."""

    number: int
    frame: Frame


class Inbox:
    """The receiving halves of the channels to the current instance of ``cell``, whose state is under ``key``."""

    def __init__(self, cell: Cell, saver: Saving, key: str) -> None:
        self._cell = cell
        self._saver = saver
        self._owner = key.split("/")[1] if key.startswith("/") else ""
        self._home = require_storage(cell.system).home
        self._owes_start = cell.actor is not None and cell.actor._overrides_hook("start")
        self._attempts: dict[str, Attempt] = {}  # by channel
        self._stashed: dict[str, Stashed] = {}  # by channel
        self._tickets: dict[str, tuple[bytes, float]] = {}  # by channel, with the time of their issue, the oldest first

    async def receive(self, message: Postal) -> Any:
        frame = self._cell.frame
        assert frame is not None, "a message is being handled"
        if isinstance(message, Parcel):
            if message.channel in self._attempts:
                return Receipt(Outcome.BUSY)
            if not self._is_known(message):
                return self._issue_ticket(message.channel)
            if self._replace_in_stash(message, frame):
                return ELSEWHERE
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

    def _replace_in_stash(self, parcel: Parcel, frame: Frame) -> bool:
        """A repeat of a stashed letter takes the place of the earlier attempt, for which its sender no longer waits."""
        stashed, stash = self._stashed.get(parcel.channel), self._cell.stash
        if stashed is not None and stashed.number == parcel.number and stash:
            for index, other in enumerate(stash):
                if other is stashed.frame:
                    stash[index], self._stashed[parcel.channel] = frame, Stashed(parcel.number, frame)
                    return True
        return False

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
        received = self._read(channel)
        if number > received.number:
            is_next = number == parcel.first or (number == received.number + 1 and not received.is_partial)
            return False if is_next else Receipt(Outcome.BUSY)
        if number < received.number or not received.is_partial:
            return Receipt(Outcome.REFUSED, "", received.refusals[number]) if number in received.refusals else None
        if parcel.is_forced or (channel in self._stashed and self._stashed[channel].number == number):
            return False
        return Receipt(Outcome.INTERRUPTED, "the handler has stored a part of its changes, and has not ended")

    # Handlers

    async def _run_handler(self, parcel: Parcel, message: Any) -> Any:
        if self._owes_start:  # The changes of ``start`` would count as a part of the handler's.
            self._owes_start = False
            self._saver.save()
        self._saver.has_stashed = False
        self._stashed.pop(parcel.channel, None)
        self._attempts[parcel.channel] = attempt = Attempt(parcel)
        result = await self._record_outcome(parcel, self._cell.handler(message))
        assert self._cell.frame is not None, "a message is being handled"
        if result is ELSEWHERE and self._saver.has_stashed:
            self._stashed[parcel.channel] = Stashed(parcel.number, self._cell.frame)
        elif result is ELSEWHERE or (result.__class__ is Later and result.to is not None):
            raise RuntimeError("a posted message cannot be forwarded: post it to the next receiver")
        elif result.__class__ is Later:
            result.reply = self._finish_later(attempt, result.reply, read_call(self._cell.frame[1])[0])
            result.while_asked = False  # The sender still wants the effect when its instance or its attempt has ended.
        return result

    async def _finish_later(self, attempt: Attempt, work: Awaitable[Any], correlation: int) -> Any:
        attempt.task = asyncio.current_task()
        try:
            return await self._record_outcome(attempt.parcel, work)
        except Exception as error:
            self._report_crash(correlation, error)
            raise
        except asyncio.CancelledError:
            self.prepare_save()  # If the instance goes on, the changes of the task are saved.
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
        if (receipt := describe_crash(error)) is not None:
            self._cell.system.asks.complete(correlation, OK, self._cell.system.codec.encode_raw(receipt))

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
        self._tickets.pop(parcel.channel, None)

    def _release(self, release: Release) -> None:
        """A release that comes late leaves the record of a later letter."""
        received = self._read(release.channel)
        if received is not UNKNOWN_CHANNEL and received.number <= release.number:
            self._saver.reminders.keep(RECEIVED + release.channel, None)

    # Tickets

    def _is_known(self, parcel: Parcel) -> bool:
        if parcel.channel in self._tickets:
            return self._tickets[parcel.channel][0] == parcel.ticket
        return RECEIVED + parcel.channel in self._saver.reminders.records

    def _issue_ticket(self, channel: str) -> Receipt:
        if not self._saver.reminders.has_room():
            return Receipt(
                Outcome.BUSY, f"the reminders and channels of {self._cell.path} fill their part of its state"
            )
        now = self._cell.system.clock.monotonic()
        ticket, _ = self._tickets.pop(channel, (os.urandom(8), now))
        while self._tickets and (oldest := next(iter(self._tickets.items())))[1][1] < now - TICKET_SECONDS:
            del self._tickets[oldest[0]]
        self._tickets[channel] = ticket, now
        self._cell.timers = self._cell.timers or {}
        self._cell.timers[self] = None
        return Receipt(Outcome.TICKET, self._owner, ticket)

    @property
    def _counts_as_work(self) -> bool:
        """The instance has this object as a timer, so that its key is not stopped as idle before a ticket returns."""
        since = self._cell.system.clock.monotonic() - RETURN_SECONDS
        return any(issued > since for _, issued in self._tickets.values())

    def _expire(self) -> None:
        self._tickets.clear()
