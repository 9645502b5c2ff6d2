"""Encodes stored objects and watch events in protobuf."""

import struct
from functools import cache, lru_cache

import msgspec
import orjson

from orchestrator.api.codec import protobuf_writer
from orchestrator.api.codec.wire import encode_delimited_field, encode_field_header
from orchestrator.api.schema import Resource, Type, load_schema
from orchestrator.apimachinery.encoded import EncodedObject, decode_part
from orchestrator.apimachinery.metadata import decode_metadata_shallow
from orchestrator.apiserver.http.encoding.json_cache import (
    MAX_ENTRIES,
    cache_small_parts,
    decode_managed_entry,
    split_managed_entries,
)
from orchestrator.apiserver.http.encoding.negotiation import PROTOBUF, MediaType
from orchestrator.version import DEFAULT_MINOR

WATCH_TYPE = f"{PROTOBUF};stream=watch"


def has_protobuf(resource: Resource, media: MediaType) -> bool:
    """Whether objects and lists of the resource have a protobuf message. Of custom kinds only the metadata has one."""
    if media.as_kind:
        return True
    kinds = [resource.kind, *([resource.list_kind] if "list" in resource.verbs else [])]
    return all(load_schema(resource.minor).has_type(resource.group, resource.version, kind) for kind in kinds)


def to_protobuf(encoded: EncodedObject, message: Type) -> bytes:
    """The message of a stored object, without an envelope."""
    obj = decode_part(encoded.rest)
    metadata = obj["metadata"] = decode_metadata_shallow(encoded.metadata, encoded.revision)
    if isinstance(managed := metadata.get("managedFields"), msgspec.Raw):
        metadata["managedFields"] = map(_encode_managed_entry, map(bytes, split_managed_entries(managed) or ()))
    if encoded.status:
        obj["status"] = encoded.decode_status()
    return protobuf_writer.encode_message(obj, message)


@cache_small_parts(MAX_ENTRIES)
def _encode_managed_entry(entry: bytes) -> bytes:
    return protobuf_writer.encode_message(decode_managed_entry(entry), _find_managed_entry_type())


@cache
def _find_managed_entry_type() -> Type:
    return load_schema().get_named_type("io.k8s.apimachinery.pkg.apis.meta.v1.ManagedFieldsEntry")


def encode_watch_frame(line: bytes, minor: int = DEFAULT_MINOR) -> bytes:
    """Convert a watch event from JSON."""
    event = orjson.loads(line)
    envelope = protobuf_writer.encode(event["object"], minor)
    return _encode_frame_start(event["type"].encode(), len(envelope)) + envelope


def frame_message(event_type: bytes, message: bytes, api_version: str, kind: str) -> bytes:
    """The watch event for an encoded message."""
    start, end = _encode_frame_ends(event_type, len(message), api_version, kind)
    return b"".join((start, message, end))


@lru_cache(MAX_ENTRIES)
def _encode_frame_ends(event_type: bytes, size: int, api_version: str, kind: str) -> tuple[bytes, bytes]:
    start, end = protobuf_writer.encode_envelope(api_version, kind, size)
    return _encode_frame_start(event_type, len(start) + size + len(end)) + start, end


def _encode_frame_start(event_type: bytes, envelope_size: int) -> bytes:
    """The frame's size in four bytes, and a ``WatchEvent`` up to the envelope in its field ``object.raw``."""
    raw = encode_field_header(1, envelope_size)
    event = encode_delimited_field(1, event_type) + encode_field_header(2, len(raw) + envelope_size) + raw
    return struct.pack(">I", len(event) + envelope_size) + event
