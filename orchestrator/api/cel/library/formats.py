"""Named formats of strings (``format``)."""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Callable
from datetime import date
from functools import partial

import msgspec

from orchestrator.api.cel.library.declaring import function, method
from orchestrator.api.cel.library.times import parse_timestamp
from orchestrator.api.cel.library.urls import split
from orchestrator.api.cel.types import FORMAT
from orchestrator.api.cel.values import NOTHING, TYPES, Optional
from orchestrator.apimachinery.names import dns_1035_label, dns_label, dns_subdomain, label_key, label_value

Check = Callable[[str], list[str]]


class Format(msgspec.Struct, frozen=True, eq=False):
    name: str
    faults: Check
    pattern_length: int
    """The length of a regular expression equivalent to this format, from which a validation's cost is computed."""


TYPES[Format] = FORMAT

_uuid = re.compile(r"(?i)[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}").fullmatch


def _prefix(check: Check) -> Check:
    """Wraps ``check`` for name prefixes, which may end with a dash because a generated suffix follows."""
    return lambda text: check(text[:-1] + "a" if text.endswith("-") else text)


def _parsed(parse: Callable[[str], object], message: str = "") -> Check:
    """A check that calls ``parse``. It reports a failure with ``message``, or with the parser's error if that is ""."""

    def faults(text: str) -> list[str]:
        try:
            parse(text)
        except ValueError as error:
            return [message or str(error)]
        return []

    return faults


def _base64(text: str) -> bytes:
    try:
        return base64.b64decode(text, validate=True)
    except binascii.Error as error:
        raise ValueError(text) from error


def _date(text: str) -> date:
    if len(text) != 10:
        raise ValueError(text)
    return date.fromisoformat(text)


FORMATS = {
    name: Format(name, faults, length)
    for name, faults, length in (
        ("dns1123Label", dns_label, 30),
        ("dns1123Subdomain", dns_subdomain, 60),
        ("dns1035Label", dns_1035_label, 30),
        ("qualifiedName", label_key, 60),
        ("dns1123LabelPrefix", _prefix(dns_label), 30),
        ("dns1123SubdomainPrefix", _prefix(dns_subdomain), 60),
        ("dns1035LabelPrefix", _prefix(dns_1035_label), 30),
        ("labelValue", label_value, 40),
        ("uri", _parsed(split), 1103),
        ("uuid", lambda text: [] if _uuid(text) else ["does not match the UUID format"], 71),
        ("byte", _parsed(_base64, "invalid base64"), 84),
        ("date", _parsed(_date, "invalid date"), 72),
        ("datetime", _parsed(parse_timestamp, "invalid datetime"), 72),
    )
}


def _named(name: str) -> Optional:
    return Optional(FORMATS[name]) if name in FORMATS else NOTHING


def _validate(format: Format, text: str) -> Optional:
    """An optional with the reasons why ``text`` does not have the format; an empty optional if it is valid."""
    found = format.faults(text)
    return Optional(found) if found else NOTHING


def _itself(format: Format) -> Format:
    return format


FORMAT_FUNCTIONS = (
    function("format.named", "format-named", "string -> optional(format)", _named),
    method("validate", "format-validate", "format string -> optional(list(string))", _validate),
    *(
        function(f"format.{name}", f"format.{name}", "-> format", partial(_itself, each))
        for name, each in FORMATS.items()
    ),
)
