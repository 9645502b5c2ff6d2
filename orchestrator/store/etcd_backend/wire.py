"""Converts between protobuf's wire format and dicts. A decoded message lacks its zero and empty fields. Pure.

A new etcd counts from 1, but the clients of a cluster that has moved there know the higher revisions of the previous
store. So every revision in a dict is higher than etcd's own by ``offset``.
"""

from typing import Any

Message = dict[str, Any]
VARINT, DELIMITED = 0, 2
FIXED_SIZES = {1: 8, 5: 4}
"""The size of a field by its wire type, for the types of fixed size."""
INT, UINT, REVISION, BYTES, TEXT = "int64", "uint64", "revision", "bytes", "string"
"""The scalar types. ``UINT`` also serves for booleans."""


class MalformedMessage(ConnectionError):
    """A response is not the expected message. Like a lost connection, it leaves the outcome of a write unknown."""


class Schema:
    """The number and the type of each field: a scalar type, a tuple of enum names, a ``Schema``, or a list of one."""

    def __init__(self, **fields: tuple[int, Any]) -> None:
        self.by_name: dict[str, tuple[bytes, Any]] = {}
        self.by_tag: dict[int, tuple[str, Any, bool]] = {}
        self.add_fields(**fields)

    def add_fields(self, **fields: tuple[int, Any]) -> None:
        for name, (number, declared) in fields.items():
            is_repeated = isinstance(declared, list)
            kind = declared[0] if is_repeated else declared
            tag = number << 3 | (DELIMITED if isinstance(kind, Schema) or kind in (BYTES, TEXT) else VARINT)
            self.by_name[name], self.by_tag[tag] = (encode_varint(tag), kind), (name, kind, is_repeated)


def encode_message(schema: Schema, message: Message, offset: int = 0) -> bytes:
    """Zero values are written too, as the fields of a ``oneof`` require."""
    pieces: list[bytes] = []
    for name, content in message.items():
        tag, kind = schema.by_name[name]
        for value in content if type(content) is list else (content,):
            if type(kind) is Schema:
                pieces += tag, prefix_length(encode_message(kind, value, offset))
            elif kind is BYTES or kind is TEXT:
                pieces += tag, prefix_length(value if kind is BYTES else value.encode())
            elif kind is REVISION:
                pieces += tag, encode_varint(_shift_revision(value, -offset))
            else:
                pieces += tag, encode_varint(kind.index(value) if type(kind) is tuple else value)
    return b"".join(pieces)


def decode_response(schema: Schema, data: bytes, offset: int = 0) -> Message:
    """Skips the fields that ``schema`` lacks. Raises ``MalformedMessage``."""
    try:
        response = _decode_fields(schema, data, 0, len(data), offset)
    except LookupError, RecursionError:
        raise MalformedMessage("expected a protobuf field") from None
    if "header" in schema.by_name and not response.get("header", {}).get("revision"):
        raise MalformedMessage("expected a revision in the response")
    return response


def _decode_fields(schema: Schema, data: bytes, position: int, end: int, offset: int) -> Message:
    message: Message = {}
    fields = schema.by_tag
    value: Any
    while position < end:
        tag = data[position]
        position += 1
        if tag > 0x7F:
            tag, position = _continue_varint(data, position, tag)
        wire_type = tag & 7
        if wire_type not in (VARINT, DELIMITED):
            position += FIXED_SIZES[wire_type]
            continue
        value = data[position]
        start = position = position + 1
        if value > 0x7F:
            value, start = _continue_varint(data, position, value)
        position = start + value if wire_type else start
        if tag not in fields:
            continue
        name, kind, is_repeated = fields[tag]
        if type(kind) is Schema:
            value = _decode_fields(kind, data, start, position, offset)
        elif wire_type:
            value = data[start:position] if kind is BYTES else data[start:position].decode(errors="replace")
        elif value >> 63 and kind is not UINT:
            value -= 2**64
        elif offset and kind is REVISION:
            value = _shift_revision(value, offset)
        elif type(kind) is tuple:
            value = kind[value]
        if is_repeated:
            message.setdefault(name, []).append(value)
        else:
            message[name] = value
    if position > end:
        raise MalformedMessage("the message ends within a field")
    return message


def _shift_revision(revision: int, offset: int) -> int:
    """0 keeps its meaning of "none". A revision from before the move becomes 1, which no key has."""
    return max(1, revision + offset) if revision > 0 else revision


def _continue_varint(message: bytes, offset: int, first_byte: int) -> tuple[int, int]:
    """The value and the end of a varint whose second byte is at ``offset``."""
    value, shift = first_byte & 0x7F, 7
    while (byte := message[offset]) > 0x7F:
        value |= (byte & 0x7F) << shift
        offset += 1
        shift += 7
    return value | byte << shift, offset + 1


def prefix_length(content: bytes) -> bytes:
    return encode_varint(len(content)) + content


def encode_varint(value: int) -> bytes:
    if value < 0:
        value += 2**64
    encoded = b""
    while value > 0x7F:
        encoded += (value & 0x7F | 0x80).to_bytes()
        value >>= 7
    return encoded + value.to_bytes()
