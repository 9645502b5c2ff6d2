"""A trace: the arrival, the duration and the resource requests of each pod, read from a CSV file."""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from decimal import Decimal
from functools import cache
from typing import NamedTuple

from orchestrator.bench.traces.cells import CellParser
from orchestrator.bench.traces.columns import POD_FIELDS
from orchestrator.bench.traces.errors import TraceError
from orchestrator.bench.traces.layouts import EXTRA_HEADERS, adapt_table, is_missing
from orchestrator.bench.traces.spreadsheet import Schema, Table, read_table
from orchestrator.bench.traces.times import parse_times

MAX_PODS = 1_000_000
MAX_DAYS = 366
"""The limit of each duration and of the time between the first and the last arrival. A larger value usually has the
wrong unit."""
REQUIRED_COLUMNS = (("arrival",), ("duration", "end"), ("cpu",), ("memory",))


class Resources(NamedTuple):
    """What a pod requests or a node offers: millicores, bytes, GPUs, and places for pods."""

    cpu: int
    memory: int
    gpu: int = 0
    pods: int = 1


@dataclass(frozen=True, slots=True)
class TracePod:
    """One pod. ``row`` is its row in the file. Times are in seconds, and the first pod arrives at 0."""

    row: int
    name: str
    arrival: float
    duration: float
    requests: Resources


@dataclass(frozen=True, slots=True)
class Trace:
    pods: list[TracePod]
    """The pods in the order of their arrival."""
    ignored_headers: list[str]
    used_columns: str
    """Which header gives which value, or "" if the headers say so themselves."""
    notes: list[str]
    """What was left out or changed."""


def read_trace(
    content: bytes,
    *,
    decimal_mark: str = "",
    date_order: str = "",
    assignments: Mapping[str, tuple[str, str]] | None = None,
) -> Trace:
    """Read a CSV file. The decimal mark and the order of dates are detected unless given. Raises ``TraceError``."""
    advice = "choose a column with --column NAME=HEADER"
    table = read_table(content, Schema(POD_FIELDS, REQUIRED_COLUMNS, assignments or {}, EXTRA_HEADERS, advice))
    if "end" in (assignments or {}):
        table.columns.pop("duration", None)
    adapt_table(table)
    _keep_usable_times(table)
    if not table.rows:
        raise TraceError("; ".join(["expected a row for each pod below the header, found no rows", *table.notes]))
    reader = ColumnReader(table, decimal_mark or table.detect_decimal_mark())
    names = reader.read_optional("name", lambda _, text: text, "")
    rows = zip(table.rows, names, *_read_times(reader, date_order), _read_requests(reader), strict=True)
    counts = reader.read_optional("count", CellParser.parse_count, 1)
    if not 1 <= sum(counts) <= MAX_PODS:
        raise TraceError(f"expected 1 to {MAX_PODS:,} pods, found {sum(counts):,}")
    pods = [pod for row, count in zip(rows, counts, strict=True) for pod in [TracePod(*row)] * count]
    _check_times(pods, table)
    pods.sort(key=lambda pod: pod.arrival)
    return Trace(pods, table.list_ignored_headers(), table.describe_columns(), table.notes)


@dataclass(frozen=True, slots=True)
class ColumnReader:
    table: Table
    decimal_mark: str

    def read_required[T](self, name: str, parse: Callable[[CellParser, str], T]) -> list[T]:
        column = self.table.columns[name]
        parser = CellParser(self.decimal_mark, column.unit)
        return column.parse_cells(lambda text: parse(parser, text))

    def read_optional[T](self, name: str, parse: Callable[[CellParser, str], T], default: T) -> list[T]:
        if name not in self.table.columns:
            return [default] * len(self.table.rows)
        return self.read_required(name, lambda parser, text: parse(parser, text) if text else default)


def _keep_usable_times(table: Table) -> None:
    """A duration makes the start and the end needless. Without a duration, a row needs the times of both columns."""
    for name in ("start", "end"):
        if "duration" in table.columns:
            table.columns.pop(name, None)
        elif column := table.columns.get(name):
            table.leave_out(list(map(is_missing, column.texts)), f"no time in {column.header!r}")


def _read_times(reader: ColumnReader, date_order: str) -> tuple[list[float], list[float]]:
    """The arrivals and the durations."""
    columns = [column for name in ("arrival", "start", "end") if (column := reader.table.columns.get(name))]
    times = parse_times(columns, reader.decimal_mark, date_order)
    if "duration" in reader.table.columns:
        return times[0], reader.read_required("duration", CellParser.parse_seconds)
    durations = [round(end - start, 3) for start, end in zip(times[-2], times[-1], strict=True)]
    if (shortest := min(durations)) < 0:
        index, start, end = durations.index(shortest), columns[-2], columns[-1]
        raise TraceError(
            f"row {end.rows[index]}, column {end.header!r}: {end.texts[index]!r} is before "
            f"{start.texts[index]!r} in the column {start.header!r}"
        )
    return times[0], durations


def _read_requests(reader: ColumnReader) -> list[Resources]:
    cpus = reader.read_required("cpu", CellParser.parse_millicores)
    sizes = reader.read_required("memory", CellParser.parse_bytes)
    gpus = reader.read_optional("gpu", CellParser.parse_gpus, Decimal(0))
    if fractions := sum(amount != int(amount) for amount in gpus):
        reader.table.notes.append(f"rows with a fraction of a GPU, which is rounded up: {fractions:,}")
    return list(map(cache(Resources), cpus, sizes, map(math.ceil, gpus), strict=True))


def _check_times(pods: list[TracePod], table: Table) -> None:
    for pod in pods:
        for name, seconds in (("arrival", pod.arrival), ("duration", pod.duration)):
            if seconds > MAX_DAYS * 86400:
                column = table.columns.get(name) or table.columns["end"]
                example = name if name in table.columns else "arrival"
                raise TraceError(
                    f"row {pod.row}, column {column.header!r}: expected at most {MAX_DAYS} days"
                    f"{' after the first arrival' if name == 'arrival' else ''}, found {seconds / 86400:,.0f}; "
                    f"a header such as '{example} (ms)' sets the unit"
                )
