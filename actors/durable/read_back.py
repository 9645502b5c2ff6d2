"""Checks that an encoded value will be read back as it is, before the value is stored."""

import re
from typing import Any

import msgpack

from actors.codec import Codec
from actors.encoding.difference import Comparison, are_equal, find_type_change
from actors.encoding.typed import TypedCodec
from actors.log import warn_once

_TIMESTAMP = re.compile(rb"(?:\xd6|\xd7|\xc7\x0c)\xff")
"""The beginning of a MessagePack timestamp."""
TYPE_SAMPLE, TYPE_INTERVAL = 128, 1024
"""Comparing the types of members is slow, so it is done for the first values, and then at an interval."""


def check_read_back(codec: Codec, typed: TypedCodec, value: Any, plain: bytes, supplement: bytes) -> None:
    """Raise ``ValueError`` unless decoding gives a value equal to ``value``. Warn if a type or a time zone is lost."""
    try:
        decoded = typed.decode_parts(plain, supplement)
    except Exception as error:
        raise ValueError(f"it could not be read back: {error}") from error
    # The lengths differ if a lenient ``__eq__`` hides that the fields of a subclass were lost.
    if not are_equal(value, decoded) or len(codec.encode_raw(decoded)) != len(plain):
        difference = Comparison(codec.encode_raw, for_warning=False).find_difference(value, decoded)
        if difference is not None:
            raise ValueError(difference.cause)
    count = typed.stored_count = typed.stored_count + 1
    if count <= TYPE_SAMPLE or not count % TYPE_INTERVAL or type(value) is not type(decoded):
        warn_about_type_change(typed, value, decoded)
    if typed.declared.has_open_type and not typed.needs_supplement and _has_timestamp(plain):
        typed.check(value, plain, supplement)


def _has_timestamp(plain: bytes) -> bool:
    """The bytes of a number or a string can look like a timestamp, so a match is confirmed by a parser."""
    if b"\xff" not in plain or not _TIMESTAMP.search(plain):
        return False
    try:
        msgpack.unpackb(plain, max_ext_len=0, strict_map_key=False, use_list=False)
    except ValueError, TypeError:  # It has an extension type, or a key that is a map.
        return True
    return False


def warn_about_type_change(typed: TypedCodec, value: Any, decoded: Any) -> None:
    if (change := find_type_change(value, decoded)) is not None:
        field = typed.subject + change.path
        warn_once("a stored value has another type after a restart", field, field=field, cause=change.cause)
