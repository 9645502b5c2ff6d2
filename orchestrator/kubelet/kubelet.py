"""The kubelet's actor, which keeps the pods of one node as their objects specify.

It holds a ``Record`` for each pod and can rebuild all of them from the API server and the runtime: after a restart it
lists the pods, adopts running containers and removes orphans. ``Driver`` brings each pod to its specified state, within
the actor's handler if the runtime never waits, otherwise in a task that lives while the pod needs work. Statuses are
written in batches.
"""

from __future__ import annotations

from collections.abc import Awaitable, Coroutine
from typing import Any, NamedTuple

import msgspec

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.interned import interned_at
from orchestrator.client.client import Client, Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.node import OpenAttach, OpenExec, OpenLog, OpenPort
from orchestrator.client.node_images import ListImages, LoadImages, RemoveImage
from orchestrator.client.node_usage import NodeStats, NodeUsage, PodStats
from orchestrator.client.recorder import Recorder
from orchestrator.client.reflector import Open, Query, Reflector
from orchestrator.kubelet.admission import refuse
from orchestrator.kubelet.disk_limits import over_limit
from orchestrator.kubelet.driver import Driver
from orchestrator.kubelet.evictor import Evictor
from orchestrator.kubelet.executor import Executor
from orchestrator.kubelet.heartbeats import Heartbeats
from orchestrator.kubelet.hook import Hooks
from orchestrator.kubelet.images import list_images, load_images, remove_image
from orchestrator.kubelet.materials import Claims, Devices, Materials
from orchestrator.kubelet.messages import (
    CheckWatch,
    Describe,
    FindOrphans,
    Heartbeat,
    KubeletStatus,
    PodChanged,
    Refresh,
    Register,
    StopPods,
    Wake,
)
from orchestrator.kubelet.node import STATUS_HEARTBEATS, NodeConfig
from orchestrator.kubelet.node_keeper import NodeKeeper
from orchestrator.kubelet.observed import Verdict
from orchestrator.kubelet.opening import open_session
from orchestrator.kubelet.phase import is_terminal
from orchestrator.kubelet.placement import Placement, is_unchecked
from orchestrator.kubelet.pod import decode_spec, decode_uid
from orchestrator.kubelet.prober import Prober
from orchestrator.kubelet.probes import Probes
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.registrations import Registrations
from orchestrator.kubelet.reporter import Reporter
from orchestrator.kubelet.resize import Resize, noticed, restored
from orchestrator.kubelet.resizer import Resizer
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.status import Host
from orchestrator.kubelet.status_writer import StatusWriter
from orchestrator.kubelet.usage import node_usage, pod_usages
from orchestrator.kubelet.wakes import Wakes
from orchestrator.store.protocol import Changes, Event

REFRESH_SECONDS = 10.0
"""Interval for updating the files of volumes from ConfigMaps, Secrets and tokens."""
MAX_STEP_BACK_SECONDS = 2.0
"""By how much the wall clock may be set back without consequences: restarts and probes are late by as much."""
HURRY_SECONDS = 0.5
"""By how much a repeated ``StopPods`` must be earlier to have an effect: messages are delayed by different times."""

log = Log(name="orchestrator.kubelet")


class ClockSetBack(Exception):
    """The wall clock was set back. A new kubelet plans everything again."""


class PodWorkers(NamedTuple):
    """The parts that only a node with pods needs."""

    driver: Driver
    writer: StatusWriter
    wakes: Wakes
    resizer: Resizer
    placement: Placement


