"""The stored replies of one instance, and their place among its events in the store.

A reply must be committed with the handler's changes, and only a change of one key is atomic in every store. Replies are
therefore events of the actor's own key. This module stands between ``ActorState`` and the journal: it adds two kinds of
events to each change, and removes them from what is loaded.

- ``//replies`` has new and changed records. A stored snapshot is followed by one such event with all records.
- ``//snapshot`` takes the place of a snapshot that is much smaller than the records, which it would have to repeat.

Both have an extension type as their body. A reader that does not know them therefore refuses the state, whatever its
class migrates, and cannot lose a reply.
"""

import heapq
import math
from collections.abc import Iterator

import msgspec
from msgspec.structs import replace

from actors.codec import Frame
from actors.durable.state import MIN_EVENT_BYTES, REPLIES, REPLY_EVENT_PREFIXES, SNAPSHOT
from actors.durable.store import Change, Stored

MAX_REPLY_BYTES = 8 << 20
"""The records of one actor. With the events that follow them, they still fit into a frame for a worker process."""
CHANGE_SHARE = 0.25
"""The part of a store's largest change that the records may take. Fields, reminders and further events join them."""
RECORD_BYTES = 32
"""What a record counts toward the limit besides its ID and reply."""
FREE_LAYOUT_BYTES = 24
"""The part of a layout that does not count toward the limit. That of a message with four fields fits."""
FIXED_BYTES = 60
"""An upper estimate of the size of a stored record without its ID, reply and layout."""
EVENT_GROWTH = 1.5
"""How much larger a record is in an event of its own than in a snapshot, where it shares its layout."""
MAX_KEEP_SECONDS = 1e11
"""Stands for an infinite time, from which the age of a record could not be computed."""
INLINE_BYTES = 1 << 10
"""Records of this size are repeated with each snapshot, however small it is."""
EXTENSION = 3

_encode = msgspec.msgpack.encode


class ReplyRecord(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True, gc=False):
    """What is stored for one ID. Fields may be appended, with defaults."""

    id: str
    digest: bytes
    """Of the message."""
    expires: float
    """Unix time."""
    status: int | None = None
    """``OK`` or ``REFUSED``; None until there is a reply."""
    body: bytes = b""
    values_hash: bytes = b""
    layout: bytes | None = None
    """With ``values_hash``, the message's fingerprint. A record that 0.7.0 has written or repeated has none."""
    keep_seconds: float | None = None
    """The record was written this long before ``expires``, or earlier. A record of 0.7.0 does not tell."""

    @property
    def size(self) -> int:
        return FIXED_BYTES + len(self.id.encode()) + len(self.body) + len(self.layout or b"")

    @property
    def counted_size(self) -> int:
        """What counts toward ``Replies.max_bytes``."""
        layout_bytes = max(0, len(self.layout or b"") - FREE_LAYOUT_BYTES)
        return RECORD_BYTES + len(self.id.encode()) + len(self.body) + layout_bytes


class Running(msgspec.Struct):
    """The handler of an ID runs, or its ``later`` task does."""

    repeats: list[Frame] = []
    """The asks that wait for it."""


class Stashed(msgspec.Struct):
    """The handler of an ID has stashed ``frame``, and runs again when an ask with that ID arrives."""

    frame: Frame


_decode_list = msgspec.msgpack.Decoder(list[ReplyRecord]).decode
_decode_event = msgspec.msgpack.Decoder(tuple[str, msgspec.msgpack.Ext]).decode


