"""Keeps a record for each pod of the node's manifests, so that the kubelet runs it like any other.

The uid of a static pod is a hash of its manifest. So a changed manifest is another pod, which starts once the one
before it has ended, and a restarted kubelet finds the containers of an unchanged one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from actors import Clock, Context
from actors.log import Log
from orchestrator.apimachinery.encoded import Object, decode_part, encode, encode_part
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.kubelet.admission import host_ports
from orchestrator.kubelet.messages import ManifestsChanged
from orchestrator.kubelet.pod import CONFIG_SEEN
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.static.manifests import Manifests, is_static_uid
from orchestrator.kubelet.static.mirrors import Mirrors
from orchestrator.kubelet.status import Host, pod_status

LOOK_SECONDS = 1.0
"""Interval for reading the manifests."""

log = Log(name="orchestrator.kubelet")


class StaticRecord(Record):
    """The record of a static pod. Its object is not in the API server, so its revision counts local changes."""

    __slots__ = ()

    static = True


class StaticPods:
    """A part of the kubelet's actor. ``warn`` records an Event of the Node, by reason and message."""

    def __init__(
        self, context: Context, mirrors: Mirrors, host: Host, clock: Clock, warn: Callable[[str, str], None]
    ) -> None:
        self._context = context
        self._host = host
        self._clock = clock
        self._warn = warn
        self._wanted: dict[str, Object] = {}
        self._problems: frozenset[str] = frozenset()
        self._records: dict[str, Record] = {}
        """The records of the static pods, by namespace and name."""
        self.mirrors = mirrors

    async def start(self, manifests: Manifests, runtime: Runtime) -> None:
        """Read the manifests now, and then every ``LOOK_SECONDS``."""
        await self._look(manifests, runtime)
        self._context.task(self._follow(manifests, runtime), "static pods")

    def is_outdated(self, uid: str) -> bool:
        """Whether this pod of the runtime is a static one that no manifest has."""
        return is_static_uid(uid) and uid not in self._wanted

    async def _follow(self, manifests: Manifests, runtime: Runtime) -> None:
        while True:
            await self._clock.sleep(LOOK_SECONDS)
            if await self._look(manifests, runtime):
                self._context.ref.tell_nowait(ManifestsChanged())

    async def _look(self, manifests: Manifests, runtime: Runtime) -> bool:
        """Read the manifests and return whether the set of pods changed.

        Simulated nodes read without a thread, so that virtual time works.
        """
        found = await asyncio.to_thread(manifests.read) if runtime.does_io else manifests.read()
        for problem in sorted(found.problems - self._problems):
            log.warning("a manifest of a static pod is ignored", reason=problem)
            self._warn("InvalidStaticPod", problem)
        changed = found.pods.keys() != self._wanted.keys()
        self._wanted, self._problems = found.pods, found.problems
        return changed

    def changes(self) -> tuple[list[Record], list[Record]]:
        """The records of new pods, and those of pods that have to end now."""
        now = self._clock.time()
        ending = [one for one in self._records.values() if one.uid not in self._wanted and not one.pod().deleting]
        for record in ending:
            metadata = decode_part(record.metadata) | {"deletionTimestamp": rfc3339(now)}
            record.take(encode_part(metadata), record.status, record.rest, record.revision + 1)
        # A new pod waits while a terminating static pod holds one of its host ports, or it would be rejected.
        held = {port[:2] for one in self._records.values() if one.pod().deleting for port in host_ports(one.pod())}
        new: list[Record] = []
        for record in (_record(pod, now) for pod in self._wanted.values()):
            if record.title not in self._records and held.isdisjoint(port[:2] for port in host_ports(record.pod())):
                self._records[record.title] = record
                self.mirrors.expect(record)
                new.append(record)
        return new, ending

    def keep_status(self, record: Record) -> None:
        """Store a static pod's status locally, as the API server would. Drop a finished pod so its successor starts."""
        if record.finished:
            if self._records.get(record.title) is record:
                del self._records[record.title]
                self.mirrors.withdraw(record)
                self._context.ref.tell_nowait(ManifestsChanged())
        elif record.observed.stop_by is None:
            update = record.update_to(pod_status(record.pod(), record.observed, self._host, self._clock.time()))
            if update is not None:
                record.written(update.status, record.revision + 1)
            self.mirrors.show(record)


def _record(pod: Object, now: float) -> Record:
    annotations = pod["metadata"]["annotations"] | {CONFIG_SEEN: rfc3339(now)}
    parts = encode(pod | {"metadata": pod["metadata"] | {"annotations": annotations}})
    return StaticRecord(parts.metadata, parts.status, parts.rest, 0, now)
