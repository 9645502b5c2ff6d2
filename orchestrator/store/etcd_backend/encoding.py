"""The encoding of values in etcd: parts, fields and cause as MessagePack, under a prefix of their own."""

from __future__ import annotations

from base64 import b64decode, b64encode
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
    except (msgspec.MsgspecError, UnicodeDecodeError):
        return StoredValue((data,))


def encode_key(key: str) -> str:
    return b64encode(key.encode()).decode()


def read_kv_key(kv: dict[str, Any]) -> str:
    """The key in etcd as text. A key that is not UTF-8 does not belong to Podium."""
    return b64decode(kv["key"]).decode(errors="replace")


def read_kv_bytes(kv: dict[str, Any]) -> bytes:
    return b64decode(kv.get("value", ""))


def to_store_value(kv: dict[str, Any], prefix: str, cipher: SecretCipher) -> Value:
    key = read_kv_key(kv)[len(prefix) :]
    stored = decode_value(cipher.decrypt(key, read_kv_bytes(kv)))
    return Value(
        key,
        stored.parts,
        to_store_revision(kv["mod_revision"]),
        to_store_revision(kv["create_revision"]),
        int(kv["version"]),
        stored.fields,
        int(kv.get("lease", 0)),
    )


def to_store_revision(text: str | int) -> int:
    return int(text) - FIRST_REVISION


def prefix_range_end(prefix: str) -> str:
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)
