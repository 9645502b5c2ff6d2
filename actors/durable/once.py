"""Runs the handler of a durable actor at most once for each ID, and answers the repeats from the stored reply.

``IdState`` lists the states of an ID, and ``RESPONSES`` says what an ask gets in each state.
"""

import asyncio
from collections.abc import Awaitable, Callable
from enum import Enum, auto
from typing import Any

import msgspec

from actors._core.abandon import ABANDONED
from actors._core.asks import OK, REFUSED
from actors._core.cell import Cell
from actors._core.owned import ELSEWHERE, Later, start_task
from actors.call import read_call
from actors.codec import UrgentFrame
from actors.durable.digest import compute_digest, matches_earlier_digest
from actors.durable.fingerprint import compute_fingerprint, matches_fingerprint
from actors.durable.replies import MAX_KEEP_SECONDS, ReplyRecord, Running, Stashed
from actors.durable.saver import StateSaver
from actors.encoding.refusals import encode_refusal
from actors.encoding.supplement import wrap
from actors.errors import UNSUPPORTED, MailboxFull, Refused, StashFull, find_refusal

REUSED = "id reused"
UNKNOWN = "outcome unknown"
FULL = "replies full"


class IdState(Enum):
    """What an actor knows about the ID of an ask."""

    NEW = auto()
    """The ID has no record, or its record has expired."""
    RUNNING = auto()
    """The handler has returned ``later``, and that task runs."""
    STASHED = auto()
    """The first ask is in the stash."""
    UNSTASHED = auto()
    """The first ask has left the stash."""
    ANSWERED = auto()
    """The record has a reply or a refusal."""
    INTERRUPTED = auto()
    """The handler has ended without a reply, and may have stored changes."""


async def receive_once(cell: Cell, ask_id: str, message: Any) -> Any:
    """Takes the place of the actor's handler for an ask with an ID."""
    actor: Any = cell.actor
    if (saver := cell.context._find_interceptor(StateSaver)) is None:
        raise Refused(UNSUPPORTED, f"{cell.path} has no Durable fields, so it cannot store the ID of an ask")
    return await IdentifiedAsk(cell, saver, ask_id, actor.keep_replies_seconds).receive(message)


