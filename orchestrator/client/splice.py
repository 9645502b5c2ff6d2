"""Builds MessagePack maps from already encoded maps, without decoding them."""

import struct

import msgspec

_encode = msgspec.msgpack.Encoder().encode
_METADATA = _encode("metadata")
_STATUS = _encode("status")


def read_map_header(part: bytes) -> tuple[int, int]:
    """How many entries a map has and where its first key begins."""
    first = part[0]
    if first & 0xF0 == 0x80:
        return first & 0x0F, 1
    if first == 0xDE:
        return struct.unpack_from(">H", part, 1)[0], 3
    if first == 0xDF:
        return struct.unpack_from(">I", part, 1)[0], 5
    raise ValueError(f"expected a MessagePack map, found the byte {first:#04x}")


def _encode_map_header(size: int) -> bytes:
    if size < 16:
        return bytes((0x80 | size,))
    return struct.pack(">BH", 0xDE, size) if size < 65536 else struct.pack(">BI", 0xDF, size)


def extend_map(part: bytes, *entries: bytes) -> bytes:
    """Append ``entries``, each an encoded key followed by its encoded value, to the encoded map ``part``."""
    size, start = read_map_header(part)
    return b"".join((_encode_map_header(size + len(entries)), part[start:], *entries))


def join_object_parts(rest: bytes, metadata: bytes, status: bytes = b"") -> bytes:
    """One map from an object's three parts: the body of a create or an update."""
    if status:
        return extend_map(rest, _METADATA + metadata, _STATUS + status)
    return extend_map(rest, _METADATA + metadata)


def split_around_entry(part: bytes, key: bytes, value: bytes) -> tuple[bytes, bytes]:
    """The bytes before and after the entry ``key``, ``value`` in an encoded map. Raises ValueError if it is missing.

    ``value`` must be a map or a list. The first byte of such a value cannot follow ``key`` inside a UTF-8 string, so a
    match is never part of a string.
    """
    offset = part.index(key)
    while not part.startswith(value, offset + len(key)):
        offset = part.index(key, offset + 1)
    return part[:offset], part[offset + len(key) + len(value) :]
