"""Watches: sends committed records to the subscribers as frames, in order, without gap or duplicate.

All changes of one commit go to a watcher in one ``Changes`` frame, or in several if it is large. Events wait here while
a watcher has no credit. Beyond a limit its watch ends as slow; other watchers are not affected. The owner passes
``send``, which delivers a frame. If a mailbox does not accept a frame, because it or the connection to it is full, the
frame is sent again after a short delay.
"""

from collections import deque
from collections.abc import Callable, Iterable
from itertools import count

from actors import Ref
from actors.delays import compute_delay
from orchestrator.store.mvcc.history import ChangeRecord
from orchestrator.store.mvcc.record_events import RecordEvents, build_event
from orchestrator.store.mvcc.watcher_groups import WatcherGroup, WatcherGroupIndex, WatchFilter
from orchestrator.store.protocol import Changes, Event, Refusal, Value, Watch, WatchEnded, WatchFrame, encode_events
from orchestrator.store.watch_stamps import CLOSED, WatchStamps

MAX_BUFFERED_EVENTS = 16_384
"""The most events that may wait for one watcher's credit.

They share the store's bytes: this limits delay, not memory.
"""
MAX_FRAME_EVENTS = 1_024
"""The most events in one frame. A receiver decodes that many within some milliseconds."""
MAX_FRAME_BYTES = 4 << 20
"""The maximum total size of the values in one frame. A larger event is sent alone."""

RETRY_SECONDS = 0.05
"""The delay before a frame that was not accepted is sent again. It doubles with each further failure."""
MAX_RETRY_SECONDS = 1.6

SendFrame = Callable[[Ref[WatchFrame], Changes | WatchEnded], bool]
"""Delivers a frame without waiting. Returns False if the subscriber's mailbox did not accept it."""

NO_EVENTS = encode_events([])
"""The events of a progress frame: none."""


def send_to_mailbox(subscriber: Ref[WatchFrame], message: Changes | WatchEnded) -> bool:
    """The ``SendFrame`` of a store. ``Changes`` are handed over without a copy: all receivers share the same bytes."""
    return subscriber.hand(message) if isinstance(message, Changes) else subscriber.tell_nowait(message)


class Watcher:
    """One watch and the events that wait for it."""

    __slots__ = (
        "buffered",
        "credit",
        "end",
        "group",
        "idle",
        "number",
        "progress",
        "repeats",
        "revision",
        "subscriber",
        "tag",
    )

    def __init__(self, number: int, watch: Watch, revision: int) -> None:
        self.number = number
        self.subscriber = watch.subscriber
        self.tag = watch.tag
        self.credit = watch.credit
        self.progress = watch.progress
        self.repeats = watch.repeats
        self.idle = True
        """Whether nothing was sent since the last round of progress frames."""
        self.revision = revision
        """All events up to this revision were sent or are in ``buffered``."""
        self.buffered: deque[Event] | None = None
        """The events that are not sent yet. None instead of an empty deque, which would take a kilobyte."""
        self.group: WatcherGroup[Watcher] | None = None
        self.end: WatchEnded | None = None
        """The final message, if the subscriber's mailbox has not accepted it yet."""

    def wants_progress(self, revision: int) -> bool:
        """Whether to send an empty frame for the store's ``revision``, now that no event waits."""
        is_new = self.repeats or self.revision != revision
        return self.progress and self.idle and is_new and self.credit > 0


