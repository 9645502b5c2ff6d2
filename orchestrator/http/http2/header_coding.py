"""HPACK (RFC 7541) for h2. The coders of the library hpack would take longer than the API server needs for a GET."""

from collections.abc import Iterable
from typing import Any

import hpack
from hpack.hpack import decode_integer, encode_integer
from hpack.huffman_table import decode_huffman

MAX_FIELDS = 2048
"""The most fields of a header block. A field can take a single byte."""
FIELD_OVERHEAD_BYTES = 32
EMPTY_TABLE = b"\x20"
"""Sets the size of the dynamic table to zero."""


class LiteralEncoder(hpack.Encoder):
    """Writes headers without compression."""

    def encode(self, headers: Any, huffman: bool = False) -> bytes:
        fields = [
            b"\0%c%b%c%b" % (len(name), name, len(value), value)
            if len(name) < 127 and len(value) < 127
            else b"".join((b"\0", encode_integer(len(name), 7), name, encode_integer(len(value), 7), value))
            for name, value in headers
        ]
        if self.table_size_changes:  # A peer that has changed its limit expects a new size.
            self.table_size_changes.clear()
            fields.insert(0, EMPTY_TABLE)
        return b"".join(fields)


class TupleDecoder(hpack.Decoder):
    """Returns plain tuples of bytes, and refuses a long block before decoding it."""

    def decode(self, data: bytes, raw: bool = True) -> Iterable[Any]:
        fields: list[tuple[bytes, bytes]] = []
        get_field, position, end, room = self.header_table.get_by_index, 0, len(data), self.max_header_list_size
        if end > room:
            raise hpack.OversizedHeaderListError("the header block is too long")
        for _ in range(2):
            if position < end and data[position] & 0xE0 == 0x20:
                size, position = _read_integer(data, position, 5)
                if size > self.max_allowed_table_size:
                    raise hpack.HPACKDecodingError("the dynamic table is too large")
                self.header_table_size = size
        while position < end:
            if 0x80 <= (first := data[position]) < 0xFF:
                field = get_field(first - 0x80)
                position += 1
            else:
                field, position = self._read_long_field(data, position)
            fields.append(field)
            room -= FIELD_OVERHEAD_BYTES + len(field[0]) + len(field[1])
            if room < 0 or len(fields) > MAX_FIELDS:
                raise hpack.OversizedHeaderListError("the header list is too long")
        return fields

    def _read_long_field(self, data: bytes, position: int) -> tuple[tuple[bytes, bytes], int]:
        first, table = data[position], self.header_table
        if first & 0x80:
            index, position = _read_integer(data, position, 7)
            return table.get_by_index(index), position
        if first & 0x60 == 0x20:
            raise hpack.HPACKDecodingError("only the start of a block may change the size of the table")
        is_added = first & 0x40
        index, position = _read_integer(data, position, 6 if is_added else 4)
        name, position = (table.get_by_index(index)[0], position) if index else _read_string(data, position)
        value, position = _read_string(data, position)
        if is_added:
            table.add(name, value)
        return (name, value), position


def _read_integer(data: bytes, position: int, prefix_bits: int) -> tuple[int, int]:
    mask = (1 << prefix_bits) - 1
    if position < len(data) and (number := data[position] & mask) < mask:
        return number, position + 1
    number, size = decode_integer(data[position : position + 6], prefix_bits)
    return number, position + size


def _read_string(data: bytes, position: int) -> tuple[bytes, int]:
    size, start = _read_integer(data, position, 7)
    text = bytes(data[start : start + size])
    if len(text) < size:
        raise hpack.HPACKDecodingError("the header block is truncated")
    return decode_huffman(text) if data[position] & 0x80 else text, start + size
