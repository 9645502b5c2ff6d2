"""Watches over HTTP: converts the store's watch events to lines of JSON.

Each watch has its own actor, which receives the events under credit-based flow control. A client that does not read
therefore delays only its own watch.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any

import msgspec
import orjson

from actors import Actor, Ref
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.http.encoding.json_cache import JsonCache
from orchestrator.apiserver.http.encoding.responses import ResponseFormat
from orchestrator.apiserver.http.encoding.tables import build_partial_metadata, build_table
from orchestrator.apiserver.http.limits.slow_readers import WRITE_BYTES, MonitoredStream
from orchestrator.apiserver.http.limits.watch_credit import WatchCreditControl
from orchestrator.apiserver.http.pending_writes import PendingWrites
from orchestrator.apiserver.offloading import Offloader, iter_slices
from orchestrator.client.protocol import Response
from orchestrator.store.protocol import (
    DEFAULT_WATCH_CREDIT,
    Changes,
    Event,
    Refusal,
    Unwatch,
    WatchEnded,
    WatchFrame,
)

BOOKMARK_SECONDS = 55.0
LAST_BOOKMARK_SECONDS = 2.0
"""A watch that is not longer than this ends without a bookmark: upstream sends the last one 2 s before the end."""
EVENTS_PER_WRITE = 32
"""Number of events per write, about 100 KB. The C library reuses buffers of this size, and other tasks can run between
two writes."""
INITIAL_END = "k8s.io/initial-events-end"


class FinishWatch(msgspec.Struct, frozen=True):
    """A frame that ends the watch as its timeout does."""


class FrameQueue(asyncio.Queue[Any]):
    """The frames of a watch that wait for the client."""

    def __init__(self) -> None:
        super().__init__()
        self.queued_bytes = 0
        self.arrived_at = 0.0
        """When the changes that were taken last had arrived, in the time of the event loop."""
        self._arrivals: deque[float] = deque()
        self._read_time = asyncio.get_running_loop().time

    def put_nowait(self, item: Any) -> None:
        super().put_nowait(item)
        if isinstance(item, Changes):
            self.queued_bytes += len(item.encoded)
            self._arrivals.append(self._read_time())

    def get_nowait(self) -> Any:  # ``get`` calls this method too.
        frame = super().get_nowait()
        if isinstance(frame, Changes):
            self.queued_bytes -= len(frame.encoded)
            self.arrived_at = self._arrivals.popleft()
        return frame


class WatchSink(Actor):
    """Puts the frames of one watch into a queue. Flow control bounds its length."""

    def __init__(self, frames: asyncio.Queue[Any]) -> None:
        self._frames = frames

    async def receive(self, message: WatchFrame) -> Any:
        self._frames.put_nowait(message)


@dataclass(slots=True)
class WatchEventEncoder:
    """Encodes the events of a watch in the requested format."""

    resource: Resource
    view: ResponseFormat
    cache: JsonCache
    now: Any
    offloader: Offloader
    first: bool = True

    def selects(self, encoded: EncodedObject) -> bool:
        return self.view.shard is None or self.view.shard.matches(encoded)

    async def encode_event(self, kind: bytes, encoded: EncodedObject) -> bytes:
        text = await self.offloader.run(self.encode_object, encoded)
        self.first = False
        return b"".join((b'{"type":"', kind, b'","object":', text, b"}\n"))

    def encode_object(self, encoded: EncodedObject) -> bytes:
        version = self.view.media.parameters.get("v", "v1")
        match self.view.media.as_kind:
            case "Table":
                table = build_table(
                    self.resource,
                    [encoded],
                    self.now(),
                    include=self.view.include,
                    version=version,
                    columns=self.first,
                )
                if not self.first:
                    table["columnDefinitions"] = None
                table["metadata"] = {"resourceVersion": str(encoded.revision)}
                return orjson.dumps(table)
            case "PartialObjectMetadata" | "PartialObjectMetadataList":
                return orjson.dumps(build_partial_metadata(encoded, version))
        return self.cache.get(encoded, self.resource.api_version)

    def encode_bookmark(self, revision: int, *, initial_end: bool = False) -> bytes:
        metadata: Object = {"resourceVersion": str(revision)}
        if initial_end:
            metadata["annotations"] = {INITIAL_END: "true"}
        version = self.view.media.parameters.get("v", "v1")
        match self.view.media.as_kind:
            case "Table":
                obj: Object = {"kind": "Table", "apiVersion": f"meta.k8s.io/{version}", "metadata": metadata}
                marked = build_partial_metadata(EncodedObject(b"\x80", b"", b"\x80")) | {"metadata": metadata}
                obj |= {"columnDefinitions": [], "rows": [{"cells": [], "object": marked}]}
            case "PartialObjectMetadata" | "PartialObjectMetadataList":
                obj = {"kind": "PartialObjectMetadata", "apiVersion": f"meta.k8s.io/{version}", "metadata": metadata}
            case _:
                obj = {"kind": self.resource.kind, "apiVersion": self.resource.api_version, "metadata": metadata}
        return orjson.dumps({"type": "BOOKMARK", "object": obj}) + b"\n"

    async def encode_events(self, events: list[Event]) -> AsyncIterator[bytes]:
        """The lines of the events, joined to writes of at most ``EVENTS_PER_WRITE`` and about ``WRITE_BYTES``."""
        lines, size = [], 0
        for event in events:
            if not self.selects(encoded := _get_event_object(event)):
                continue
            lines.append(await self.encode_event(_get_event_type(event), encoded))
            size += len(lines[-1])
            if size >= WRITE_BYTES or len(lines) == EVENTS_PER_WRITE:
                yield b"".join(lines)
                lines, size = [], 0
        if lines:
            yield b"".join(lines)


def _get_event_type(event: Event) -> bytes:
    if event.deleted:
        return b"DELETED"
    return b"ADDED" if event.created else b"MODIFIED"


def _get_event_object(event: Event) -> EncodedObject:
    metadata, status, rest = event.value.parts
    return EncodedObject(metadata, status, rest, event.value.mod_revision)


def encode_watch_ended_event(ended: WatchEnded) -> bytes:
    """The ERROR event for a watch that the store ended."""
    if ended.reason in (Refusal.COMPACTED, Refusal.FUTURE, Refusal.SLOW):
        error = errors.expired("The resourceVersion for the provided watch is too old.")
    else:
        error = errors.internal(f"the watch ended: {ended.message}")
    return encode_error_event(error.status)


def encode_error_event(status: Object) -> bytes:
    """The ERROR event with this ``Status``."""
    return orjson.dumps({"type": "ERROR", "object": status}) + b"\n"


@dataclass(slots=True)
class WatchWriter:
    """Writes an accepted watch to the client until its end."""

    response: Response
    encoder: WatchEventEncoder
    frames: FrameQueue
    api: Ref[ServerRequest]
    bookmarks: bool
    sends_initial_events: bool
    """The client requested initial events and expects a bookmark after them."""
    timeout_seconds: float
    clock: Any
    on_initial_events_sent: Callable[[], None]
    pending_writes: PendingWrites
    _current_bytes: int | None = None
    """The size of the frame or of the initial objects that are being written; None if not computed yet."""

    def count_pending_bytes(self) -> int:
        """The memory that the watch holds for its client."""
        if self._current_bytes is None:
            self._current_bytes = sum(len(part) for item in self.response.items or () for part in item.parts())
        return self._current_bytes + self.frames.queued_bytes

    async def run(self, stream: MonitoredStream) -> None:
        """Write events until the timeout, the end of the store's watch or the client's disconnect."""
        await self._write_initial_events(stream)
        if self.response.items:
            self.response.items.clear()  # The response stays referenced until the watch ends.
        self._current_bytes = 0
        self.on_initial_events_sent()
        revision = self.response.revision
        if self.sends_initial_events:
            await stream.write(self.encoder.encode_bookmark(revision, initial_end=True))
        has_initial_state = self.response.items is not None
        credit = WatchCreditControl(
            self.api, stream, self.response.watch, DEFAULT_WATCH_CREDIT if has_initial_state else 0
        )
        try:
            await self._write_live_events(stream, credit, revision if has_initial_state else 0)
        finally:
            credit.end_turn()
            self.api.tell_nowait(Unwatch(self.response.watch))

    async def _write_initial_events(self, stream: MonitoredStream) -> None:
        async for batch in iter_slices(self.response.items or (), EncodedObject.count_bytes):
            for item in filter(self.encoder.selects, batch):
                await stream.write(await self.encoder.encode_event(b"ADDED", item))

    async def _write_live_events(self, stream: MonitoredStream, credit: WatchCreditControl, revision: int) -> None:
        """``revision`` is the revision up to which the client has all events; 0 if only a frame can tell."""
        end = self.clock.monotonic() + self.timeout_seconds
        last_bookmark_time = self.clock.monotonic()
        while (remaining := end - self.clock.monotonic()) > 0:
            try:
                async with asyncio.timeout(remaining):
                    if credit.is_exhausted and self.frames.empty():
                        await credit.ask_for_backlog()
                    frame = await self.frames.get()
            except TimeoutError:
                break
            if isinstance(frame, FinishWatch):
                break
            if isinstance(frame, WatchEnded):
                await stream.write(encode_watch_ended_event(frame))
                return
            revision = frame.revision
            await self._write_frame(stream, credit, frame)
            del frame  # An idle watch must not keep its last frame.
            if self.bookmarks and self.clock.monotonic() - last_bookmark_time >= BOOKMARK_SECONDS:
                last_bookmark_time = self.clock.monotonic()
                await stream.write(self.encoder.encode_bookmark(revision))
        if self.bookmarks and revision and self.timeout_seconds > LAST_BOOKMARK_SECONDS:
            await stream.write(self.encoder.encode_bookmark(revision))

    async def _write_frame(self, stream: MonitoredStream, credit: WatchCreditControl, frame: Changes) -> None:
        self._current_bytes = 2 * len(frame.encoded)  # The decoded events are a copy.
        await credit.begin_frame(len(frame.encoded), self.frames.qsize())
        await self.pending_writes.wait_for_responses(self.encoder.resource.plural, frame, self.frames.arrived_at)
        async for data in self.encoder.encode_events(frame.events):
            await stream.write(data)
        credit.end_turn()
