"""Converts a committed record to the event that each watcher's filter requires. Equal events are shared."""

from orchestrator.store.mvcc.fields import fields_match
from orchestrator.store.mvcc.history import ChangeRecord, with_mod_revision
from orchestrator.store.protocol import Event


class RecordEvents:
    """The watch events that one committed change produces for the different filters of watchers."""

    __slots__ = ("_events", "record")

    def __init__(self, record: ChangeRecord) -> None:
        self.record = record
        self._events: dict[tuple[str, bool], Event] = {}

    def event_for_filter(self, required_fields: dict[str, str], with_previous: bool) -> Event | None:
        """The event for a watcher that filters by ``required_fields``; None if the record does not concern it."""
        record = self.record
        if not required_fields:
            return self._get_cached_event("deleted" if record.deleted else "plain", with_previous)
        matched_before = record.previous is not None and fields_match(required_fields, record.previous)
        if record.deleted:
            return self._get_cached_event("deleted", with_previous) if matched_before else None
        if fields_match(required_fields, record.value):
            return self._get_cached_event("plain" if matched_before else "entered", with_previous)
        return self._get_cached_event("left", with_previous) if matched_before else None

    def _get_cached_event(self, form: str, with_previous: bool) -> Event:
        event = self._events.get((form, with_previous))
        if event is None:
            event = self._events[form, with_previous] = build_event(self.record, form, with_previous)
        return event


def build_event(record: ChangeRecord, form: str, with_previous: bool) -> Event:
    previous = record.previous if with_previous else None
    if form == "left":
        assert record.previous is not None, "only a value that matched before can stop matching"
        return Event(True, False, with_mod_revision(record.previous, record.revision), previous)
    created = not record.deleted and (form == "entered" or record.previous is None)
    return Event(record.deleted, created, record.value, previous)
