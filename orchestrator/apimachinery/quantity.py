"""Resource quantities such as ``500m``, ``1Gi`` and ``1e3``, as exact integers of billionths and an output format."""

import re
from enum import IntEnum
from typing import Any

from orchestrator.apimachinery.bounded_cache import bounded_cache

CACHE_SIZE = 8192
"""The maximum number of cached results of each parsing function."""

NANO = 10**9
MAX_VALUE = (2**63 - 1) * NANO

_FORMAT_WRONG = "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
_SUFFIX_WRONG = "unable to parse quantity's suffix"
_NUMBER_WRONG = "unable to parse numeric part of quantity"

MAX_CHARACTERS = 1000
"""A longer text is no quantity. Python raises ``ValueError`` when it converts thousands of digits."""

_match_quantity = re.compile(r"([+-]?)([0-9]*)(?:\.([0-9]*))?([eEinumkKMGTP]*[-+]?[0-9]*)").fullmatch
_match_exponent = re.compile(r"[eE]([-+]?[0-9]+)").fullmatch


class QuantityFormat(IntEnum):
    """The suffix format in which a quantity was written; its canonical text uses the same."""

    DECIMAL = 0
    BINARY = 1
    EXPONENT = 2


_DECIMAL = {"n": -9, "u": -6, "m": -3, "": 0, "k": 3, "M": 6, "G": 9, "T": 12, "P": 15, "E": 18}
_BINARY = {"Ki": 1, "Mi": 2, "Gi": 3, "Ti": 4, "Pi": 5, "Ei": 6}
_DECIMAL_NAMES = {power: name for name, power in _DECIMAL.items()}
_BINARY_NAMES = ("", *_BINARY)


class QuantityError(ValueError):
    """The text is not a quantity; the message is Kubernetes'."""


