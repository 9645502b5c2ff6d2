"""Formats and parses Kubernetes' timestamps and durations. Times are Unix seconds, passed in by the caller."""

from datetime import UTC, datetime, timedelta
from functools import lru_cache

from orchestrator.apimachinery.bounded_cache import bounded_cache

CACHE_SIZE = 4096
"""The maximum number of cached timestamps; objects created in the same second share one."""

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)

UNSET_CLOCK_SECONDS = 1_700_000_000
"""A Unix time before the first release of Podium."""
MAX_CLOCK_SKEW_SECONDS = 3600.0
"""The largest difference between two machines' clocks, or step of one clock, that is waited out."""


@lru_cache(CACHE_SIZE)
def _format_whole_second(second: int) -> str:
    return (_EPOCH + timedelta(seconds=second)).isoformat()[:19] + "Z"


def rfc3339(seconds: float) -> str:
    """Format a ``metav1.Time``, without fractions of a second: ``2026-01-02T03:04:05Z``."""
    return _format_whole_second(int(seconds // 1))


def rfc3339_micro(seconds: float) -> str:
    """Format a ``metav1.MicroTime``, used by leases and events: ``2026-01-02T03:04:05.000006Z``."""
    micros = round(seconds * 1_000_000)
    whole, fraction = divmod(micros, 1_000_000)
    return f"{_format_whole_second(whole)[:-1]}.{fraction:06d}Z"


def is_clock_unset(now: float) -> bool:
    """Whether a Unix time is so early that it comes from a machine that has booted without knowing the time."""
    return now < UNSET_CLOCK_SECONDS


def predates_clock_change(timestamp: float, now: float) -> bool:
    """Whether the time of a past event is so far in the future that the clock must have been set back since."""
    return timestamp > now + MAX_CLOCK_SKEW_SECONDS


@bounded_cache(CACHE_SIZE)
def parse_time(text: str) -> float:
    """Parse an RFC 3339 timestamp to Unix seconds. Raises ``ValueError``."""
    if len(text) < 20 or text[10] not in "Tt" or (moment := datetime.fromisoformat(text.upper())).tzinfo is None:
        raise ValueError(f"expected an RFC 3339 time, found {text!r}")
    return (moment - _EPOCH).total_seconds()


def format_short_duration(seconds: float) -> str:
    """Format a duration like the age column: one or two units, such as ``5d3h``, ``42m`` or ``2y10d``."""
    total = int(seconds)
    if total < -1:
        return "<invalid>"
    if total < 0:
        return "0s"
    if total < 60 * 2:
        return f"{total}s"
    minutes, rest_seconds = divmod(total, 60)
    if minutes < 10:
        return _format_two_units(minutes, "m", rest_seconds, "s")
    if minutes < 60 * 3:
        return f"{minutes}m"
    hours, rest_minutes = divmod(minutes, 60)
    if hours < 8:
        return _format_two_units(hours, "h", rest_minutes, "m")
    if hours < 48:
        return f"{hours}h"
    return _format_days(hours)


def _format_days(hours: int) -> str:
    days, rest_hours = divmod(hours, 24)
    if hours < 24 * 8:
        return _format_two_units(days, "d", rest_hours, "h")
    if hours < 24 * 365 * 2:
        return f"{days}d"
    years, rest_days = divmod(days, 365)
    if hours < 24 * 365 * 8:
        return _format_two_units(years, "y", rest_days, "d")
    return f"{years}y"


def _format_two_units(first: int, first_unit: str, second: int, second_unit: str) -> str:
    return f"{first}{first_unit}{second}{second_unit}" if second else f"{first}{first_unit}"


def format_age(timestamp: str | None, now: float) -> str:
    """The time since ``timestamp``, or ``<unknown>`` without one."""
    if not timestamp:
        return "<unknown>"
    try:
        return format_short_duration(now - parse_time(timestamp))
    except ValueError:
        return "<invalid>"
