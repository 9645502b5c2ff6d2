"""Watches with selectors that the store cannot evaluate: an actor between store and subscriber filters the events.

Each event contains the previous value. This shows whether an object enters or leaves the selection, without any state.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, assert_never

from actors import Actor, Down, Exit, Ref
from orchestrator.apimachinery import errors
from orchestrator.apiserver.reads.selection import Selection
from orchestrator.apiserver.storage import Storage, encoded_of
from orchestrator.apiserver.versions import Form, read_as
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


class FilteredWatch(Actor):
    """Forwards the events that match the selection. Stops with its subscriber or with the store's watch."""

    def __init__(self, subscriber: Ref[WatchFrame], selection: Selection, storage: Storage, form: Form | None) -> None:
        self._subscriber = subscriber
        self._selection = selection
        self._storage = storage
        self._form = form
        self._watch = 0

    async def start(self) -> None:
        self.context.watch(self._subscriber)

    async def receive(self, message: WatchFrame | WatchControl | Down) -> Any:
        match message:
            case Changes():
                self._watch = message.watch
                try:
                    await self._pass(message)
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

    async def _pass(self, frame: Changes) -> None:
        given = await self._converted(frame.events) if self._storage.converts else frame.events
        events = [kept for event in given if (kept := select(self._selection, event)) is not None]
        if self._form is not None:
            events = [in_served_form(self._form, event) for event in events]
        if events or not frame.events:
            await self._subscriber.tell(Changes.of(frame.watch, frame.tag, frame.revision, events))
        else:
            await self._storage.tell(WatchCredit(frame.watch, 1))

    async def _converted(self, events: Sequence[Event]) -> list[Event]:
        """The events as the conversion webhook of the kind shows them. What is deleted is shown as it was before."""
        deleted = [event.deleted and event.previous is not None for event in events]
        last = [event.previous if gone else event.value for event, gone in zip(events, deleted, strict=True)]
        before = [] if self._selection.everything else [event.previous for event in events]
        wanted = [value for value in (*last, *before) if value is not None]
        found = iter(await self._storage.converted(wanted))
        values = [next(found) for _ in events]
        previous = [None if value is None else next(found) for value in before] or [event.previous for event in events]
        return [
            Event(event.deleted, event.created, _at(value, event.value), old)
            for event, value, old in zip(events, values, previous, strict=True)
        ]


def _at(value: Value, place: Value) -> Value:
    """A copy of the stored value ``place`` (key and revisions) with the content of ``value``."""
    return Value(place.key, value.parts, place.mod_revision, place.create_revision, place.version)


def select(selection: Selection, event: Event) -> Event | None:
    """The event for a subscriber of the selection, or None if it does not match.

    An object that starts to match appears as created, one that stops to match as deleted.
    """
    before = event.previous is not None and _matches(selection, event.previous)
    after = not event.deleted and _matches(selection, event.value)
    if event.deleted:
        known = before if event.previous is not None else _matches(selection, event.value)
        return event if known else None
    if after:
        return Event(False, not before, event.value)
    if not before:
        return None
    assert event.previous is not None
    last, now = event.previous, event.value
    return Event(True, False, Value(last.key, last.parts, now.mod_revision, last.create_revision, last.version))


def in_served_form(form: Form, event: Event) -> Event:
    value = event.value
    encoded = read_as(form, encoded_of(value))
    served = Value(value.key, encoded.parts(), value.mod_revision, value.create_revision, value.version)
    return Event(event.deleted, event.created, served)


def _matches(selection: Selection, value: Value) -> bool:
    if selection.name and value.key.rpartition("/")[2] != selection.name:
        return False
    return selection.matches(encoded_of(value))
