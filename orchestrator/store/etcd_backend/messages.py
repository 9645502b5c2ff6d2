"""The methods of etcd that Podium calls, with the fields that it uses of ``rpc.proto`` and ``kv.proto``. Pure."""

from typing import NamedTuple

import msgspec

from orchestrator.store.etcd_backend.wire import (
    BYTES,
    INT,
    REVISION,
    TEXT,
    UINT,
    MalformedMessage,
    Schema,
    decode_response,
    encode_varint,
    prefix_length,
)


class Method(NamedTuple):
    path: str
    request: Schema
    response: Schema
    is_stream: bool = False


_HEADER = 1, Schema(member_id=(2, UINT), revision=(3, REVISION))
_KEY_VALUE = Schema(
    key=(1, BYTES),
    create_revision=(2, REVISION),
    mod_revision=(3, REVISION),
    version=(4, INT),
    value=(5, BYTES),
    lease=(6, INT),
)
_RANGE = Schema(key=(1, BYTES), range_end=(2, BYTES), limit=(3, INT), revision=(4, REVISION), count_only=(9, UINT))
_RANGE_RESPONSE = Schema(header=_HEADER, kvs=(2, [_KEY_VALUE]), more=(3, UINT), count=(4, INT))
_COMPARE = Schema(
    result=(1, ("EQUAL", "GREATER", "LESS", "NOT_EQUAL")),
    target=(2, ("VERSION", "CREATE", "MOD", "VALUE", "LEASE")),
    key=(3, BYTES),
    version=(4, INT),
    create_revision=(5, REVISION),
    mod_revision=(6, REVISION),
    lease=(8, INT),
    range_end=(64, BYTES),
)
_OPERATION = Schema(
    request_range=(1, _RANGE),
    request_put=(2, Schema(key=(1, BYTES), value=(2, BYTES), lease=(3, INT))),
    request_delete_range=(3, Schema(key=(1, BYTES), range_end=(2, BYTES), prev_kv=(3, UINT))),
)
_TXN = Schema(compare=(1, [_COMPARE]), success=(2, [_OPERATION]), failure=(3, [_OPERATION]))
_OPERATION.add_fields(request_txn=(4, _TXN))
_RESULT = Schema(response_range=(1, _RANGE_RESPONSE), response_delete_range=(3, Schema(prev_kvs=(3, [_KEY_VALUE]))))
_TXN_RESPONSE = Schema(header=_HEADER, succeeded=(2, UINT), responses=(3, [_RESULT]))
_RESULT.add_fields(response_txn=(4, _TXN_RESPONSE))
_WRITE_RESPONSE = Schema(header=(1, Schema(revision=(3, REVISION))), succeeded=(2, UINT))
_LEASE, _LEASE_RESPONSE = Schema(ID=(1, INT)), Schema(ID=(2, INT), TTL=(3, INT))
_STATUS_RESPONSE = Schema(
    header=_HEADER,
    dbSize=(3, INT),
    leader=(4, UINT),
    raftIndex=(5, UINT),
    raftTerm=(6, UINT),
    errors=(8, [TEXT]),
    dbSizeInUse=(9, INT),
    dbSizeQuota=(12, INT),
)
_WATCH_RESPONSE = Schema(
    created=(3, UINT),
    canceled=(4, UINT),
    compact_revision=(5, REVISION),
    cancel_reason=(6, TEXT),
    events=(11, [Schema(type=(1, ("PUT", "DELETE")), kv=(2, _KEY_VALUE))]),
)

RANGE = Method("/etcdserverpb.KV/Range", _RANGE, _RANGE_RESPONSE)
TXN = Method("/etcdserverpb.KV/Txn", _TXN, _TXN_RESPONSE)
COMPACT = Method("/etcdserverpb.KV/Compact", Schema(revision=(1, REVISION)), Schema())
WATCH = Method(
    "/etcdserverpb.Watch/Watch",
    Schema(create_request=(1, Schema(key=(1, BYTES), range_end=(2, BYTES), start_revision=(3, REVISION)))),
    _WATCH_RESPONSE,
)
LEASE_GRANT = Method("/etcdserverpb.Lease/LeaseGrant", Schema(TTL=(1, INT), ID=(2, INT)), _LEASE_RESPONSE)
LEASE_REVOKE = Method("/etcdserverpb.Lease/LeaseRevoke", _LEASE, Schema(header=_HEADER))
LEASE_KEEP_ALIVE = Method("/etcdserverpb.Lease/LeaseKeepAlive", _LEASE, _LEASE_RESPONSE, is_stream=True)
LEASE_TIME_TO_LIVE = Method("/etcdserverpb.Lease/LeaseTimeToLive", _LEASE, Schema(TTL=(3, INT), grantedTTL=(4, INT)))
LEASE_LEASES = Method("/etcdserverpb.Lease/LeaseLeases", Schema(), Schema(leases=(2, [_LEASE])))
STATUS = Method("/etcdserverpb.Maintenance/Status", Schema(), _STATUS_RESPONSE)
AUTHENTICATE = Method(
    "/etcdserverpb.Auth/Authenticate", Schema(name=(1, TEXT), password=(2, TEXT)), Schema(token=(2, TEXT))
)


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
    """A ``TxnRequest`` that puts ``value``, or deletes the key for None, if the key has etcd's own ``mod_revision``.

    Nearly all writes have this form, so it has a faster encoder than ``encode_message``.
    """
    sized_key = prefix_length(key)
    # Compare: target (2) is MOD, key (3), mod_revision (6)
    compare = b"\x10\x02\x1a%b\x30%b" % (sized_key, encode_varint(mod_revision))
    if value is None:  # RequestOp.request_delete_range (3): key (1)
        operation = b"\x1a" + prefix_length(b"\x0a" + sized_key)
    else:  # RequestOp.request_put (2): key (1), value (2), lease (3)
        put = b"\x0a%b\x12%b\x18%b" % (sized_key, prefix_length(value), encode_varint(lease))
        operation = b"\x12" + prefix_length(put)
    return b"\x0a%b\x12%b" % (prefix_length(compare), prefix_length(operation))  # compare (1), success (2)


def decode_write_revision(data: bytes, offset: int = 0) -> int | None:
    """The revision of a ``TxnResponse``; None unless the transaction has succeeded. Raises ``MalformedMessage``."""
    response = decode_response(_WRITE_RESPONSE, data, offset)
    return response["header"]["revision"] if response.get("succeeded") else None


def decode_watch_responses(messages: list[bytes], offset: int = 0) -> WatchResponse:
    """Merges consecutive responses, because etcd sends a response for each revision. Raises ``MalformedMessage``."""
    try:
        return msgspec.convert(decode_response(WATCH.response, b"".join(messages), offset), WatchResponse, strict=False)
    except msgspec.ValidationError as error:
        raise MalformedMessage(str(error)) from None