class Quantity:
    """An exact quantity: immutable, comparable and hashable. ``str()`` returns the canonical text."""

    __slots__ = ("form", "nanos")

    def __init__(self, nanos: int, form: QuantityFormat = QuantityFormat.DECIMAL) -> None:
        self.nanos = nanos
        self.form = form

    @classmethod
    def parse(cls, text: str | int | float) -> Quantity:
        """Parse a quantity; a number is parsed as its JSON text. Raises ``QuantityError``."""
        return _parse_quantity(text if isinstance(text, str) else _format_number(text))

    @classmethod
    def from_units(cls, value: int, form: QuantityFormat = QuantityFormat.DECIMAL) -> Quantity:
        """A quantity of ``value`` whole units."""
        return cls(value * NANO, form)

    @classmethod
    def from_milli(cls, milli: int, form: QuantityFormat = QuantityFormat.DECIMAL) -> Quantity:
        return cls(milli * 1_000_000, form)

    def value(self) -> int:
        """The amount in whole units, rounded away from zero."""
        return _round_up(self.nanos, NANO)

    def milli(self) -> int:
        """The amount in thousandths, rounded away from zero."""
        return _round_up(self.nanos, 1_000_000)

    def as_float(self) -> float:
        return self.nanos / NANO

    def rounded_to_milli(self) -> Quantity:
        return Quantity(self.milli() * 1_000_000, self.form)

    def __add__(self, other: Quantity) -> Quantity:
        return Quantity(self.nanos + other.nanos, self.form if self.nanos else other.form)

    def __sub__(self, other: Quantity) -> Quantity:
        return Quantity(self.nanos - other.nanos, self.form if self.nanos else other.form)

    def __mul__(self, factor: int) -> Quantity:
        return Quantity(self.nanos * factor, self.form)

    def __neg__(self) -> Quantity:
        return Quantity(-self.nanos, self.form)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Quantity) and self.nanos == other.nanos

    def __lt__(self, other: Quantity) -> bool:
        return self.nanos < other.nanos

    def __le__(self, other: Quantity) -> bool:
        return self.nanos <= other.nanos

    def __gt__(self, other: Quantity) -> bool:
        return self.nanos > other.nanos

    def __ge__(self, other: Quantity) -> bool:
        return self.nanos >= other.nanos

    def __hash__(self) -> int:
        return hash(self.nanos)

    def __bool__(self) -> bool:
        return self.nanos != 0

    def __repr__(self) -> str:
        return f"Quantity({str(self)!r})"

    def __str__(self) -> str:
        if not self.nanos:
            return "0"
        if self.form is QuantityFormat.BINARY and abs(self.nanos) >= 1024 * NANO and self.nanos % NANO == 0:
            return _format_binary(self.nanos // NANO)
        return _format_decimal(self.nanos, self.form)


def _round_up(nanos: int, unit: int) -> int:
    return -(-nanos // unit) if nanos >= 0 else nanos // unit


def _format_number(number: int | float) -> str:
    if isinstance(number, int):
        return str(number)
    return str(int(number)) if number.is_integer() and abs(number) < 1e15 else repr(number)


def _format_binary(value: int) -> str:
    power = 0
    while value % 1024 == 0 and power < 6:
        value //= 1024
        power += 1
    return f"{value}{_BINARY_NAMES[power]}"


def _format_decimal(nanos: int, form: QuantityFormat) -> str:
    power = -9
    while nanos % 1000 == 0 and power < 18:
        nanos //= 1000
        power += 3
    if form is QuantityFormat.EXPONENT:
        return f"{nanos}e{power}" if power else str(nanos)
    return f"{nanos}{_DECIMAL_NAMES[power]}"


@bounded_cache(CACHE_SIZE)
def _parse_quantity(text: str) -> Quantity:
    match = _match_quantity(text) if len(text) <= MAX_CHARACTERS else None
    if not text or match is None or (not match[2] and not match[3] and match[4]):
        raise QuantityError(_FORMAT_WRONG)
    sign, whole, fraction, suffix = match[1], match[2], match[3] or "", match[4]
    if not whole and not fraction:
        raise QuantityError(_NUMBER_WRONG if text.strip("+-") else _FORMAT_WRONG)
    numerator, form = _scale_by_suffix(int(whole + fraction), suffix)
    nanos = _round_up(numerator, 10 ** len(fraction)) if numerator < 10**80 else MAX_VALUE
    if form is QuantityFormat.BINARY:
        nanos = min(nanos, MAX_VALUE)
        if 0 < nanos < NANO:
            form = QuantityFormat.DECIMAL
    return Quantity(-nanos if sign == "-" else nanos, form)


def _scale_by_suffix(number: int, suffix: str) -> tuple[int, QuantityFormat]:
    """Returns ``number`` scaled by ``suffix`` in billionths, rounded up, and the format of the suffix."""
    if suffix in _DECIMAL:
        return number * 10 ** (_DECIMAL[suffix] + 9), QuantityFormat.DECIMAL
    if suffix in _BINARY:
        return number * 1024 ** _BINARY[suffix] * NANO, QuantityFormat.BINARY
    match = _match_exponent(suffix)
    if match is None:
        raise QuantityError(_SUFFIX_WRONG)
    power = max(-100, min(int(match[1]) + 9, 100))
    if power >= 0:
        return number * 10**power, QuantityFormat.EXPONENT
    return _round_up(number, 10**-power), QuantityFormat.EXPONENT


@bounded_cache(CACHE_SIZE)
def canonical_quantity(text: str) -> str:
    """The canonical text of a quantity: ``500m`` for ``0.5``. Raises ``QuantityError``."""
    return str(_parse_quantity(text))


@bounded_cache(CACHE_SIZE)
def canonical_milli(text: str) -> str:
    """Like ``canonical_quantity``, but rounded up to thousandths, as Kubernetes stores resource lists."""
    return str(_parse_quantity(text).rounded_to_milli())


@bounded_cache(CACHE_SIZE)
def compare_quantities(left: Any, right: Any) -> int:
    """Compare two quantities in JSON form: -1, 0 or 1."""
    a, b = Quantity.parse(left).nanos, Quantity.parse(right).nanos
    return (a > b) - (a < b)
