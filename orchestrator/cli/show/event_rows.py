"""Formats events as table rows: age, count, type, reason, object and message."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

from orchestrator.apimachinery.timestamps import format_short_duration, parse_time

Object = dict[str, Any]
NAME_TIME = re.compile(r"\.[0-9a-f]{16}$")
"""The end of an Event's name: the time of the first occurrence, in hexadecimal nanoseconds."""


def get_last_timestamp(event: Object) -> float | None:
    series = event.get("series") or {}
    stamps = (
        series.get("lastObservedTime"),
        event.get("lastTimestamp"),
        event.get("eventTime"),
        event.get("firstTimestamp"),
        (event.get("metadata") or {}).get("creationTimestamp"),
    )
    return next((parse_time(stamp) for stamp in stamps if stamp), None)


def get_first_timestamp(event: Object) -> float | None:
    stamps = (
        event.get("firstTimestamp"),
        event.get("eventTime"),
        (event.get("metadata") or {}).get("creationTimestamp"),
    )
    return next((parse_time(stamp) for stamp in stamps if stamp), None)


def event_sort_key(event: Object) -> tuple[float, str, str]:
    """Sort key: by time of the last occurrence, then by the time in the name, then by resourceVersion.

    Timestamps have whole seconds, and components store their Events independently, so only the names give the order.
    """
    metadata = event.get("metadata") or {}
    name_time = NAME_TIME.search(metadata.get("name") or "")
    revision = metadata.get("resourceVersion") or ""
    return get_last_timestamp(event) or 0.0, name_time[0] if name_time else "", revision.rjust(20, "0")


def format_event_age(event: Object, now: float) -> str:
    """Age of the last occurrence, with the count if it is above one: ``2m`` or ``2m (x5 over 10m)``."""
    last, first = get_last_timestamp(event), get_first_timestamp(event)
    if last is None:
        return "<unknown>"
    age_text = format_short_duration(max(0.0, now - last))
    count = (event.get("series") or {}).get("count") or event.get("count") or 1
    if count > 1 and first is not None:
        return f"{age_text} (x{count} over {format_short_duration(max(0.0, now - first))})"
    return age_text


def get_event_source(event: Object) -> str:
    source = event.get("source") or {}
    return str(source.get("component") or event.get("reportingComponent") or "")


def format_event_message(event: Object) -> str:
    return " ".join(str(event.get("message") or event.get("note") or "").split())


def build_event_rows(events: Iterable[Object], now: float, *, namespaces: bool) -> list[list[str]]:
    table_rows = []
    for event in events:
        subject = event.get("involvedObject") or event.get("regarding") or {}
        name = f"{subject.get('kind', '')}/{subject.get('name', '')}"
        namespace_cell = [(event.get("metadata") or {}).get("namespace", "")] if namespaces else []
        table_rows.append(
            [
                *namespace_cell,
                format_event_age(event, now),
                event.get("type", ""),
                event.get("reason", ""),
                name,
                format_event_message(event),
            ]
        )
    return table_rows
