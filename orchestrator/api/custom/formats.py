"""The formats of strings in custom objects, as lenient and as strict as Kubernetes' validator. Pure.

Other formats are only descriptive: a definition with one gets a warning.
"""

import re
import unicodedata
from collections.abc import Callable, Mapping
from datetime import date
from ipaddress import AddressValueError, IPv6Address

from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain

NUMBER_FORMATS = {"integer": ("int32", "int64"), "number": ("float", "double")}
"""The formats of numbers that Kubernetes knows."""

FormatCheck = Callable[[str], object]


def is_known_format(name: str, type_name: str) -> bool:
    """Whether values of the type are checked for the format."""
    if type_name in ("", "string"):
        return get_format_check(name) is not None
    return name in NUMBER_FORMATS.get(type_name, ())


def get_format_check(name: str) -> FormatCheck | None:
    """The function that tests a string for this format; None if the format is unknown. Ignores hyphens in ``name``."""
    return FORMATS.get(name.replace("-", ""))


def _make_pattern_check(pattern: str) -> FormatCheck:
    return re.compile(pattern, re.ASCII).fullmatch


def _is_uri(text: str) -> bool:
    """An absolute URI or an absolute path, as in the first line of an HTTP request."""
    if text == "*":
        return True
    if not text or _CONTROL.search(text):
        return False
    scheme = _SCHEME.match(text)
    path = text[scheme.end() if scheme else 0 :].partition("?")[0]
    if not path.startswith("/"):
        return scheme is not None
    if scheme and path.startswith("//"):
        authority, _, path = path[2:].partition("/")
        if not _AUTHORITY.fullmatch(authority):
            return False
    return _BAD_ESCAPE.search(path) is None


_CONTROL = re.compile(r"[\x00-\x1f\x7f]")
_SCHEME = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*:")
_BAD_ESCAPE = re.compile(r"%(?![0-9A-Fa-f]{2})")
_AUTHORITY = re.compile(
    r"([A-Za-z0-9._:~!$&'()*+,;=%@-]*@)?"
    r"(\[[0-9A-Fa-f:.]+(%25[^\]]+)?\]|([^\x00-\x20#%/?@\\^`{|}\[:]|%[89A-Fa-f][0-9A-Fa-f])*)(:[0-9]*)?"
)


def _is_hostname(text: str) -> bool:
    """A single label with at most one hyphen, or a domain whose last label has two letters or more."""
    if len(text.encode()) > 255 or any(len(label.encode()) > 63 for label in text.split(".")):
        return False
    return _HOST.fullmatch("".join(map(_classify_character, text))) is not None


def _classify_character(char: str) -> str:
    """Maps a letter of any script to ``a``, and a digit or symbol to ``0``. Other characters stay unchanged."""
    category = unicodedata.category(char)[0]
    if category == "L":
        return "a"
    return "0" if category == "S" or char in "0123456789" else char


_HOST = re.compile(r"[a0](-?[a0]{0,62})?|([a0]([a0-]{0,61}[a0])?\.)+a{2,63}")


def _is_ipv4(text: str) -> bool:
    """Leading zeros are accepted, and so are IPv6 addresses that end with an IPv4 address."""
    head, _, tail = text.rpartition(":")
    parts = tail.split(".")
    if len(parts) != 4 or not all(_is_number_below(256, part) for part in parts):
        return False
    return not head or _is_ipv6(f"{head}:{'.'.join(str(int(part)) for part in parts)}")


def _is_number_below(bound: int, digits: str) -> bool:
    return digits.isascii() and digits.isdigit() and int(digits[-9:]) < bound and not digits[:-9].strip("0")


def _is_ipv6(text: str) -> bool:
    try:
        IPv6Address(text)
    except AddressValueError:
        return False
    return "%" not in text


def _is_cidr(text: str) -> bool:
    address, _, length = text.partition("/")
    if ":" not in address:
        return _is_number_below(33, length) and _is_ipv4(address)
    return _is_number_below(129, length) and _is_ipv6(address)


def _is_mac(text: str) -> bool:
    """Whether the text is a MAC address of 6, 8 or 20 bytes."""
    return _MAC.fullmatch(text) is not None and sum(char not in ":-." for char in text) in (12, 16, 40)


_MAC = re.compile(r"(XX:)+XX|(XX-)+XX|(XXXX\.)+XXXX|(XX)+".replace("X", "[0-9A-Fa-f]"))


def _is_date(text: str) -> bool:
    if not _DATE.fullmatch(text):
        return False
    try:
        date(int(text[:4]) or 2000, int(text[5:7]), int(text[8:]))  # Go has a year 0, a leap year
    except ValueError:
        return False
    return True


_DATE = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")


def _is_datetime(text: str) -> bool:
    match = _TIME.fullmatch(text)
    return match is not None and _is_date(match[1])


_TIME = re.compile(
    r"(.{10})[Tt]([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9](.[0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})([Tt].*)?",
    re.ASCII | re.DOTALL,
)


def _is_duration(text: str) -> bool:
    """A duration of Go, or a text in which any number has a unit of time, such as ``2 weeks``."""
    if _GO_DURATION.fullmatch(text):
        return True
    amounts = _AMOUNT.findall(text)
    return any(_UNIT.match(unit) for _, unit in amounts) and all(map(_fits_int64, (number for number, _ in amounts)))


