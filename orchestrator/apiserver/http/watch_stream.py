"""Serves a watch: a response of events until its timeout, an error or the client's disconnect."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any

from aiohttp import web

from actors import Actor, LoopClock, Mailbox, temporary
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.encoding.gzip_stream import GzipStream
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF
from orchestrator.apiserver.http.encoding.protobuf import WATCH_TYPE, encode_watch_frame
from orchestrator.apiserver.http.encoding.responses import FLOW_HEADERS, GZIP_HEADERS, ResponseFormat
from orchestrator.apiserver.http.limits.list_memory import ListClaim, ListMemory
from orchestrator.apiserver.http.limits.slow_readers import MonitoredStream, SlicingStream, SlowReaderMonitor, Stream
from orchestrator.apiserver.http.routing import Exchange
from orchestrator.apiserver.http.watching import (
    FrameQueue,
    WatchEventEncoder,
    WatchWriter,
    encode_error_event,
)
from orchestrator.apiserver.http.websocket_streams import is_websocket, serve_websocket_watch
from orchestrator.apiserver.reads.item_slices import ItemCollector
from orchestrator.apiserver.reads.watch import starts_with_current_state
from orchestrator.client.client import decode_status
from orchestrator.client.protocol import ApiRequest, Options, Response
from orchestrator.store.protocol import DEFAULT_WATCH_CREDIT

WATCH_SECONDS = 1800.0
"""The minimum duration of a watch without ``timeoutSeconds``. The actual one is random, up to twice as long."""
ENCODING_BYTES = 2 * 1024 * 1024
"""The memory of the slice of its initial objects that a watch is sending."""
SENT_AS_EVENT = (410, 504)
"""A watch from a resourceVersion that has expired, or does not exist yet, is answered with 200 and an ERROR event. Only
then do clients list again; they take an HTTP error for a failure of the server."""


async def stream_watch(
    exchange: Exchange,
    call: ApiRequest,
    encoder: WatchEventEncoder,
    slow_readers: SlowReaderMonitor,
    items: ItemCollector,
    audit_id: str,
    make_sink: Callable[[asyncio.Queue[Any]], Actor],
    on_accepted: Callable[[Response], None],
) -> web.StreamResponse | Response:
    """Send the events of the watch ``call``, which the actor of ``make_sink`` receives.

    Returns the API server's response if that refuses the watch.
    """
    frames, request = FrameQueue(), exchange.request
    context, api = exchange.server.actor.context, exchange.server.api
    with exchange.server.definitions.streams.track(frames, encoder.resource):
        sink = await context.spawn(make_sink, frames, restart=temporary, mailbox=Mailbox(DEFAULT_WATCH_CREDIT * 2))
        try:
            message = ApiRequest(call.identity, call.request, sink, origin=call.origin)
            ask = partial(items.fetch_response, partial(api.ask, timeout=REQUEST_SECONDS))
            response = await exchange.server.list_memory.fetch_list(exchange.list_claim, ask, message, encoder.entry)
            if response.code in SENT_AS_EVENT:
                return await send_watch_error(request, encoder.view, decode_status(response), audit_id)
            if response.code >= 400:
                return response
            on_accepted(response)
            if exchange.list_claim is not None:
                await _hold_initial_objects(exchange.server.list_memory, exchange.list_claim, response, encoder)
            options = call.request.options
            gzip_stream: GzipStream | None = None

            def end_initial_events() -> None:
                exchange.end_turn()
                if gzip_stream is not None:
                    gzip_stream.end_compression()

            writer = WatchWriter(
                response,
                encoder,
                frames,
                api,
                options.allow_bookmarks,
                _marks_initial_end(exchange, options),
                options.timeout_seconds or WATCH_SECONDS * (1 + context.random.random()),
                LoopClock(),  # the client waits in real time, even if the cluster's clock is virtual
                end_initial_events,
                exchange.server.pending_writes,
                exchange.list_claim.added_bytes if exchange.list_claim else 0,
            )

            async def write_events(stream: Stream) -> None:
                exchange.begin_sending()
                await writer.run(
                    MonitoredStream(slow_readers, stream, request, call.identity.user, writer.count_pending_bytes)
                )

            if is_websocket(request.headers):
                return await serve_websocket_watch(request, write_events)
            is_compressed = _may_compress(exchange, options, encoder.view)
            stream = await open_event_stream(request, encoder.view, audit_id, response.flow, gzip=is_compressed)
            gzip_stream = GzipStream(stream) if is_compressed else None
            await write_events(SlicingStream(gzip_stream or stream))
            if gzip_stream is not None:
                await gzip_stream.finish()
            await stream.write_eof()
            return stream
        finally:
            await context.stop_child(sink)
            while not frames.empty():  # The stopped actor keeps the queue until the garbage collector's next pass.
                frames.get_nowait()


async def _hold_initial_objects(
    memory: ListMemory, claim: ListClaim, response: Response, encoder: WatchEventEncoder
) -> None:
    if not response.items and encoder.entry is not None:  # The objects come from the list cache.
        await memory.hold(claim, encoder.entry.list_runs(), len, ENCODING_BYTES)
        return
    await memory.hold(claim, response.items or [], EncodedObject.count_bytes, ENCODING_BYTES)
    if 2 * (claim.added_bytes - claim.buffer_bytes) < sum([shared.size for shared in claim.held]):
        encoder.entry = None  # Otherwise each of the watches that share the objects collects its own cache entry.


def _marks_initial_end(exchange: Exchange, options: Options) -> bool:
    """With the gate ``WatchList``, ``sendInitialEvents`` is the default of a watch that begins with the objects."""
    has_default = "WatchList" in exchange.server.config.features.gates and starts_with_current_state(options)
    return options.allow_bookmarks and (has_default or bool(options.send_initial_events))


def _may_compress(exchange: Exchange, options: Options, view: ResponseFormat) -> bool:
    is_streaming_list = bool(options.send_initial_events) and options.allow_bookmarks
    return is_streaming_list and view.gzip and "WatchListCompression" in exchange.server.config.features.gates


async def open_event_stream(
    request: web.BaseRequest,
    view: ResponseFormat,
    audit_id: str,
    flow: tuple[str, str] | None = None,
    *,
    gzip: bool = False,
) -> web.StreamResponse:
    """The beginning of a response that consists of events."""
    stream = web.StreamResponse(headers={"Cache-Control": "no-cache, private", "Audit-Id": audit_id})
    stream.headers["Content-Type"] = WATCH_TYPE if view.media.type == PROTOBUF else JSON
    if flow is not None:
        stream.headers.update(zip(FLOW_HEADERS, flow, strict=True))
    if gzip:
        stream.headers.update(GZIP_HEADERS)
    await stream.prepare(request)
    return stream


async def send_watch_error(
    request: web.BaseRequest, view: ResponseFormat, status: Object, audit_id: str
) -> web.StreamResponse:
    """The whole response to a watch that fails with one of ``SENT_AS_EVENT``."""
    if is_websocket(request.headers):
        return await serve_websocket_watch(request, lambda lines: lines.write(encode_error_event(status)))
    stream = await open_event_stream(request, view, audit_id)
    line = encode_error_event(status)
    await stream.write(encode_watch_frame(line) if view.media.type == PROTOBUF else line)
    await stream.write_eof()
    return stream