class IdentifiedAsk:
    """The current message of ``cell``, which is the first ask with its ID or a repeat."""

    def __init__(self, cell: Cell, saver: StateSaver, ask_id: str, keep_seconds: float) -> None:
        assert cell.frame is not None, "a message is being handled"
        if not isinstance(keep_seconds, int | float) or not keep_seconds > 0:
            raise Refused(UNSUPPORTED, f"expected {cell.kind}.keep_replies_seconds above 0, found {keep_seconds!r}")
        self._cell = cell
        self._frame = cell.frame
        self._saver = saver
        self._replies = saver.require_replies()
        self._id = ask_id
        self._keep_seconds = min(keep_seconds, MAX_KEEP_SECONDS)
        self._running = Running()

    async def receive(self, message: Any) -> Any:
        system = self._cell.system
        self._replies.remove_expired(system.clock.time(), self._keep_seconds)
        self._digest = compute_digest(message, system.codec.encode_raw)
        if (record := self._replies.records.get(self._id)) is not None and not self._is_repeat(message, record):
            raise Refused(REUSED, f"{self._cell.path} has had another message with the ID {self._id!r}")
        return await RESPONSES[self._find_state(record)](self, message)

    def _is_repeat(self, message: Any, record: ReplyRecord) -> bool:
        encode = self._cell.system.codec.encode_raw
        if record.digest == self._digest:
            return True
        if record.layout:
            return matches_fingerprint(message, encode, record.values_hash, record.layout)
        return matches_earlier_digest(message, encode, record.digest)

    def _find_state(self, record: ReplyRecord | None) -> IdState:
        if record is None:
            return IdState.NEW
        match self._replies.unfinished.get(self._id):
            case Running():
                return IdState.RUNNING
            case Stashed(first):
                is_in_stash = any(frame is first for frame in self._cell.stash or ())
                return IdState.STASHED if is_in_stash else IdState.UNSTASHED
        return IdState.INTERRUPTED if record.status is None else IdState.ANSWERED

    # Repeats

    async def _wait_for_first_ask(self, message: Any) -> Any:
        waiting, running = self._cell.system.asks.waiting, self._replies.unfinished[self._id]
        assert isinstance(running, Running)
        running.repeats = [*(frame for frame in running.repeats if read_call(frame[1])[0] in waiting), self._frame]
        self._saver._release_asker(self._frame, read_call(self._frame[1])[0])
        return ELSEWHERE

    async def _stash_repeat(self, message: Any) -> Any:
        """Wait behind the first ask, and take its place if its asker leaves."""
        actor: Any = self._cell.actor
        try:
            actor.context.stash()
        except StashFull:
            self._cell.system.dead_letters.publish(self._cell.path, self._frame, "full")
        return ELSEWHERE

    async def _repeat_reply(self, message: Any) -> Any:
        record = self._replies.records[self._id]
        assert record.status is not None
        self._saver.reply_when_stored(self._frame, record.status, record.body)
        return ELSEWHERE

    async def _refuse_as_unknown(self, message: Any) -> Any:
        text = f"{self._cell.path} has begun to handle the ask with the ID {self._id!r}, and has stored no reply"
        self._saver.reply_when_stored(self._frame, REFUSED, self._encode_refusal(Refused(UNKNOWN, text)))
        return ELSEWHERE

    def _release_repeats(self, _: object = None) -> None:
        """Return the repeats to the mailbox, from which this instance or the key's next instance answers them."""
        cell = self._cell
        if self._replies.unfinished.get(self._id) is self._running:
            del self._replies.unfinished[self._id]
        for frame in reversed(self._running.repeats):
            if cell.is_dead():
                cell.system.dead_letters.publish(cell.path, frame, "stopped")
            else:
                cell.box.put_back([frame], urgent=isinstance(frame, UrgentFrame))
                cell.schedule()

    # The first ask

    async def _add_record_and_run(self, message: Any) -> Any:
        replies = self._replies
        if replies.counted_size >= replies.max_bytes:
            text = f"{self._cell.path} keeps {replies.max_bytes} bytes of replies, each for keep_replies_seconds"
            if replies.unsaved:  # The time from which the age of the records counts must survive an idle stop.
                self._saver.reply_when_stored(self._frame, REFUSED, self._encode_refusal(Refused(FULL, text)))
                return ELSEWHERE
            raise Refused(FULL, text)
        system = self._cell.system
        values_hash, layout = compute_fingerprint(message, system.codec.encode_raw)
        expires = system.clock.time() + self._keep_seconds
        replies.put(ReplyRecord(self._id, self._digest, expires, None, b"", values_hash, layout, self._keep_seconds))
        return await self._run(message)

    async def _run(self, message: Any) -> Any:
        self._replies.unfinished[self._id] = self._running
        task = None
        try:
            result = await self._saver.receive(self._run_handler, message)
            if result.__class__ is Later and not asyncio.isfuture(result.reply):
                # Unlike a ``finally`` in the task, the callback also runs if the task is cancelled before it begins.
                task = result.reply = start_task(self._cell, result.reply, result.name, self._cell.trace)
                task.add_done_callback(self._release_repeats)
            return result
        finally:
            if task is None:
                self._release_repeats()

    async def _run_handler(self, message: Any) -> Any:
        self._saver.has_stashed = False
        result = await self._record_outcome(self._cell.handler(message), (Refused, MailboxFull))
        if result.__class__ is Later and result.to is None:
            result.reply = self._record_outcome(result.reply, (Refused,))
        elif result is ELSEWHERE and self._saver.has_stashed:
            if self._id in self._replies.unsaved and not self._saver.has_unsaved_changes():
                self._replies.remove(self._id)  # The ask has had no effect, so another instance may handle it.
            else:
                self._replies.unfinished[self._id] = Stashed(self._frame)
        return result

    async def _record_outcome(self, work: Awaitable[Any], refusals: tuple[type[Exception], ...]) -> Any:
        """The caller saves the outcome before anything else can run, and thus together with the changes."""
        try:
            result = await work
        except Exception as error:
            if not isinstance(found := find_refusal(error), refusals):
                raise
            refusal = found if isinstance(found, Refused) else Refused("mailbox full", str(found))
            if getattr(refusal, "code", None) != ABANDONED:
                self._put_reply(REFUSED, self._encode_refusal(refusal))
            raise
        if result is not ELSEWHERE and result.__class__ is not Later:
            codec = self._cell.system.codec
            self._put_reply(OK, codec.encode_reply(codec.find_message_type(self._frame), result))
        return result

    def _put_reply(self, status: int, body: bytes) -> None:
        expires = self._cell.system.clock.time() + self._keep_seconds
        record = msgspec.structs.replace(self._replies.records[self._id], keep_seconds=self._keep_seconds)
        self._replies.put(msgspec.structs.replace(record, expires=expires, status=status, body=body))

    def _encode_refusal(self, refusal: Refused) -> bytes:
        return wrap(*encode_refusal(self._cell.system.codec.formats, refusal))


RESPONSES: dict[IdState, Callable[[IdentifiedAsk, Any], Awaitable[Any]]] = {
    IdState.NEW: IdentifiedAsk._add_record_and_run,
    IdState.RUNNING: IdentifiedAsk._wait_for_first_ask,
    IdState.STASHED: IdentifiedAsk._stash_repeat,
    IdState.UNSTASHED: IdentifiedAsk._run,
    IdState.ANSWERED: IdentifiedAsk._repeat_reply,
    IdState.INTERRUPTED: IdentifiedAsk._refuse_as_unknown,
}
