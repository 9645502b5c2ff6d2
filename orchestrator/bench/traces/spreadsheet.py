"""Reads a table from a CSV file as spreadsheets save it, with any usual delimiter."""

import csv
import gzip
import io
import re
import sys
import unicodedata
import zlib
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import compress, islice, pairwise

from orchestrator.api.files.syntax import FileSyntaxError, decode_text
from orchestrator.bench.traces.cells import detect_decimal_mark
from orchestrator.bench.traces.columns import Choice, Field, choose_columns, simplify_header
from orchestrator.bench.traces.errors import TraceError

Row = tuple[int, list[str]]
"""The number of a row, as a spreadsheet shows it, and the cells of the row."""

DELIMITERS = ",;\t|"
HEADER_ROWS = 50
"""The number of rows in which the header is searched. Titles and notes may stand above the header."""
MAX_LISTED_ROWS = 5
MAX_UNPACKED_BYTES = 2**30
GZIP_SIGNATURE = b"\x1f\x8b"
RULER = re.compile(r"^-+( -+)+ *\r?$", re.MULTILINE)
"""The line below the header of a table with columns of fixed width, as ``sacct`` prints it."""
WORKBOOK_SIGNATURES = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")


@dataclass(slots=True)
class Column:
    """One column of a table. ``unit`` is what follows the name in the header, such as ``gib`` in ``Memory (GiB)``."""

    header: str
    unit: str
    rows: list[int]
    """The number of each row. All columns of a table share this list."""
    texts: list[str] = field(default_factory=list)

    def parse_cells[T](self, parse: Callable[[str], T]) -> list[T]:
        """Apply ``parse`` to each cell. A ``ValueError`` becomes a ``TraceError`` that names the cell."""
        values = {}
        for text in dict.fromkeys(self.texts):
            try:
                values[text] = parse(text)
            except ValueError as error:
                raise TraceError(f"row {self.rows[self.texts.index(text)]}, column {self.header!r}: {error}") from error
        return [values[text] for text in self.texts]

    def copy(self) -> Column:
        return replace(self)


@dataclass(slots=True)
class Table:
    headers: list[str]
    rows: list[int]
    columns: dict[str, Column]
    """The columns by the name of their field."""
    extras: dict[str, Column]
    """Further columns by their simplified header."""
    delimiter: str
    notes: list[str] = field(default_factory=list)
    """What was left out or changed."""
    _used_headers: set[str] = field(default_factory=set)

    def use_extra(self, *names: str) -> Column | None:
        """The first of these extra columns that exists. It no longer counts as ignored."""
        column = next((self.extras[name] for name in names if name in self.extras), None)
        self._used_headers.update([column.header] if column else ())
        return column

    def list_ignored_headers(self) -> list[str]:
        used_headers = self._used_headers | {column.header for column in self.columns.values()}
        return [header for header in self.headers if header and header not in used_headers]

    def describe_columns(self) -> str:
        """Which header gives which field, or "" if all headers are the names of their fields."""
        if all(column.header.lower() == name for name, column in self.columns.items()):
            return ""
        return ", ".join(
            f"{name}{column.unit and '_'}{column.unit}={column.header}" for name, column in self.columns.items()
        )

    def leave_out(self, is_unusable: Sequence[bool], reason: str) -> None:
        """Remove the marked rows, and add a note."""
        if not (rows := list(compress(self.rows, is_unusable))):
            return
        more = f" and {len(rows) - MAX_LISTED_ROWS:,} more" if len(rows) > MAX_LISTED_ROWS else ""
        self.notes.append(f"rows left out ({reason}): {', '.join(map(str, rows[:MAX_LISTED_ROWS]))}{more}")
        is_kept = [not flag for flag in is_unusable]
        self.rows[:] = list(compress(self.rows, is_kept))
        for column in (*self.columns.values(), *self.extras.values()):
            column.texts = list(compress(column.texts, is_kept))

    def detect_decimal_mark(self) -> str:
        texts = {text for name, column in self.columns.items() if name != "name" for text in column.texts}
        uses_points = self.delimiter == "," and not any("," in text for text in texts)
        return detect_decimal_mark(texts, "." if uses_points else "")


