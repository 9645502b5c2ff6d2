"""etcd's watch streams: the response to a watch request is a stream of JSON lines until the client disconnects.

The store sends its frames to the gateway's actor, and their tag identifies the stream. A stream whose client does not
read what was written gets no credit. So its events wait in the store, which limits them and ends the watch as slow.
What was already written counts against a budget of all connections (``http.http1_server.MAX_UNSENT_BYTES``).
"""

import itertools

import orjson

from actors import Ref, Refused
from orchestrator.http.http1_server import Http1Request
from orchestrator.store.etcd_api.errors import HTTP_STATUS, UNIMPLEMENTED, GatewayError, to_gateway_error
from orchestrator.store.etcd_api.kv import ASK_SECONDS, BEFORE_ALL
from orchestrator.store.etcd_api.messages import WatchCreate, WatchRequest, decode_request, parse_enum
from orchestrator.store.etcd_api.ranges import KeyRange, parse_key_range
from orchestrator.store.etcd_api.responses import FIRST_REVISION, Json, ResponseHeader, encode_key_value, to_proto_json
from orchestrator.store.protocol import (
    Changes,
    Event,
    Refusal,
    StoreRequest,
    StoreStatus,
    Unwatch,
    Watch,
    WatchCredit,
    WatchEnded,
    WatchFrame,
    WatchReply,
)

CREDIT = 16
"""The number of watch frames that the store may send before the client has received them."""
FILTERS = ("NOPUT", "NODELETE")


class WatchStream:
    """One watch of one client."""

    def __init__(self, request: Http1Request, create: WatchCreate, key_range: KeyRange) -> None:
        self.request = request
        self.key_range = key_range
        self.watch = 0
        """The store's number for the watch; 0 until it has answered."""
        self.pending_credit = 0
        """The number of frames for which to grant credit once the client has received what was written."""
        self.first_credit = 1 if create.start_revision > 0 else CREDIT
        """A watch of the past gets its full credit only after its client has received a frame. Otherwise, the store
        would encode a long backlog for a client that does not read."""
        self.withheld_credit = CREDIT - self.first_credit
        self.client_watch_id = create.watch_id
        self.previous = create.prev_kv
        self.progress = create.progress_notify
        hidden = {FILTERS[parse_enum(name, FILTERS, "filters")] for name in create.filters}
        self.puts, self.deletes = "NOPUT" not in hidden, "NODELETE" not in hidden
        self.not_before = 0
        """For a watch that begins in the future: the store's revision of the first event to send."""
        self.early_frames: list[Changes] | None = []
        """Frames that arrived before the store's reply to the watch; None after the reply."""

    def write(self, result: Json) -> None:
        self.request.connection.write_chunk(orjson.dumps({"result": result}) + b"\n")

    def wants_event(self, event: Event) -> bool:
        if event.value.mod_revision < self.not_before or not self.key_range.contains(event.value.key):
            return False
        return self.deletes if event.deleted else self.puts


