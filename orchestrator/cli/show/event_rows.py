"""Formats events as table rows: age, count, type, reason, object and message."""

import re
from collections.abc import Iterable
from typing import Any

import msgspec

from orchestrator.apimachinery.timestamps import format_short_duration, parse_time

NAME_TIME = re.compile(r"\.[0-9a-f]{16}$")
"""The end of an Event's name: the time of the first occurrence, in hexadecimal nanoseconds."""


class EventMetadata(msgspec.Struct, frozen=True, gc=False):
    name: str = ""
    namespace: str = ""
    resourceVersion: str = ""
    creationTimestamp: str | None = None


class InvolvedObject(msgspec.Struct, frozen=True, gc=False):
    apiVersion: str = ""
    kind: str = ""
    name: str = ""


class EventSeries(msgspec.Struct, gc=False):
    count: int = 0
    lastObservedTime: str | None = None


class Event(msgspec.Struct, gc=False):
    """The fields that a row needs. A decoder skips the others, which saves most of its time."""

    metadata: EventMetadata = EventMetadata()
    involvedObject: InvolvedObject = InvolvedObject()
    type: str = ""
    reason: str = ""
    message: str = ""
    count: int = 0
    series: EventSeries | None = None
    eventTime: str | None = None
    firstTimestamp: str | None = None
    lastTimestamp: str | None = None


def read_event(obj: dict[str, Any]) -> Event:
    return msgspec.convert(obj, Event)


def get_last_timestamp(event: Event) -> float | None:
    stamp = event.series.lastObservedTime if event.series else None
    stamp = stamp or event.lastTimestamp or event.eventTime or event.firstTimestamp or event.metadata.creationTimestamp
    return parse_time(stamp) if stamp else None


def event_sort_key(event: Event) -> tuple[float, str, str]:
    """Sort key: by time of the last occurrence, then by the time in the name, then by resourceVersion.

    Timestamps have whole seconds, and components store their Events independently, so only the names give the order.
    """
    name_time, revision = NAME_TIME.search(event.metadata.name), event.metadata.resourceVersion
    return get_last_timestamp(event) or 0.0, name_time[0] if name_time else "", revision.rjust(20, "0")


def format_event_age(event: Event, now: float) -> str:
    """Age of the last occurrence, with the count if it is above one: ``2m`` or ``2m (x5 over 10m)``."""
    if (last := get_last_timestamp(event)) is None:
        return "<unknown>"
    age_text = format_short_duration(now - last if last < now else 0)
    count = (event.series and event.series.count) or event.count
    if count > 1 and (first := event.firstTimestamp or event.eventTime or event.metadata.creationTimestamp):
        return f"{age_text} (x{count} over {format_short_duration(max(0.0, now - parse_time(first)))})"
    return age_text


def format_event_message(event: Event) -> str:
    return " ".join(event.message.split())


def build_event_rows(events: Iterable[Event], now: float, *, namespaces: bool) -> list[tuple[str, ...]]:
    return [
        (
            event.metadata.namespace,
            format_event_age(event, now),
            event.type,
            event.reason,
            f"{event.involvedObject.kind}/{event.involvedObject.name}",
            format_event_message(event),
        )[0 if namespaces else 1 :]
        for event in events
    ]
