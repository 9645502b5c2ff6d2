"""Checks that an encoded value will be read back as it is, before the value is stored."""

from __future__ import annotations

import re
from typing import Any

from actors.codec import Codec
from actors.encoding.difference import Comparison, are_equal
from actors.encoding.typed import TypedCodec

_TIMESTAMP = re.compile(rb"(?:\xd6|\xd7|\xc7\x0c)\xff")
"""The beginning of a MessagePack timestamp."""


def check_read_back(codec: Codec, typed: TypedCodec, value: Any, plain: bytes, supplement: bytes) -> None:
    """Raise ``ValueError`` unless decoding gives a value equal to ``value``. Warn if only a time zone is lost."""
    try:
        decoded = typed.decode_parts(plain, supplement)
    except Exception as error:
        raise ValueError(f"it could not be read back: {error}") from error
    # The lengths differ if a lenient ``__eq__`` hides that the fields of a subclass were lost.
    if not are_equal(value, decoded) or len(codec.encode_raw(decoded)) != len(plain):
        difference = Comparison(codec.encode_raw, for_warning=False).find_difference(value, decoded)
        if difference is not None:
            raise ValueError(difference.cause)
    if not typed.needs_supplement and b"\xff" in plain and _TIMESTAMP.search(plain):
        typed.check(value, plain, supplement)
