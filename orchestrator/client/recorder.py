"""Kubernetes Events: a component reports what it did to an object. Repetitions increase the count of one Event.

An Event's name ends in its time, as hexadecimal nanoseconds, so the Events of an object are listed in their order.
Events may be lost by design: a full queue drops the oldest, the rate for each object is limited, and a refused write
is not repeated. Messages never contain the contents of a Secret: callers name objects, not values.
"""

from collections import OrderedDict, deque
from collections.abc import Sequence
from copy import copy
from sys import intern
from typing import assert_never
from uuid import UUID

import msgspec

from actors import Actor, Clock, Ref, Tell, Trace
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.names import check_dns_subdomain
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client import requests
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import EVENTS, Kind
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.view import View
from orchestrator.occurrences import log_occurrence

MAX_CACHE_ENTRIES = 4096
"""The size of two LRU caches: of Events, to count repetitions, and of objects, to limit their rate of Events."""
BURST = 25.0
REFILL_PER_SECOND = 1.0 / 300.0
"""Rate limit for one source, object and type: a burst, then one Event in five minutes (client-go's spam filter)."""
FLUSH_SECONDS = 0.25
"""Delay before records are written, so that many share a batch."""
MAX_PENDING_RECORDS = 131_072
"""The most Event records that may wait. Beyond that the oldest is dropped. The kubelets share this limit."""
MAX_BATCH_RECORDS = 512
"""The most Event records that are written in one batch."""
NANOSECONDS = 1_000_000_000
RETRIED_CODES = (404, 409)
"""The status codes after which a record is written once more: its Event has expired, or its name was taken."""
MAX_RECORDS_PER_MESSAGE = 512
"""The most Event records in one ``EventRecords`` message. The scheduler reports bound pods in such groups."""
MAX_NAME_CHARACTERS = 253
"""The limit for the name of an object."""
MAX_MESSAGE_CHARACTERS = 1024
"""The API's limit for the message of an Event."""
NORMAL = "Normal"
WARNING = "Warning"
EVICTION_REASONS = frozenset(("Evicted", "Preempted", "TaintManagerEviction", "DeviceTaintManagerEviction"))
"""The reasons of the Events that also go into the daemon's log. Podium writes the whole text of their messages."""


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
    time: int = 0
    """When it happened, in Unix nanoseconds. If zero, the writer uses the time at which it receives the record."""
    component: str = ""
    """The component that reports the Event. If empty, the writer uses its own component."""
    host: str = ""
    """The node on which the component runs. If empty, the writer uses its own host."""
    annotations: dict[str, str] | None = None


class EventRecords(Tell, wire_name="orchestrator.client.recorder.Records"):
    """Several records in one message."""

    records: list[EventRecord]


class FlushEvents(Tell, wire_name="orchestrator.client.recorder.Flush"):
    """Write the waiting records."""


def build_involved_object(kind: Kind, view: View, field_path: str = "") -> InvolvedObject:
    return InvolvedObject(kind.api_version, kind.kind, view.namespace, view.name, view.uid, view.revision, field_path)


def build_event_record(
    about: InvolvedObject, event_type: str, reason: str, message: str, *, action: str = "", time: int = 0
) -> EventRecord:
    return EventRecord(about, event_type, reason, message[:MAX_MESSAGE_CHARACTERS], action, time)


class EventClock:
    """Issues increasing timestamps, also while virtual time stands still. The components of a process share one."""

    __slots__ = ("_clock", "_last")

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._last = 0

    def take_timestamp(self) -> int:
        """The time in Unix nanoseconds. The timestamps follow a wall clock that is set back by more than a second."""
        now = int(self._clock.time() * NANOSECONDS)
        self._last = self._last + 1 if 0 <= self._last - now < NANOSECONDS else now
        return self._last


class EventRecorder:
    """The interface for components. ``event`` and ``events`` never wait and never fail."""

    def __init__(self, writer: Ref[EventRecord | EventRecords] | None, clock: EventClock | None = None) -> None:
        self._writer = writer
        self._clock = clock
        self._component = self._host = ""

    def with_source(self, *, component: str = "", host: str = "") -> EventRecorder:
        """A recorder that shares this recorder's writer, and whose Events name another component or host."""
        recorder = copy(self)
        recorder._component, recorder._host = component, host
        return recorder

    @property
    def host(self) -> str:
        return self._host

    def take_timestamp(self) -> int:
        """The ``time`` for a record that is reported later."""
        return 0 if self._clock is None else self._clock.take_timestamp()

    def event(
        self,
        about: InvolvedObject,
        type: str,
        reason: str,
        message: str,
        *,
        action: str = "",
        annotations: dict[str, str] | None = None,
    ) -> None:
        if self._writer is not None:
            message, time = message[:MAX_MESSAGE_CHARACTERS], self.take_timestamp()
            self._writer.tell_nowait(
                EventRecord(about, type, reason, message, action, time, self._component, self._host, annotations)
            )

    def events(self, records: Sequence[EventRecord]) -> None:
        """Report many Events with few messages."""
        if self._component or self._host:
            source = {"component": self._component, "host": self._host}
            records = [msgspec.structs.replace(record, **source) for record in records]
        if self._writer is not None:
            for start in range(0, len(records), MAX_RECORDS_PER_MESSAGE):
                self._writer.tell_nowait(EventRecords(list(records[start : start + MAX_RECORDS_PER_MESSAGE])))


class _WrittenEvent(msgspec.Struct):
    name: str
    namespace: str
    count: int


