"""Keeps the daemon's log short: a repeated message appears once and later with its count, and no event can flood it."""

import re
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from orchestrator.occurrences import CHANGE_MARK

SUMMARY_SECONDS = (60.0, 600.0, 3600.0)
"""The intervals between the lines of a message that keeps repeating. The last interval applies from then on."""
FORGET_SECONDS = 3600.0
"""A message that has not occurred for this long is new again."""
MAX_MESSAGES = 4096
"""The most messages and events that are remembered. The oldest is forgotten first."""
TRACE_FIELDS = frozenset(("exception", "stack"))
"""The long fields, which a line with a count leaves out."""
VARYING_FIELDS = frozenset(("timestamp", "count", "attempt", "times", "again_seconds", "stack"))
"""The fields whose values do not make a message a different one."""
TEXT_FIELDS = frozenset(("reason", "error", "cause", "exception"))
MEASUREMENT = re.compile(r"0x[0-9a-f]+|\d{4,}|\d+\.\d+ ?m?s\b|-[bcdfghjklmnpqrstvwxz2456789]{5}\b")
"""The parts of a text field that differ between repetitions: a client's port, a size, a duration, a generated name."""
OUTAGE_TEXT = "expected a response of the API server"
"""The text of a ``TransportError``. An outage fails every pod and watch alike, so their names are no news."""

Entry = dict[str, Any]


class LineBudget(NamedTuple):
    """How many different lines one event gets at once, and the seconds after which it gets one more line."""

    burst: int
    refill_seconds: float


REAL_BUDGET = LineBudget(250, 30.0)
"""The budget of an occurrence. It is enough to name every pod when two full nodes evict all their pods."""
SIMULATION_BUDGET = LineBudget(10, 600.0)
"""The budget of an occurrence in a simulated cluster."""
DIAGNOSTIC_BUDGET = LineBudget(20, 300.0)
"""The budget of every event that is no occurrence, such as the warning of a component."""


@dataclass(slots=True)
class _Tally:
    """The entries that were withheld since a line was written. ``count_field`` is the name of their number."""

    count_field: str
    written_at: float
    seen_at: float
    summaries: int = 0
    count: int = 0
    latest: Entry | None = None

    def add(self, entry: Entry, now: float) -> None:
        self.count, self.latest, self.seen_at = self.count + 1, entry, now

    def is_due(self, now: float) -> bool:
        return now - self.written_at >= SUMMARY_SECONDS[min(self.summaries, len(SUMMARY_SECONDS) - 1)]

    def is_expired(self, now: float) -> bool:
        return not self.count and now - self.seen_at >= FORGET_SECONDS

    def take_summary(self, now: float) -> Entry:
        assert self.latest is not None
        summary = {name: value for name, value in self.latest.items() if name not in TRACE_FIELDS}
        summary |= {self.count_field: self.count, "last": summary.pop("timestamp", "")}
        self.count, self.latest, self.written_at, self.summaries = 0, None, now, self.summaries + 1
        return summary


class RepeatFilter:
    """Decides which entries are written. Not thread-safe.

    The repetitions of a message are summarized with the field ``repeated``. The entries of an event that has used up
    its budget are summarized with the field ``similar``. A summary has the fields of its latest entry.
    """

    def __init__(self, read_clock: Callable[[], float], budget: LineBudget = REAL_BUDGET) -> None:
        self.budget = budget
        """The budget of each kind of occurrence."""
        self._read_clock = read_clock
        self._tallies: dict[Hashable, _Tally] = {}
        self._spent_until: dict[str, float] = {}
        """The time at which each event has its whole budget again."""
        self._displaced: list[Entry] = []

    def admit(self, entry: Entry) -> bool:
        """Whether ``entry`` is written now. Otherwise a later summary counts the entry."""
        now, event = self._read_clock(), str(entry["event"])
        budget = self.budget if CHANGE_MARK in entry else DIAGNOSTIC_BUDGET
        key = None if entry.pop(CHANGE_MARK, False) else _identify_message(entry)
        if (tally := self._tallies.get(key)) is not None and not tally.is_expired(now):
            tally.add(entry, now)
            return False
        if not self._spend_line(event, budget, now):
            tally = self._tallies.get(event)
            if tally is None or tally.is_expired(now):
                tally = self._remember(event, _Tally("similar", now, now))
            tally.add(entry, now)
            return False
        if key is not None:
            self._remember(key, _Tally("repeated", now, now))
        return True

    def take_summaries(self, *, is_final: bool = False) -> Iterator[Entry]:
        """The summaries that are due, without timestamps; all summaries if ``is_final``."""
        now, displaced, self._displaced = self._read_clock(), self._displaced, []
        yield from displaced
        for key, tally in list(self._tallies.items()):
            if tally.count and (is_final or tally.is_due(now)):
                yield tally.take_summary(now)
            elif tally.is_expired(now):
                del self._tallies[key]

    def _spend_line(self, event: str, budget: LineBudget, now: float) -> bool:
        burst, refill_seconds = budget
        spent_until = max(self._spent_until.get(event, now), now) + refill_seconds
        if spent_until - now > (burst + 0.5) * refill_seconds:  # The half line absorbs rounding errors.
            return False
        self._spent_until[event] = spent_until
        if len(self._spent_until) > MAX_MESSAGES:
            del self._spent_until[next(iter(self._spent_until))]
        return True

    def _remember(self, key: Hashable, tally: _Tally) -> _Tally:
        self._tallies[key] = tally
        if len(self._tallies) > MAX_MESSAGES and (oldest := self._tallies.pop(next(iter(self._tallies)))).count:
            self._displaced.append(oldest.take_summary(tally.seen_at))
        return tally


def _identify_message(entry: Entry) -> int:
    """A hash, because a message can have a traceback of many kilobytes."""
    if any(OUTAGE_TEXT in str(entry.get(name, "")) for name in ("reason", "cause")):
        return hash((entry["event"], OUTAGE_TEXT))
    return hash(
        tuple(
            (name, MEASUREMENT.sub("", str(value)) if name in TEXT_FIELDS else str(value))
            for name, value in entry.items()
            if name not in VARYING_FIELDS
        )
    )
