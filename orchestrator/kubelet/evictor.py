"""Evicts pods from a machine that runs out of memory or disk space, one at a time."""

from __future__ import annotations

from collections.abc import Iterable

from actors import Clock
from actors.log import Log
from orchestrator.kubelet.disk_limits import Disks
from orchestrator.kubelet.materials import Claims, Materials
from orchestrator.kubelet.observed import Verdict
from orchestrator.kubelet.pressure import MEMORY, Candidate, choose, explained, is_critical, shortages
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.usage import Machines

TRANSITION_SECONDS = 300.0
"""How long a condition of the Node outlives its cause, so that evicted pods do not come back at once."""

log = Log(name="orchestrator.kubelet")


class Evictor:
    """A part of the kubelet's actor. Without a machine of its own, a node has no pressure."""

    __slots__ = ("_clock", "_materials", "_runtime", "_seen", "pressure")

    def __init__(self, runtime: Runtime, materials: Materials, clock: Clock) -> None:
        self._runtime = runtime
        self._materials = materials
        self._clock = clock
        self._seen: dict[str, float] = {}
        self.pressure: frozenset[str] = frozenset()
        """The conditions of the Node that are true."""

    async def check(self, records: Iterable[Record]) -> tuple[Record, Verdict] | None:
        """Update ``pressure`` and choose the pod to evict, if there is one. Raises ``RuntimeFailure``."""
        usage = await self._runtime.machine_usage() if isinstance(self._runtime, Machines) else None
        found = [] if usage is None else [*shortages(usage)]
        now = self._clock.monotonic()
        self._seen |= {one.condition: now for one in found}
        self.pressure = frozenset(one for one, at in self._seen.items() if now - at < TRANSITION_SECONDS)
        if not found:
            return None
        alive = {one.uid: one for one in records if not one.finished and one.observed.alive()}
        if any(one.observed.verdict is not None for one in alive.values()):
            return None  # What it leaves may be enough.
        worst = found[0]
        used = await (self._memory() if worst.resource == MEMORY else self._disk(alive.values()))
        pods = [one.pod() for one in alive.values()]
        candidates = [Candidate(pod, used.get(pod.uid, 0)) for pod in pods if not is_critical(pod)]
        chosen = choose(candidates, worst.resource)
        if chosen is None:
            log.warning("the machine runs out of a resource, and no pod can be evicted", resource=worst.resource)
            return None
        return alive[chosen.pod.uid], Verdict("Evicted", explained(worst, chosen))

    async def _memory(self) -> dict[str, int]:
        """The working sets of all pods."""
        figures = await self._runtime.figures()
        return {pod.uid: sum(one.memory_bytes for one in pod.containers) for pod in figures}

    async def _disk(self, records: Iterable[Record]) -> dict[str, int]:
        """What pods have written to their containers and to volumes that end with them."""
        found = {}
        for record in records:
            used = await self._materials.local_bytes(record.uid) if isinstance(self._materials, Claims) else 0
            if isinstance(self._runtime, Disks):
                for seen in record.observed.containers.values():
                    try:
                        used += await self._runtime.disk_bytes(seen.id)
                    except RuntimeFailure:
                        continue  # It has just ended.
            found[record.uid] = used
        return found
