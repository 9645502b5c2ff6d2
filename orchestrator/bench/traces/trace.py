"""A trace: the arrival, the duration and the resource requests of each pod, read from a CSV file."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple, TypeVar

from orchestrator.bench.traces.arrivals import parse_arrivals
from orchestrator.bench.traces.cells import BYTES, CORES, PIECES, SECONDS, CellParser, Units, detect_decimal_mark
from orchestrator.bench.traces.errors import TraceError
from orchestrator.bench.traces.spreadsheet import Table, read_table

T = TypeVar("T")

MAX_PODS = 1_000_000
MAX_DAYS = 366
"""The limit of each duration and of the time between the first and the last arrival. A larger value usually has the
wrong unit."""
REQUIRED_COLUMNS = ("arrival", "duration", "cpu", "memory")
COLUMNS: dict[str, tuple[str, Units]] = {
    "name": ("(pod|job|task)(name|id)?|name|id", {"": 1}),
    "arrival": ("(arrival|arrives?|arrived|submit|submitted|submission|created|creation)(at|time|timestamp)?", SECONDS),
    "duration": ("duration|runtime|elapsed", SECONDS),
    "cpu": ("(num|requested|requests?)?(v?cpus?|cores)(requests?|requested)?", CORES),
    "memory": ("(requested|requests?)?(memory|mem|ram)(requests?|requested)?", BYTES),
    "gpu": ("(num|requested|requests?)?(nvidiacom)?gpus?(requests?|requested)?", PIECES),
    "count": ("count|replicas|pods", {"": 1}),
}
"""The spellings of each column's header without spaces and punctuation, and the units that may follow."""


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


def read_trace(content: bytes, *, decimal_mark: str = "", date_order: str = "") -> Trace:
    """Read a CSV file. The decimal mark and the order of dates are detected unless given. Raises ``TraceError``."""
    table = read_table(content, parse_header, REQUIRED_COLUMNS)
    arrival_column = table.columns["arrival"]
    if not arrival_column.cells:
        raise TraceError("expected a row for each pod below the header, found no rows")
    reader = _ColumnReader(table, decimal_mark or _detect_decimal_mark(table))
    rows = zip(
        (row_number for row_number, _ in arrival_column.cells),
        reader.read_optional("name", lambda _, text: text, ""),
        parse_arrivals(arrival_column, CellParser(reader.decimal_mark, arrival_column.unit), date_order),
        reader.read_required("duration", CellParser.parse_seconds),
        reader.read_requests(),
        strict=True,
    )
    counts = reader.read_optional("count", CellParser.parse_count, 1)
    if not 1 <= sum(counts) <= MAX_PODS:
        raise TraceError(f"expected 1 to {MAX_PODS:,} pods, found {sum(counts):,}")
    pods = [pod for row, count in zip(rows, counts, strict=True) for pod in [TracePod(*row)] * count]
    _check_times(pods, table)
    return Trace(sorted(pods, key=lambda pod: pod.arrival), table.ignored_headers)


def parse_header(header: str) -> tuple[str, str] | None:
    """The column and the unit that a header such as ``Memory request (GiB)`` names, or None."""
    letters = re.sub(r"[\W_]", "", header.lower())
    for name, (spellings, units) in COLUMNS.items():
        if match := re.fullmatch(f"(?:{spellings})(?:in)?(?P<unit>{'|'.join(units)})", letters):
            return name, match["unit"]
    return None


@dataclass(frozen=True, slots=True)
class _ColumnReader:
    table: Table
    decimal_mark: str

    def read_required(self, name: str, parse: Callable[[CellParser, str], T]) -> list[T]:
        column = self.table.columns[name]
        parser = CellParser(self.decimal_mark, column.unit)
        return column.parse_cells(lambda text: parse(parser, text))

    def read_optional(self, name: str, parse: Callable[[CellParser, str], T], default: T) -> list[T]:
        if name not in self.table.columns:
            return [default] * len(self.table.columns["arrival"].cells)
        return self.read_required(name, lambda parser, text: parse(parser, text) if text else default)

    def read_requests(self) -> list[Resources]:
        cpus = self.read_required("cpu", CellParser.parse_millicores)
        sizes = self.read_required("memory", CellParser.parse_bytes)
        return list(map(Resources, cpus, sizes, self.read_optional("gpu", CellParser.parse_count, 0)))


def _detect_decimal_mark(table: Table) -> str:
    cells = [text for name, column in table.columns.items() if name != "name" for _, text in column.cells]
    uses_points = table.delimiter == "," and not any("," in text for text in cells)
    return detect_decimal_mark(cells, "." if uses_points else "")


def _check_times(pods: list[TracePod], table: Table) -> None:
    for pod in pods:
        for name, seconds in (("arrival", pod.arrival), ("duration", pod.duration)):
            if seconds > MAX_DAYS * 86400:
                raise TraceError(
                    f"row {pod.row}, column {table.columns[name].header!r}: expected at most {MAX_DAYS} days"
                    f"{' after the first arrival' if name == 'arrival' else ''}, found {seconds / 86400:,.0f}; "
                    f"a header such as '{name} (ms)' sets the unit"
                )