class WatchRegistry:
    """All watches of a store. ``schedule_retry`` must arrange a call of ``retry_stalled`` after the given seconds.

    ``stamps`` is needed for watches with ``prefixes``.
    """

    def __init__(
        self, send: SendFrame, schedule_retry: Callable[[float], None], stamps: WatchStamps | None = None
    ) -> None:
        self._stamps = memoryview(b"") if stamps is None else stamps.revisions
        for slot in range(len(self._stamps)):  # The store's previous instance may have been killed.
            self._stamps[slot] = CLOSED
        # For each slot of the stamps: its watcher, and the prefixes of that watch.
        self._stamped: dict[int, tuple[Watcher, tuple[str, ...]]] = {}
        self._send = send
        self._schedule_retry = schedule_retry
        self._retry_seconds = RETRY_SECONDS
        # The watchers that did not accept a frame, by number.
        self._stalled: dict[int, Watcher] = {}
        self._groups: WatcherGroupIndex[Watcher] = WatcherGroupIndex()
        self._watchers: dict[int, Watcher] = {}
        self._numbers_by_subscriber: dict[Ref[WatchFrame], set[int]] = {}
        # For each watch with ``first_of``, by number: the prefixes that are still empty.
        self._empty_prefixes: dict[int, tuple[str, ...]] = {}
        self._numbers = count(1) if stamps is None else stamps.watch_numbers

    def __len__(self) -> int:
        return len(self._watchers)

    def open(
        self, watch: Watch, revision: int, missed: Iterable[ChangeRecord], empty_prefixes: tuple[str, ...] = ()
    ) -> int:
        """Begins a watch at the store's ``revision``. ``missed``: the earlier records that it asks for."""
        number = next(self._numbers)
        watcher = self._watchers[number] = Watcher(number, watch, revision)
        self._numbers_by_subscriber.setdefault(watch.subscriber, set()).add(number)
        if watch.first_of:
            self._empty_prefixes[number] = empty_prefixes
            return number
        if watch.prefixes:
            self._stamped[watch.slot], self._stamps[watch.slot] = (watcher, watch.prefixes), 0
            self._stamp_and_buffer(watch.slot, missed, revision)
            self._flush_buffered(watcher)
            return number
        prefix = "" if watch.key else watch.prefix
        filter = WatchFilter(prefix, watch.key, tuple(sorted(watch.fields.items())), watch.previous)
        watcher.group = self._groups.join(filter, number, watcher)
        for record in missed:
            key = record.value.key
            if key == watch.key or (not watch.key and key.startswith(prefix)):
                event = RecordEvents(record).event_for_filter(watch.fields, watch.previous)
                if event is not None:
                    self._buffer_events(watcher, [event])
        self._flush_buffered(watcher)
        return number

    def close(self, number: int) -> None:
        """Removes a watch. Nothing more is sent for it."""
        self._stalled.pop(number, None)
        self._empty_prefixes.pop(number, None)
        watcher = self._watchers.pop(number, None)
        if watcher is None:
            return
        numbers = self._numbers_by_subscriber[watcher.subscriber]
        numbers.remove(number)
        if not numbers:
            del self._numbers_by_subscriber[watcher.subscriber]
        if watcher.group is not None:
            self._groups.leave(watcher.group, number)
        else:
            for slot in [slot for slot, (holder, _) in self._stamped.items() if holder is watcher]:
                del self._stamped[slot]
                self._stamps[slot] = CLOSED

    def close_subscriber(self, subscriber: Ref[WatchFrame]) -> None:
        """Removes the watches of a subscriber that has died."""
        stalled = [number for number, watcher in self._stalled.items() if watcher.subscriber == subscriber]
        for number in (*self._numbers_by_subscriber.get(subscriber, ()), *stalled):
            self.close(number)

    def end_all(self, reason: Refusal, message: str) -> None:
        for watcher in list(self._watchers.values()):
            self._end_watch(watcher, reason, message)

    def add_credit(self, number: int, frames: int, revision: int) -> None:
        """Adds to the credit of a watcher. 0 requests a progress frame for the store's ``revision``."""
        watcher = self._watchers.get(number)
        if watcher is None:
            return
        watcher.credit += frames
        if frames == 0 and not watcher.buffered and watcher.credit > 0:
            self._send_frame(watcher, NO_EVENTS, revision)
        self._flush_buffered(watcher)

    def publish(self, records: list[ChangeRecord], revision: int) -> None:
        """Sends the changes of one commit to the watchers."""
        if self._stamped:
            self._publish_stamped(records, revision)
        for number in tuple(self._empty_prefixes):
            for record in records:
                if record.value.key.startswith(self._empty_prefixes[number]):
                    self._announce_first_key(self._watchers[number], record.value)
        events_by_filter: dict[WatchFilter, tuple[WatcherGroup[Watcher], list[Event]]] = {}
        for record in records:
            if not (groups := self._groups.find(record)):
                continue
            record_events = RecordEvents(record)
            for group in groups:
                event = record_events.event_for_filter(group.required_fields, group.filter.previous)
                if event is not None:
                    entry = events_by_filter.get(group.filter)
                    if entry is None:
                        entry = events_by_filter[group.filter] = (group, [])
                    entry[1].append(event)
        for group, events in events_by_filter.values():
            self._send_to_group(group, events, revision)

    def _publish_stamped(self, records: list[ChangeRecord], revision: int) -> None:
        """Sets all stamps before the first frame, because another process may act on that frame at once."""
        for slot in self._stamped:
            self._stamp_and_buffer(slot, records, revision)
        for watcher, _ in list(self._stamped.values()):
            self._flush_buffered(watcher)

    def _stamp_and_buffer(self, slot: int, records: Iterable[ChangeRecord], revision: int) -> None:
        watcher, prefixes = self._stamped[slot]
        if matching := [record for record in records if record.value.key.startswith(prefixes)]:
            watcher.revision, self._stamps[slot] = revision, matching[-1].revision
            self._buffer_events(watcher, [build_event(record, "plain", False) for record in matching])

    def _announce_first_key(self, watcher: Watcher, value: Value) -> None:
        prefixes, revision = self._empty_prefixes[watcher.number], value.mod_revision
        filled = list(filter(value.key.startswith, prefixes))
        self._empty_prefixes[watcher.number] = tuple([prefix for prefix in prefixes if prefix not in filled])
        watcher.revision = revision
        self._buffer_events(
            watcher, [Event(False, True, Value(prefix, (), revision, revision, 1)) for prefix in filled]
        )
        self._flush_buffered(watcher)

    def send_progress(self, revision: int) -> None:
        """Sends a progress frame to each watcher that wants them and was sent nothing since the last round."""
        for watcher in list(self._watchers.values()):
            if watcher.buffered:
                self._flush_buffered(watcher)
            elif watcher.wants_progress(revision):
                watcher.revision = revision
                self._send_frame(watcher, NO_EVENTS, revision)
            watcher.idle = True

    def retry_stalled(self) -> None:
        """Resends the frames and final messages that the subscribers' mailboxes did not accept."""
        stalled, self._stalled = self._stalled, {}
        self._retry_seconds = compute_delay(self._retry_seconds, MAX_RETRY_SECONDS, 1)
        for watcher in stalled.values():
            if watcher.end is not None:
                self._send_watch_ended(watcher, watcher.end)
            else:
                self._flush_buffered(watcher)
        if not self._stalled:
            self._retry_seconds = RETRY_SECONDS

    def _send_to_group(self, group: WatcherGroup[Watcher], events: list[Event], revision: int) -> None:
        fits_one_frame = len(events) <= MAX_FRAME_EVENTS and _total_event_bytes(events) <= MAX_FRAME_BYTES
        shared = encode_events(events) if fits_one_frame else NO_EVENTS
        for watcher in list(group.members.values()):
            watcher.revision = revision
            if (
                fits_one_frame
                and not watcher.buffered
                and watcher.credit > 0
                and self._send_frame(watcher, shared, revision)
            ):
                continue
            self._buffer_events(watcher, events)
            self._flush_buffered(watcher)

    def _buffer_events(self, watcher: Watcher, events: list[Event]) -> None:
        if watcher.buffered is None:
            watcher.buffered = deque(events)
        else:
            watcher.buffered.extend(events)

    def _flush_buffered(self, watcher: Watcher) -> None:
        """Sends waiting events as far as the credit allows."""
        buffered = watcher.buffered
        if buffered is None:
            return
        while buffered and watcher.credit > 0:
            events = _pop_frame_events(buffered)
            revision = _frame_revision(events, buffered, watcher.revision)
            if not self._send_frame(watcher, encode_events(events), revision):
                buffered.extendleft(reversed(events))
                self._mark_stalled(watcher)
                break
        if not buffered:
            watcher.buffered = None
        elif len(buffered) > MAX_BUFFERED_EVENTS:
            message = f"{len(buffered)} events wait for credit, {MAX_BUFFERED_EVENTS} may: resume from the last frame"
            self._end_watch(watcher, Refusal.SLOW, message)

    def _send_frame(self, watcher: Watcher, encoded: memoryview, revision: int) -> bool:
        if not self._send(watcher.subscriber, Changes(watcher.number, watcher.tag, revision, encoded)):
            return False
        watcher.credit -= 1
        watcher.idle = False
        return True

    def _end_watch(self, watcher: Watcher, reason: Refusal, message: str) -> None:
        self.close(watcher.number)
        self._send_watch_ended(watcher, WatchEnded(watcher.number, watcher.tag, reason, message))

    def _send_watch_ended(self, watcher: Watcher, end: WatchEnded) -> None:
        if not self._send(watcher.subscriber, end):
            watcher.end = end
            self._mark_stalled(watcher)

    def _mark_stalled(self, watcher: Watcher) -> None:
        if not self._stalled:
            self._schedule_retry(self._retry_seconds)
        self._stalled[watcher.number] = watcher


def _pop_frame_events(buffered: deque[Event]) -> list[Event]:
    """Removes the first events from ``buffered``: as many as a frame may hold, at least one."""
    events: list[Event] = []
    size = 0
    while buffered and len(events) < MAX_FRAME_EVENTS:
        size += _event_bytes(buffered[0])
        if events and size > MAX_FRAME_BYTES:
            break
        events.append(buffered.popleft())
    return events


def _frame_revision(events: list[Event], buffered: deque[Event], revision: int) -> int:
    """The revision up to which a frame is complete. The events of a transaction may be split between two frames."""
    if not buffered:
        return revision
    last = events[-1].value.mod_revision
    return last - 1 if buffered[0].value.mod_revision == last else last


def _total_event_bytes(events: list[Event]) -> int:
    return sum(map(_event_bytes, events))


def _event_bytes(event: Event) -> int:
    size = sum(map(len, event.value.parts))
    return size if event.previous is None else size + sum(map(len, event.previous.parts))
