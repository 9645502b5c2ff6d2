"""Named formats of strings (``format``)."""

import base64
import binascii
import re
from collections.abc import Callable
from datetime import date
from functools import partial

import msgspec

from orchestrator.api.cel.library.overloads import declare_function, declare_method
from orchestrator.api.cel.library.times import parse_timestamp
from orchestrator.api.cel.library.urls import split_request_uri
from orchestrator.api.cel.types import FORMAT
from orchestrator.api.cel.values import NOTHING, TYPES, Optional
from orchestrator.apimachinery.names import (
    check_dns_1035_label,
    check_dns_label,
    check_dns_subdomain,
    check_label_key,
    check_label_value,
)

FormatValidator = Callable[[str], list[str]]


class NamedFormat(msgspec.Struct, frozen=True, eq=False):
    name: str
    validate: FormatValidator
    pattern_length: int
    """The length of a regular expression equivalent to this format, from which a validation's cost is computed."""


TYPES[NamedFormat] = FORMAT

_match_uuid = re.compile(r"(?i)[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}").fullmatch


def _make_prefix_validator(check: FormatValidator) -> FormatValidator:
    """Wraps ``check`` for name prefixes, which may end with a dash because a generated suffix follows."""
    return lambda text: check(text[:-1] + "a" if text.endswith("-") else text)


def _make_parsing_validator(parse: Callable[[str], object], message: str = "") -> FormatValidator:
    """A check that calls ``parse``. It reports a failure with ``message``, or with the parser's error if that is ""."""

    def validate(text: str) -> list[str]:
        try:
            parse(text)
        except ValueError as error:
            return [message or str(error)]
        return []

    return validate


def _decode_base64(text: str) -> bytes:
    try:
        return base64.b64decode(text, validate=True)
    except binascii.Error as error:
        raise ValueError(text) from error


def _parse_date(text: str) -> date:
    if len(text) != 10:
        raise ValueError(text)
    return date.fromisoformat(text)


FORMATS = {
    name: NamedFormat(name, validator, length)
    for name, validator, length in (
        ("dns1123Label", check_dns_label, 30),
        ("dns1123Subdomain", check_dns_subdomain, 60),
        ("dns1035Label", check_dns_1035_label, 30),
        ("qualifiedName", check_label_key, 60),
        ("dns1123LabelPrefix", _make_prefix_validator(check_dns_label), 30),
        ("dns1123SubdomainPrefix", _make_prefix_validator(check_dns_subdomain), 60),
        ("dns1035LabelPrefix", _make_prefix_validator(check_dns_1035_label), 30),
        ("labelValue", check_label_value, 40),
        ("uri", _make_parsing_validator(split_request_uri), 1103),
        ("uuid", lambda text: [] if _match_uuid(text) else ["does not match the UUID format"], 71),
        ("byte", _make_parsing_validator(_decode_base64, "invalid base64"), 84),
        ("date", _make_parsing_validator(_parse_date, "invalid date"), 72),
        ("datetime", _make_parsing_validator(parse_timestamp, "invalid datetime"), 72),
    )
}


def _find_format(name: str) -> Optional:
    return Optional(FORMATS[name]) if name in FORMATS else NOTHING


def _validate_format(format: NamedFormat, text: str) -> Optional:
    """An optional with the reasons why ``text`` does not have the format; an empty optional if it is valid."""
    messages = format.validate(text)
    return Optional(messages) if messages else NOTHING


def _return_format(format: NamedFormat) -> NamedFormat:
    return format


FORMAT_FUNCTIONS = (
    declare_function("format.named", "format-named", "string -> optional(format)", _find_format),
    declare_method("validate", "format-validate", "format string -> optional(list(string))", _validate_format),
    *(
        declare_function(f"format.{name}", f"format.{name}", "-> format", partial(_return_format, named_format))
        for name, named_format in FORMATS.items()
    ),
)
