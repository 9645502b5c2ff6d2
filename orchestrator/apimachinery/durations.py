"""The parser of durations in Go's format, such as ``1h30m``, ``500us`` or ``-.5s``."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress

from orchestrator.apimachinery.quoting import quote

SECOND = 10**9
GO_UNITS = {"ns": 1, "us": 1000, "µs": 1000, "μs": 1000, "ms": 10**6, "s": SECOND, "m": 60 * SECOND, "h": 3600 * SECOND}
"""The length of each unit in nanoseconds."""
UNITS_WITH_DAYS = GO_UNITS | {"d": 24 * 3600 * SECOND}
PART = re.compile(r"([0-9]+\.?[0-9]*|\.[0-9]+)([^0-9.]*)")


def parse_go_duration(text: str, units: Mapping[str, int] = GO_UNITS) -> float:
    """The seconds of a duration such as ``1m30s``. Raises ValueError with Go's error message."""
    seconds = sum((float(number) * unit / SECOND for number, unit in _split_duration(text, units)), 0.0)
    return -seconds if seconds and text.startswith("-") else seconds


def parse_nanoseconds(text: str) -> int:
    """The exact length of a duration in whole nanoseconds. Raises ValueError with Go's error message."""
    nanoseconds = 0
    for number, unit in _split_duration(text, GO_UNITS):
        whole, _, fraction = number.partition(".")
        nanoseconds += int(whole or "0") * unit + int(fraction or "0") * unit // 10 ** len(fraction)
    return -nanoseconds if text.startswith("-") else nanoseconds


def parse_duration_with_days(text: str) -> float:
    """The seconds of a duration in a setting or an argument. Raises ValueError.

    The format is Go's with the additional unit ``d``. A sign is not allowed, and zero needs a unit too.
    """
    if text != "0" and not text.startswith(("+", "-")):
        with suppress(ValueError):
            return parse_go_duration(text, UNITS_WITH_DAYS)
    raise ValueError(f"expected a duration such as 30s, 5m or 1h30m, found {text!r}")


def _split_duration(text: str, units: Mapping[str, int]) -> Iterator[tuple[str, int]]:
    """The terms of a duration after its sign, each as a decimal number and the nanoseconds of its unit."""
    terms = text[1:] if text.startswith(("+", "-")) else text
    if terms == "0":
        return
    position = 0
    while position < len(terms) or not terms:
        term = PART.match(terms, position)
        if term is None:
            raise ValueError(f"invalid duration {quote(text)}")
        number, unit = term.groups()
        if not unit:
            raise ValueError(f"missing unit in duration {quote(text)}")
        if unit not in units:
            raise ValueError(f"unknown unit {quote(unit)} in duration {quote(text)}")
        yield number, units[unit]
        position = term.end()
