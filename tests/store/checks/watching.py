"""Checks that each watcher received all changes once and in order."""

from tests.store.checks import Violation
from tests.store.checks.model import Event
from tests.store.simulation.watchers import WatchSpan


def check(watcher: int, spans: list[WatchSpan], events: list[Event]) -> None:
    for span in spans:
        expected = [event for event in events if span.start < event[0] <= span.end and event[1].startswith(span.prefix)]
        if span.events == expected:
            continue
        for actual, wanted in zip(span.events, expected, strict=False):
            if actual != wanted:
                raise Violation(f"watcher {watcher} of {span.prefix!r}: saw {actual}, expected {wanted}")
        raise Violation(
            f"watcher {watcher} of {span.prefix!r}: saw {len(span.events)} events from {span.start} to"
            f" {span.end}, expected {len(expected)}"
        )
