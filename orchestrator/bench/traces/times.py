"""Parses the columns of a trace that hold points in time: offsets, times of day or dates."""

import re
from collections.abc import Sequence
from datetime import UTC, datetime
from functools import partial

from orchestrator.bench.traces.cells import CellParser, describe_cell
from orchestrator.bench.traces.errors import TraceError
from orchestrator.bench.traces.spreadsheet import Column

TIME = r"(?P<hour>\d+):(?P<minute>[0-5]\d)(?::(?P<second>[0-5]\d(?:[.,]\d+)?))? ?(?P<half>[AP]M)?"
ZONE = r"(?P<zone>Z|UTC|[+-]\d\d(?::?\d\d)?)"
TIME_OF_DAY = re.compile(TIME, re.IGNORECASE)
DATE = re.compile(rf"(\d{{1,4}})([-/.])(\d\d?)\2(\d{{1,4}})(?:(?:T|,? ){TIME} ?{ZONE}?)?", re.IGNORECASE)
SERIAL_DAYS = (36526, 73051)
"""The numbers by which spreadsheets store the dates of the years 2000 to 2099."""
MAX_SERIAL_SPAN = 366


def parse_times(columns: Sequence[Column], decimal_mark: str, date_order: str) -> list[list[float]]:
    """For each column, the seconds since the earliest time of the first column, which has the arrivals.

    ``date_order`` is "dmy", "mdy" or "" to detect it.
    """
    column = columns[0]
    date_order = date_order or _detect_date_order(columns)
    first_text = column.texts[0]
    first_form = _classify_time(first_text)

    def parse_time(parser: CellParser, text: str) -> float:
        if _classify_time(text) != first_form:
            raise ValueError(f"expected {first_form} like the first row's {first_text!r}, found {describe_cell(text)}")
        if date := DATE.fullmatch(text):
            return _parse_date(date, date_order)
        if re.search(r"[a-z]{3}.*\d{4}", text, re.IGNORECASE):
            raise ValueError(f"expected a date in digits, such as 2026-03-14 09:00:00, found {describe_cell(text)}")
        time = TIME_OF_DAY.fullmatch(text)
        return _parse_time_of_day(time) if time else parser.parse_seconds(text)

    times = [
        each.parse_cells(partial(parse_time, CellParser(decimal_mark, each.unit or column.unit))) for each in columns
    ]
    earliest, latest = min(times[0]), max(times[0])
    has_unit = column.unit or re.search("[a-z:]", first_text)
    if not has_unit and SERIAL_DAYS[0] <= earliest < latest <= min(SERIAL_DAYS[1], earliest + MAX_SERIAL_SPAN):
        raise TraceError(
            f"row {column.rows[0]}, column {column.header!r}: {first_text!r} can be seconds or a spreadsheet's "
            "number for a date; name the column 'arrival (s)' or 'arrival (days)'"
        )
    return [[round(time - earliest, 3) for time in values] for values in times]


def _classify_time(text: str) -> str:
    if date := DATE.fullmatch(text):
        return "a date with a time zone" if date["zone"] else "a date without a time zone"
    return "a time of day" if TIME_OF_DAY.fullmatch(text) else "an offset"


def _detect_date_order(columns: Sequence[Column]) -> str:
    """The order of day and month, or "" if both orders are possible and give different intervals."""
    texts = {text for column in columns for text in column.texts}
    dates = [date for text in texts if (date := DATE.fullmatch(text)) and len(date[1]) <= 2]
    if any(int(date[3]) > 12 for date in dates):
        return "mdy"
    is_single_day = len({date.group(1, 3, 4) for date in dates}) == 1
    return "dmy" if is_single_day or any(int(date[1]) > 12 or date[2] == "." for date in dates) else ""


def _parse_date(date: re.Match[str], date_order: str) -> float:
    first, second, third = map(int, date.group(1, 3, 4))
    if len(date[1]) > 2:
        year, month, day = first, second, third
    elif date_order:
        year = third + 2000 if third < 100 else third
        month, day = (first, second) if date_order == "mdy" else (second, first)
    else:
        raise ValueError(f"{date[0]!r} can begin with the day or the month; pass --date-order dmy or --date-order mdy")
    try:
        zone = datetime.fromisoformat(f"2000-01-01T00:00{date['zone']}").tzinfo if _has_offset(date) else UTC
        midnight = datetime(year, month, day, tzinfo=zone)
    except ValueError as error:
        raise ValueError(f"{date[0]!r} is not a valid date: {error}") from error
    return midnight.timestamp() + (_parse_time_of_day(date) if date["hour"] else 0)


def _has_offset(date: re.Match[str]) -> bool:
    return (date["zone"] or "").startswith(("+", "-"))


def _parse_time_of_day(time: re.Match[str]) -> float:
    hour = int(time["hour"])
    if time["half"]:
        hour = hour % 12 + (12 if time["half"].upper() == "PM" else 0)
    return hour * 3600 + int(time["minute"]) * 60 + float((time["second"] or "0").replace(",", "."))
