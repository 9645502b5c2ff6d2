"""Writes protobuf's wire format: varints and length-delimited fields."""

from __future__ import annotations

from typing import Final

DELIMITED: Final = 2


def encode_string_field(number: int, value: str) -> bytes:
    """A string field."""
    return encode_delimited_field(number, value.encode())


def encode_delimited_field(number: int, content: bytes) -> bytes:
    """A field with bytes, a string or a message."""
    return encode_varint(number << 3 | DELIMITED) + encode_varint(len(content)) + content


def encode_varint(value: int) -> bytes:
    """Encodes ``value``, which must not be negative."""
    if value < 0x80:
        return bytes((value,))
    parts = bytearray()
    while value > 0x7F:
        parts.append(value & 0x7F | 0x80)
        value >>= 7
    parts.append(value)
    return bytes(parts)