@dataclass(frozen=True, slots=True)
class Schema:
    """What to read from a table. Each entry of ``required`` names fields of which one must have a column."""

    fields: Mapping[str, Field]
    required: Sequence[Sequence[str]]
    assignments: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    """The header and the unit that the user has given for a field."""
    extra_headers: Collection[str] = ()
    advice: str = "rename a column"


def read_table(content: bytes, schema: Schema) -> Table:
    """The known columns of a CSV file. Raises ``TraceError``."""
    text = _separate_fixed_columns(_decode_text(_unpack(content)))
    delimiter, (header_number, headers), choices = _find_header(text, schema)
    rows: list[int] = []
    columns = {name: Column(headers[position], unit, rows) for name, (position, unit) in choices.items()}
    positions = {simplify_header(header): position for position, header in enumerate(headers)}
    extras = {name: Column(headers[positions[name]], "", rows) for name in schema.extra_headers if name in positions}
    targets = [(choices[name].position, column.texts) for name, column in columns.items()]
    targets += [(positions[name], column.texts) for name, column in extras.items()]
    for row_number, cells in _iterate_rows(text, delimiter, strict=True):
        if row_number <= header_number or cells == headers or _is_comment(cells):
            continue
        if len(cells) > len(headers):
            raise TraceError(
                f"row {row_number}: expected {len(headers)} cells as in the header, found {len(cells)}; "
                f"a cell that contains {delimiter!r} needs quotes"
            )
        rows.append(row_number)
        for position, texts in targets:
            texts.append(sys.intern(cells[position]) if position < len(cells) else "")
    return Table(headers, rows, columns, extras, delimiter)


def _unpack(content: bytes) -> bytes:
    if not content.startswith(GZIP_SIGNATURE):
        return content
    try:
        with gzip.open(io.BytesIO(content)) as file:
            content = file.read(MAX_UNPACKED_BYTES + 1)
    except (OSError, EOFError, zlib.error) as error:
        raise TraceError(f"the gzip file is damaged: {error}") from error
    if len(content) > MAX_UNPACKED_BYTES:
        raise TraceError(f"the gzip file holds more than {MAX_UNPACKED_BYTES // 2**20:,} MiB")
    return content


def _separate_fixed_columns(text: str) -> str:
    """Turn a table with a ruler in its second line into tab-separated values. The ruler becomes a blank row."""
    if not (ruler := RULER.match(text, text.find("\n") + 1)):
        return text
    spans = list(pairwise([*(dashes.start() for dashes in re.finditer("-+", ruler[0])), None]))
    lines = text.replace(ruler[0], "", 1).split("\n")
    return "\n".join("\t".join(line[start:end].strip() for start, end in spans) for line in lines)


def _decode_text(content: bytes) -> str:
    if content.startswith(WORKBOOK_SIGNATURES):
        raise TraceError("expected CSV, found a workbook or an archive; save the sheet as CSV")
    try:
        text = decode_text(content)
    except FileSyntaxError as error:
        raise TraceError(f'{error} (in Excel, as "CSV UTF-8")') from None
    if "\0" in text:
        raise TraceError("expected CSV, found binary data or UTF-16 without a byte order mark; save the file as UTF-8")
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


def _find_header(text: str, schema: Schema) -> tuple[str, Row, dict[str, Choice]]:
    """The delimiter, the first row that names all required columns, and these columns."""
    candidates: list[tuple[int, str]] = []
    for delimiter in DELIMITERS:
        for number, cells in islice(_iterate_rows(text, delimiter, strict=False), HEADER_ROWS):
            try:
                choices = choose_columns(cells, schema.fields, schema.assignments)
            except ValueError as error:
                candidates.append((0, f"row {number}: {error}"))
                continue
            missing = [repr(header) for name, (header, _) in schema.assignments.items() if name not in choices]
            missing += [
                f"for {' or '.join(names)}"
                for names in schema.required
                if not any(name in choices or name in schema.assignments for name in names)
            ]
            if not missing:
                return delimiter, (number, cells), choices
            problem = f"the header has no column {', '.join(missing)}; found {', '.join(cells)[:200]!r}"
            candidates.append((len(missing), f"row {number}: {problem}"))
    if not candidates:
        raise TraceError("the file is empty")
    raise TraceError(f"{min(candidates, key=lambda candidate: candidate[0])[1]}; {schema.advice}")
