"""Timestamps and durations, exact to the nanosecond."""

import re
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from functools import partial
from zoneinfo import ZoneInfo

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.overloads import Overload, declare_method
from orchestrator.api.cel.values import NANO, Duration, Timestamp
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.durations import parse_nanoseconds
from orchestrator.apimachinery.limits import is_decimal

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_FIRST = int((datetime(1, 1, 1, tzinfo=UTC) - _EPOCH).total_seconds()) * NANO
_LAST = int((datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC) - _EPOCH).total_seconds()) * NANO + NANO - 1
_TIME = re.compile(
    r"(\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d:\d\d)(?:[.,](\d+))?(?:[Zz]|([+-])(\d\d):(\d\d))", re.ASCII
).fullmatch


def require_timestamp_range(nanos: int) -> Timestamp:
    if _FIRST <= nanos <= _LAST:
        return Timestamp(nanos)
    raise EvaluationError("timestamp overflow")


def require_duration_range(nanos: int) -> Duration:
    if -(2**63) <= nanos < 2**63:
        return Duration(nanos)
    raise EvaluationError("duration overflow")


def parse_timestamp(text: str) -> Timestamp:
    """An RFC 3339 time. Raises ValueError."""
    match = _TIME(text)
    if match is None:
        raise ValueError(f"expected a time as in RFC 3339, found {text!r}")
    day, hours, fraction, sign, offset, minutes = match.groups()
    timestamp = datetime.fromisoformat(f"{day}T{hours}+00:00")
    offset_minutes = int(f"{sign}1") * (int(offset) * 60 + int(minutes)) if sign else 0
    seconds = (timestamp - _EPOCH) // timedelta(seconds=1) - offset_minutes * 60
    return Timestamp(seconds * NANO + int((fraction or "0")[:9].ljust(9, "0")), offset_minutes)


def parse_date(text: str) -> Timestamp:
    """A day as ``2026-01-31``. Raises ValueError."""
    return parse_timestamp(f"{text}T00:00:00Z")


def parse_duration(text: str) -> Duration:
    """A duration as ``1h30m``, ``1.5s`` or ``-2ms``. Raises ValueError."""
    with suppress(ValueError):
        nanos = parse_nanoseconds(text)
        if abs(nanos) < 2**63:
            return Duration(nanos)
    raise ValueError(f"expected a duration, found {text!r}")


def format_timestamp(time: Timestamp) -> str:
    seconds, nanos = divmod(time.nanos, NANO)
    fraction = f".{nanos:09}".rstrip("0") if nanos else ""
    local_time = (_EPOCH + timedelta(seconds=seconds, minutes=time.offset)).isoformat()[:19]
    hours, minutes = divmod(abs(time.offset), 60)
    zone = f"{'-' if time.offset < 0 else '+'}{hours:02}:{minutes:02}" if time.offset else "Z"
    return f"{local_time}{fraction}{zone}"


def format_duration(duration: Duration) -> str:
    seconds, nanos = divmod(abs(duration.nanos), NANO)
    fraction = f".{nanos:09}".rstrip("0") if nanos else ""
    return f"{'-' if duration.nanos < 0 else ''}{seconds}{fraction}s"


@bounded_cache(256)
def _load_time_zone(name: str) -> tzinfo:
    """The time zone for a name such as ``+02:00``, ``UTC`` or ``Europe/Paris``."""
    if ":" in name:
        hours, _, minutes = name.lstrip("+-").partition(":")
        if is_decimal(hours) and is_decimal(minutes) and int(hours) < 24 and int(minutes) < 60:
            offset = timedelta(hours=int(hours), minutes=int(minutes))
            return timezone(-offset if name[0] == "-" else offset)
    elif name in ("", "UTC"):
        return UTC
    try:
        return ZoneInfo(name)
    except (OSError, ValueError) as error:  # ZoneInfoNotFoundError is a KeyError
        raise EvaluationError(f"unknown time zone {name}") from error
    except KeyError as error:
        raise EvaluationError(f"unknown time zone {name}") from error


def _get_timestamp_component(read: Callable[[datetime], int], time: Timestamp, zone: str = "") -> int:
    timestamp = _EPOCH + timedelta(seconds=time.nanos // NANO)
    return read(timestamp.astimezone(_load_time_zone(zone)) if zone else timestamp)


_PARTS: dict[str, tuple[str, Callable[[datetime], int]]] = {
    "getFullYear": ("year", lambda timestamp: timestamp.year),
    "getMonth": ("month", lambda timestamp: timestamp.month - 1),
    "getDayOfYear": ("day_of_year", lambda timestamp: timestamp.timetuple().tm_yday - 1),
    "getDayOfMonth": ("day_of_month", lambda timestamp: timestamp.day - 1),
    "getDate": ("day_of_month_1_based", lambda timestamp: timestamp.day),
    "getDayOfWeek": ("day_of_week", lambda timestamp: timestamp.isoweekday() % 7),
    "getHours": ("hours", lambda timestamp: timestamp.hour),
    "getMinutes": ("minutes", lambda timestamp: timestamp.minute),
    "getSeconds": ("seconds", lambda timestamp: timestamp.second),
}


def _get_milliseconds(time: Timestamp, zone: str = "") -> int:
    return time.nanos % NANO // 10**6


def _count_whole_units(unit: int, duration: Duration) -> int:
    """The duration in whole units, rounded towards zero."""
    units = abs(duration.nanos) // unit
    return -units if duration.nanos < 0 else units


def _declare_getters() -> list[Overload]:
    overloads = []
    getters: dict[str, tuple[str, Callable[..., int]]] = {
        name: (id, partial(_get_timestamp_component, read)) for name, (id, read) in _PARTS.items()
    }
    getters["getMilliseconds"] = "milliseconds", _get_milliseconds
    for name, (id, getter) in getters.items():
        overloads.append(declare_method(name, f"timestamp_to_{id}", "timestamp -> int", getter))
        overloads.append(declare_method(name, f"timestamp_to_{id}_with_tz", "timestamp string -> int", getter))
    for name, unit in (("Hours", 3600 * NANO), ("Minutes", 60 * NANO), ("Seconds", NANO), ("Milliseconds", 10**6)):
        overloads.append(
            declare_method(
                f"get{name}", f"duration_to_{name.lower()}", "duration -> int", partial(_count_whole_units, unit)
            )
        )
    return overloads


TIMES = tuple(_declare_getters())
