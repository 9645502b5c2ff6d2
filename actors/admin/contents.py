"""Decodes what is stored of one actor, as far as that needs none of its classes."""

import math
from collections.abc import Iterator, Mapping
from compression.zstd import ZstdError
from contextlib import suppress

import msgspec

from actors.admin.database import StoredActor
from actors.admin.json_form import DECODE_ERRORS
from actors.durable.large.changes import apply_changes
from actors.durable.layout import UNFINISHED
from actors.durable.posts.records import decode_leftovers, encode_leftovers, list_unsent
from actors.durable.reminders import ReminderRecord
from actors.durable.replies import Replies
from actors.durable.snapshot import LEFTOVERS_PREFIX, REMINDERS, TOMBSTONE, Event, Snapshot, encode_snapshot
from actors.durable.state import REPLY_EVENT_PREFIXES, read_contents
from actors.durable.store import Stored
from actors.durable.subscriptions import Record
from actors.durable.wakeups import TOPIC_SUFFIX
from actors.jobs.job import JobRecord

_encode = msgspec.msgpack.encode


class Unreadable(Exception):
    """The stored bytes are no state of an actor."""


class State:
    """The snapshot of an actor, with the library's events merged into it. Raises ``Unreadable``."""

    def __init__(self, stored: Stored) -> None:
        self.is_erased = stored.state == TOMBSTONE or _has_leftovers(stored)
        self.snapshot = Snapshot()
        self.events: list[Event] = []
        """Those of the application. They apply on top of the fields."""
        self.reminders: dict[str, ReminderRecord] = {}
        """Including the records of posted messages."""
        self.replies = Replies("", math.inf)
        self._reply_events = [event for event in stored.events if event.startswith(REPLY_EVENT_PREFIXES[0])]
        if UNFINISHED in stored.events[-1:]:
            raise Unreadable("its import was interrupted; repeat it with --overwrite")
        try:
            has_replies = any(event.startswith(REPLY_EVENT_PREFIXES) for event in stored.events)
            self._restore(self.replies.restore(stored) if has_replies else stored)
            self.unsent = list_unsent(self.reminders)
        except (*DECODE_ERRORS, ZstdError) as error:
            raise Unreadable(str(error) or type(error).__name__) from error

    def _restore(self, stored: Stored) -> None:
        if _has_leftovers(stored):
            self.reminders = decode_leftovers(stored.state or b"")
            return
        contents = read_contents(stored)
        if unknown := [event.name for event in contents.events if event.name.startswith("//")]:
            raise ValueError(f"the event {unknown[0]} is of a later release")
        self.snapshot, self.events = contents.snapshot, contents.events
        if contents.changes:
            apply_changes(self.snapshot, contents.changes)
        self.reminders = {name: record for name, record in contents.reminders.items() if record}

    def encode(self, max_bytes: float = math.inf) -> Stored:
        self.snapshot.reminders = _encode(self.reminders) if self.reminders else b""
        events = [_encode((event.name, msgspec.Raw(event.body))) for event in self.events]
        return Stored(encode_snapshot(self.snapshot, max_bytes), self._reply_events + events)


def _has_leftovers(stored: Stored) -> bool:
    return (stored.state or b"").startswith(LEFTOVERS_PREFIX)


def change_reminders(stored: Stored, changes: Mapping[str, ReminderRecord | None]) -> Stored:
    """A readable state with these records replaced. None deletes a record."""
    if not _has_leftovers(stored):
        return Stored(stored.state, [*stored.events, _encode((REMINDERS, changes))])
    records = {**decode_leftovers(stored.state or b""), **changes}
    return Stored(encode_leftovers({name: record for name, record in records.items() if record}) or None)


class Contents:
    """The parts of ``actor``. A part that cannot be decoded is left out, and named in ``faults``."""

    def __init__(self, actor: StoredActor) -> None:
        self.name = actor.name
        self.faults: list[str] = []
        self.state: State | None = None
        self.jobs: list[JobRecord] = []
        self.subscriptions = [record for _, record in iter_subscriptions(actor)]
        try:
            self.state = State(actor.entries.get(actor.name, Stored()))
        except Unreadable as error:
            self.faults.append(f"the state: {error}")
        subscription_keys = {key for key, _ in iter_subscriptions(actor)}
        for key, stored in actor.entries.items():
            if key.startswith(f"{actor.name}//") and key not in subscription_keys:
                try:
                    self.jobs.append(msgspec.msgpack.decode(stored.state or b"", type=JobRecord))
                except DECODE_ERRORS as error:
                    self.faults.append(f"{key}: {error}")
        self.jobs.sort(key=lambda job: job.number)


def iter_subscriptions(actor: StoredActor) -> Iterator[tuple[str, Record]]:
    """The subscriptions to a topic, with their keys."""
    for key, stored in actor.entries.items():
        if key.startswith(actor.name + TOPIC_SUFFIX):
            with suppress(*DECODE_ERRORS):  # It may be a job with such an ID.
                yield key, msgspec.msgpack.decode(stored.state or b"", type=Record)
