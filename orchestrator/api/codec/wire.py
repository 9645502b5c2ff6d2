"""Writes protobuf's wire format: varints and length-delimited fields."""

from collections.abc import Iterable
from typing import Final

DELIMITED: Final = 2
_BYTES: Final = [bytes((value,)) for value in range(256)]


def encode_string_field(number: int, value: str) -> bytes:
    """A string field."""
    return encode_delimited_field(number, value.encode())


def encode_delimited_field(number: int, content: bytes) -> bytes:
    """A field with bytes, a string or a message."""
    return encode_varint(number << 3 | DELIMITED) + encode_varint(len(content)) + content


def encode_field_header(number: int, size: int) -> bytes:
    """What precedes the content of a length-delimited field."""
    return encode_varint(number << 3 | DELIMITED) + encode_varint(size)


def encode_repeated_field(number: int, messages: Iterable[bytes]) -> bytes:
    tag = encode_varint(number << 3 | DELIMITED)
    return b"".join([piece for message in messages for piece in (tag, encode_varint(len(message)), message)])


def encode_varint(value: int) -> bytes:
    """Encodes ``value``, which must not be negative."""
    if value < 0x80:
        return _BYTES[value]
    if value < 0x4000:
        return _BYTES[value & 0x7F | 0x80] + _BYTES[value >> 7]
    parts = bytearray()
    while value > 0x7F:
        parts.append(value & 0x7F | 0x80)
        value >>= 7
    parts.append(value)
    return bytes(parts)
