"""Cron schedules with time zones, read as Kubernetes reads them. Pure.

Times are Unix seconds; the default time zone is UTC. When daylight saving starts, skipped local times do not fire; when
it ends, repeated ones fire twice. If both day of month and day of week are restricted, one match is enough.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from datetime import UTC, datetime, tzinfo
from functools import lru_cache
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from cronsim import CronSim, CronSimError

from orchestrator.apimachinery.durations import go_duration

DESCRIPTORS = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}
EVERY = "@every "
MAX_COUNTED = 101
"""The most missed start times that are counted: more than 100 cause a warning."""
GAPS = 4
"""How many intervals between consecutive scheduled times a schedule caches. A reconcile needs the interval after the
last run and the one before the next run; the rest are spare."""
REMEMBERED = 1024
"""Maximum of cached schedules."""
_BOUNDS = ((0, 59), (0, 23), (1, 31), (1, 12), (0, 7))
_WEEKDAY = 4
_LAST_WEEKDAY = 6
"""An open-ended range of weekdays ends at 6, Saturday, because 7 is only another number for Sunday (0)."""
_NAMES = {
    3: ("", "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"),
    _WEEKDAY: ("sun", "mon", "tue", "wed", "thu", "fri", "sat"),
}


class ScheduleError(ValueError):
    """A schedule or time zone is invalid."""


class Schedule:
    """A parsed schedule. Use ``schedule_of``, which caches them: a schedule caches its last results."""

    def __init__(self, text: str, zone: str = "") -> None:
        self._gaps: deque[tuple[float, float]] = deque(maxlen=GAPS)
        # Pairs (begin, end): the first scheduled time after ``begin`` is ``end``.
        self.zone = _zone(zone)
        self.period = _period(text.removeprefix(EVERY)) if text.startswith(EVERY) else 0.0
        self.expression = ""
        if not self.period:
            self.expression = _expression(text)
            try:
                CronSim(self.expression, datetime.fromtimestamp(0, self.zone))
            except CronSimError as error:
                raise ScheduleError(f"expected a cron schedule, found {text!r}: {error}") from error

    def after(self, moment: float) -> float | None:
        """The first scheduled time after this one; None if there is none."""
        if self.period:
            return moment // 1 + self.period
        start = moment // 1
        for begin, end in self._gaps:
            if begin <= start < end:
                return end
        found = next(self._moments(moment), None)
        if found is not None:
            self._gaps.append((start, found))
        return found

    def latest(self, after: float, until: float) -> tuple[float | None, int]:
        """The last scheduled time after ``after`` and up to ``until``, and their number, up to ``MAX_COUNTED``."""
        if self.period:
            count = int((until - after // 1) // self.period)
            return (after // 1 + count * self.period, min(count, MAX_COUNTED)) if count > 0 else (None, 0)
        first = self.after(after)
        if first is None or first > until:
            return None, 0
        second = self.after(first)
        if second is None or second > until:
            return first, 1
        last = next(self._moments(until // 1 + 1, reverse=True), None)
        if last is None or last <= after:
            return None, 0
        count = 0
        for moment in self._moments(after):
            if moment > until or count >= MAX_COUNTED:
                break
            count += 1
        return last, count

    def text(self, moment: float) -> str:
        """The time in the schedule's time zone, in ISO 8601."""
        return datetime.fromtimestamp(moment, self.zone).isoformat().replace("+00:00", "Z")

    def _moments(self, start: float, *, reverse: bool = False) -> Iterator[float]:
        steps = CronSim(self.expression, datetime.fromtimestamp(start // 1, self.zone), reverse)
        for found in steps:
            shown = found.astimezone(UTC).astimezone(self.zone)
            if shown.hour in steps.hours and shown.minute in steps.minutes:
                yield found.timestamp()


@lru_cache(maxsize=REMEMBERED)
def schedule_of(text: str, zone: str = "") -> Schedule:
    """Raises ``ScheduleError``."""
    return Schedule(text, zone)


def _zone(name: str) -> tzinfo:
    try:
        return ZoneInfo(name) if name else UTC
    except (ZoneInfoNotFoundError, ValueError, OSError) as error:
        raise ScheduleError(f"unknown time zone {name}") from error


def _period(text: str) -> float:
    """Parse a Go duration such as ``1h30m``: whole seconds, at least 1."""
    try:
        return max(1.0, go_duration(text.strip()) // 1)
    except ValueError as error:
        raise ScheduleError(f"expected a duration such as 1h30m, found {text!r}") from error


def _expression(text: str) -> str:
    """Converts a schedule to a cron expression of six numeric fields, seconds first.

    With five fields, the cron library would shift the times that daylight saving skips.
    """
    fields = DESCRIPTORS.get(text, text).split()
    if len(fields) != len(_BOUNDS):
        raise ScheduleError(f"expected exactly {len(_BOUNDS)} fields, found {len(fields)}: {text!r}")
    return " ".join(("0", *(_field(field, position) for position, field in enumerate(fields))))


def _field(field: str, position: int) -> str:
    """The field as a list of numbers, or ``*`` if it restricts nothing."""
    numbers: set[int] = set()
    for piece in field.split(","):
        span, slash, step = piece.partition("/")
        every = _number(step, position) if slash else 1
        if span in ("*", "?") and every == 1:
            return "*"
        if not every:
            raise ScheduleError(f"expected a step of at least 1, found {piece!r}")
        first, last = _span(span, position, open_end=bool(slash))
        numbers.update(range(first, last + 1, every))
    return ",".join(map(str, sorted(numbers)))


def _span(span: str, position: int, *, open_end: bool) -> tuple[int, int]:
    """The first and last number of a range; a single number with a step is open-ended."""
    low, high = _BOUNDS[position]
    end = _LAST_WEEKDAY if position == _WEEKDAY else high
    if span in ("*", "?"):
        return low, end
    start, dash, stop = span.partition("-")
    first = _number(start, position)
    last = _number(stop, position) if dash else (max(first, end) if open_end else first)
    if not low <= first <= last <= high:
        raise ScheduleError(f"expected a range within {low}-{high}, found {span!r}")
    return first, last


def _number(text: str, position: int) -> int:
    names = _NAMES.get(position, ())
    if text and text.lower() in names:
        return names.index(text.lower())
    if not (text.isascii() and text.isdigit()):
        raise ScheduleError(f"expected a number, found {text!r}")
    return int(text)
