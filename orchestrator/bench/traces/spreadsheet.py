"""Reads a table from a CSV file as spreadsheets save it: in any usual encoding, with any usual delimiter."""

from __future__ import annotations

import codecs
import csv
import io
import re
import unicodedata
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import TypeVar

from orchestrator.bench.traces.errors import TraceError

T = TypeVar("T")
Row = tuple[int, list[str]]
"""The number of a row, as a spreadsheet shows it, and the cells of the row."""

DELIMITERS = ",;\t|"
HEADER_ROWS = 50
"""The number of rows in which the header is searched. Titles and notes may stand above the header."""
WORKBOOK_SIGNATURES = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
ENCODINGS_BY_MARK = {
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}


@dataclass(frozen=True, slots=True)
class Column:
    """One column of a table. ``unit`` is what follows the name in the header, such as ``gib`` in ``Memory (GiB)``."""

    header: str
    unit: str
    cells: list[tuple[int, str]]
    """The row number and the text of each cell."""

    def parse_cells(self, parse: Callable[[str], T]) -> list[T]:
        """Apply ``parse`` to each cell. A ``ValueError`` becomes a ``TraceError`` that names the cell."""
        values = []
        for row_number, text in self.cells:
            try:
                values.append(parse(text))
            except ValueError as error:
                raise TraceError(f"row {row_number}, column {self.header!r}: {error}") from error
        return values


@dataclass(frozen=True, slots=True)
class Table:
    columns: dict[str, Column]
    ignored_headers: list[str]
    delimiter: str


HeaderParser = Callable[[str], tuple[str, str] | None]
"""Returns the name and the unit of the column that a header stands for, or None for an unknown header."""


def read_table(content: bytes, parse_header: HeaderParser, required: Sequence[str]) -> Table:
    """The known columns of a CSV file. Raises ``TraceError``."""
    text = _decode_text(content)
    delimiter, (header_number, headers) = _find_header(text, parse_header, required)
    columns = _create_columns((header_number, headers), parse_header)
    for row_number, cells in _iterate_rows(text, delimiter, strict=True):
        if row_number <= header_number or cells == headers or _is_comment(cells):
            continue
        if len(cells) > len(headers):
            raise TraceError(
                f"row {row_number}: expected {len(headers)} cells as in the header, found {len(cells)}; "
                f"a cell that contains {delimiter!r} needs quotes"
            )
        for index, (_, column) in columns.items():
            column.cells.append((row_number, cells[index] if index < len(cells) else ""))
    ignored_headers = [header for index, header in enumerate(headers) if header and index not in columns]
    return Table(dict(columns.values()), ignored_headers, delimiter)


def _decode_text(content: bytes) -> str:
    if content.startswith(WORKBOOK_SIGNATURES):
        raise TraceError("expected CSV, found a workbook or an archive; save the sheet as CSV")
    encoding = next((name for mark, name in ENCODINGS_BY_MARK.items() if content.startswith(mark)), "utf-8")
    if encoding == "utf-8" and b"\0" in content[:2]:
        encoding = "utf-16-be" if content[0] == 0 else "utf-16-le"
    try:
        text = content.decode(encoding)
    except UnicodeDecodeError:
        # Numbers are the same in all Windows code pages, so a wrong guess affects only the names of pods.
        text = content.removeprefix(codecs.BOM_UTF8).decode("cp1252", errors="replace")
    if "\0" in text:
        raise TraceError("expected CSV, found binary data")
    return re.sub("[\ufeff\u200b\x1a]", "", unicodedata.normalize("NFKC", text))


def _iterate_rows(text: str, delimiter: str, *, strict: bool) -> Iterator[Row]:
    """The rows that are not blank, without the empty cells at their end."""
    lines = (re.sub(r'" +(?=[,;\t|\r\n]|$)', '"', line) for line in io.StringIO(text, newline=""))
    reader = csv.reader(lines, delimiter=delimiter, skipinitialspace=True, strict=strict)
    row_number = 0
    try:
        for row_number, row in enumerate(reader, start=1):
            cells = [" ".join(cell.split()) for cell in row]
            while cells and not cells[-1]:
                cells.pop()
            if cells:
                yield row_number, cells
    except csv.Error as error:
        raise TraceError(f"row {row_number + 1}: the quotes of a cell do not match ({error})") from error


def _is_comment(cells: Sequence[str]) -> bool:
    """Whether a row is a comment. A row with numbers is not, because the name of a pod may be ``#1``."""
    return cells[0].startswith("#") and not any(cell[:1].isdigit() for cell in cells[1:])


def _find_header(text: str, parse_header: HeaderParser, required: Sequence[str]) -> tuple[str, Row]:
    """The delimiter and the first row that names all required columns."""
    candidates: list[tuple[list[str], Row]] = []
    for delimiter in DELIMITERS:
        for row in islice(_iterate_rows(text, delimiter, strict=False), HEADER_ROWS):
            names = {parsed[0] for parsed in map(parse_header, row[1]) if parsed}
            missing = [name for name in required if name not in names]
            if not missing:
                return delimiter, row
            candidates.append((missing, row))
    if not candidates:
        raise TraceError("the file is empty")
    missing, (row_number, cells) = min(candidates, key=lambda candidate: len(candidate[0]))
    raise TraceError(
        f"row {row_number}: the header has no column for {', '.join(missing)}; found {', '.join(cells)[:200]!r}"
    )


def _create_columns(header_row: Row, parse_header: HeaderParser) -> Mapping[int, tuple[str, Column]]:
    """The name and the empty column for the position of each known header."""
    row_number, headers = header_row
    columns: dict[int, tuple[str, Column]] = {}
    for index, header in enumerate(headers):
        if (parsed := parse_header(header)) is None:
            continue
        name, unit = parsed
        earlier_column = dict(columns.values()).get(name)
        if earlier_column is None:
            columns[index] = (name, Column(header, unit, []))
        elif name != "name":  # A second label, such as an ID beside a name, cannot change the result.
            raise TraceError(
                f"row {row_number}: the columns {earlier_column.header!r} and {header!r} both give the {name}; "
                "rename one of them"
            )
    return columns
