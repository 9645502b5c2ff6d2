"""Delivers the letters of one channel, and releases the channel."""

import asyncio
from itertools import islice
from typing import Any, Protocol

from actors._core.asks import OK, OpenAsk
from actors._core.cell import Cell
from actors.call import PLAIN
from actors.durable.posts.records import CHANNEL, REPORT_SECONDS, ChannelRecord, Letter
from actors.durable.posts.returned import RETURNED, build_return
from actors.durable.reminders import RETRY_BACKOFF
from actors.durable.storage import Storage
from actors.errors import UNSUPPORTED, AskTimeout, Refused
from actors.exit import MISSING
from actors.log import log
from actors.message import Outcome, Parcel, Postal, Receipt, Release
from actors.ref import Down, Ref
from actors.remote_errors import FrameTooLarge
from actors.supervision import Backoff

MAX_WINDOW = 64
ATTEMPT_SECONDS = 300.0
"""A receiver that has neither answered nor ended after this time gets the letter again."""
MAX_CRASHES = 10
"""A letter has failed after this many attempts that were its own fault. They take about half an hour."""
CRASH_BACKOFF = Backoff(20.0, 300.0)
"""It begins above the period of the default restart limit, so that a few such letters do not end the receiver."""
QUIET_ATTEMPTS = 3
"""So many attempts may settle nothing before that is logged, as happens when a key moves."""
MAX_TICKETS = 3
"""A receiver that keeps forgetting its tickets is attempted again after a back-off."""
MAX_ERROR_CHARACTERS = 500

Answer = Receipt | Exception | None


class Channel:
    """The letters from one sender to one receiver. ``due`` is the Unix time from which they need their sender."""

    __slots__ = ("due", "id", "last", "letters", "name", "settled", "state", "stored", "window")

    def __init__(self, channel_id: str, state: ChannelRecord, due: float, letters: dict[int, Letter]) -> None:
        self.id, self.name = channel_id, CHANNEL + channel_id
        self.state = state
        self.due = due
        self.letters = letters
        """By number, in order."""
        self.last = self.stored = max(letters, default=state.delivered)
        self.settled: list[int] = []
        """The numbers of the letters that the next save deletes."""
        self.window = 1
        """How many letters the next attempt sends: twice as many as the receiver has handled in the last one."""

    def has_stored_letters(self) -> bool:
        return next(iter(self.letters), self.stored + 1) <= self.stored


class Sender(Protocol):
    """What a courier needs of the outbox."""

    cell: Cell
    storage: Storage
    is_erased: bool

    def append(self, node: str, path: str, letter: Letter) -> None: ...
    def settle(self, channel: Channel, number: int) -> None: ...
    def remove(self, channel: Channel) -> None: ...
    def note_change(self, channel: Channel) -> None: ...
    def store(self) -> asyncio.Future[None]: ...


