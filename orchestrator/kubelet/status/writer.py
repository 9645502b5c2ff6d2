"""Writes pod statuses to the API server. All pending writes go out as one batch, one batch at a time."""

from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import Object, decode_part, encode_part
from orchestrator.client.client import Client, decode_status
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import MAX_BATCH_REQUESTS, Cause, PatchType, Request, Response, ResponseDetail, Verb
from orchestrator.client.requests import attach_cause
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.state import PodState, StatusUpdate
from orchestrator.kubelet.status.pod_status import HostInfo, build_pod_status

if TYPE_CHECKING:
    from orchestrator.kubelet.devices.plugins import DevicePlugins
    from orchestrator.kubelet.dra.claims import ClaimManager

RETRY_SECONDS = 0.5
"""The delay before a batch that got no response is sent again."""
REFUSED_SECONDS = 5.0
"""The delay before a write that the server refused is tried again."""
MAX_RECORDS_PER_BATCH = MAX_BATCH_REQUESTS // 2
"""The most pods in one batch. Each takes at most two writes: its last status and its deletion."""
STATUS = "status"

STATUS_WRITING = BackgroundWork(
    "pod-status",
    "the API server refuses the status or the deletion of a pod",
    "change the admission policy, webhook or permission that the cause names",
    expiry_seconds=60,
)

log = Log(name="orchestrator.kubelet")


class _PendingWrite:
    """A write of a pod that was requested and is not answered yet."""

    __slots__ = ("part", "record", "revision")

    def __init__(self, pod_state: PodState, part: bytes | None) -> None:
        self.record = pod_state
        self.part = part
        """The status that is written; None if the write deletes the pod."""
        self.revision = pod_state.revision