class EventWriter(Actor):
    """Writes and counts the Events of a group of components. After a restart the counts begin anew."""

    def __init__(self, client: Client, component: str, host: str = "") -> None:
        self._client = client
        self._component = component
        self._host = host
        self._written_events: OrderedDict[tuple[str, ...], _WrittenEvent] = OrderedDict()
        self._buckets: OrderedDict[str, tuple[float, float]] = OrderedDict()
        self._pending: deque[EventRecord] = deque(maxlen=MAX_PENDING_RECORDS)
        self._flush_scheduled = False

    async def start(self) -> None:
        self._event_clock = EventClock(self.context.clock)

    async def receive(self, message: EventRecord | EventRecords | FlushEvents) -> None:
        match message:
            case EventRecord():
                self._enqueue_record(message)
            case EventRecords():
                for record in message.records:
                    self._enqueue_record(record)
            case FlushEvents():
                self.context.task(self._flush_records(), "flush")
            case _:
                assert_never(message)

    def _enqueue_record(self, record: EventRecord) -> None:
        about = record.about
        if record.reason in EVICTION_REASONS:
            _log_eviction(record)
        subject = intern(about.uid) or f"{about.kind}/{about.namespace}/{about.name}"
        if record.component:
            subject = f"{record.component}/{subject}"
        if not self._take_rate_token(subject if record.type == NORMAL else f"{subject}/{record.type}"):
            return
        self._pending.append(record if record.time else self._stamp_record(record))
        if not self._flush_scheduled:
            self._flush_scheduled = True
            self.context.send_after(FLUSH_SECONDS, FlushEvents())

    def _stamp_record(self, record: EventRecord) -> EventRecord:
        return msgspec.structs.replace(record, time=self._event_clock.take_timestamp())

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
        """Write the waiting records. A full batch of newer records follows at once, and a smaller batch waits."""
        self.context.cause = Trace(f"events-{self._component}", self.context.path)
        while True:
            records = [self._pending.popleft() for _ in range(min(len(self._pending), MAX_BATCH_RECORDS))]
            if retried := await self._write_records(records):
                await self._write_records([self._stamp_record(record) for record in retried])
            if len(records) < MAX_BATCH_RECORDS or not self._pending:
                break
        self._flush_scheduled = bool(self._pending)
        if self._pending:
            self.context.send_after(FLUSH_SECONDS, FlushEvents())

    async def _write_records(self, records: list[EventRecord]) -> list[EventRecord]:
        """Write one batch. Returns the records that need a new Event."""
        repetitions: dict[tuple[str, ...], list[EventRecord]] = {}
        for record in records:
            repetitions.setdefault(_build_repetition_key(record), []).append(record)
        batch = [
            _attach_event_cause(self._build_write_request(key, equal_records), equal_records[-1])
            for key, equal_records in repetitions.items()
        ]
        try:
            responses = await self._client.batch(batch)
        except TransportError:
            return []
        retried = []
        for (key, equal_records), response in zip(repetitions.items(), responses, strict=True):
            if response.code >= 400:
                self._written_events.pop(key, None)
                retried += equal_records if response.code in RETRIED_CODES else []
        return retried

    def _build_write_request(self, key: tuple[str, ...], equal_records: list[EventRecord]) -> Request:
        first, last_time = equal_records[0], rfc3339(equal_records[-1].time // NANOSECONDS)
        written = self._written_events.get(key)
        if written is not None:
            self._written_events.move_to_end(key)
            written.count += len(equal_records)
            change: Object = {"count": written.count, "lastTimestamp": last_time, "message": first.message}
            return requests.patch(EVENTS, written.name, written.namespace, change, want=ResponseDetail.REVISION)
        namespace, name = first.about.namespace or "default", self._generate_name(first)
        self._written_events[key] = _WrittenEvent(name, intern(namespace), len(equal_records))
        if len(self._written_events) > MAX_CACHE_ENTRIES:
            self._written_events.popitem(last=False)
        component, host = first.component or self._component, first.host or self._host
        event = build_event_object(first, name, component, host, len(equal_records), last_time)
        return requests.create(EVENTS, event, namespace, want=ResponseDetail.REVISION)

    def _generate_name(self, record: EventRecord) -> str:
        """The object's name and the time, or a UUID if that is not a valid name, as in client-go."""
        name = f"{record.about.name}.{record.time:x}"
        if len(name) > MAX_NAME_CHARACTERS or check_dns_subdomain(record.about.name):
            return str(UUID(int=self.context.random.getrandbits(128), version=4))
        return name


def _log_eviction(record: EventRecord) -> None:
    about, message = record.about, record.message.strip()
    if about.kind == "Pod" and not message.startswith("Cancelling"):
        event = "pod was rejected" if message.startswith("Pod was rejected") else "pod was evicted"
        pod = f"{about.namespace}/{about.name}"
        log_occurrence(event, warning=True, pod=pod, node=record.host, by=record.reason, reason=message, uid=about.uid)


def _build_repetition_key(record: EventRecord) -> tuple[str, ...]:
    about = record.about
    key = (about.kind, about.namespace, about.name, about.uid, about.field_path, record.type, record.reason)
    return (*map(intern, key), intern(record.component), intern(record.host), record.message)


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
        "firstTimestamp": rfc3339(record.time // NANOSECONDS) if record.time else now,
        "lastTimestamp": now,
        "count": count,
        "reportingComponent": component,
        "reportingInstance": host,
    }
    if record.action:
        event["action"] = record.action
    if record.annotations:
        event["metadata"]["annotations"] = record.annotations
    return event
