"""Watches over HTTP: converts the store's watch events to lines of JSON or to protobuf frames.

Each watch has its own actor, which receives the events under credit-based flow control. A client that does not read
therefore delays only its own watch.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import msgspec
import orjson

from actors import Actor, Ref
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.display.tables import partial_object_metadata
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.http.encoding.forms import Form
from orchestrator.apiserver.http.encoding.list_cache import ListCacheEntry
from orchestrator.apiserver.http.encoding.lists import encode_items
from orchestrator.apiserver.http.encoding.object_cache import ObjectCache
from orchestrator.apiserver.http.encoding.protobuf import encode_watch_frame, frame_message
from orchestrator.apiserver.http.encoding.responses import ResponseFormat
from orchestrator.apiserver.http.encoding.tables import TableEncoder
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
    form: Form
    cache: ObjectCache
    now: Any
    offloader: Offloader
    entry: ListCacheEntry | None
    """The list cache's entry for the initial objects."""
    first: bool = True

    async def encode_initial_events(self, response: Response) -> AsyncIterator[bytes]:
        if response.items is None:
            return
        if self.view.shard is None and self.view.media.as_kind != "Table":
            async for texts in encode_items(response, self.form, self.cache, self.entry, self.offloader):
                data = b"".join([self._frame_event(b"ADDED", text) for text in texts])
                texts.clear()  # The client may take long to read the data.
                yield data
            return
        async for batch in iter_slices(response.items, EncodedObject.count_bytes):
            async for data in self.encode_events((b"ADDED", item) for item in batch):
                yield data

    async def encode_events(self, events: Iterable[tuple[bytes, EncodedObject]]) -> AsyncIterator[bytes]:
        """Encode pairs of an event's type and object, as writes of a bounded size."""
        if (shard := self.view.shard) is not None:
            events = (event for event in events if shard.matches(event[1]))
        for batch in _split_into_writes(events):
            types, items = zip(*batch, strict=True)
            yield b"".join(
                map(self._frame_event, types, await self.offloader.run(self._encode_objects, items), strict=True)
            )
            self.first = False

    def _encode_objects(self, items: Sequence[EncodedObject]) -> list[bytes]:
        if self.view.media.as_kind != "Table":
            return self.cache.encode_objects(self.form, items)
        table, now = TableEncoder(self.resource, self.form, self.view.include, self.cache.encode_objects), self.now()
        return [table.encode_table(item, now, columns=self.first and not index) for index, item in enumerate(items)]

    def _frame_event(self, event_type: bytes, text: bytes) -> bytes:
        if self.form.message is not None:
            return frame_message(event_type, text, self.form.api_version, self.form.kind)
        return b"".join((b'{"type":"', event_type, b'","object":', text, b"}\n"))

    def encode_bookmark(self, revision: int, *, initial_end: bool = False) -> bytes:
        metadata: Object = {"resourceVersion": str(revision)}
        if initial_end:
            metadata["annotations"] = {INITIAL_END: "true"}
        obj: Object = {"kind": self.form.kind, "apiVersion": self.form.api_version, "metadata": metadata}
        if self.view.media.as_kind == "Table":
            rows = [{"cells": [], "object": partial_object_metadata(obj)}]
            obj |= {"kind": "Table", "columnDefinitions": [], "rows": rows}
        return self.convert_line(orjson.dumps({"type": "BOOKMARK", "object": obj}) + b"\n")

    def convert_line(self, line: bytes) -> bytes:
        """Convert an event from JSON to the format of the watch."""
        return line if self.form.message is None else encode_watch_frame(line, self.view.minor)


def _split_into_writes(events: Iterable[tuple[bytes, EncodedObject]]) -> Iterator[list[tuple[bytes, EncodedObject]]]:
    """Batches of at most ``EVENTS_PER_WRITE`` events and about ``WRITE_BYTES``."""
    batch, size = [], 0
    for event in events:
        batch.append(event)
        size += event[1].count_bytes()
        if size >= WRITE_BYTES or len(batch) == EVENTS_PER_WRITE:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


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
    """Whether a bookmark follows the initial events."""
    timeout_seconds: float
    clock: Any
    on_initial_events_sent: Callable[[], None]
    pending_writes: PendingWrites
    list_bytes: int
    """What large initial objects do not share with earlier lists; 0 if they are small."""
    _current_bytes: int | None = None
    """The size of the frame or of the initial objects that are being written; None if not computed yet."""

    def count_pending_bytes(self) -> int:
        """The memory that the watch holds for its client."""
        if self._current_bytes is None and self.list_bytes:
            self._current_bytes = self.list_bytes
        elif self._current_bytes is None:
            self._current_bytes = sum(len(part) for item in self.response.items or () for part in item.parts())
            self._current_bytes += self.encoder.entry.count_bytes() if self.encoder.entry else 0
        return self._current_bytes + self.frames.queued_bytes

    async def run(self, stream: MonitoredStream) -> None:
        """Write events until the timeout, the end of the store's watch or the client's disconnect."""
        await self._write_initial_events(stream)
        if self.response.items:
            self.response.items.clear()  # The response stays referenced until the watch ends.
        if self.encoder.entry is not None:
            self.encoder.entry.cached = None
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
        async for data in self.encoder.encode_initial_events(self.response):
            await stream.write(data)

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
                await stream.write(self.encoder.convert_line(encode_watch_ended_event(frame)))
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
        events = ((_get_event_type(event), _get_event_object(event)) for event in frame.events)
        async for data in self.encoder.encode_events(events):
            await stream.write(data)
        credit.end_turn()
