"""Where a body keeps its *supplement*: the encoded parts of a value that its *plain* form loses.

The plain form is what msgspec writes. Earlier releases read only that form, so a supplement goes where they ignore it:

- in a struct or dataclass, under an additional first key;
- in a pydantic model, as an additional name in its list of unset fields;
- otherwise both parts are *wrapped* in an extension type.

A value that is annotated as ``Exact`` is wrapped in its place, with a supplement that needs no annotation.
"""

import struct

import msgspec

WRAPPED = 2
"""MessagePack extension type of a plain form with its supplement."""
UNSET_KEY = "//unset"
"""The key under which an encoded model lists the fields that are not in its ``model_fields_set``."""
KEY = "//exact"
CLASS_KEY = "//class"
"""The key under which a member of a union names its class."""
STANDALONE = b"\xc0"
"""Begins the supplement of an ``Exact`` value. Its shape follows (``standalone``)."""

_EXT_32 = b"\xc9"
_FIXED_MAP, _MAP_16 = 0x80, 0xDE
_encode = msgspec.msgpack.encode
_ENCODED_KEY = _encode(KEY)
_BIN_32 = b"\xc6"
_RECORD_HEAD = struct.Struct(f">BH{len(_ENCODED_KEY)}scI")
"""The map's marker and number of entries, the key, and the supplement's marker and size."""
_decode_map = msgspec.msgpack.Decoder(dict[str, msgspec.Raw]).decode
_decode_unset = msgspec.msgpack.Decoder(list).decode


def wrap(plain: bytes, supplement: bytes) -> bytes:
    """Join the two parts of a value of any type."""
    if not supplement:
        return plain
    size = 4 + len(plain) + len(supplement)
    return b"".join((_EXT_32, size.to_bytes(4), bytes([WRAPPED]), len(plain).to_bytes(4), plain, supplement))


def unwrap(body: bytes) -> tuple[bytes, bytes]:
    """The plain form and the supplement, which is empty if ``body`` is not wrapped."""
    if body[:1] != _EXT_32 or body[5:6] != bytes([WRAPPED]):
        return body, b""
    plain, supplement = split_extension(body[6:])
    return (body, b"") if supplement[:1] == STANDALONE else (plain, supplement)


def split_extension(data: bytes) -> tuple[bytes, bytes]:
    end = 4 + int.from_bytes(data[:4])
    return data[4:end], data[end:]


def add_to_record(plain: bytes, supplement: bytes) -> bytes:
    """Add the supplement to a struct or dataclass that is encoded as a map."""
    count, start = (int.from_bytes(plain[1:3]), 3) if plain[0] == _MAP_16 else (plain[0] - _FIXED_MAP, 1)
    return _RECORD_HEAD.pack(_MAP_16, count + 1, _ENCODED_KEY, _BIN_32, len(supplement)) + supplement + plain[start:]


def split_record(body: bytes) -> tuple[bytes, bytes]:
    """The inverse of ``add_to_record``. The supplement is empty if there is none."""
    start = _RECORD_HEAD.size
    if body[3 : 3 + len(_ENCODED_KEY)] != _ENCODED_KEY or body[0] != _MAP_16 or len(body) < start:
        return body, b""
    _, entries, _, _, size = _RECORD_HEAD.unpack_from(body)
    end, count = start + size, max(0, entries - 1)
    head = (_FIXED_MAP + count).to_bytes() if count < 16 else _MAP_16.to_bytes() + count.to_bytes(2)
    return head + body[end:], body[start:end]


def add_to_model(plain: bytes, supplement: bytes) -> bytes:
    """Add the supplement to a pydantic model. Wraps a model whose output format is not a map of names."""
    try:
        fields = _decode_map(plain)
    except msgspec.ValidationError:
        return wrap(plain, supplement)
    unset = _decode_unset(fields[UNSET_KEY]) if UNSET_KEY in fields else []
    return _encode({**fields, UNSET_KEY: [*unset, supplement]})


def split_any(body: bytes) -> tuple[bytes, bytes]:
    """The plain form and the supplement of a value whose class is not known, whichever function has joined them."""
    for split in (unwrap, split_record, _split_model):
        plain, supplement = split(body)
        if supplement:
            return plain, supplement
    return body, b""


def _split_model(body: bytes) -> tuple[bytes, bytes]:
    if UNSET_KEY.encode() not in body:
        return body, b""
    try:
        fields = _decode_map(body)
        *unset, supplement = _decode_unset(fields.pop(UNSET_KEY))
    except msgspec.ValidationError, KeyError, ValueError:
        return body, b""
    if not isinstance(supplement, bytes):
        return body, b""
    return _encode({**fields, UNSET_KEY: unset} if unset else fields), supplement
