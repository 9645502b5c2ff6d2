"""Kubernetes Events: a component reports what it did to an object. Repetitions increase the count of one Event.

Events may be lost by design: a full mailbox drops the oldest, the rate for each object is limited, and a failed write
is not repeated. Messages never contain the contents of a Secret: callers name objects, not values.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Sequence
from sys import intern
from typing import assert_never

import msgspec

from actors import Actor, Ref, Tell, Trace
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client import requests
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import EVENTS, Kind
from orchestrator.client.protocol import Options, Request, ResponseDetail
from orchestrator.client.view import View

MAX_CACHE_ENTRIES = 4096
"""The size of two LRU caches: of Events, to count repetitions, and of objects, to limit their rate of Events."""
BURST = 25.0
REFILL_PER_SECOND = 1.0 / 300.0
"""Rate limit for one source and object: a burst, then one Event in five minutes (client-go's spam filter)."""
FLUSH_SECONDS = 0.25
"""Delay before records are written, so that many share a batch."""
MAX_PENDING_RECORDS = 1024
"""The most Event records that may wait for the next batch. Beyond that the oldest is dropped."""
MAX_RECORDS_PER_MESSAGE = 512
"""The most Event records in one ``EventRecords`` message. The scheduler reports bound pods in such groups."""
MAX_MESSAGE_CHARACTERS = 1024
"""The API's limit for the message of an Event."""
NORMAL = "Normal"
WARNING = "Warning"


class InvolvedObject(msgspec.Struct, frozen=True, gc=False):
    """The object that an Event is about."""

    api_version: str
    kind: str
    namespace: str
    name: str
    uid: str = ""
    revision: int = 0
    field_path: str = ""


class EventRecord(Tell, gc=False, wire_name="orchestrator.client.recorder.Record"):
    about: InvolvedObject
    type: str
    reason: str
    message: str
    action: str = ""


class EventRecords(Tell, wire_name="orchestrator.client.recorder.Records"):
    """Several records in one message."""

    records: list[EventRecord]


class FlushEvents(Tell, wire_name="orchestrator.client.recorder.Flush"):
    """Write the waiting records."""


def build_involved_object(kind: Kind, view: View, field_path: str = "") -> InvolvedObject:
    return InvolvedObject(kind.api_version, kind.kind, view.namespace, view.name, view.uid, view.revision, field_path)


def build_event_record(
    about: InvolvedObject, event_type: str, reason: str, message: str, *, action: str = ""
) -> EventRecord:
    return EventRecord(about, event_type, reason, message[:MAX_MESSAGE_CHARACTERS], action)


class EventRecorder:
    """The interface for components. ``event`` and ``events`` never wait and never fail."""

    def __init__(self, writer: Ref[EventRecord | EventRecords] | None) -> None:
        self._writer = writer

    def event(self, about: InvolvedObject, type: str, reason: str, message: str, *, action: str = "") -> None:
        if self._writer is not None:
            self._writer.tell_nowait(build_event_record(about, type, reason, message, action=action))

    def events(self, records: Sequence[EventRecord]) -> None:
        """Report many Events with few messages."""
        if self._writer is not None:
            for start in range(0, len(records), MAX_RECORDS_PER_MESSAGE):
                self._writer.tell_nowait(EventRecords(list(records[start : start + MAX_RECORDS_PER_MESSAGE])))


class _WrittenEvent(msgspec.Struct):
    name: str
    namespace: str
    first: str
    count: int


class EventWriter(Actor):
    """Writes and counts the Events of one component. After a restart the counts begin anew."""

    def __init__(self, client: Client, component: str, host: str = "") -> None:
        self._client = client
        self._component = component
        self._host = host
        self._written_events: OrderedDict[tuple[str, ...], _WrittenEvent] = OrderedDict()
        self._buckets: OrderedDict[str, tuple[float, float]] = OrderedDict()
        self._pending: list[tuple[tuple[str, ...], EventRecord]] = []
        self._flush_scheduled = False
        self._dropped = 0

    async def receive(self, message: EventRecord | EventRecords | FlushEvents) -> None:
        match message:
            case EventRecord():
                self._enqueue_record(message)
            case EventRecords():
                for record in message.records:
                    self._enqueue_record(record)
            case FlushEvents():
                await self._flush_records()
            case _:
                assert_never(message)

    def _enqueue_record(self, record: EventRecord) -> None:
        about = record.about
        if not self._take_rate_token(intern(about.uid) or f"{about.kind}/{about.namespace}/{about.name}"):
            self._dropped += 1
            return
        key = (about.kind, about.namespace, about.name, about.uid, about.field_path, record.type, record.reason)
        self._pending.append(((*map(intern, key), record.message), record))
        if len(self._pending) > MAX_PENDING_RECORDS:
            del self._pending[0]
            self._dropped += 1
        if not self._flush_scheduled:
            self._flush_scheduled = True
            self.context.send_after(FLUSH_SECONDS, FlushEvents())

    def _take_rate_token(self, uid: str) -> bool:
        now = self.context.clock.monotonic()
        tokens, since = self._buckets.pop(uid, (BURST, now))
        tokens = min(BURST, tokens + (now - since) * REFILL_PER_SECOND)
        allowed = tokens >= 1.0
        self._buckets[uid] = (tokens - 1.0 if allowed else tokens, now)
        if len(self._buckets) > MAX_CACHE_ENTRIES:
            self._buckets.popitem(last=False)
        return allowed

    async def _flush_records(self) -> None:
        self._flush_scheduled = False
        waiting, self._pending = self._pending, []
        now = rfc3339(self.context.clock.time())
        counts: dict[tuple[str, ...], tuple[EventRecord, int]] = {}
        for key, record in waiting:
            counts[key] = (record, counts[key][1] + 1 if key in counts else 1)
        batch = [
            _attach_event_cause(self._build_write_request(key, record, count, now), record)
            for key, (record, count) in counts.items()
        ]
        self.context.cause = Trace(f"events-{self._component}", self.context.path)
        try:
            responses = await self._client.batch(batch)
        except TransportError:
            self._dropped += len(waiting)
            return
        for key, response in zip(counts, responses, strict=True):
            if response.code >= 400:
                self._dropped += 1
                self._written_events.pop(key, None)

    def _build_write_request(self, key: tuple[str, ...], record: EventRecord, count: int, now: str) -> Request:
        written = self._written_events.get(key)
        if written is None:
            return self._build_create_request(key, record, count, now)
        self._written_events.move_to_end(key)
        written.count += count
        change: Object = {"count": written.count, "lastTimestamp": now, "message": record.message}
        return requests.patch(EVENTS, written.name, written.namespace, change, want=ResponseDetail.REVISION)

    def _build_create_request(self, key: tuple[str, ...], record: EventRecord, count: int, now: str) -> Request:
        about = record.about
        namespace = about.namespace or "default"
        name = f"{about.name}.{self.context.random.getrandbits(64):016x}"
        self._written_events[key] = _WrittenEvent(name, intern(namespace), now, count)
        if len(self._written_events) > MAX_CACHE_ENTRIES:
            self._written_events.popitem(last=False)
        event = build_event_object(record, name, self._component, self._host, count, now)
        return requests.create(EVENTS, event, namespace, options=Options(), want=ResponseDetail.REVISION)


def _attach_event_cause(request: Request, record: EventRecord) -> Request:
    about = record.about
    return requests.attach_cause(request, f"{about.namespace}/{about.name}".lstrip("/"), about.revision)


def build_event_object(record: EventRecord, name: str, component: str, host: str, count: int, now: str) -> Object:
    """The ``v1`` Event object."""
    about = record.about
    reference = {
        "apiVersion": about.api_version,
        "kind": about.kind,
        "namespace": about.namespace,
        "name": about.name,
        "uid": about.uid,
        "resourceVersion": str(about.revision) if about.revision else "",
        "fieldPath": about.field_path,
    }
    event: Object = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": name, "namespace": about.namespace or "default"},
        "involvedObject": {key: value for key, value in reference.items() if value},
        "reason": record.reason,
        "message": record.message,
        "type": record.type,
        "source": {"component": component, "host": host} if host else {"component": component},
        "firstTimestamp": now,
        "lastTimestamp": now,
        "count": count,
        "reportingComponent": component,
        "reportingInstance": host,
    }
    if record.action:
        event["action"] = record.action
    return event
