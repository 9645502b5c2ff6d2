"""Encodes responses in protobuf, for metadata and for clients that accept nothing else. JSON is cached and faster."""

from __future__ import annotations

import struct

import orjson

from orchestrator.api.codec import protobuf_writer
from orchestrator.api.codec.wire import encode_delimited_field, encode_string_field
from orchestrator.api.schema import Resource, load_schema
from orchestrator.apimachinery.work_budget import charge_work
from orchestrator.apiserver.http.encoding.conversion import PROTOBUF_MICROSECONDS_PER_BYTE
from orchestrator.apiserver.http.encoding.negotiation import PROTOBUF, MediaType
from orchestrator.apiserver.http.limits.slow_readers import Stream
from orchestrator.apiserver.offloading import Offloader
from orchestrator.version import DEFAULT_MINOR

WATCH_TYPE = f"{PROTOBUF};stream=watch"


def has_protobuf(resource: Resource, media: MediaType) -> bool:
    """Whether objects and lists of the resource have a protobuf message. Of custom kinds only the metadata has one."""
    if media.as_kind:
        return True
    kinds = [resource.kind, *([resource.list_kind] if "list" in resource.verbs else [])]
    return all(load_schema(resource.minor).has_type(resource.group, resource.version, kind) for kind in kinds)


def encode_watch_frame(line: bytes, minor: int = DEFAULT_MINOR) -> bytes:
    """The frame of a watch event: its size in four bytes, then a ``WatchEvent`` with the object in an envelope."""
    event = orjson.loads(line)
    message = encode_string_field(1, event["type"]) + encode_delimited_field(
        2, encode_delimited_field(1, protobuf_writer.encode(event["object"], minor))
    )
    return struct.pack(">I", len(message)) + message


def _encode_watch_frames(lines: bytes, minor: int) -> bytes:
    charge_work(len(lines) * PROTOBUF_MICROSECONDS_PER_BYTE)
    return b"".join(encode_watch_frame(line, minor) for line in lines.splitlines())


class ProtobufFrameWriter:
    """Wraps a streaming response: ``write`` takes lines of JSON and sends them as protobuf frames."""

    def __init__(self, stream: Stream, offloader: Offloader, minor: int) -> None:
        self._minor = minor
        self._offloader = offloader
        self._stream = stream

    async def write(self, lines: bytes, /) -> None:
        await self._stream.write(await self._offloader.run(_encode_watch_frames, lines, self._minor))