class Courier:
    """One run of attempts. After an attempt that settles nothing, it sets the channel's ``due`` and gives up."""

    def __init__(self, outbox: Sender, channel: Channel) -> None:
        self._outbox = outbox
        self._channel = channel
        self._cell = outbox.cell
        self.has_delivered = False

    async def deliver(self) -> None:
        channel, ticket, tickets = self._channel, b"", 0
        if channel.state.has_failed:
            self._report_failure()
            return
        while channel.has_stored_letters():
            parcels = self._pack(ticket)
            answers = await self._send(parcels)
            first = answers[0]
            if isinstance(first, Receipt) and first.outcome is Outcome.TICKET and tickets < MAX_TICKETS:
                ticket, tickets = first.data, tickets + 1
                await self._confirm(first.text)
            elif await self._settle(parcels, answers):
                ticket, tickets = b"", 0
            else:
                return

    async def release(self) -> None:
        """Let the receiver forget the channel, which is safe once the deletion of all letters is stored."""
        channel = self._channel
        number = channel.state.delivered
        await self._outbox.store()
        (answer,) = await self._send([Release(channel.id, number)])
        channel.window = 1
        is_gone = isinstance(answer, Down) and answer.reason == MISSING and channel.state.attempts >= MAX_CRASHES
        if channel.letters:
            self._reset_attempts()
        elif answer is None or is_gone:
            self._reset_attempts()
            self._outbox.remove(channel)
        else:
            self.postpone(_describe(answer))

    def _pack(self, ticket: bytes) -> list[Parcel]:
        channel = self._channel
        first, forced = next(iter(channel.letters)), channel.state.forced
        count = min(channel.window, channel.stored - first + 1)
        return [
            Parcel(channel.id, number, first, letter.type, letter.body, ticket, number == forced)
            for number, letter in islice(channel.letters.items(), count)
        ]

    async def _confirm(self, owner: str) -> None:
        """Make sure that no other system has taken over the sender and has settled the letters since."""
        state, storage = self._channel.state, self._outbox.storage
        if not state.node and state.path:
            state.owner = owner
        if storage.may_be_shared:
            self._outbox.note_change(self._channel)
            await self._outbox.store()

    # Sending

    def _find_receiver(self) -> Ref[Any]:
        state = self._channel.state
        node = state.owner or state.node or self._outbox.storage.home
        return self._cell.system.ref(state.path, node) if state.path else self._cell.ref

    async def _send(self, messages: list[Any]) -> list[Answer]:
        """Ask all at once, without a task for each. The answers end with the first letter that was not handled."""
        cell, receiver = self._cell, self._find_receiver()
        system, envelope = cell.system, receiver._get_envelope(messages[0], cell)
        asks: list[OpenAsk] = []
        answers: list[Answer] = []
        rooms: list[asyncio.Future[bool] | bool] = []
        try:
            for message in messages:
                asks.append(ask := system.asks.open(ATTEMPT_SECONDS, None))
                rooms.append(receiver._deliver_frame((envelope, ask[1], system.codec.encode_raw(message))))
            for ask in asks:
                answers.append(answer := _read_answer(receiver, type(messages[0]), *await ask[2]))
                if answer is not None and not _has_outcome(answer, Outcome.REFUSED):
                    break
            return answers
        finally:
            for ask in asks:
                system.asks.close(ask)
            for room in rooms:
                if not isinstance(room, bool):
                    room.cancel()

    # Answers

    async def _settle(self, parcels: list[Parcel], answers: list[Answer]) -> bool:
        """Delete the letters up to the first one that was not handled. Returns whether to go on at once."""
        channel, must_store = self._channel, self._channel.state.attempts > 0
        channel.window = 1
        for parcel, answer in zip(parcels, answers, strict=False):
            if isinstance(answer, Receipt) and answer.outcome is Outcome.REFUSED:
                must_store = True  # The next letter lets the receiver forget the refusal.
                self._return_letter(channel.letters[parcel.number], answer.data)
            elif answer is not None:
                if parcel.number == parcel.first or _has_outcome(answer, Outcome.CRASHED):
                    self.handle_failure(answer)
                break
            self._outbox.settle(channel, parcel.number)
            self._reset_attempts()
            self.has_delivered, channel.window = True, min(MAX_WINDOW, 2 * (parcel.number - parcel.first + 1))
        self._outbox.note_change(channel)
        if must_store or channel.state.attempts:
            await self._outbox.store()
        return not channel.state.attempts

    def _return_letter(self, letter: Letter, refusal: bytes) -> None:
        state = self._channel.state
        if self._outbox.is_erased or letter.type == RETURNED:
            self._publish_dead_letter(letter, "refused")
        else:
            returned = build_return(state.owner or state.node, state.path or self._cell.path, letter, refusal)
            self._outbox.append("", "", returned)

    def handle_failure(self, answer: Receipt | Exception) -> None:
        state, outcome = self._channel.state, answer.outcome if isinstance(answer, Receipt) else None
        is_unfit = isinstance(answer, FrameTooLarge) or (isinstance(answer, Refused) and answer.code == UNSUPPORTED)
        if is_unfit or outcome is Outcome.CRASHED:
            state.crashes, state.forced = state.crashes + 1, 0
        state.has_failed = state.crashes >= MAX_CRASHES or outcome is Outcome.INTERRUPTED
        self.postpone(_describe(answer))
        if isinstance(answer, AskTimeout):  # It may be in a stash, where it keeps its place only during an attempt.
            self._channel.due = self._cell.system.clock.time()
        if state.has_failed:
            self._report_failure()
        elif state.attempts > QUIET_ATTEMPTS or is_unfit or outcome is Outcome.UNREADABLE:
            log.warning("a posted message waits", **self._describe_first_letter())

    def postpone(self, error: str) -> None:
        channel, system = self._channel, self._cell.system
        backoff = CRASH_BACKOFF if channel.state.crashes else RETRY_BACKOFF
        channel.due = system.clock.time() + backoff._compute_delay(channel.state.attempts, system.random)
        channel.state.attempts += 1
        channel.state.error = error[:MAX_ERROR_CHARACTERS].encode(errors="replace").decode()
        self._outbox.note_change(channel)

    def _reset_attempts(self) -> None:
        channel = self._channel
        if channel.state.attempts:
            channel.state.attempts, channel.state.crashes, channel.state.error = 0, 0, ""
            channel.due = self._cell.system.clock.time()

    def _report_failure(self) -> None:
        channel = self._channel
        remedy = "correct the cause, and then use retry or discard of python -m actors"
        log.error("a posted message has failed", **self._describe_first_letter(), remedy=remedy)
        self._publish_dead_letter(next(iter(channel.letters.values())), "failed")
        channel.due = self._cell.system.clock.time() + REPORT_SECONDS
        self._outbox.note_change(channel)

    def _describe_first_letter(self) -> dict[str, object]:
        state, (number, letter) = self._channel.state, next(iter(self._channel.letters.items()))
        return {
            "actor": self._cell.path,
            "to": state.path or self._cell.path,
            "message": letter.type,
            "id": f"{self._channel.id}/{number}",
            "error": state.error,
        }

    def _publish_dead_letter(self, letter: Letter, reason: str) -> None:
        cell = self._cell
        frame = cell.system.codec.encode_raw((letter.type, cell.path)), PLAIN, letter.body
        cell.system.dead_letters.publish(self._channel.state.path or cell.path, frame, reason)


def _read_answer(receiver: Ref[Any], cls: type[Postal], status: int, body: bytes) -> Answer:
    if status != OK:
        return receiver._build_ask_error(status, body, "a posted message", ATTEMPT_SECONDS)
    try:
        receipt: Receipt | None = None if body == PLAIN else receiver._decode_reply(cls, body)
    except Refused as error:  # A later release has another outcome.
        return error
    return receipt


def _has_outcome(answer: Answer, outcome: Outcome) -> bool:
    return isinstance(answer, Receipt) and answer.outcome is outcome


def _describe(answer: Receipt | Exception) -> str:
    if isinstance(answer, Exception):
        return str(answer)
    return answer.outcome.value if answer.outcome is Outcome.TICKET else answer.text or answer.outcome.value
