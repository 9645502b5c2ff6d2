"""Parses the numbers of a trace, with decimal commas, digit groups and units. Errors are ``ValueError``s."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from decimal import Decimal

Units = Mapping[str, int | Decimal]
"""The factor of each unit, in lower case. The empty name is the default unit."""


def _expand_spellings(factors: Units) -> Units:
    return {"": 1} | {name: factor for names, factor in factors.items() for name in names.split()}


SECONDS = _expand_spellings(
    {
        "ms millis milliseconds": Decimal("0.001"),
        "s sec secs second seconds": 1,
        "m min mins minute minutes": 60,
        "h hr hrs hour hours": 3600,
        "d day days": 86400,
    }
)
CORES = _expand_spellings({"core cores cpu cpus vcpu vcpus": 1, "m milli millis millicores millicpu": Decimal("0.001")})
BYTES = _expand_spellings(
    {"b byte bytes": 1}
    | {f"{prefix} {prefix}b": 1000**power for power, prefix in enumerate("kmgt", start=1)}
    | {f"{prefix}i {prefix}ib": 1024**power for power, prefix in enumerate("kmgt", start=1)}
)
PIECES = _expand_spellings({"count": 1})
MIN_BYTES = 2**20
"""A smaller memory request is taken for a number whose unit was forgotten."""

NUMBER_WITH_UNIT = re.compile(r"\+?([\d.,' ]*\d[.,]?)(e[+-]?\d{1,2})? ?([a-z]*)")
NUMBER_PATTERNS = {
    ".": re.compile(r"(\d*|[1-9]\d{0,2}((,\d\d)*,\d{3}|([,' ]\d{3})+))(\.\d*)?"),
    ",": re.compile(r"(\d*|[1-9]\d{0,2}([.' ]\d{3})+)(,\d*)?"),
}
"""The valid numbers for each decimal mark."""


def list_readings(digits: str) -> dict[str, Decimal]:
    """The value of a number for each decimal mark with which the number is valid."""
    return {
        mark: Decimal(re.sub(rf"[^\d{mark}]", "", digits).replace(mark, "."))
        for mark, pattern in NUMBER_PATTERNS.items()
        if pattern.fullmatch(digits)
    }


def detect_decimal_mark(cells: Iterable[str], default: str) -> str:
    """The decimal mark that the plain numbers among ``cells`` prove, or "" if they prove both marks."""
    marks: set[str] = set()
    for text in cells:
        if not text.isdecimal() and re.fullmatch(r"[\d.,' ]*\d", text) and len(readings := list_readings(text)) == 1:
            marks.update(readings)
    return "" if len(marks) > 1 else next(iter(marks), default)


@dataclass(frozen=True, slots=True)
class CellParser:
    """Parses the cells of one column. ``decimal_mark`` decides how to read a number such as 1,234."""

    decimal_mark: str = "."
    default_unit: str = ""

    def parse_amount(self, text: str, units: Units, examples: str) -> Decimal:
        if self._is_plain_number(text):
            return Decimal(text) * units[self.default_unit]
        match = NUMBER_WITH_UNIT.fullmatch(text.lower().replace("\u2019", "'").removeprefix("'"))
        readings = list_readings(match[1]) if match else {}
        if not match or not readings or match[3] not in units:
            raise ValueError(f"expected {examples}, found {describe_cell(text)}")
        if len(set(readings.values())) > 1 and self.decimal_mark not in readings:
            raise ValueError(
                f"{text!r} can mean {readings['.']} or {readings[',']}; pass --decimal point or --decimal comma"
            )
        number = readings.get(self.decimal_mark, next(iter(readings.values())))
        return number * Decimal(f"1{match[2] or ''}") * units[match[3] or self.default_unit]

    def _is_plain_number(self, text: str) -> bool:
        return text.isascii() and (text.replace(".", "", 1) if self.decimal_mark == "." else text).isdecimal()

    def parse_seconds(self, text: str) -> float:
        if self._is_plain_number(text):
            return float(Decimal(text) * SECONDS[self.default_unit])
        if clock := re.fullmatch(r"(\d+):([0-5]\d):([0-5]\d(?:[.,]\d+)?)", text):
            return int(clock[1]) * 3600 + int(clock[2]) * 60 + float(clock[3].replace(",", "."))
        if days := re.fullmatch(r"(\d+)-(\d\d?:[0-5]\d:[0-5]\d(?:[.,]\d+)?)", text):
            return int(days[1]) * 86400 + self.parse_seconds(days[2])
        if re.fullmatch(r"\d+:\d\d", text):
            raise ValueError(f"{text!r} can mean hours or minutes; write hours, minutes and seconds, as in 1:30:00")
        is_compound = re.fullmatch(r"(\d+([.,]\d+)? ?[a-z]+ ?){2,}", text)
        parts = re.findall(r"[\d.,]+ ?[a-z]+", text) if is_compound else [text]
        return float(sum(self.parse_amount(part, SECONDS, "a time such as 90, 1h30m or 1:30:00") for part in parts))

    def parse_millicores(self, text: str) -> int:
        return _round_up(self.parse_amount(text, CORES, "a number of cores such as 0, 1.5 or 500m") * 1000)

    def parse_bytes(self, text: str) -> int:
        size = _round_up(self.parse_amount(text, BYTES, "a size such as 0, 512Mi or 2 GB"))
        if 0 < size < MIN_BYTES and not self.default_unit and not text[-1].isalpha():
            raise ValueError(f"{text!r} has no unit; write {text}Mi or {text}Gi, or a header such as 'memory (GiB)'")
        return size

    def parse_gpus(self, text: str) -> Decimal:
        return round(self.parse_amount(text, PIECES, "a number of GPUs") * 10**6) / Decimal(10**6)

    def parse_count(self, text: str) -> int:
        count = self.parse_amount(text, PIECES, "a whole number")
        if count != int(count):
            raise ValueError(f"expected a whole number, found {text!r}")
        return int(count)


def describe_cell(text: str) -> str:
    return repr(text[:60]) if text else "nothing"


def _round_up(amount: Decimal) -> int:
    """Round up as Kubernetes does, but ignore the floating-point noise of a spreadsheet's formulas."""
    return int(amount + Decimal("0.999999"))