class Replies:
    """The records of the actor that is stored under ``key``. ``stored_events`` are the events that it has there."""

    def __init__(self, key: str, max_change_bytes: float, stored_events: tuple[int, int] = (0, 0)) -> None:
        self._key = key
        self._max_change_bytes = max_change_bytes
        self.max_bytes = int(min(MAX_REPLY_BYTES, max_change_bytes * CHANGE_SHARE))
        self.size = self.counted_size = 0
        self.records: dict[str, ReplyRecord] = {}
        """By ID, the oldest first."""
        self._keep_seconds = math.inf  # as of the last ``remove_expired``
        self._deadlines: dict[str, float] = {}  # by ID; before ``expires`` if ``_keep_seconds`` has been lowered
        self._queue: list[tuple[float, str]] = []  # a heap of the deadlines, including replaced ones
        self.unsaved: dict[str, ReplyRecord] = {}
        self.unfinished: dict[str, Running | Stashed] = {}
        """The IDs that this instance has begun to handle."""
        self._event_count, self._appended_bytes = stored_events
        self._compaction_bytes = MIN_EVENT_BYTES  # the appended size at which a snapshot is due
        self._has_stored_records = False

    def put(self, record: ReplyRecord) -> None:
        """Add or replace a record, and include it in the next change."""
        self._remove_record(record.id)
        self.records[record.id] = self.unsaved[record.id] = record
        self.size += record.size
        self.counted_size += record.counted_size
        deadline = record.expires - max(0.0, (record.keep_seconds or 0.0) - self._keep_seconds)
        self._deadlines[record.id] = deadline
        heapq.heappush(self._queue, (deadline, record.id))
        if len(self._queue) > 2 * len(self._deadlines):
            self._rebuild_queue()

    def remove(self, ask_id: str) -> None:
        """Forget a record that has expired or was never stored."""
        self.unfinished.pop(ask_id, None)
        self._remove_record(ask_id)

    def _remove_record(self, ask_id: str) -> None:
        self.unsaved.pop(ask_id, None)
        if (record := self.records.pop(ask_id, None)) is not None:
            del self._deadlines[ask_id]
            self.size -= record.size
            self.counted_size -= record.counted_size

    def remove_expired(self, now: float, keep_seconds: object) -> None:
        """Also remove those that are older than ``keep_seconds``, if valid. They leave the store with a snapshot."""
        if isinstance(keep_seconds, int | float) and 0 < min(keep_seconds, MAX_KEEP_SECONDS) != self._keep_seconds:
            self._compute_deadlines(now, min(keep_seconds, MAX_KEEP_SECONDS))
        running = []
        while self._queue and self._queue[0][0] <= now:
            deadline, ask_id = entry = heapq.heappop(self._queue)
            if self._deadlines.get(ask_id) != deadline:
                continue
            if isinstance(self.unfinished.get(ask_id), Running):
                running.append(entry)
            else:
                self.remove(ask_id)
        for entry in running:
            heapq.heappush(self._queue, entry)

    def _compute_deadlines(self, now: float, keep_seconds: float) -> None:
        """A record of unknown age is at least as old as the next one. If it is the last, its age counts from now."""
        self._keep_seconds, written = keep_seconds, None
        for record in reversed(list(self.records.values())):
            if record.keep_seconds:
                written = record.expires - record.keep_seconds
            elif written is None and record.expires > now + keep_seconds:
                expires = min(record.expires, now + MAX_KEEP_SECONDS)
                self.put(replace(record, expires=expires, keep_seconds=expires - now))
                written = now
            self._deadlines[record.id] = min(record.expires, (now if written is None else written) + keep_seconds)
        self._rebuild_queue()

    def _rebuild_queue(self) -> None:
        self._queue = sorted((deadline, ask_id) for ask_id, deadline in self._deadlines.items())

    # Loading

    def restore(self, stored: Stored) -> Stored:
        """Read the records, and return the rest of ``stored``. Raises ``msgspec.MsgspecError``."""
        state, events = stored.state, []
        for event in stored.events:
            if not event.startswith(REPLY_EVENT_PREFIXES):
                events.append(event)
                continue
            name, extension = _decode_event(event)
            if name == SNAPSHOT:
                state, events = bytes(extension.data), []
            else:
                for record in _decode_records(bytes(extension.data)):
                    self.put(record)
        self.unsaved.clear()
        follows_snapshot = stored.state is not None and stored.events[0].startswith(REPLY_EVENT_PREFIXES[0])
        base = stored.events[:1] if follows_snapshot else []
        self._reset_counts(stored.state or b"", base)
        self._event_count, self._appended_bytes = len(stored.events), sum(map(len, stored.events[len(base) :]))
        self._has_stored_records = True
        return Stored(state, events)

    # Saving

    def needs_snapshot(self) -> bool:
        """Whether the events have outgrown the last snapshot, or the last stored record has expired."""
        if self._has_stored_records and not self.records:
            return True
        return self._appended_bytes > self._compaction_bytes

    def postpone_snapshot(self) -> None:
        """Call it if no snapshot can be stored. The events still restore the state."""
        self._compaction_bytes, self._has_stored_records = max(MIN_EVENT_BYTES, 2 * self._appended_bytes), False

    def add_to_change(self, change: Change | None) -> Change:
        """The change for the store, which has the actor's ``change`` and the unsaved records."""
        events = [] if change is None else list(change.events)
        unsaved, self.unsaved = list(self.unsaved.values()), {}
        if change is not None and change.state is not None:
            if self._may_repeat_records(len(change.state) + sum(map(len, events))):
                base = [_encode_records(list(self.records.values()))] if self.records else []
                self._reset_counts(change.state, base)
                self._has_stored_records = bool(base)
                self.append_events(events)
                return Change(self._key, change.state, base + events)
            if self.needs_snapshot():
                self.postpone_snapshot()
            events.insert(0, _encode_event(SNAPSHOT, bytes(change.state)))
        if unsaved:
            self._has_stored_records = True
            events.append(_encode_records(unsaved))
        return self.append_events(events)

    def append_events(self, events: list[bytes]) -> Change:
        """The change that appends ``events`` to those in the store."""
        first, self._event_count = self._event_count, self._event_count + len(events)
        self._appended_bytes += sum(map(len, events))
        return Change(self._key, None, events, first)

    def _may_repeat_records(self, change_bytes: int) -> bool:
        """Whether all records fit into the change, and add no more than a constant factor to what is written."""
        if self.records and change_bytes + self.size > self._max_change_bytes:
            return False
        return self.size <= max(INLINE_BYTES, 2 * change_bytes) or self.needs_snapshot()

    def _reset_counts(self, state: bytes, base: list[bytes]) -> None:
        self._event_count, self._appended_bytes = len(base), 0
        record_bytes = min(int(EVENT_GROWTH * sum(map(len, base))), MAX_REPLY_BYTES)
        self._compaction_bytes = max(MIN_EVENT_BYTES, len(state) + record_bytes)


def _encode_records(records: list[ReplyRecord]) -> bytes:
    """A record has None for the layout and ``keep_seconds`` if it shares both with the preceding one."""
    shortened, previous = [], (b"", 0.0)
    for record in records:
        shared = (record.layout or b"", record.keep_seconds or 0.0)
        layout, keep_seconds = (None, None) if shared == previous else shared
        shortened.append(replace(record, layout=layout, keep_seconds=keep_seconds))
        previous = shared
    return _encode_event(REPLIES, _encode(shortened))


def _decode_records(data: bytes) -> Iterator[ReplyRecord]:
    layout, keep_seconds = None, None
    for record in _decode_list(data):
        if record.layout is not None:
            layout, keep_seconds = record.layout, record.keep_seconds
        yield replace(record, layout=layout, keep_seconds=keep_seconds)


def _encode_event(name: str, data: bytes) -> bytes:
    return _encode((name, msgspec.msgpack.Ext(EXTENSION, data)))
