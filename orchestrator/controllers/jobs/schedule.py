"""Cron schedules with time zones, read as Kubernetes reads them. Pure.

Times are Unix seconds; the default time zone is UTC. When daylight saving starts, skipped local times do not fire; when
it ends, repeated ones fire twice. If both day of month and day of week are restricted, one match is enough.
"""

from collections import deque
from collections.abc import Iterator
from datetime import UTC, datetime, tzinfo
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from cronsim import CronSim, CronSimError

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.durations import parse_go_duration

DESCRIPTORS = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}
EVERY_PREFIX = "@every "
UNKNOWN_ZONE_MESSAGE = "unknown time zone"
IMPOSSIBLE_DATE_MESSAGE = "no date matches"
MAX_MISSED_COUNT = 101
"""The most missed start times that are counted: more than 100 cause a warning."""
MAX_CACHED_INTERVALS = 4
"""How many intervals between consecutive scheduled times a schedule caches. A reconcile needs the interval after the
last run and the one before the next run; the rest are spare."""
MAX_CACHED_SCHEDULES = 1024
"""Maximum of cached schedules."""
_BOUNDS = ((0, 59), (0, 23), (1, 31), (1, 12), (0, 7))
_WEEKDAY_FIELD = 4
_LAST_WEEKDAY = 6
"""An open-ended range of weekdays ends at 6, Saturday, because 7 is only another number for Sunday (0). The API server
refuses 7, but CronJobs that earlier releases stored may use it."""
_NAMES = {
    3: ("", "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"),
    _WEEKDAY_FIELD: ("sun", "mon", "tue", "wed", "thu", "fri", "sat"),
}


class ScheduleError(ValueError):
    """A schedule or time zone is invalid."""


class CronSchedule:
    """A parsed schedule. Use ``parse_schedule``, which caches them: a schedule caches its last results."""

    def __init__(self, text: str, zone: str = "") -> None:
        self._intervals: deque[tuple[float, float]] = deque(maxlen=MAX_CACHED_INTERVALS)
        # Pairs (begin, end): the first scheduled time after ``begin`` is ``end``.
        self.zone = _load_time_zone(zone)
        self.period = _parse_period(text.removeprefix(EVERY_PREFIX)) if text.startswith(EVERY_PREFIX) else 0.0
        self.expression = ""
        if not self.period:
            self.expression = _normalize_expression(text)
            try:
                CronSim(self.expression, datetime.fromtimestamp(0, self.zone))
            except CronSimError as error:  # Each field is valid, so the day must be beyond the end of the month.
                fields = self.expression.split()
                if fields[-1] == "*":
                    raise ScheduleError(f"{IMPOSSIBLE_DATE_MESSAGE} {text!r}") from error
                self.expression = " ".join([*fields[:3], "*", *fields[4:]])  # Only the weekdays can match.

    def find_next_time(self, timestamp: float) -> float | None:
        """The first scheduled time after ``timestamp``; None if there is none."""
        if self.period:
            return timestamp // 1 + self.period
        start = timestamp // 1
        for begin, end in self._intervals:
            if begin <= start < end:
                return end
        next_time = next(self._iter_times(timestamp), None)
        if next_time is not None:
            self._intervals.append((start, next_time))
        return next_time

    def find_latest_time(self, after: float, until: float) -> tuple[float | None, int]:
        """The last scheduled time after ``after`` and up to ``until``, and their number, up to ``MAX_MISSED_COUNT``."""
        if self.period:
            count = int((until - after // 1) // self.period)
            return (after // 1 + count * self.period, min(count, MAX_MISSED_COUNT)) if count > 0 else (None, 0)
        first = self.find_next_time(after)
        if first is None or first > until:
            return None, 0
        second = self.find_next_time(first)
        if second is None or second > until:
            return first, 1
        last = next(self._iter_times(until // 1 + 1, reverse=True), None)
        if last is None or last <= after:
            return None, 0
        count = 0
        for scheduled in self._iter_times(after):
            if scheduled > until or count >= MAX_MISSED_COUNT:
                break
            count += 1
        return last, count

    def format_time(self, timestamp: float) -> str:
        """The time in the schedule's time zone, in ISO 8601."""
        return datetime.fromtimestamp(timestamp, self.zone).isoformat().replace("+00:00", "Z")

    def _iter_times(self, start: float, *, reverse: bool = False) -> Iterator[float]:
        steps = CronSim(self.expression, datetime.fromtimestamp(start // 1, self.zone), reverse)
        for candidate in steps:
            local_time = candidate.astimezone(UTC).astimezone(self.zone)
            if local_time.hour in steps.hours and local_time.minute in steps.minutes:
                yield candidate.timestamp()


@bounded_cache(MAX_CACHED_SCHEDULES)
def parse_schedule(text: str, zone: str = "") -> CronSchedule:
    """Parse a schedule in a time zone. Results are cached. Raises ``ScheduleError``."""
    return CronSchedule(text, zone)


def _load_time_zone(name: str) -> tzinfo:
    try:
        return ZoneInfo(name) if name else UTC
    except (ZoneInfoNotFoundError, ValueError, OSError) as error:
        raise ScheduleError(f"{UNKNOWN_ZONE_MESSAGE} {name}") from error


def _parse_period(text: str) -> float:
    """Parse a Go duration such as ``1h30m``: whole seconds, at least 1."""
    try:
        return max(1.0, parse_go_duration(text.strip()) // 1)
    except ValueError as error:
        raise ScheduleError(f"expected a duration such as 1h30m, found {text!r}") from error


def _normalize_expression(text: str) -> str:
    """Converts a schedule to a cron expression of six numeric fields, seconds first.

    With five fields, the cron library would shift the times that daylight saving skips.
    """
    fields = DESCRIPTORS.get(text, text).split()
    if len(fields) != len(_BOUNDS):
        raise ScheduleError(f"expected exactly {len(_BOUNDS)} fields, found {len(fields)}: {text!r}")
    return " ".join(("0", *(_expand_field(field, position) for position, field in enumerate(fields))))


def _expand_field(field: str, position: int) -> str:
    """The field as a list of numbers, or ``*`` if it restricts nothing."""
    numbers: set[int] = set()
    for term in field.split(","):
        span, slash, step = term.partition("/")
        step_size = _parse_number(step, position) if slash else 1
        if span in ("*", "?") and step_size == 1:
            return "*"
        if not step_size:
            raise ScheduleError(f"expected a step of at least 1, found {term!r}")
        first, last = _parse_range(span, position, open_end=bool(slash))
        numbers.update(range(first, last + 1, step_size))
    return ",".join(map(str, sorted(numbers)))


def _parse_range(span: str, position: int, *, open_end: bool) -> tuple[int, int]:
    """The first and last number of a range; a single number with a step is open-ended."""
    low, high = _BOUNDS[position]
    end = _LAST_WEEKDAY if position == _WEEKDAY_FIELD else high
    if span in ("*", "?"):
        return low, end
    start, dash, stop = span.partition("-")
    first = _parse_number(start, position)
    last = _parse_number(stop, position) if dash else (max(first, end) if open_end else first)
    if not low <= first <= last <= high:
        raise ScheduleError(f"expected a range within {low}-{high}, found {span!r}")
    return first, last


def _parse_number(text: str, position: int) -> int:
    names = _NAMES.get(position, ())
    if text and text.lower() in names:
        return names.index(text.lower())
    if not (text.isascii() and text.isdigit()):
        raise ScheduleError(f"expected a number, found {text!r}")
    return int(text)
