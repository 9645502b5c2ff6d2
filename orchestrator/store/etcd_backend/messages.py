"""The messages of etcd that Podium exchanges by gRPC, in protobuf's wire format. Pure.

The field numbers are those of etcd's ``rpc.proto`` and ``kv.proto``. Revisions are in etcd's numbering. msgspec decodes
the same classes from the JSON of the gateway.
"""

from __future__ import annotations

import msgspec

RANGE_METHOD, TXN_METHOD, WATCH_METHOD = "/etcdserverpb.KV/Range", "/etcdserverpb.KV/Txn", "/etcdserverpb.Watch/Watch"
VARINT, DELIMITED = 0, 2
FIXED_SIZES = {1: 8, 5: 4}
"""The size of a field by its wire type, for the types of fixed size."""


class MalformedMessage(ConnectionError):
    """A response is not the expected message. Like a lost connection, it leaves the outcome of a write unknown."""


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
    """The revision (3) in the header (1) of any response. All decoders raise ``MalformedMessage``."""
    return _read_revision(dict(_read_fields(response)[1]))


def decode_write_revision(response: bytes) -> int | None:
    """The revision of a ``TxnResponse``; None unless the transaction has succeeded (2)."""
    numbers, strings = _read_fields(response)
    revision = _read_revision(dict(strings))
    return revision if numbers.get(2) else None


def _read_revision(strings: dict[int, bytes]) -> int:
    if revision := _read_fields(strings.get(1, b""))[0].get(3):
        return revision
    raise MalformedMessage("expected a revision in the response")


def decode_watch_responses(messages: list[bytes]) -> WatchResponse:
    """Merges consecutive responses, because etcd sends a response for each revision."""
    numbers, strings = _read_fields(b"".join(messages))
    return WatchResponse(
        created=bool(numbers.get(3)),
        canceled=bool(numbers.get(4)),
        compact_revision=numbers.get(5, 0),
        cancel_reason=dict(strings).get(6, b"no reason").decode(errors="replace"),
        events=[_decode_event(value) for field, value in strings if field == 11],
    )


def _decode_event(message: bytes) -> WatchEvent:
    event_numbers, event_strings = _read_fields(message)
    numbers, pairs = _read_fields(dict(event_strings).get(2, b""))
    strings, lease = dict(pairs), numbers.get(6, 0)
    if 1 not in strings or 3 not in numbers:
        raise MalformedMessage("expected a key and a revision in the event")
    signed_lease = lease - 2**64 if lease >= 2**63 else lease
    kv = KeyValue(strings[1], numbers.get(2, 0), numbers[3], numbers.get(4, 0), strings.get(5, b""), signed_lease)
    return WatchEvent(kv, "DELETE" if event_numbers.get(1) else "PUT")


def _read_fields(message: bytes) -> tuple[dict[int, int], list[tuple[int, bytes]]]:
    """The varints, and the length-delimited fields, which may repeat. Each comes with its field number."""
    numbers, strings = {}, []
    offset, size = 0, len(message)
    try:
        while offset < size:
            tag = message[offset]
            offset += 1
            if tag > 0x7F:
                tag, offset = _continue_varint(message, offset, tag)
            wire_type = tag & 7
            if wire_type not in (VARINT, DELIMITED):
                offset += FIXED_SIZES[wire_type]
                continue
            value = message[offset]
            offset += 1
            if value > 0x7F:
                value, offset = _continue_varint(message, offset, value)
            if wire_type == DELIMITED:
                strings.append((tag >> 3, message[offset : offset + value]))
                offset += value
            else:
                numbers[tag >> 3] = value
    except LookupError:
        raise MalformedMessage(f"expected a protobuf field at byte {offset}") from None
    if offset > size:
        raise MalformedMessage("the message ends within a field")
    return numbers, strings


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