def _fits_int64(digits: str) -> bool:
    """Whether the number has 64 bits at most."""
    digits = digits.lstrip("0")
    return len(digits) < 20 and int(digits or "0") < 1 << 63


_GO_DURATION = re.compile(r"[+-]?(0|((\d{1,18}+(\.\d*+)?|\.\d++)(ns|us|µs|μs|ms|s|m|h))++)", re.ASCII)
_AMOUNT = re.compile(r"(?<!\d)(\d++)[ \t\n\f\r]*+([A-Za-zµ]++)", re.ASCII)
_UNIT = re.compile(r"(nano|micro|milli|sec|min|hour|day|week)|(ns|us|µs|ms|s|m|h|hr|d|w|wk)\Z", re.IGNORECASE)


def _is_isbn10(text: str) -> bool:
    digits = _SPACING.sub("", text)
    if not _ISBN10.fullmatch(digits):
        return False
    return not sum(place * (10 if digit == "X" else int(digit)) for place, digit in enumerate(digits, 1)) % 11


def _is_isbn13(text: str) -> bool:
    digits = _SPACING.sub("", text)
    if not _ISBN13.fullmatch(digits):
        return False
    return not sum(int(digit) * (3 if place % 2 else 1) for place, digit in enumerate(digits)) % 10


_SPACING = re.compile(r"[\s-]+", re.ASCII)
_ISBN10 = re.compile(r"[0-9]{9}[0-9X]")
_ISBN13 = re.compile(r"[0-9]{13}")


def _is_credit_card(text: str) -> bool:
    digits = re.sub(r"[^0-9]+", "", text)
    if not _CARD.fullmatch(digits):
        return False
    doubled = (int(digit) * (1 + place % 2) for place, digit in enumerate(reversed(digits)))
    return not sum(product - 9 if product > 9 else product for product in doubled) % 10


_CARD = re.compile(
    r"4[0-9]{12}([0-9]{3})?|5[1-5][0-9]{14}|6(011|5[0-9]{2})[0-9]{12}|3[47][0-9]{13}"
    r"|3(0[0-5]|[68][0-9])[0-9]{11}|(2131|1800|35[0-9]{3})[0-9]{11}"
)

# Possessive quantifiers (++) keep the time of a match proportional to the length of the text.
_ATOM = r'[^\x00-\x20\x7f()<>\[\]:;@\\,."]++'
_QUOTED = r'"([^"\\\r\n]|\\.)++"'
_MAILBOX = rf"({_ATOM}(\.{_ATOM})*+|{_QUOTED})@[ \t]*+({_ATOM}(\.{_ATOM})*+|\[[^\[\]\\\s]*+\])"
_PHRASE = rf"(({_ATOM}|\.|{_QUOTED})[ \t]*+)*+"
_ANGLED = rf"{_PHRASE}<[ \t]*+{_MAILBOX}[ \t]*+>"
_COMMENTS = r"([ \t]*+\([^()]*+\))*+"
_HEX = "[0-9A-Fa-f]"
_COLOUR = r"\s*(0|[1-9][0-9]?|1[0-9]{2}|2[0-4][0-9]|25[0-5])\s*"


def _make_uuid_check(version: str = _HEX, variant: str = _HEX) -> FormatCheck:
    return _make_pattern_check(f"{_HEX}{{8}}-?{_HEX}{{4}}-?{version}{_HEX}{{3}}-?{variant}{_HEX}{{3}}-?{_HEX}{{12}}")


FORMATS: Mapping[str, FormatCheck] = {
    "bsonobjectid": _make_pattern_check(f"{_HEX}{{24}}"),
    "byte": _make_pattern_check(r"([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=|[A-Za-z0-9+/]{4})"),
    "cidr": _is_cidr,
    "creditcard": _is_credit_card,
    "date": _is_date,
    "datetime": _is_datetime,
    "duration": _is_duration,
    "email": _make_pattern_check(rf"[ \t]*+({_MAILBOX}|{_ANGLED}|{_PHRASE}:[ \t]*+{_ANGLED};){_COMMENTS}[ \t]*+"),
    "hexcolor": _make_pattern_check(f"#?({_HEX}{{3}}|{_HEX}{{6}})"),
    "hostname": _is_hostname,
    "ipv4": _is_ipv4,
    "ipv6": _is_ipv6,
    "isbn": lambda text: _is_isbn10(text) or _is_isbn13(text),
    "isbn10": _is_isbn10,
    "isbn13": _is_isbn13,
    "k8slongname": lambda text: not check_dns_subdomain(text),
    "k8sshortname": lambda text: not check_dns_label(text),
    "mac": _is_mac,
    "password": lambda text: True,
    "rgbcolor": _make_pattern_check(rf"rgb\({_COLOUR},{_COLOUR},{_COLOUR}\)"),
    "ssn": _make_pattern_check(r"[0-9]{3}[- ][0-9]{2}[- ][0-9]{4}"),
    "uri": _is_uri,
    "uuid": _make_uuid_check(),
    "uuid3": _make_uuid_check("3"),
    "uuid4": _make_uuid_check("4", "[89ABab]"),
    "uuid5": _make_uuid_check("5", "[89ABab]"),
}
