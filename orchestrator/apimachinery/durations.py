"""Durations as Go writes them: ``1h30m``."""

from __future__ import annotations

import re

from orchestrator.apimachinery.quoting import quote

UNIT_SECONDS = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "μs": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0, "h": 3600.0}
PART = re.compile(r"([0-9]+\.?[0-9]*|\.[0-9]+)([^0-9.]*)")


def go_duration(text: str) -> float:
    """The seconds of a duration such as ``1m30s``. Raises ValueError with Go's error message."""
    rest = text.removeprefix("-") if text.startswith("-") else text.removeprefix("+")
    if rest == "0":
        return 0.0
    seconds, at = 0.0, 0
    while at < len(rest) or not rest:
        part = PART.match(rest, at)
        if part is None:
            raise ValueError(f"invalid duration {quote(text)}")
        number, unit = part.groups()
        if not unit:
            raise ValueError(f"missing unit in duration {quote(text)}")
        if unit not in UNIT_SECONDS:
            raise ValueError(f"unknown unit {quote(unit)} in duration {quote(text)}")
        seconds += float(number) * UNIT_SECONDS[unit]
        at = part.end()
    return -seconds if text.startswith("-") else seconds
