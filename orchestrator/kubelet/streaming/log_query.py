"""Parses the query parameters of a node's ``/logs/`` and translates them to arguments of journalctl. Pure.

Source: kubernetes.io/docs/concepts/cluster-administration/system-logs/#log-query.
"""

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.timestamps import parse_time

PARAMETERS = ("query", "sinceTime", "untilTime", "tailLines", "boot", "pattern")
MAX_SERVICES = 4
MAX_TAIL_LINES = 100_000
MAX_BOOTS = 100_000
SERVICE_NAME = re.compile(r"[\w.:@-]{1,256}", re.ASCII)
"""The names of systemd's units, without the wildcards that journalctl would expand."""


class LogQuery(NamedTuple):
    """A query for either one file or some services. ``filters`` are options of journalctl."""

    file: str = ""
    services: tuple[str, ...] = ()
    filters: tuple[str, ...] = ()


def parse_log_query(parameters: Mapping[str, Sequence[str]]) -> LogQuery:
    """Raises ``ValueError`` with a message for the user."""
    names = tuple(name for name in parameters.get("query", ()) if name.strip())
    filters = _build_filters({name: values[0] for name, values in parameters.items() if values and values[0]})
    if not names:
        raise ValueError("query: expected the name of a service, or the path of a file")
    if any("/" in name for name in names):
        if len(names) > 1 or filters:
            raise ValueError("query: a file cannot be combined with other files, services or filters")
        return LogQuery(file=names[0])
    if len(names) > MAX_SERVICES:
        raise ValueError(f"query: expected at most {MAX_SERVICES} services, found {len(names)}")
    for name in names:
        if not SERVICE_NAME.fullmatch(name):
            raise ValueError(f"query: expected the name of a service, found {quote(name)}")
    return LogQuery(services=names, filters=filters)


def _build_filters(values: Mapping[str, str]) -> tuple[str, ...]:
    times = {name: _parse_timestamp(name, values[name]) for name in ("sinceTime", "untilTime") if name in values}
    if len(times) == 2 and times["sinceTime"] > times["untilTime"]:
        raise ValueError("untilTime: expected a time after sinceTime")
    filters = [f"--{name.removesuffix('Time')}=@{max(timestamp, 0):.6f}" for name, timestamp in times.items()]
    if "tailLines" in values:
        filters.append(f"--lines={_parse_integer('tailLines', values['tailLines'], 0, MAX_TAIL_LINES)}")
    if "boot" in values:
        filters.append(f"--boot={_parse_integer('boot', values['boot'], -MAX_BOOTS, 0)}")
    if "pattern" in values:
        if "\0" in values["pattern"]:
            raise ValueError("pattern: expected a regular expression without null characters")
        filters.append(f"--grep={values['pattern']}")
    return tuple(filters)


def _parse_timestamp(name: str, text: str) -> float:
    try:
        return parse_time(text)
    except ValueError:
        raise ValueError(f"{name}: expected a time such as 2026-01-31T12:00:00Z, found {quote(text)}") from None


def _parse_integer(name: str, text: str, low: int, high: int) -> int:
    if not re.fullmatch(r"-?[0-9]{1,9}", text) or not low <= int(text) <= high:
        raise ValueError(f"{name}: expected a whole number from {low} to {high}, found {quote(text)}")
    return int(text)
