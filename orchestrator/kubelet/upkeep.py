"""What a node with real containers does every few seconds: it evicts pods, updates volumes and collects garbage."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from actors import Context
from actors.log import Log
from orchestrator.kubelet.disk_limits import over_limit
from orchestrator.kubelet.evictor import Evictor
from orchestrator.kubelet.garbage.collector import ImageCollector
from orchestrator.kubelet.garbage.remains import remove_remains
from orchestrator.kubelet.materials import Materials
from orchestrator.kubelet.node_keeper import NodeKeeper
from orchestrator.kubelet.observed import Verdict
from orchestrator.kubelet.phase import is_terminal
from orchestrator.kubelet.pressure import EVICTED, GRACE_SECONDS
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime

IMAGES_SECONDS = 60.0
"""Interval for looking for images to delete."""

log = Log(name="orchestrator.kubelet")


class Upkeep:
    """A part of the kubelet's actor, which works in tasks. ``evict`` ends a pod."""

    def __init__(
        self,
        context: Context,
        runtime: Runtime,
        materials: Materials,
        *,
        node: NodeKeeper,
        records: Mapping[str, Record],
        images: ImageCollector | None,
        evict: Callable[[Record, Verdict], None],
    ) -> None:
        self._context = context
        self._runtime = runtime
        self._materials = materials
        self._node = node
        self._records = records
        self._images = images
        self._evict = evict
        self._evictor = Evictor(runtime, materials, context.clock, node.config.settings, images)
        self._busy = False
        self._collected_at: float | None = context.clock.monotonic()
        # The time of the last image garbage collection; None while one is running.

    def begin(self) -> None:
        """Begin a round of the periodic work, unless the last one is still under way."""
        if not self._busy:
            self._busy = True
            self._context.task(self._round(), "upkeep")
        if self._images is not None:
            self._images.note_use(self._records.values())
            last = self._collected_at
            if last is not None and self._context.clock.monotonic() - last >= IMAGES_SECONDS:
                self._collected_at = None
                self._context.task(self._collect(self._images), "image collection")

    async def _round(self) -> None:
        try:
            records = list(self._records.values())
            stopped = (one for one in records if one.observed.containers and not one.observed.alive())
            evicted = [one for one in stopped if one.pod().status.get("reason") == EVICTED]
            await remove_remains(evicted, self._runtime, self._materials)
            await self._relieve(records)
            for record in records:
                observed = record.observed
                if observed.volumes_ready and observed.terminating_since is None and not record.finished:
                    await self._refresh(record)
        finally:
            self._busy = False

    async def _refresh(self, record: Record) -> None:
        """Update the files of volumes from their ConfigMaps and Secrets, renew tokens, and enforce limits of disk."""
        pod = record.pod()
        if is_terminal(pod):
            return
        try:
            await self._materials.prepare(pod, record.object())
            why = await self._materials.overfull(pod, record.object())
            why = why or await over_limit(pod, record.observed, self._runtime, self._materials)
        except RuntimeFailure as failure:
            log.warning("volumes were not refreshed", pod=record.title, reason=failure.message)
            return
        if why and not record.static:  # A static pod is not evicted, because nothing would replace it.
            self._evict(record, Verdict(EVICTED, why, GRACE_SECONDS))

    async def _relieve(self, records: list[Record]) -> None:
        try:
            found = await self._evictor.check(records)
        except (RuntimeFailure, OSError) as failure:
            log.warning("the machine was not measured", node=self._node.config.name, reason=str(failure))
            return
        if found is not None:
            self._evict(*found)
        if self._evictor.pressure != self._node.pressure:
            self._node.pressure = self._evictor.pressure
            if self._node.uid:
                await self._node.report()

    async def _collect(self, images: ImageCollector) -> None:
        try:
            await images.collect()
        except (RuntimeFailure, OSError) as failure:
            log.warning("images were not collected", node=self._node.config.name, reason=str(failure))
        finally:
            self._collected_at = self._context.clock.monotonic()
