"""A Kubernetes object as three MessagePack parts: metadata, status, rest. Log, store and watchers use the same bytes.

Most writes change only one part (a status, a label), so a write carries the changed parts and shares the others with
the previous revision. ``resourceVersion`` is known only after the commit. It is therefore not encoded in ``metadata``;
it is stored beside the parts and added when the object is decoded.
"""

from typing import Any

import msgspec

Object = dict[str, Any]
"""A Kubernetes object in its JSON form. Objects that others can see are immutable; change them with ``copying``."""

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder().decode

EMPTY = b""
"""The encoding of a part that an object lacks, such as the status of an object without one."""


class EncodedObject(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One encoded object. ``revision`` is its resourceVersion, 0 before the commit."""

    metadata: bytes
    status: bytes
    rest: bytes
    revision: int = 0

    def parts(self) -> tuple[bytes, bytes, bytes]:
        return self.metadata, self.status, self.rest

    def count_bytes(self) -> int:
        return len(self.metadata) + len(self.status) + len(self.rest)

    def decode(self) -> Object:
        """Decode the object to a new dict. Sets ``metadata.resourceVersion`` if the revision is known."""
        return decode_parts(self.metadata, self.status, self.rest, self.revision)

    def decode_metadata(self) -> Object:
        metadata: Object = _decode(self.metadata)
        if self.revision:
            metadata["resourceVersion"] = str(self.revision)
        return metadata

    def decode_status(self) -> Object:
        status: Object = _decode(self.status) if self.status else {}
        return status

    def decode_rest(self) -> Object:
        rest: Object = _decode(self.rest)
        return rest


def encode(obj: Object, revision: int = 0) -> EncodedObject:
    """Encode ``obj`` in three parts, without ``metadata.resourceVersion``."""
    rest = dict(obj)
    metadata = rest.pop("metadata", None) or {}
    if "resourceVersion" in metadata:
        metadata = dict(metadata)
        del metadata["resourceVersion"]
    status = rest.pop("status", None)
    return EncodedObject(_encode(metadata), EMPTY if status is None else _encode(status), _encode(rest), revision)


def encode_part(value: Object | None) -> bytes:
    """Encode one part of an object (metadata, status or the rest) as MessagePack. None becomes empty bytes."""
    return EMPTY if value is None else _encode(value)


def decode_part(part: bytes) -> Object:
    """Decode one part of an object (metadata, status or the rest) to a new dict. Empty bytes become {}."""
    value: Object = _decode(part) if part else {}
    return value


def decode_parts(metadata: bytes, status: bytes, rest: bytes, revision: int) -> Object:
    """Decode three parts to an object with kubectl's key order: apiVersion, kind, metadata, spec, ..., status."""
    obj: Object = {}
    body: Object = _decode(rest)
    for key in ("apiVersion", "kind"):
        if key in body:
            obj[key] = body.pop(key)
    meta: Object = _decode(metadata)
    if revision:
        meta["resourceVersion"] = str(revision)
    obj["metadata"] = meta
    obj.update(body)
    if status:
        obj["status"] = _decode(status)
    return obj
