"""Writes pod statuses to the API server. All pending writes go out as one batch, one batch at a time."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import Object, decode_part, encode_part
from orchestrator.client.client import Client, status_of
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import MAX_BATCH_REQUESTS, Cause, PatchType, Request, Response, Verb, Want
from orchestrator.client.requests import because
from orchestrator.kubelet.record import Record, StatusUpdate
from orchestrator.kubelet.status import Host, pod_status

RETRY_SECONDS = 0.5
"""The delay before a batch that got no answer is sent again."""
REFUSED_SECONDS = 5.0
"""The delay before a write that the server refused is tried again."""
MAX_RECORDS_PER_BATCH = MAX_BATCH_REQUESTS // 2
"""The most pods in one batch. Each takes at most two writes: its last status and its deletion."""

log = Log(name="orchestrator.kubelet")


class _Write:
    """A write of a pod that was requested and is not answered yet."""

    __slots__ = ("part", "record", "revision")

    def __init__(self, record: Record, part: bytes | None) -> None:
        self.record = record
        self.part = part
        """The status that is written; None if the write deletes the pod."""
        self.revision = record.revision


class StatusWriter:
    """Owns the set of pods whose status may differ from what was written: bounded by the pods of the node."""

    __slots__ = ("_client", "_clock", "_dirty", "_flushing", "_forget", "_host", "_keep", "_spawn")

    def __init__(
        self,
        client: Client,
        host: Host,
        clock: Clock,
        *,
        spawn: Callable[[Coroutine[Any, Any, None], str], object],
        forget: Callable[[Record], None],
        keep: Callable[[Record], None],
    ) -> None:
        """``keep`` stores the status of a static pod locally, because that must not wait for the API server."""
        self._keep = keep
        self._client = client
        self._host = host
        self._clock = clock
        self._spawn = spawn
        self._forget = forget
        self._dirty: dict[str, Record] = {}
        self._flushing = False

    def mark(self, record: Record) -> None:
        """This pod's status may have changed, or the pod is to be deleted."""
        if record.static:
            self._keep(record)
        else:
            self._dirty[record.uid] = record

    def flush_soon(self) -> None:
        """Begin to write the pending statuses. If a batch is already being written, they go with the next one."""
        if self._dirty and not self._flushing:
            self._flushing = True
            self._spawn(self._flush(), "status writer")

    async def _flush(self) -> None:
        try:
            while self._dirty:
                await self._flush_once()
        finally:
            self._flushing = False

    async def _flush_once(self) -> None:
        now = self._clock.time()
        requests: list[Request] = []
        writes: list[_Write] = []
        for uid in list(self._dirty)[:MAX_RECORDS_PER_BATCH]:
            self._collect(self._dirty.pop(uid), now, requests, writes)
        if not requests:
            return
        try:
            responses = await self._client.batch(requests)
        except TransportError as failure:
            log.warning("statuses were not written", reason=str(failure), writes=len(writes))
            for write in writes:
                write.record.sending = None
                self.mark(write.record)
            await self._clock.sleep(RETRY_SECONDS)
            return
        for write, response in zip(writes, responses, strict=True):
            self._answered(write, response)

    def _collect(self, record: Record, now: float, requests: list[Request], writes: list[_Write]) -> None:
        if record.finished:
            if record.observed.gone:
                self._forget(record)
                return
            update = record.update_to(decode_part(record.final)) if record.final is not None else None
            if update is not None:
                requests.append(status_request(record, update))
                writes.append(_Write(record, update.status))
            requests.append(because(record.deletion(), record.title, record.revision))
            writes.append(_Write(record, None))
            return
        if record.observed.gone or record.observed.stop_by is not None:
            return
        pod = record.pod()
        if pod.status.get("phase") in ("Succeeded", "Failed") and not record.observed.containers:
            record.rests()  # the pod has ended and its containers are removed: its last status is final
            return
        status: Object = pod_status(pod, record.observed, self._host, now)
        update = record.update_to(status)
        if update is not None:
            record.sending = update.status
            requests.append(status_request(record, update))
            writes.append(_Write(record, update.status))
        record.rests()

    def _answered(self, write: _Write, response: Response) -> None:
        record = write.record
        if write.part is None:
            self._deleted(record, response)
            return
        record.sending = None
        if response.code < 400:
            record.written(write.part, response.revision)
        elif response.code == 409:
            if record.revision > write.revision:
                self.mark(record)  # The newer object has arrived already. Otherwise its watch event marks the pod.
            record.conflicted = True
        elif response.code != 404:
            self._refused(record, response)

    def _deleted(self, record: Record, response: Response) -> None:
        if response.code in (404, 409):
            self._forget(record)  # the pod was deleted, and perhaps replaced by one of the same name
        elif response.code >= 400:
            self._refused(record, response)

    def _refused(self, record: Record, response: Response) -> None:
        message = status_of(response).get("message", "")
        log.warning("a write was refused", pod=record.title, code=response.code, reason=message)
        self._clock.call_later(REFUSED_SECONDS, lambda: self._again(record))

    def _again(self, record: Record) -> None:
        self.mark(record)
        self.flush_soon()


def status_request(record: Record, update: StatusUpdate) -> Request:
    """A patch with uid and resourceVersion as preconditions."""
    metadata = {"uid": record.uid, "resourceVersion": str(record.revision)}
    body = encode_part({"metadata": metadata, "status": update.patch})
    target = PODS.target(record.namespace, record.name, "status")
    cause = Cause(record.title, record.revision)
    return Request(Verb.PATCH, target, body, PatchType.MERGE, want=Want.REVISION, cause=cause)