class StatusWriter:
    """Owns the set of pods whose status may differ from what was written: bounded by the pods of the node."""

    __slots__ = (
        "_boundary",
        "_claims",
        "_client",
        "_clock",
        "_devices",
        "_dirty",
        "_flushing",
        "_forget",
        "_has_refusals",
        "_host",
        "_refused",
        "_spawn",
        "_store_static",
    )

    def __init__(
        self,
        client: Client,
        host: HostInfo,
        clock: Clock,
        boundary: PodBoundary,
        *,
        spawn: Callable[[Coroutine[Any, Any, None], str], object],
        forget: Callable[[PodState], None],
        store_static: Callable[[PodState], None],
        devices: DevicePlugins | None = None,
        claims: ClaimManager | None = None,
    ) -> None:
        """Create the writer. ``store_static`` stores the status of a static pod locally, because that must not wait for
        the API server."""
        self._boundary = boundary
        self._store_static = store_static
        self._devices = devices
        self._claims = claims
        self._client = client
        self._host = host
        self._clock = clock
        self._spawn = spawn
        self._forget = forget
        self._dirty: dict[str, PodState] = {}
        self._refused: dict[str, PodState] | None = None
        """The pods that wait for the retry of a write."""
        self._flushing = False
        self._has_refusals = False
        """Whether a write was ever refused. Until then, no success has to be reported."""

    def mark_dirty(self, pod_state: PodState) -> None:
        """This pod's status may have changed, or the pod is to be deleted."""
        if pod_state.observed.lost_containers is None and (
            pod_state.static or "containerStatuses" in pod_state.pod().status
        ):
            return  # The runtime has not reported the pod yet, so any status would deny containers that may be running.
        if pod_state.static:
            with self._boundary.guard(pod_state, STATUS):
                self._store_static(pod_state)
        else:
            self._dirty[pod_state.uid] = pod_state

    @property
    def is_idle(self) -> bool:
        """Whether the API server has answered the writes of all marked pods."""
        return not self._dirty and not self._flushing

    def flush_soon(self) -> None:
        """Begin to write the pending statuses. If a batch is already being written, they go with the next one."""
        if self._dirty and not self._flushing:
            self._flushing = True
            self._spawn(self._flush_all(), "status writer")

    async def _flush_all(self) -> None:
        try:
            while self._dirty:
                await self._flush_batch()
        finally:
            self._flushing = False

    async def _flush_batch(self) -> None:
        now = self._clock.time()
        requests: list[Request] = []
        writes: list[_PendingWrite] = []
        for uid in list(self._dirty)[:MAX_RECORDS_PER_BATCH]:
            pod_state = self._dirty.pop(uid)
            try:
                self._collect_writes(pod_state, now, requests, writes)
            except Exception as error:
                self._boundary.report_exception(pod_state, STATUS, error)
                pod_state.final_status = None  # The retry deletes a finished pod without its last status.
            else:
                if self._boundary.suspended:
                    self._boundary.report_success(pod_state, STATUS)
        if not requests:
            return
        try:
            responses = await self._client.batch(requests)
        except TransportError as failure:
            log.warning("statuses were not written", reason=str(failure), writes=len(writes))
            for write in writes:
                write.record.status_in_flight = None
                self.mark_dirty(write.record)
            await self._clock.sleep(RETRY_SECONDS)
            return
        for write, response in zip(writes, responses, strict=True):
            self._handle_response(write, response)

    def _collect_writes(
        self, pod_state: PodState, now: float, requests: list[Request], writes: list[_PendingWrite]
    ) -> None:
        if pod_state.finished:
            if pod_state.observed.object_deleted:
                self._forget(pod_state)
                return
            update = (
                pod_state.build_status_update(decode_part(pod_state.final_status))
                if pod_state.final_status is not None
                else None
            )
            if update is not None:
                requests.append(build_status_request(pod_state, update))
                writes.append(_PendingWrite(pod_state, update.status))
            requests.append(attach_cause(pod_state.build_delete_request(), pod_state.title, pod_state.revision))
            writes.append(_PendingWrite(pod_state, None))
            return
        observed = pod_state.observed
        if self._boundary.suspended and self._boundary.is_held(pod_state.uid):
            return
        if observed.object_deleted or (observed.stop_by is not None and not observed.containers):
            return
        pod = pod_state.pod()
        if pod.status.get("phase") in ("Succeeded", "Failed") and not observed.containers:
            pod_state.drop_decoded_view()  # the pod has ended and its containers are removed: its last status is final
            return
        # Once the removal has begun, the runtime no longer knows how the containers ended.
        final_status = pod_state.final_status
        status: Object = decode_part(final_status) if final_status else build_pod_status(pod, observed, self._host, now)
        if self._devices is not None:
            self._devices.add_health_to_status(pod_state.uid, status)
        if self._claims is not None:
            self._claims.update_status(pod, status, is_running=observed.has_running_container())
        update = pod_state.build_status_update(status)
        if update is not None:
            pod_state.status_in_flight = update.status
            requests.append(build_status_request(pod_state, update))
            writes.append(_PendingWrite(pod_state, update.status))
        pod_state.drop_decoded_view()

    def _handle_response(self, write: _PendingWrite, response: Response) -> None:
        pod_state = write.record
        is_last_write = write.part is None or not pod_state.finished
        if self._has_refusals and is_last_write and (response.code < 400 or response.code == 404):
            STATUS_WRITING.report_success(subject=pod_state.title)
        if write.part is None:
            self._handle_delete_response(pod_state, response)
            return
        pod_state.status_in_flight = None
        if response.code < 400:
            pod_state.record_status_write(write.part, response.revision)
        elif response.code == 409:
            if pod_state.revision > write.revision:
                self.mark_dirty(pod_state)  # The newer object has arrived already.
            else:
                self._retry_later(pod_state)  # Usually, the watch event of the newer object comes first.
            pod_state.conflicted = True
        elif response.code != 404:
            self._log_and_retry_later(pod_state, response)

    def _handle_delete_response(self, pod_state: PodState, response: Response) -> None:
        if response.code == 404:
            self._forget(pod_state)
        elif response.code == 409:  # If another pod has taken the name, the watch reports the deletion of this pod.
            self._retry_later(pod_state)
        elif response.code >= 400:
            self._log_and_retry_later(pod_state, response)

    def _log_and_retry_later(self, pod_state: PodState, response: Response) -> None:
        message = decode_status(response).get("message", "")
        log.warning("a write was refused", pod=pod_state.title, code=response.code, reason=message)
        STATUS_WRITING.report_failure(message or f"code {response.code}", subject=pod_state.title)
        self._has_refusals = True
        self._retry_later(pod_state)

    def _retry_later(self, pod_state: PodState) -> None:
        if self._refused is None:
            self._refused = {}
            self._spawn(self._retry_writes(self._refused), "status retry")
        self._refused[pod_state.uid] = pod_state

    async def _retry_writes(self, refused: dict[str, PodState]) -> None:
        await self._clock.sleep(REFUSED_SECONDS)
        self._refused = None
        for pod_state in refused.values():
            self.mark_dirty(pod_state)
        self.flush_soon()


def build_status_request(pod_state: PodState, update: StatusUpdate) -> Request:
    """A patch with uid and resourceVersion as preconditions."""
    metadata = {"uid": pod_state.uid, "resourceVersion": str(pod_state.revision)}
    body = encode_part({"metadata": metadata, "status": update.patch})
    target = PODS.target(pod_state.namespace, pod_state.name, "status")
    cause = Cause(pod_state.title, pod_state.revision)
    return Request(Verb.PATCH, target, body, PatchType.MERGE, want=ResponseDetail.REVISION, cause=cause)
