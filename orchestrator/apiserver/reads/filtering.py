"""Watches with selectors that the store cannot evaluate: an actor between store and subscriber filters the events.

Each event contains the previous value. This shows whether an object enters or leaves the selection, without any state.
"""

from collections.abc import Sequence
from typing import Any, assert_never

from actors import Actor, Down, Exit, Ref
from orchestrator.apimachinery import errors
from orchestrator.apiserver.reads.selection import RequestSelectors
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.versions import VersionConversion, convert_stored_object
from orchestrator.store.protocol import (
    Changes,
    Event,
    Refusal,
    Unwatch,
    Value,
    WatchControl,
    WatchCredit,
    WatchEnded,
    WatchFrame,
)

LARGE_FRAME_BYTES = 64 * 1024
"""The size from which the copies of a frame matter for the memory of many watches."""


class FilteredWatch(Actor):
    """Forwards the events that match the selection. Stops with its subscriber or with the store's watch."""

    def __init__(
        self,
        subscriber: Ref[WatchFrame],
        selection: RequestSelectors,
        storage: StoreClient,
        conversion: VersionConversion | None,
        awaits_first_frame: bool = False,
    ) -> None:
        """If ``awaits_first_frame`` is true, the subscriber gets a frame at the end of its backlog even if no event
        matches."""
        self._awaits_first_frame = awaits_first_frame
        self._subscriber = subscriber
        self._selection = selection
        self._storage = storage
        self._conversion = conversion
        self._watch = 0

    async def start(self) -> None:
        self.context.watch(self._subscriber)

    async def receive(self, message: WatchFrame | WatchControl | Down) -> Any:
        match message:
            case Changes():
                self._watch = message.watch
                try:
                    await self._forward_matching_events(message)
                except errors.StatusError as error:  # the conversion webhook failed
                    ended = WatchEnded(message.watch, message.tag, Refusal.STOPPED, error.message)
                    await self._subscriber.tell(ended)
                    self.context.stop()
            case WatchEnded():
                await self._subscriber.tell(message)
                self.context.stop()
            case Unwatch() | WatchCredit():
                await self._storage.tell(message)
            case Down():
                self.context.stop()
            case _:
                assert_never(message)

    async def stop(self, exit: Exit) -> None:
        if self._watch:
            await self._storage.tell(Unwatch(self._watch))

    async def _forward_matching_events(self, frame: Changes) -> None:
        all_events = await self._convert_events(frame.events) if self._storage.converts else frame.events
        events = [selected for event in all_events if (selected := filter_event(self._selection, event)) is not None]
        if self._conversion is not None:
            events = [convert_event(self._conversion, event) for event in events]
        elif len(frame.encoded) > LARGE_FRAME_BYTES and _are_same_events(events, frame.events):
            shared = Changes(frame.watch, frame.tag, frame.revision, frame.encoded)
            if not self._subscriber.hand(shared):  # All watches that select the whole frame share its bytes.
                await self._subscriber.tell(shared)
            return
        if events or not frame.events or (self._awaits_first_frame and len(frame.encoded) <= LARGE_FRAME_BYTES):
            self._awaits_first_frame = False
            await self._subscriber.tell(Changes.of(frame.watch, frame.tag, frame.revision, events))
        else:
            await self._storage.tell(WatchCredit(frame.watch, 1))

    async def _convert_events(self, events: Sequence[Event]) -> list[Event]:
        """The events as the conversion webhook of the kind shows them. What is deleted is shown as it was before."""
        deleted = [event.deleted and event.previous is not None for event in events]
        last = [
            event.previous if is_deleted else event.value for event, is_deleted in zip(events, deleted, strict=True)
        ]
        before = [] if self._selection.matches_everything else [event.previous for event in events]
        wanted = [value for value in (*last, *before) if value is not None]
        converted = iter(await self._storage.convert_values(wanted))
        values = [next(converted) for _ in events]
        previous = [None if value is None else next(converted) for value in before] or [
            event.previous for event in events
        ]
        return [
            Event(event.deleted, event.created, _combine_content_and_revision(value, event.value), old)
            for event, value, old in zip(events, values, previous, strict=True)
        ]


def _are_same_events(selected: Sequence[Event], received: Sequence[Event]) -> bool:
    return len(selected) == len(received) and all(
        after.value is before.value and (after.deleted, after.created) == (before.deleted, before.created)
        for after, before in zip(selected, received, strict=True)
    )


def _combine_content_and_revision(value: Value, stored: Value) -> Value:
    """A copy of the stored value ``stored`` (key and revisions) with the content of ``value``."""
    return Value(stored.key, value.parts, stored.mod_revision, stored.create_revision, stored.version)


def filter_event(selection: RequestSelectors, event: Event) -> Event | None:
    """The event for a subscriber of the selection, or None if it does not match.

    An object that starts to match appears as created, one that stops to match as deleted.
    """
    before = event.previous is not None and _matches_selection(selection, event.previous)
    after = not event.deleted and _matches_selection(selection, event.value)
    if event.deleted:
        matched = before if event.previous is not None else _matches_selection(selection, event.value)
        return event if matched else None
    if after:
        return Event(False, event.created or not before, event.value)
    if not before:
        return None
    assert event.previous is not None
    last, now = event.previous, event.value
    return Event(True, False, Value(last.key, last.parts, now.mod_revision, last.create_revision, last.version))


def convert_event(conversion: VersionConversion, event: Event) -> Event:
    value = event.value
    encoded = convert_stored_object(conversion, to_encoded_object(value))
    served = Value(value.key, encoded.parts(), value.mod_revision, value.create_revision, value.version)
    return Event(event.deleted, event.created, served)


def _matches_selection(selection: RequestSelectors, value: Value) -> bool:
    if selection.name and value.key.rpartition("/")[2] != selection.name:
        return False
    return selection.matches(to_encoded_object(value))
