"""Decides which in-place resizes the node grants, applies them, and records their progress."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NODES
from orchestrator.kubelet.placement import granted_sizes, holds_resources
from orchestrator.kubelet.pod import Resources
from orchestrator.kubelet.qos import qos_class
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.reporter import Reporter
from orchestrator.kubelet.resize import (
    COMPUTE,
    DEFERRED,
    ERROR,
    INFEASIBLE,
    WHOLE,
    Finding,
    Resize,
    container_size,
    is_done,
    lacking,
    larger,
    pod_size,
    requested,
    sizes,
    told,
)
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerFigures, Resizing, Runtime

RETRY_SECONDS = 10.0
"""The delay before a failed resize is tried again."""

log = Log(name="orchestrator.kubelet")


class Resizer:
    """One per kubelet."""

    __slots__ = ("_client", "_clock", "_node", "_report", "_runtime")

    def __init__(self, client: Client, node: str, runtime: Runtime, reporter: Reporter, clock: Clock) -> None:
        self._client = client
        self._node = node
        self._runtime = runtime
        self._report = reporter
        self._clock = clock

    async def settle(self, records: Mapping[str, Record]) -> list[Record]:
        """Decide on every resize that the node has not granted yet. Returns the pods whose resize state changed."""
        waiting = [one for one in records.values() if _is_waiting(one)]
        if not waiting:
            return []
        try:
            allocatable = ((await self._client.get(NODES, self._node)).get("status") or {}).get("allocatable") or {}
        except (StatusError, TransportError) as failure:
            log.warning("resizes wait", node=self._node, reason=str(failure))
            return []
        waiting.sort(key=_turn)
        return [record for record in waiting if self._decide(record, records, allocatable)]

    def _decide(self, record: Record, records: Mapping[str, Record], allocatable: Object) -> bool:
        """Whether something changed."""
        resize, pod = _resize(record), record.pod()
        wanted, generation, now = sizes(pod.spec), pod.metadata.generation, self._clock.time()
        if wanted == resize.allocated:  # taken back
            resize.pending = None
            self._finish(record)
            return True
        if isinstance(self._runtime, Resizing):
            beside = [one for one in records.values() if one is not record and holds_resources(one)]
            others = [requested(one.pod().spec, granted_sizes(one)) for one in beside]
            used = {item: sum(one[item] for one in others) for item in COMPUTE}
            reason, why = DEFERRED, lacking(requested(pod.spec, wanted), used, allocatable)
        else:
            reason, why = INFEASIBLE, f"the {self._runtime.name} runtime cannot resize containers"
        if why:
            return self._wait(record, Finding(reason, why, generation, now))
        resize.allocated, resize.pending, resize.retry_at = wanted, None, 0.0
        resize.progress = Finding("", "", generation, now)
        self._report.normal(record, "ResizeStarted", told("Pod resize started", pod, generation))
        self._finish(record)
        return True

    def _wait(self, record: Record, found: Finding) -> bool:
        resize = _resize(record)
        held = resize.pending
        if held is not None and (held.reason, held.generation) == (found.reason, found.generation):
            return False
        resize.pending = found if held is None else msgspec.structs.replace(found, since=held.since)
        text = told(f"Pod resize {found.reason}", record.pod(), found.generation, found.message)
        self._report.warning(record, f"Resize{found.reason}", text)
        return True

    async def change(self, record: Record, name: str) -> None:
        """Apply the granted resources to a running container. An error fails only the resize, not the container."""
        resize = _resize(record)
        may, has = resize.allocated[name], resize.actuated[name]
        size, before = container_size(None, may), container_size(None, has)
        assert isinstance(self._runtime, Resizing), "otherwise nothing is granted"
        try:
            if size.memory_bytes and (not before.memory_bytes or size.memory_bytes < before.memory_bytes):
                await self._check_memory(record.uid, name, size.memory_bytes)
            await self._runtime.resize_container(record.observed.containers[name].id, size)
        except RuntimeFailure as failure:
            if record.observed.resize is resize:
                self._failed(record, resize, failure.message)
        else:
            self.changed(record, resize, name, may)

    async def change_pod(self, record: Record, *, grow: bool) -> None:
        """Apply the granted pod-level resources; with ``grow``, only the increases."""
        resize, spec = _resize(record), record.pod().spec
        size, before = pod_size(spec, resize.allocated), pod_size(spec, resize.actuated)
        assert isinstance(self._runtime, Resizing), "otherwise nothing is granted"
        if size is None or (not grow and not _is_done(record, pod=False)):
            return
        larger_size = size if before is None else larger(size, before)
        if grow and larger_size == before:
            return
        try:
            if not grow and size.memory_bytes and size != larger_size:
                await self._check_memory(record.uid, WHOLE, size.memory_bytes)
            await self._runtime.resize_pod(record.uid, larger_size if grow else size)
        except RuntimeFailure as failure:
            if record.observed.resize is resize:
                self._failed(record, resize, failure.message)
        else:
            if not grow:
                self.changed(record, resize, WHOLE, resize.allocated[WHOLE])

    async def _check_memory(self, uid: str, name: str, limit: int) -> None:
        """Raises ``RuntimeFailure`` if the container, or the pod, already uses more than its new limit: processes would
        be killed."""
        found = [one for pod in await self._runtime.figures() if pod.uid == uid for one in pod.containers]
        used = sum(_used(one) for one in found if name in (WHOLE, one.name))
        if used >= limit:
            what = f'container "{name}"' if name else "pod"
            text = f"attempting to set {what} memory limit ({limit}) below current usage ({used})"
            raise RuntimeFailure("ResizeFailed", f"cannot decrease memory limits: {text}")

    def changed(self, record: Record, resize: Resize, name: str, size: Resources) -> None:
        """Record that a resized or newly started container has ``size``.

        A newer size may have been granted meanwhile.
        """
        resize.actuated[name] = size
        if record.observed.resize is resize:
            self._finish(record)

    def _failed(self, record: Record, resize: Resize, why: str) -> None:
        """A granted resize could not be carried out."""
        now = self._clock.time()
        resize.retry_at = now + RETRY_SECONDS
        held = resize.progress
        if held is None or held.message != why:
            generation = held.generation if held is not None else record.pod().metadata.generation
            resize.progress = Finding(ERROR, why, generation, now if held is None else held.since)
            self._report.warning(record, "ResizeError", told("Pod resize error", record.pod(), generation, why))

    def _finish(self, record: Record) -> None:
        """End the resize when all running containers have what was granted. Forget it when that is also what the spec
        asks for."""
        resize, observed = _resize(record), record.observed
        if not observed.containers and (reported := _reported_running(record)):
            # The kubelet has just started, and has not asked the runtime about this pod yet.
            if not is_done(resize, [*reported, WHOLE]):
                return
        elif not _is_done(record, pod=observed.sandbox is not None and observed.sandbox.ready):
            return
        if resize.progress is not None:
            generation, resize.progress = resize.progress.generation, None
            self._report.normal(record, "ResizeCompleted", told("Pod resize completed", record.pod(), generation))
        if resize.allocated == sizes(record.pod().spec):
            observed.resize = None


def _is_done(record: Record, *, pod: bool) -> bool:
    """Whether the running containers, and with ``pod`` the pod as a whole, have what was granted."""
    observed = record.observed
    running = [name for name in observed.containers if observed.running(name)]
    return is_done(_resize(record), [*running, WHOLE] if pod else running)


def _reported_running(record: Record) -> list[str]:
    """The containers that run according to the pod's status."""
    status = record.pod().status
    listed = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    return [one["name"] for one in listed if "running" in (one.get("state") or {})]


def _used(figures: ContainerFigures) -> int:
    details = figures.details
    return figures.memory_bytes if details is None else details.memory_usage_bytes


def _resize(record: Record) -> Resize:
    assert record.observed.resize is not None, "only pods that are resized come here"
    return record.observed.resize


def _is_waiting(record: Record) -> bool:
    resize = record.observed.resize
    if resize is None or not holds_resources(record):
        return False
    return resize.pending is not None or sizes(record.pod().spec) != resize.allocated


def _turn(record: Record) -> tuple[bool, int, bool, float]:
    """The sort key of waiting resizes: those that free resources come first, then the highest priority, guaranteed
    pods, and the longest wait."""
    pod = record.pod()
    return _grows(record), -(pod.spec.priority or 0), qos_class(pod) != "Guaranteed", _since(record)


def _grows(record: Record) -> bool:
    spec = record.pod().spec
    new, old = requested(spec, sizes(spec)), requested(spec, _resize(record).allocated)
    return any(new[item] > old[item] for item in COMPUTE)


def _since(record: Record) -> float:
    pending = _resize(record).pending
    return pending.since if pending is not None else float("inf")
