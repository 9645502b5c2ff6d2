"""The stored form of posted messages, and what tools read and change in it.

Each record is the body of a reminder with a reserved name and an unknown type. It is therefore stored and discarded
with the actor's fields, and 0.8.0 keeps it.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from actors.durable.reminders import POST_PREFIX, RETRY_BACKOFF, WAKING_TYPE, ReminderRecord
from actors.durable.snapshot import LEFTOVERS_PREFIX

CHANNEL, LETTER, DELAYED, RECEIVED = (f"{POST_PREFIX}{kind}/" for kind in ("to", "letter", "later", "from"))
"""Precede the ID of a channel, that ID with a number, the ID of a delayed letter, and the ID of a channel."""
PASSIVE_TYPE = "//post data"
"""The type of the records that have no due time of their own."""
PASSIVE_SECONDS = 86_400.0
"""0.8.0 takes these records for reminders too, and reports them as undeliverable after this time."""
REPORT_SECONDS = 3600.0
"""The interval at which a failed letter is reported again."""
LEFTOVERS_EXTENSION = 4

Records = Mapping[str, ReminderRecord]
"""All reminders of an actor, by name."""


class Letter(msgspec.Struct, frozen=True, array_like=True, gc=False):
    type: str
    body: bytes


class ChannelRecord(msgspec.Struct, array_like=True, omit_defaults=True, gc=False):
    """The sender's half of a channel. Fields may be appended, with defaults."""

    node: str
    """Empty for the system that runs the sender."""
    path: str
    """Empty for the sender itself."""
    delivered: int = 0
    """The letters up to this number are settled."""
    owner: str = ""
    """The system to which the receiver belongs, if others of a shared store have their own actor at that path."""
    attempts: int = 0
    """How many attempts in a row have settled nothing."""
    crashes: int = 0
    """How many of them were the fault of the first letter."""
    error: str = ""
    has_failed: bool = False
    """Whether the first letter is no longer attempted."""
    forced: int = 0
    """The number of a letter whose handler runs again even if it has stored a part of its changes."""


class DelayedRecord(msgspec.Struct, frozen=True, array_like=True):
    """A letter that joins its channel when it is due."""

    node: str
    path: str
    letter: Letter


class ReceivedRecord(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True):
    """The receiver's half of a channel."""

    number: int
    is_partial: bool = False
    """Whether the handler of that letter has stored changes, but has not ended."""
    refusals: dict[int, bytes] = {}
    """By number, those that the sender may not have stored."""


decode_letter = msgspec.msgpack.Decoder(Letter).decode
decode_channel = msgspec.msgpack.Decoder(ChannelRecord).decode
decode_delayed = msgspec.msgpack.Decoder(DelayedRecord).decode
decode_received = msgspec.msgpack.Decoder(ReceivedRecord).decode
_encode = msgspec.msgpack.encode


def wrap_waking(record: ChannelRecord | DelayedRecord, due: float) -> ReminderRecord:
    """A channel never waits long, so an earlier time than its ``set_time`` means that the clock was set back."""
    set_time = 0.0
    if isinstance(record, ChannelRecord):
        set_time = due - (REPORT_SECONDS if record.has_failed else RETRY_BACKOFF.maximum)
    return ReminderRecord(WAKING_TYPE, _encode(record), due, None, set_time)


def wrap_passive(record: Letter | ReceivedRecord, now: float) -> ReminderRecord:
    return ReminderRecord(PASSIVE_TYPE, _encode(record), now + PASSIVE_SECONDS)


def format_letter_name(channel: str, number: int) -> str:
    return f"{LETTER}{channel}/{number}"


def select_kind(records: Records, prefix: str) -> Iterator[tuple[str, ReminderRecord]]:
    """The records whose names begin with ``prefix``, each with the rest of its name."""
    return ((name[len(prefix) :], record) for name, record in records.items() if name.startswith(prefix))


def group_letters(records: Records) -> dict[str, dict[int, Letter]]:
    """By channel and number, in order."""
    numbered = []
    for name, record in select_kind(records, LETTER):
        channel, _, number = name.partition("/")
        numbered.append((int(number), channel, record))
    letters: dict[str, dict[int, Letter]] = {}
    for position, channel, record in sorted(numbered, key=lambda item: item[0]):
        letters.setdefault(channel, {})[position] = decode_letter(record.body)
    return letters


# The state of an erased actor that has letters left


def encode_leftovers(records: Records) -> bytes:
    """The state that keeps only the sending half of ``records``; empty if there is none. 0.8.0 refuses it."""
    kept = {name: record for name, record in records.items() if name.startswith((CHANNEL, LETTER, DELAYED))}
    return LEFTOVERS_PREFIX + _encode(msgspec.msgpack.Ext(LEFTOVERS_EXTENSION, _encode(kept))) if kept else b""


def decode_leftovers(state: bytes) -> dict[str, ReminderRecord]:
    """The inverse of ``encode_leftovers``, for a state that begins with ``LEFTOVERS_PREFIX``."""
    extension = msgspec.msgpack.decode(state, type=tuple[str, msgspec.msgpack.Ext])[1]
    return msgspec.msgpack.decode(extension.data, type=dict[str, ReminderRecord])


# For tools


class Unsent(NamedTuple):
    """A posted message that its receiver has not confirmed."""

    id: str
    node: str
    path: str
    letter: Letter
    due: float
    """The Unix time of the next attempt, or the end of the delay."""
    has_failed: bool = False
    attempts: int = 0
    error: str = ""


def list_unsent(records: Records) -> list[Unsent]:
    """The messages of each receiver in order, and then the delayed ones."""
    unsent, letters = [], group_letters(records)
    for channel, record in select_kind(records, CHANNEL):
        state = decode_channel(record.body)
        status = [state.has_failed, state.attempts, state.error]
        for number, letter in letters.get(channel, {}).items():
            address = state.owner or state.node, state.path
            unsent.append(Unsent(f"{channel}/{number}", *address, letter, record.due, *status))  # type: ignore[arg-type]
            status = []
    for name, record in select_kind(records, DELAYED):
        delayed = decode_delayed(record.body)
        unsent.append(Unsent(name, delayed.node, delayed.path, delayed.letter, record.due))
    return unsent


def retry_failed(records: Records, message_id: str, now: float) -> dict[str, ReminderRecord | None]:
    """The changes of ``records`` with which a stuck message is sent again at once. Raises ``LookupError``."""
    channel, number, state = _require_stuck(records, message_id)
    forced = number if decode_channel(records[CHANNEL + channel].body).has_failed else 0
    return {CHANNEL + channel: wrap_waking(replace(state, forced=forced), now)}


def discard_failed(records: Records, message_id: str, now: float) -> dict[str, ReminderRecord | None]:
    """The changes of ``records`` that delete a stuck message; None deletes a record. Raises ``LookupError``."""
    channel, number, state = _require_stuck(records, message_id)
    return {CHANNEL + channel: wrap_waking(replace(state, delivered=number), now), LETTER + message_id: None}


def _require_stuck(records: Records, message_id: str) -> tuple[str, int, ChannelRecord]:
    """A message is stuck if it has failed, or waits for another attempt."""
    if not any(message.id == message_id and message.attempts for message in list_unsent(records)):
        raise LookupError(f"there is no failed or waiting message {message_id!r}")
    channel, _, number = message_id.partition("/")
    state = decode_channel(records[CHANNEL + channel].body)
    return channel, int(number), ChannelRecord(state.node, state.path, state.delivered, state.owner)
