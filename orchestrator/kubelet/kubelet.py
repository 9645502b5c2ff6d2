"""The kubelet's actor, which keeps the pods of one node as their objects specify.

It holds a ``Record`` for each pod and can rebuild all of them from the API server and the runtime: after a restart it
lists the pods, adopts running containers and removes orphans. ``Driver`` brings each pod to its specified state, in a
task that lives while the pod needs work, or within the actor's handler if the runtime does no I/O. The seeded
simulation runs both ways. Statuses are written in batches.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from actors import Clock, Down, ReceiveTimeout
from actors.log import Log
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.interned import interned_at
from orchestrator.client.client import Client, Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.recorder import WARNING, Involved, Recorder
from orchestrator.client.reflector import Open, Query, Reflector, ReflectorMessage
from orchestrator.kubelet.admission import refuse
from orchestrator.kubelet.answers import Answers
from orchestrator.kubelet.driver import Driver
from orchestrator.kubelet.executor import Executor
from orchestrator.kubelet.heartbeats import Heartbeats
from orchestrator.kubelet.hook import Hooks
from orchestrator.kubelet.materials import Claims, Devices, Materials
from orchestrator.kubelet.messages import (
    Beaten,
    CheckWatch,
    Describe,
    FindOrphans,
    Heartbeat,
    KubeletRequest,
    KubeletSignal,
    KubeletStatus,
    ManifestsChanged,
    PodChanged,
    Refresh,
    Register,
    ShutDown,
    StopPods,
    Wake,
)
from orchestrator.kubelet.node import STATUS_HEARTBEATS, NodeConfig
from orchestrator.kubelet.node_keeper import NodeKeeper
from orchestrator.kubelet.observed import Verdict
from orchestrator.kubelet.placement import Placement, is_new, is_unchecked
from orchestrator.kubelet.pod import CONFIG_MIRROR, decode_spec, decode_uid
from orchestrator.kubelet.pressure import rejection
from orchestrator.kubelet.prober import Prober
from orchestrator.kubelet.probes import Probes
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.registrations import Registrations
from orchestrator.kubelet.reporter import Reporter
from orchestrator.kubelet.resize import Resize, noticed, restored
from orchestrator.kubelet.resizer import Resizer
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.shutdown import REJECTED, Shutdown
from orchestrator.kubelet.status import Host
from orchestrator.kubelet.status_writer import StatusWriter
from orchestrator.kubelet.wakes import Wakes
from orchestrator.store.protocol import Changes, Event, WatchEnded

if TYPE_CHECKING:
    from orchestrator.kubelet.garbage.collector import ImageCollector
    from orchestrator.kubelet.static.manifests import Manifests
    from orchestrator.kubelet.static.pods import StaticPods
    from orchestrator.kubelet.upkeep import Upkeep

REFRESH_SECONDS = 10.0
"""Interval of ``Upkeep``."""
MAX_STEP_BACK_SECONDS = 2.0
"""The largest backward step of the wall clock that the kubelet ignores. Restarts and probes are late by that step."""
WAIT_SECONDS = 0.5
"""While heartbeats get no reply from the API server, opening a watch is postponed in steps of this length."""
HURRY_SECONDS = 0.5
"""A repeated ``StopPods`` counts only if its deadline is earlier by more than this, because message delays vary."""

log = Log(name="orchestrator.kubelet")


class ClockSetBack(Exception):
    """The wall clock was set back. A new kubelet plans everything again."""


class PodWorkers(NamedTuple):
    """The parts of a kubelet that are needed only once its node has pods."""

    driver: Driver
    writer: StatusWriter
    wakes: Wakes
    resizer: Resizer
    placement: Placement


class Kubelet(Reflector):
    """``runtime``, ``prober``, ``manifests`` and ``images`` belong to this node and outlive the actor. All kubelets of
    the process share ``registrations`` and ``heartbeats``. ``clock`` defaults to the system's."""

    backoff_max_seconds = 10.0
    """The longest back-off, also between attempts to register the node."""

    # Few nodes use these attributes. As class-level defaults they cost the other nodes no memory.
    _manifests: Manifests | None = None
    _images: ImageCollector | None = None
    _static: StaticPods | None = None
    _upkeep: Upkeep | None = None
    _shutdown: Shutdown | None = None
    _beating = False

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
        *,
        manifests: Manifests | None = None,
        images: ImageCollector | None = None,
    ) -> None:
        super().__init__(client)
        if manifests is not None or images is not None:
            self._manifests, self._images = manifests, images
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
        self._stop_by: float | None = None
        self._node: NodeKeeper
        self._reporting: asyncio.Task[None]
        # This task tells the API server that the node shuts down.
        self._unchecked: list[Record] = []
        """New pods that may not fit the node."""
        self._resizing = False
        """Whether a pod has a resize under way."""
        self._workers: PodWorkers | None = None
        # Created with the first pod, to save memory on empty nodes.

    async def start(self) -> None:
        self._node = NodeKeeper(self._client, self._config, self._runtime, self._clock or self.context.clock)
        await self._runtime.start(self._pod_changed)
        if isinstance(self._materials, Devices) and self._materials.devices is not None:
            await self._materials.devices.open()
            self._node.devices = self._materials.devices
        if isinstance(self._materials, Claims):
            await self._materials.open()
        if self._materials.refreshes:
            self.context.send_every(REFRESH_SECONDS, Refresh())
        if self._manifests is not None:
            await self._start_static(self._manifests)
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
        host = self._host()
        reporter = Reporter(self._recorder, normal=self._config.normal_events)
        spawn, poke = context.task, self._pod_changed
        writer = StatusWriter(self._client, host, clock, spawn=spawn, forget=self._forget, keep=self._keep_static)
        probes = Probes(self._prober, reporter, clock, spawn=spawn, poke=poke)
        hooks = Hooks(self._runtime, self._prober, clock)
        resizer = Resizer(self._client, self._config.name, self._runtime, reporter, clock)
        shared = (hooks, resizer, reporter, clock, host)
        ensure = (self._images or self._runtime).ensure_image
        executor = Executor(self._runtime, self._materials, *shared, spawn=spawn, poke=poke, ensure=ensure)
        driver = Driver(self._runtime, executor, probes, writer, clock)
        placement = Placement(self._client, self._config.name, clock)
        return PodWorkers(driver, writer, Wakes(clock, self._wake), resizer, placement)

    def _host(self) -> Host:
        return Host(self._config.address, self._runtime.name, self._config.ipv6)

    async def receive(self, message: KubeletRequest | KubeletSignal | ReflectorMessage) -> Any:
        match message:
            case Changes():
                await self._changes(message)
            case PodChanged(uid=uid):
                await self._drive_all([self._records[uid]] if uid in self._records else [])
            case Wake():
                await self._probe(self._pod_workers().wakes.due(self._records))
            case Refresh():
                self._refresh()
            case ManifestsChanged():
                await self._drive_all(self._static_changes())
            case FindOrphans():
                await self._find_orphans(set())
            case Heartbeat():
                await self._beat()
            case CheckWatch():
                await self._check_silence()
            case Beaten(regained=regained):
                self._beating = False
                await self._after_beat(regained=regained)
            case Register() if self._is_remote():
                self.context.task(self._register(), "registration")
            case Register():
                await self._register()
            case StopPods(seconds=seconds):
                return await self._stop_pods(seconds)
            case ShutDown():
                return await self._shut_down()
            case Describe():
                return self._describe()
            case Open() if self._node.silent and self._is_remote():
                self.context.send_after(WAIT_SECONDS, message)
            case Open() | WatchEnded() | Down() | ReceiveTimeout():
                await super().receive(message)
            case _:
                return await self._answers().answer(message, self._now())
        return None

    def _answers(self) -> Answers:
        terminations = None if self._workers is None else self._workers.driver.terminations
        mirrors = None if self._static is None else self._static.mirrors
        parts = (self.context, self._config, self._runtime, self._materials, self._records)
        return Answers(*parts, terminations, mirrors, self._images)

    def _refresh(self) -> None:
        if self._upkeep is None:
            from orchestrator.kubelet.upkeep import Upkeep

            parts = (self.context, self._runtime, self._materials)
            self._upkeep = Upkeep(
                *parts, node=self._node, records=self._records, images=self._images, evict=self._evict
            )
        self._upkeep.begin()

    def _evict(self, record: Record, verdict: Verdict) -> None:
        if record.observed.verdict is None:
            self._end(record, verdict)
            self._pod_changed(record.uid)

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

    def _is_remote(self) -> bool:
        """Whether API requests can hang until their timeout.

        If so, the message handler does not await them, because containers must be restarted and probed while the API
        server is unreachable.
        """
        return self._runtime.does_io and self._client.transport.may_fall_silent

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
        if self._listed:
            return
        if self._is_remote():
            self.context.ref.tell_nowait(Open(self._attempt))
        else:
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
        if self._runtime.does_io:  # Simulated machines may have a wrong clock on purpose.
            self._check_clock()
        if not self._is_remote():
            await self._after_beat(regained=await self._node.heartbeat())
        elif not self._beating:
            self._beating = True
            self.context.task(self._beat_aside(), "heartbeat")

    async def _beat_aside(self) -> None:
        self.context.ref.tell_nowait(Beaten(await self._node.heartbeat()))

    async def _after_beat(self, *, regained: bool) -> None:
        if self._node.silent and self._is_remote():
            return
        if regained:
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

    # Static pods

    def _static_pods(self) -> StaticPods:
        if self._static is None:
            from orchestrator.kubelet.static.mirrors import Mirrors
            from orchestrator.kubelet.static.pods import StaticPods

            host, clock, name = self._host(), self._clock or self.context.clock, self._config.name
            warn = partial(self._recorder.event, Involved("v1", "Node", "", name, uid=name), WARNING)
            mirrors = Mirrors(self.context, self._client, self._node, host, clock, self._recorder)
            self._static = StaticPods(self.context, mirrors, host, clock, warn)
        return self._static

    async def _start_static(self, manifests: Manifests) -> None:
        """Start the static pods before contacting the API server.

        Pods of outdated manifests are removed first, because they may hold the same host ports.
        """
        static = self._static_pods()
        await static.start(manifests, self._runtime)
        try:
            await self._remove_orphans(static.is_outdated)
        except RuntimeFailure as failure:
            log.warning("old static pods were not removed", node=self._config.name, reason=failure.message)
        await self._drive_all(self._static_changes())

    def _static_changes(self) -> list[Record]:
        new, ending = self._static_pods().changes()
        for record in new:
            self._admit(record)
        return [*new, *ending]

    def _keep_static(self, record: Record) -> None:
        self._static_pods().keep_status(record)
        if record.finished:
            self._forget(record)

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
            if record.uid not in here and not record.static:
                record.observed.gone = True
                touched.append(record)
        if self._static is not None:
            self._static.mirrors.listed(here)
        await self._find_orphans(here)
        await (self._drive_resized(touched) if self._resizing else self._drive_all(touched))

    async def _find_orphans(self, here: set[str]) -> None:
        try:
            await self._remove_orphans(lambda uid: uid not in here)
        except RuntimeFailure as failure:
            log.warning("orphans were not removed", node=self._config.name, reason=failure.message)
            self.context.send_after(REFRESH_SECONDS, FindOrphans())

    async def _remove_orphans(self, is_orphan: Callable[[str], bool]) -> None:
        """Remove pods from the runtime that neither the API server nor a manifest has."""
        for held in await self._runtime.pods():
            if is_orphan(held.uid) and held.uid not in self._records:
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
        _, namespace, name = event.value.key.rsplit("/", 2)
        if self._static is not None:
            self._static.mirrors.deleted(f"{namespace}/{name}")
        for record in self._records.values():
            if record.name == name and record.namespace == namespace and not (record.static or record.observed.gone):
                record.observed.gone = True
                return record
        return None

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
        return self._admit(record)

    def _admit(self, record: Record) -> Record | None:
        """Admit a pod that is new to this kubelet, or fail it if it may not run here.

        Returns its record, or None for a mirror pod.
        """
        pod = record.pod()
        if not record.static and CONFIG_MIRROR in (pod.metadata.annotations or ()):
            self._static_pods().mirrors.seen(record)
            return None
        verdict = refuse(record, self._records, self._config.settings.unsafe_sysctls)
        if (self._shutdown or self._node.pressure) and verdict is None and is_new(pod):
            verdict = REJECTED if self._shutdown else rejection(record, self._node.pressure)
        if verdict is not None:
            self._end(record, verdict)
        elif not record.static and is_unchecked(pod, bound_here=self._runtime.does_io):
            self._unchecked.append(record)
        record.observed.stop_by = self._stop_by
        self._records[record.uid] = record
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

    async def _shut_down(self) -> list[str]:
        if self._shutdown is None:
            self._shutdown = Shutdown(self._config.settings.shutdown)
            self._node.shutting_down = True
            self._reporting = self.context.task(self._node.report(), "shutdown report")
        records, now = self._records.values(), self._now()
        ending = self._shutdown.advance(records, now)
        for record, verdict in ending:
            record.observed.verdict = verdict
        await self._drive_all([record for record, _ in ending])
        unreported = set() if self._static is None else self._static.mirrors.unreported()
        left = self._shutdown.waiting(records, now, unreported=unreported)
        return left if left or self._reporting.done() or self._shutdown.is_over(now) else [f"node/{self._config.name}"]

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
            if not self._runtime.does_io:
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
