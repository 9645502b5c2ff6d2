"""The encoding of values in etcd: parts, fields and cause as MessagePack, under a prefix of their own."""

from typing import Any

import msgspec

from orchestrator.store.etcd_backend.encryption import SecretCipher
from orchestrator.store.protocol import Parts, Value

FIRST_REVISION = 1
"""An empty etcd has revision 1, an empty store 0. So etcd's revisions are the store's plus this offset."""
DEFAULT_PREFIX = "podium/"
DELETE_COMMAND = f"etcdctl del --prefix {DEFAULT_PREFIX}"
REQUESTS_PREFIX = "podium-requests/"
"""The prefix of stored replies to proposals that may be retried. Each expires with a lease of a minute."""


class StoredValue(msgspec.Struct, frozen=True, array_like=True):
    parts: Parts
    fields: dict[str, str] = {}
    cause: bytes = b""


_encode = msgspec.msgpack.Encoder().encode
_decoder = msgspec.msgpack.Decoder(StoredValue)


def encode_value(parts: Parts, fields: dict[str, str], cause: bytes) -> bytes:
    return _encode(StoredValue(parts, fields, cause))


def decode_value(data: bytes) -> StoredValue:
    """Decodes a value from etcd. A value that another program wrote becomes a single part."""
    try:
        return _decoder.decode(data)
    except msgspec.MsgspecError, UnicodeDecodeError:
        return StoredValue((data,))


def to_store_value(kv: dict[str, Any], prefix: str, cipher: SecretCipher) -> Value:
    key = kv["key"].decode(errors="replace")[len(prefix) :]  # A key that is not UTF-8 does not belong to Podium.
    stored = decode_value(cipher.decrypt(key, kv.get("value", b"")))
    return Value(
        key,
        stored.parts,
        to_store_revision(kv["mod_revision"]),
        to_store_revision(kv["create_revision"]),
        kv["version"],
        stored.fields,
        kv.get("lease", 0),
    )


def to_store_revision(etcd_revision: int) -> int:
    return etcd_revision - FIRST_REVISION


def prefix_range_end(prefix: str) -> str:
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)
