"""The messages of etcd that Podium exchanges by gRPC, in protobuf's wire format. Pure.

The field numbers are those of etcd's ``rpc.proto`` and ``kv.proto``. Revisions are in etcd's numbering. msgspec decodes
the same classes from the JSON of the gateway.
"""

from __future__ import annotations

from typing import Any

import msgspec

RANGE_METHOD, TXN_METHOD, WATCH_METHOD = "/etcdserverpb.KV/Range", "/etcdserverpb.KV/Txn", "/etcdserverpb.Watch/Watch"
DELIMITED = 2
FIXED_SIZES = {1: 8, 5: 4}
"""The size of a field by its wire type, for the types of fixed size."""


class KeyValue(msgspec.Struct, frozen=True, gc=False):
    key: bytes
    create_revision: int = 0
    mod_revision: int = 0
    version: int = 0
    value: bytes = b""
    lease: int = 0


class WatchEvent(msgspec.Struct, frozen=True, gc=False):
    kv: KeyValue
    type: str = "PUT"


class WatchResponse(msgspec.Struct):
    created: bool = False
    canceled: bool = False
    compact_revision: int = 0
    cancel_reason: str = "no reason"
    events: list[WatchEvent] = []


def encode_conditional_write(key: bytes, mod_revision: int, value: bytes | None, lease: int) -> bytes:
    """A ``TxnRequest`` that puts ``value``, or deletes the key for None, if the key has ``mod_revision``."""
    sized_key = _prefix_length(key)
    # Compare: target (2) is MOD, key (3), mod_revision (6)
    compare = b"\x10\x02\x1a%b\x30%b" % (sized_key, _encode_varint(mod_revision))
    if value is None:  # RequestOp.request_delete_range (3): key (1)
        operation = b"\x1a" + _prefix_length(b"\x0a" + sized_key)
    else:  # RequestOp.request_put (2): key (1), value (2), lease (3)
        put = b"\x0a%b\x12%b\x18%b" % (sized_key, _prefix_length(value), _encode_varint(lease))
        operation = b"\x12" + _prefix_length(put)
    return b"\x0a%b\x12%b" % (_prefix_length(compare), _prefix_length(operation))  # compare (1), success (2)


def encode_count_request(key: bytes) -> bytes:
    """A linearizable ``RangeRequest``: key (1), count_only (9)."""
    return b"\x0a%b\x48\x01" % _prefix_length(key)


def encode_watch_request(start_revision: int) -> bytes:
    """A ``WatchRequest`` for all keys. Its create_request (1) has key (1), range_end (2) and start_revision (3)."""
    return b"\x0a" + _prefix_length(b"\x0a\x01\x00\x12\x01\x00\x18" + _encode_varint(start_revision))


def decode_revision(response: bytes) -> int:
    """The revision (3) in the header (1) of any response."""
    revision: int = dict(_read_fields(dict(_read_fields(response))[1]))[3]
    return revision


def decode_write_revision(response: bytes) -> int | None:
    """The revision of a ``TxnResponse``; None unless the transaction has succeeded (2)."""
    fields = dict(_read_fields(response))
    return dict(_read_fields(fields[1]))[3] if fields.get(2) else None


def decode_watch_responses(messages: list[bytes]) -> WatchResponse:
    """Merges consecutive responses, because etcd sends a response for each revision."""
    response = WatchResponse()
    for number, value in _read_fields(b"".join(messages)):
        match number:
            case 11:
                response.events.append(_decode_event(value))
            case 3:
                response.created = bool(value)
            case 4:
                response.canceled = bool(value)
            case 5:
                response.compact_revision = value
            case 6:
                response.cancel_reason = value.decode(errors="replace")
    return response


def _decode_event(message: bytes) -> WatchEvent:
    event = dict(_read_fields(message))
    fields = dict(_read_fields(event[2]))
    lease = fields.get(6, 0)
    signed_lease = lease - 2**64 if lease >= 2**63 else lease
    kv = KeyValue(fields[1], fields.get(2, 0), fields[3], fields.get(4, 0), fields.get(5, b""), signed_lease)
    return WatchEvent(kv, "DELETE" if event.get(1) else "PUT")


def _read_fields(message: bytes) -> list[tuple[int, Any]]:
    """The numbers and values of the varints and the length-delimited fields."""
    fields: list[tuple[int, Any]] = []
    offset, size = 0, len(message)
    while offset < size:
        tag = message[offset]
        offset += 1
        if tag > 0x7F:
            tag, offset = _continue_varint(message, offset, tag)
        wire_type = tag & 7
        if wire_type & 1:
            offset += FIXED_SIZES[wire_type]
            continue
        value = message[offset]
        offset += 1
        if value > 0x7F:
            value, offset = _continue_varint(message, offset, value)
        if wire_type == DELIMITED:
            fields.append((tag >> 3, message[offset : offset + value]))
            offset += value
        else:
            fields.append((tag >> 3, value))
    return fields


def _continue_varint(message: bytes, offset: int, first_byte: int) -> tuple[int, int]:
    """The value and the end of a varint whose second byte is at ``offset``."""
    value, shift = first_byte & 0x7F, 7
    while (byte := message[offset]) > 0x7F:
        value |= (byte & 0x7F) << shift
        offset += 1
        shift += 7
    return value | byte << shift, offset + 1


def _prefix_length(content: bytes) -> bytes:
    return _encode_varint(len(content)) + content


def _encode_varint(value: int) -> bytes:
    if value < 0:
        value += 2**64
    encoded = b""
    while value > 0x7F:
        encoded += (value & 0x7F | 0x80).to_bytes()
        value >>= 7
    return encoded + value.to_bytes()