class Kubelet(Reflector):
    """``runtime`` and ``prober`` belong to this node and outlive the actor. All kubelets of the process share
    ``registrations`` and ``heartbeats``. ``clock`` defaults to the system's."""

    backoff_max_seconds = 10.0
    """Applies to the back-off of registrations too."""

    def __init__(
        self,
        client: Client,
        config: NodeConfig,
        runtime: Runtime,
        prober: Prober,
        materials: Materials,
        recorder: Recorder,
        registrations: Registrations,
        heartbeats: Heartbeats,
        clock: Clock | None = None,
    ) -> None:
        super().__init__(client)
        self._clock = clock
        self._registrations = registrations
        self._heartbeats = heartbeats
        self._config = config
        self._runtime = runtime
        self._prober = prober
        self._materials = materials
        self._recorder = recorder
        self._records: dict[str, Record] = {}
        self._beats = 0
        self._wall_offset: float | None = None
        # Wall time minus monotonic time, at the last heartbeat.
        self._refreshing = False
        self._stop_by: float | None = None
        self._node: NodeKeeper
        self._evictor: Evictor
        self._unchecked: list[Record] = []
        """New pods that may not fit the node."""
        self._resizing = False
        """Whether a pod has a resize under way."""
        self._workers: PodWorkers | None = None
        # Created with the first pod, to save memory on empty nodes.

    async def start(self) -> None:
        self._node = NodeKeeper(self._client, self._config, self._runtime, self._clock or self.context.clock)
        self._evictor = Evictor(self._runtime, self._materials, self._clock or self.context.clock)
        await self._runtime.start(self._pod_changed)
        if isinstance(self._materials, Devices) and self._materials.devices is not None:
            await self._materials.devices.open()
            self._node.devices = self._materials.devices
        if isinstance(self._materials, Claims):
            await self._materials.open()
        if self._materials.refreshes:
            self.context.send_every(REFRESH_SECONDS, Refresh())
        if self._config.register:
            self._registrations.ask(self.context.ref)
        else:
            self.context.ref.tell_nowait(Open(0))

    def _pod_workers(self) -> PodWorkers:
        if self._workers is None:
            self._workers = self._assemble()
        return self._workers

    def _assemble(self) -> PodWorkers:
        context = self.context
        clock = self._clock or context.clock
        host = Host(self._config.address, self._runtime.name, self._config.ipv6)
        reporter = Reporter(self._recorder, normal=self._config.normal_events)
        spawn, poke = context.task, self._pod_changed
        writer = StatusWriter(self._client, host, clock, spawn=spawn, forget=self._forget)
        probes = Probes(self._prober, reporter, clock, spawn=spawn, poke=poke)
        hooks = Hooks(self._runtime, self._prober, clock)
        resizer = Resizer(self._client, self._config.name, self._runtime, reporter, clock)
        shared = (hooks, resizer, reporter, clock, host)
        executor = Executor(self._runtime, self._materials, *shared, spawn=spawn, poke=poke)
        driver = Driver(self._runtime, executor, probes, writer, clock)
        placement = Placement(self._client, self._config.name, clock)
        return PodWorkers(driver, writer, Wakes(clock, self._wake), resizer, placement)

    async def receive(self, message: Any) -> Any:
        match message:
            case Changes():
                await self._changes(message)
            case PodChanged(uid=uid):
                await self._drive_all([self._records[uid]] if uid in self._records else [])
            case Wake():
                await self._probe(self._pod_workers().wakes.due(self._records))
            case Refresh():
                self._refresh_soon()
            case FindOrphans():
                await self._find_orphans(set())
            case Heartbeat():
                await self._beat()
            case CheckWatch():
                await self._check_silence()
            case Register():
                await self._register()
            case PodStats(uid=uid):
                return await self._answer(pod_usages(self._runtime, uid))
            case NodeStats():
                return await self._answer(self._usage(message))
            case OpenLog() | OpenExec() | OpenAttach() | OpenPort():
                opening = open_session(message, self._records, self._runtime, self.context, self._config.address)
                return self.context.later(opening, "open session")
            case ListImages():
                return self.context.later(list_images(self._runtime), "list images")
            case LoadImages():
                return self.context.later(load_images(message, self._runtime, self.context), "load images")
            case RemoveImage(name=name):
                return self.context.later(remove_image(name, self._runtime), "remove image")
            case StopPods(seconds=seconds):
                return await self._stop_pods(seconds)
            case Describe():
                return self._describe()
            case _:
                await super().receive(message)
        return None

    async def _usage(self, asked: NodeStats) -> NodeUsage:
        found = await node_usage(self._runtime, self._config.name, self._now(), asked)
        if asked.volumes and isinstance(self._materials, Claims):
            volumes = [one for record in list(self._records.values()) for one in await self._materials.claims(record)]
            found = msgspec.structs.replace(found, volumes=tuple(volumes))
        return msgspec.structs.replace(found, terminations=self._pod_workers().driver.terminations.counts())

    async def _answer(self, usage: Coroutine[Any, Any, Any]) -> Any:
        """Reply with the result. A runtime that waits must not delay the heartbeats."""
        return self.context.later(usage, "usage") if self._runtime.waits else await usage

    def _refresh_soon(self) -> None:
        if not self._refreshing:
            self._refreshing = True
            self.context.task(self._refresh(), "volume refresh")

    async def _refresh(self) -> None:
        """Update the files of volumes from their ConfigMaps and Secrets, and renew tokens before they expire."""
        try:
            await self._relieve()
            for record in list(self._records.values()):
                observed = record.observed
                if not observed.volumes_ready or observed.terminating_since is not None or record.finished:
                    continue
                pod = record.pod()
                if is_terminal(pod):
                    continue
                try:
                    await self._materials.prepare(pod, record.object())
                    why = await self._materials.overfull(pod, record.object())
                    why = why or await over_limit(pod, observed, self._runtime)
                    if why:
                        self._end(record, Verdict("Evicted", why))
                        self._pod_changed(record.uid)
                except RuntimeFailure as failure:
                    log.warning("volumes were not refreshed", pod=record.title, reason=failure.message)
        finally:
            self._refreshing = False

    async def _relieve(self) -> None:
        """Evict a pod if the machine runs out of memory or disk space."""
        try:
            found = await self._evictor.check(list(self._records.values()))
        except (RuntimeFailure, OSError) as failure:
            log.warning("the machine was not measured", node=self._config.name, reason=str(failure))
            return
        if self._evictor.pressure != self._node.pressure:
            self._node.pressure = self._evictor.pressure
            if self._node.uid:
                await self._node.report()
        if found is not None:
            self._end(*found)
            self._pod_changed(found[0].uid)

    async def stop(self, exit: Any) -> None:
        if self._workers is not None:
            self._workers.wakes.stop()
        self._registrations.done(self.context.ref)
        self._heartbeats.leave(self.context.ref)
        await super().stop(exit)
        await self._runtime.close()
        if isinstance(self._materials, Devices) and self._materials.devices is not None:
            await self._materials.devices.close()
        if isinstance(self._materials, Claims):
            await self._materials.close()

    def _now(self) -> float:
        return (self._clock or self.context.clock).time()

    def _pod_changed(self, uid: str) -> None:
        self.context.ref.tell_nowait(PodChanged(uid))

    def _wake(self) -> None:
        self.context.ref.tell_nowait(Wake())

    # The Node and Lease objects

    async def _register(self) -> None:
        try:
            await self._try_register()
        finally:
            self._registrations.done(self.context.ref)

    async def _try_register(self) -> None:
        try:
            await self._node.register()
        except (StatusError, TransportError, RuntimeFailure) as failure:
            log.warning("the node could not register", node=self._config.name, reason=str(failure))
            self.context.send_after(self._delay(), Register())
            return
        self._failures = 0
        await self._node.heartbeat()
        self._heartbeats.join(self.context.ref, self.context.random.randrange(self._config.heartbeat_slots))
        if not self._listed:
            await self._open()

    async def _report(self) -> None:
        if not self._node.uid:
            try:
                await self._node.register()
            except (StatusError, TransportError) as failure:
                log.warning("the node could not register", node=self._config.name, reason=str(failure))
            return
        await self._node.report()

    def _check_clock(self) -> None:
        clock = self._clock or self.context.clock
        before, self._wall_offset = self._wall_offset, clock.time() - clock.monotonic()
        if before is not None and before - self._wall_offset > MAX_STEP_BACK_SECONDS:
            raise ClockSetBack(f"the clock was set back by {before - self._wall_offset:.0f} s")

    async def _beat(self) -> None:
        if self._runtime.waits:  # Simulated machines may have a wrong clock on purpose.
            self._check_clock()
        if await self._node.heartbeat():
            # Frames may have been lost during the outage, and the watch may be dead.
            await self._reopen("the API server is reached again")
        elif self._is_silent():
            # The check goes through the mailbox, behind frames that arrived during the heartbeat, which may be slow.
            self.context.ref.tell_nowait(CheckWatch())
        if self._resizing:
            await self._drive_resized([])
        self._beats += 1
        if self._beats % STATUS_HEARTBEATS == 0:
            await self._report()

    # The pods

    def _query(self) -> Query:
        return Query(PODS, fields=f"spec.nodeName={self._config.name}")

    async def _replace(self, listing: Listing) -> None:
        touched: list[Record] = []
        metadata = [(item.decode_metadata(), item) for item in listing.items]
        here = {meta["uid"] for meta, _ in metadata}
        # The oldest pod first, because it has priority for exclusive resources such as host ports.
        for _, item in sorted(metadata, key=lambda pair: str(pair[0].get("creationTimestamp"))):
            record = self._put(item.metadata, item.status, item.rest, item.revision)
            if record is not None:
                touched.append(record)
        for record in list(self._records.values()):
            if record.uid not in here:
                record.observed.gone = True
                touched.append(record)
        await self._find_orphans(here)
        await (self._drive_resized(touched) if self._resizing else self._drive_all(touched))

    async def _find_orphans(self, here: set[str]) -> None:
        try:
            await self._remove_orphans(here)
        except RuntimeFailure as failure:
            log.warning("orphans were not removed", node=self._config.name, reason=failure.message)
            self.context.send_after(REFRESH_SECONDS, FindOrphans())

    async def _remove_orphans(self, here: set[str]) -> None:
        """Remove pods from the runtime that the API server does not have."""
        for held in await self._runtime.pods():
            if held.uid not in here and held.uid not in self._records:
                log.info("orphan removed", pod=f"{held.namespace}/{held.name}", uid=held.uid)
                await self._runtime.remove_pod(held.uid)
                await self._materials.forget(held.uid)

    def _apply(self, events: list[Event]) -> Awaitable[None] | None:
        touched: dict[str, Record] = {}
        for event in events:
            record = self._take(event)
            if record is not None:
                touched[record.uid] = record
        if self._resizing:
            return self._drive_resized(list(touched.values()))
        return self._drive_all(list(touched.values())) if touched else None

    def _take(self, event: Event) -> Record | None:
        if not event.deleted:
            metadata, status, rest = event.value.parts
            return self._put(metadata, status, rest, event.value.mod_revision)
        key = event.value.key.rsplit("/", 2)
        record = next((one for one in self._records.values() if [one.namespace, one.name] == key[1:]), None)
        if record is not None:
            record.observed.gone = True
        return record

    def _put(self, metadata: bytes, status: bytes, rest: bytes, revision: int) -> Record | None:
        """Store a pod. Returns its record if it may need work."""
        uid = decode_uid(metadata)
        record = self._records.get(uid)
        if record is not None:
            held = (record.metadata, record.status, record.rest)
            metadata, status, rest = interned_at(revision, (metadata, status, rest), held)
            changed = record.take(metadata, status, rest, revision)
            if changed and record.rest != held[2]:
                self._note_resize(record, noticed(record.observed.resize, decode_spec(held[2]), record.pod().spec))
            return record if changed else None
        metadata, status, rest = interned_at(revision, (metadata, status, rest))
        record = Record(metadata, status, rest, revision, self._now())
        pod, verdict = record.pod(), refuse(record, self._records)
        if verdict is not None:
            self._end(record, verdict)
        elif is_unchecked(pod, bound_here=self._runtime.waits):
            self._unchecked.append(record)
        record.observed.stop_by = self._stop_by
        self._records[uid] = record
        if "containerStatuses" in pod.status:
            self._note_resize(record, restored(pod))
        return record

    def _note_resize(self, record: Record, resize: Resize | None) -> None:
        record.observed.resize = resize
        self._resizing = self._resizing or resize is not None

    async def _drive_resized(self, records: list[Record]) -> None:
        """Drive these pods, and those whose resize the node grants now."""
        settled = await self._pod_workers().resizer.settle(self._records)
        self._resizing = any(record.observed.resize is not None for record in self._records.values())
        await self._drive_all(list({record.uid: record for record in (*records, *settled)}.values()))

    def _end(self, record: Record, verdict: Verdict) -> None:
        record.observed.verdict = verdict
        Reporter(self._recorder, normal=False).warning(record, verdict.reason, verdict.message)

    async def _stop_pods(self, seconds: float) -> list[str]:
        moment = self._now() + seconds
        if self._stop_by is None or moment < self._stop_by - HURRY_SECONDS:
            self._stop_by = moment
            for record in self._records.values():
                record.observed.stop_by = self._stop_by
            await self._drive_all(list(self._records.values()))
        if self._runtime.problem:
            return []
        return [record.title for record in self._records.values() if record.observed.alive()]

    async def _probe(self, due: list[Record]) -> None:
        """Run the due probes. Only pods that are not healthy and stable need a new plan."""
        driven = []
        workers = self._pod_workers()
        for record in due:
            if await workers.driver.probe(record):
                workers.wakes.note(record)
            else:
                driven.append(record)
        if driven:
            await self._drive_all(driven)

    async def _drive_all(self, records: list[Record]) -> None:
        if not records:
            return
        workers = self._pod_workers()
        if self._unchecked:
            new, self._unchecked = self._unchecked, []
            for record, misfit in await workers.placement.check(new, self._records):
                self._end(record, misfit)
        for record in records:
            if not self._runtime.waits:
                await workers.driver.drive(record)
                workers.wakes.note(record)
            elif record.working:
                record.again = True
            else:
                record.working = True
                self.context.task(self._drive(record, workers), f"pod {record.title}")
        workers.writer.flush_soon()

    async def _drive(self, record: Record, workers: PodWorkers) -> None:
        try:
            await workers.driver.drive(record)
            while record.again and not record.finished:
                await workers.driver.drive(record)
        finally:
            record.working = False
        workers.wakes.note(record)
        workers.writer.flush_soon()

    def _forget(self, record: Record) -> None:
        if self._records.get(record.uid) is record:
            del self._records[record.uid]

    def _describe(self) -> KubeletStatus:
        driving = sum(record.working for record in self._records.values())
        return KubeletStatus(self._config.name, len(self._records), driving, bool(self._node.uid))