class WatchStreams:
    """All watch streams. ``receive`` takes the frames that the store sends to ``subscriber``."""

    def __init__(self, store: Ref[StoreRequest], subscriber: Ref[WatchFrame], header: ResponseHeader) -> None:
        self._store = store
        self._subscriber = subscriber
        self._header = header
        self._streams: dict[str, WatchStream] = {}
        self._tags = itertools.count(1)

    def __len__(self) -> int:
        return len(self._streams)

    async def open(self, request: Http1Request) -> None:
        """Begins a stream, which answers and ends by itself. Raises ``GatewayError`` if the request is not a watch."""
        watch_request = decode_request(
            request.body.split(b"\n", 1)[0] if b"\n" in request.body else request.body, WatchRequest
        )
        if watch_request.create_request is None:
            raise GatewayError(UNIMPLEMENTED, "expected a create_request: one watch is one request here")
        create = watch_request.create_request
        stream = WatchStream(request, create, parse_key_range(create.key, create.range_end))
        tag = str(next(self._tags))
        self._streams[tag] = stream
        connection = request.connection
        connection.on_disconnected = lambda: self._on_client_disconnected(tag)
        connection.on_drained = lambda: self._grant_credit(tag)
        connection.begin_stream(request)
        await self._start_watch(tag, stream, create)

    async def _start_watch(self, tag: str, stream: WatchStream, create: WatchCreate) -> None:
        key_range = stream.key_range
        after = create.start_revision - 1 - FIRST_REVISION if create.start_revision > 0 else 0
        if create.start_revision > 0 and after <= 0:
            after = BEFORE_ALL
        watch = Watch(
            self._subscriber,
            prefix="" if key_range.single else key_range.prefix,
            key=key_range.start if key_range.single else "",
            revision=after,
            previous=True,
            progress=create.progress_notify,
            credit=stream.first_credit,
            tag=tag,
        )
        try:
            reply = await self._open_store_watch(watch, stream)
        except Exception as error:
            await self._report_start_failure(tag, error)
            return
        stream.watch = reply.watch
        if tag not in self._streams:
            await self._store.tell(Unwatch(reply.watch))
            return
        stream.write(
            {
                "header": self._header.at_revision(reply.revision),
                **to_proto_json(watch_id=stream.client_watch_id, created=True),
            }
        )
        early, stream.early_frames = stream.early_frames or [], None
        for frame in early:
            self._deliver_frame(tag, stream, frame)

    async def _open_store_watch(self, watch: Watch, stream: WatchStream) -> WatchReply:
        """Opens the watch in the store. As in etcd it may begin at a future revision, and omits earlier events."""
        try:
            reply: WatchReply = await self._store.ask(watch, ASK_SECONDS)
        except Refused as error:
            if error.code != "future":
                raise
            current_watch = Watch(
                watch.subscriber,
                prefix=watch.prefix,
                key=watch.key,
                previous=True,
                progress=watch.progress,
                credit=watch.credit,
                tag=watch.tag,
            )
            stream.not_before = watch.revision + 1
            reply = await self._store.ask(current_watch, ASK_SECONDS)
        return reply

    def receive(self, message: Changes | WatchEnded) -> None:
        stream = self._streams.get(message.tag)
        if stream is None:
            return
        if isinstance(message, WatchEnded):
            self._end_stream(message.tag, stream, message)
        elif stream.early_frames is not None:
            stream.early_frames.append(message)
        else:
            self._deliver_frame(message.tag, stream, message)

    def _deliver_frame(self, tag: str, stream: WatchStream, frame: Changes) -> None:
        events = [self._encode_event(stream, event) for event in frame.events if stream.wants_event(event)]
        if events or not frame.events:
            fields = to_proto_json(watch_id=stream.client_watch_id, events=events)
            stream.write({"header": self._header.at_revision(frame.revision), **fields})
        stream.pending_credit += 1
        if stream.request.connection.writable:
            self._grant_credit(tag)

    def _encode_event(self, stream: WatchStream, event: Event) -> Json:
        if event.deleted:
            kv: Json = encode_key_value(event.value)
            kv = {"key": kv["key"], "mod_revision": kv["mod_revision"]}
        else:
            kv = encode_key_value(event.value)
        previous = encode_key_value(event.previous) if stream.previous and event.previous is not None else None
        return to_proto_json(type="DELETE" if event.deleted else "", kv=kv, prev_kv=previous)

    def _end_stream(self, tag: str, stream: WatchStream, ended: WatchEnded) -> None:
        reason = f"{ended.reason.name.lower()}: {ended.message}"
        stream.write(
            {
                "header": self._header.at_revision(0),
                **to_proto_json(watch_id=stream.client_watch_id, canceled=True, cancel_reason=reason),
            }
        )
        del self._streams[tag]
        stream.request.connection.end_stream(stream.request)

    async def _report_start_failure(self, tag: str, error: Exception) -> None:
        """Reports in the stream, as etcd does, why the watch could not begin."""
        stream = self._streams.pop(tag, None)
        if stream is None:
            return
        if isinstance(error, Refused) and error.code == Refusal.COMPACTED.name.lower():
            status = await self._store.ask(StoreStatus(), ASK_SECONDS)
            header, created = (
                self._header.at_revision(status.revision),
                to_proto_json(watch_id=stream.client_watch_id, created=True),
            )
            compacted = to_proto_json(
                watch_id=stream.client_watch_id, canceled=True, compact_revision=status.compacted + FIRST_REVISION
            )
            stream.write({"header": header, **created})
            stream.write({"header": header, **compacted})
        else:
            gateway_error = to_gateway_error(error)
            details = {
                "grpc_code": gateway_error.code,
                "http_code": HTTP_STATUS[gateway_error.code],
                "message": gateway_error.message,
            }
            stream.request.connection.write_chunk(orjson.dumps({"error": details}) + b"\n")
        stream.request.connection.end_stream(stream.request)

    def _grant_credit(self, tag: str) -> None:
        stream = self._streams.get(tag)
        if stream is not None and stream.pending_credit and stream.watch:
            self._store.tell_nowait(WatchCredit(stream.watch, stream.pending_credit + stream.withheld_credit))
            stream.pending_credit = stream.withheld_credit = 0

    def _on_client_disconnected(self, tag: str) -> None:
        stream = self._streams.pop(tag, None)
        if stream is not None and stream.watch:
            self._store.tell_nowait(Unwatch(stream.watch))
