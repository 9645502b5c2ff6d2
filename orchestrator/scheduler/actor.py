"""The scheduler's actor: feeds the engine from the caches, sends its bindings in batches, reports unschedulable pods.

All its state can be rebuilt from the caches, so it may be killed at any time: pods that were assumed but not bound are
still without a node there. The engine is created, and numpy imported, when the first pod needs a node.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, assert_never

from actors import Actor, Tell
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client import requests
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import (
    CSIDRIVERS,
    CSINODES,
    CSISTORAGECAPACITIES,
    NAMESPACES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODDISRUPTIONBUDGETS,
    PODS,
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    SERVICES,
    STATEFULSETS,
    STORAGECLASSES,
    Kind,
)
from orchestrator.client.messages import Enqueue
from orchestrator.client.protocol import Request, Response
from orchestrator.client.recorder import NORMAL, WARNING, Involved, Record, Recorder, record
from orchestrator.client.view import Owner, View
from orchestrator.scheduler.node_facts import same_node, view_facts
from orchestrator.scheduler.pod_facts import pod_facts, same_to_scheduler
from orchestrator.scheduler.unanswered import outcomes
from orchestrator.scheduler.writes import (
    bind,
    condition_of,
    patch_status,
    refused_status,
    select_node,
    take_volume,
    with_condition,
)

if TYPE_CHECKING:
    from orchestrator.scheduler.configuration import SchedulerConfiguration
    from orchestrator.scheduler.devices.feed import DeviceFeed
    from orchestrator.scheduler.engine import Engine
    from orchestrator.scheduler.outcome import Outcome, Refusal, VolumeWork

MAX_BATCHES = 4
"""The most batches of bindings in flight. At this limit, pods stay in the queue."""
POD_PREEMPTED = "PreemptionByScheduler"
UNANSWERED = 0
"""Status code of a request that got no answer."""

FOLLOWED: tuple[Kind, ...] = (
    NAMESPACES,
    SERVICES,
    PODDISRUPTIONBUDGETS,
    STORAGECLASSES,
    CSIDRIVERS,
    CSISTORAGECAPACITIES,
    CSINODES,
    PERSISTENTVOLUMES,
    PERSISTENTVOLUMECLAIMS,
    NODES,
    PODS,
)
"""Changes are applied in this order, so that a pod's node, claims and Services are known before the pod."""
LATER = CSISTORAGECAPACITIES
"""The kind that is watched only once some CSI driver reports its free storage."""
WORKLOADS = {
    "ReplicaSet": REPLICASETS,
    "StatefulSet": STATEFULSETS,
    "ReplicationController": REPLICATIONCONTROLLERS,
}


class Cycle(Tell, wire_name="orchestrator.scheduler.actor.Cycle"):
    """Runs a scheduling cycle for the pending pods."""


class Bound(Tell, wire_name="orchestrator.scheduler.actor.Bound"):
    """The results of a batch: key, uid, node and HTTP status code of each pod."""

    pods: list[tuple[str, str, str, int]]


class VolumesFailed(Tell, wire_name="orchestrator.scheduler.actor.VolumesFailed"):
    """A claim or volume of the pod could not be written."""

    key: str
    uid: str
    node: str
    message: str


class Scheduler(Actor):
    """Applies changes from the caches between scheduling cycles, never during one."""

    def __init__(
        self,
        client: Client,
        informers: Informers,
        recorder: Recorder,
        configuration: SchedulerConfiguration | None = None,
    ) -> None:
        self._configuration = configuration
        self._client = client
        self._informers = informers
        self._recorder = recorder
        self._caches: dict[str, Cache] = {}
        self._workloads: dict[str, Cache] = {}
        self._changed: dict[str, dict[str, None]] = {kind.label: {} for kind in FOLLOWED}
        """Keys of changed objects that the engine has not seen yet, by kind. Bounded by the number of objects."""
        self._engine: Engine | None = None
        self._devices: DeviceFeed | None = None
        self._batches = 0
        self._cycling = False
        self._following = False
        """True once the watch of CSIStorageCapacities has been requested."""
        self._timer: Any = None

    async def start(self) -> None:
        for owner, kind in WORKLOADS.items():
            self._workloads[owner] = await self._informers.cache(kind)
        for kind in FOLLOWED:
            if kind != LATER:
                await self._follow(kind)

    async def _follow(self, kind: Kind) -> None:
        self._caches[kind.label] = await self._informers.subscribe(kind, self.context.ref, _KEYS[kind.label])

    async def receive(self, message: Enqueue | Cycle | Bound | VolumesFailed) -> None:
        match message:
            case Enqueue():
                if message.kind in self._changed:  # a restarted actor keeps subscriptions that it has not renewed yet
                    self._changed[message.kind].update(dict.fromkeys(message.keys))
                self._wake()
            case Cycle():
                self._cycling = False
                self._cycle()
            case Bound():
                self._batches -= 1
                self._report_bound(message)
                self._wake()
            case VolumesFailed():
                self._volumes_failed(message)
                self._wake()
            case _:
                assert_never(message)

    def _wake(self) -> None:
        """Keeps at most one ``Cycle`` in the mailbox: it covers everything that arrives before it."""
        if not self._cycling:
            self._cycling = self.context.ref.tell_nowait(Cycle())

    def _cycle(self) -> None:
        if not all(cache.synced for cache in self._caches.values()):
            return
        if self._engine is None:
            if not self._has_pending_pod():
                return
            self._engine = self._make_engine()
        now = self.context.clock.monotonic()
        self._apply_changes(self._engine, now)
        if self._engine.snapshot.devices is not None and not self._apply_devices(self._engine, now):
            return
        if self._batches >= MAX_BATCHES:
            return
        outcome = self._engine.schedule(now)
        if self._devices is not None:
            self._devices.write(outcome)
        if outcome:
            self._batches += 1
            self.context.task(self._write(outcome), f"batch-{self._batches}")
        self._plan_wake(self._engine, now)

    def _has_pending_pod(self) -> bool:
        """Whether some changed pod has no node. Before the first such pod, no engine is needed."""
        pods = self._caches[PODS.label]
        views = (pods.get_key(key) for key in self._changed[PODS.label])
        return any(view is not None and not view.facts(pod_facts).node for view in views)

    def _make_engine(self) -> Engine:
        """Imports numpy, which blocks the event loop once. In a thread, its timing would make simulations
        irreproducible."""
        from orchestrator.scheduler.engine import Engine

        return Engine(self.context.random, self._owner_selector, self._configuration)

    def _owner_selector(self, namespace: str, owner: Owner) -> Object | None:
        cache = self._workloads.get(owner.kind)
        view = cache.get(namespace, owner.name) if cache is not None else None
        if view is None:
            return None
        selector = view.spec.get("selector")
        return {"matchLabels": selector} if owner.kind == "ReplicationController" else selector

    # changes from the caches

    def _apply_changes(self, engine: Engine, now: float) -> None:
        from orchestrator.scheduler.volume_facts import (
            capacity_facts,
            claim_facts,
            class_facts,
            volume_facts,
            volume_limits,
        )

        for kind in FOLLOWED:
            if kind.label not in self._caches:
                continue
            cache, keys = self._caches[kind.label], self._changed[kind.label]
            self._changed[kind.label] = {}
            for key in keys:
                view = cache.get_key(key)
                match kind.label:
                    case "pods":
                        engine.pod(key, view.facts(pod_facts) if view is not None else None, now)
                    case "nodes":
                        engine.node(key, view_facts(view) if view is not None else None, now)
                    case "services":
                        engine.service(key, view.spec.get("selector") if view is not None else None)
                    case "namespaces":
                        engine.namespace(key, view.labels if view is not None else None, now)
                    case "persistentvolumeclaims":
                        engine.claim(key, claim_facts(view.object) if view is not None else None, now)
                    case "persistentvolumes":
                        engine.volume(key, volume_facts(view.object) if view is not None else None, now)
                    case "storageclasses.storage.k8s.io":
                        engine.storage_class(key, class_facts(view.object) if view is not None else None, now)
                    case "csidrivers.storage.k8s.io":
                        self._take_driver(engine, key, view, now)
                    case "csistoragecapacities.storage.k8s.io":
                        engine.storage_capacity(key, capacity_facts(view.object) if view is not None else None, now)
                    case "csinodes.storage.k8s.io":
                        engine.volume_limits(key, volume_limits(view.object) if view is not None else None, now)
                    case _:
                        self._take_budget(engine, key, view)

    def _apply_devices(self, engine: Engine, now: float) -> bool:
        """Watches claims and devices once a pod may need them. Returns False until their caches are complete."""
        if self._devices is None:
            from orchestrator.scheduler.devices.feed import DeviceFeed

            self._devices = DeviceFeed(self.context, self._client, self._informers, self._recorder, self._wake)
            self._changed |= self._devices.changed
            self.context.task(self._devices.start(), "devices")
        if self._devices.ready:
            self._devices.apply(engine, now)
        return self._devices.ready

    def _take_driver(self, engine: Engine, name: str, view: View | None, now: float) -> None:
        from orchestrator.scheduler.volume_facts import reports_capacity

        reports = view is not None and reports_capacity(view.object)
        engine.storage_driver(name, reports, now)
        if reports and LATER.label not in self._caches and not self._following:
            self._following = True
            self.context.task(self._follow_later(), "storage capacities")

    async def _follow_later(self) -> None:
        await self._follow(LATER)
        self._wake()

    def _take_budget(self, engine: Engine, key: str, view: View | None) -> None:
        from orchestrator.scheduler.preemption import Budget

        if view is None:
            engine.budgets.pop(key, None)
            return
        status = view.status
        engine.budgets[key] = Budget(
            view.namespace,
            from_label_selector(view.spec.get("selector")),
            status.get("disruptionsAllowed", 0),
            frozenset(status.get("disruptedPods") or ()),
        )

    def _plan_wake(self, engine: Engine, now: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        seconds = engine.next_wake(now)
        if seconds == 0.0:
            self._wake()
        elif seconds is not None:
            self._timer = self.context.send_after(seconds, Cycle())

    # writes

    async def _write(self, outcome: Outcome) -> None:
        """Sends all requests in one batch, bindings first. Pods keep their room until the results of their bindings are
        known."""
        now = rfc3339(self.context.clock.time())
        refused = [self._refusal(refusal, now) for refusal in outcome.refusals]
        bindings = [requests.because(bind(each), each.key, self._revision(each.key)) for each in outcome.assignments]
        works = [(work, self._volume_writes(work)) for work in outcome.volumes]
        batch = bindings + [request for many in refused for request in many]
        batch += [request for _, writes in works for request in writes]
        try:
            responses = await self._client.batch(batch)
        except TransportError:
            responses = [Response(UNANSWERED)] * len(batch)
        codes = [response.code for response in responses[: len(outcome.assignments)]]
        rest = responses[len(batch) - sum(len(writes) for _, writes in works) :]
        for work, writes in works:
            answers, rest = rest[: len(writes)], rest[len(writes) :]
            refused_by = next((answer for answer in answers if not 200 <= answer.code < 300), None)
            if refused_by is not None:
                at = work.assignment
                await self.context.ref.tell(VolumesFailed(at.key, at.uid, at.node, f"{refused_by.code}"))
        if UNANSWERED in codes:
            codes = await outcomes(self._client, self.context.clock, outcome.assignments, bindings)
        bound = [(each.key, each.uid, each.node, code) for each, code in zip(outcome.assignments, codes, strict=True)]
        await self.context.ref.tell(Bound(bound))

    def _report_bound(self, message: Bound) -> None:
        """Records an event for each bound pod and requeues the others, reading them again from the cache."""
        from orchestrator.scheduler.outcome import Assignment

        bound: list[Record] = []
        for key, uid, node, code in message.pods:
            about = self._about(key, uid)
            if 200 <= code < 300:
                text = f"Successfully assigned {key} to {node}"
                bound.append(record(about, NORMAL, "Scheduled", text, action="Binding"))
                continue
            if self._engine is not None:
                self._engine.binding_failed(Assignment(key, uid, node), self.context.clock.monotonic())
            self._recorder.event(about, WARNING, "FailedScheduling", f"binding rejected: {code}", action="Scheduling")
            self._changed[PODS.label][key] = None
        self._recorder.events(bound)

    def _volume_writes(self, work: VolumeWork) -> list[Request]:
        """The requests that reserve free volumes for a pod's claims, and that set the selected node on claims to
        provision.

        A volume is reserved only if it has not changed since the scheduler saw it free.
        """
        at = work.assignment
        writes = [take_volume(volume, claim) for volume, claim in work.plan.taken]
        writes += [select_node(claim, at.node) for claim in work.plan.made if claim.selected_node != at.node]
        return [requests.because(write, at.key, self._revision(at.key)) for write in writes]

    def _volumes_failed(self, message: VolumesFailed) -> None:
        from orchestrator.scheduler.outcome import Assignment

        if self._engine is not None:
            at = Assignment(message.key, message.uid, message.node)
            self._engine.volumes_failed(at, self.context.clock.monotonic())
        text = f"running PreBind plugin VolumeBinding: the write of a claim or volume was refused: {message.message}"
        self._recorder.event(
            self._about(message.key, message.uid), WARNING, "FailedScheduling", text, action="Scheduling"
        )
        self._changed[PODS.label][message.key] = None

    def _revision(self, key: str) -> int:
        view = self._caches[PODS.label].get_key(key)
        return view.revision if view is not None else 0

    def _about(self, key: str, uid: str) -> Involved:
        namespace, _, name = key.partition("/")
        return Involved("v1", "Pod", namespace, name, uid, self._revision(key))

    def _refusal(self, refusal: Refusal, now: str) -> list[Request]:
        """Records the FailedScheduling event, and returns the requests that patch the pod's status and that mark and
        delete each preemption victim."""
        about = self._about(refusal.key, refusal.uid)
        self._recorder.event(about, WARNING, "FailedScheduling", refusal.message, action="Scheduling")
        view = self._caches[PODS.label].get_key(refusal.key)
        writes: list[Request] = []
        if view is not None and view.uid == refusal.uid:
            status = refused_status(view.status, view.generation, refusal, now)
            if status is not None:
                writes.append(patch_status(view.namespace, view.name, refusal.uid, status))
        for pod in refusal.displaced:
            writes.append(patch_status(pod.namespace, pod.name, pod.uid, {"nominatedNodeName": None}))
        for victim in refusal.victims:
            text = f"{about.namespace}/{about.name}: preempting to accommodate a higher priority pod"
            held = self._caches[PODS.label].get(victim.namespace, victim.name)
            generation = held.generation if held is not None else 0
            condition = condition_of("DisruptionTarget", "True", POD_PREEMPTED, text, now, generation)
            conditions = with_condition(held.status.get("conditions") if held is not None else None, condition)
            writes.append(patch_status(victim.namespace, victim.name, victim.uid, {"conditions": conditions}))
            writes.append(requests.delete(PODS, victim.name, victim.namespace, uid=victim.uid))
            gone = Involved("v1", "Pod", victim.namespace, victim.name, victim.uid)
            self._recorder.event(gone, NORMAL, "Preempted", f"Preempted by pod {refusal.uid} on node {victim.node}")
        return [requests.because(write, refusal.key, about.revision) for write in writes]


def _pod_keys(old: View | None, new: View | None) -> Iterable[str]:
    if old is not None and new is not None and same_to_scheduler(old, new):
        return ()
    view = new or old
    return (view.key,) if view is not None else ()


def _own_keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return (view.key,) if view is not None else ()


def _node_keys(old: View | None, new: View | None) -> Iterable[str]:
    return () if old is not None and new is not None and same_node(old, new) else _own_keys(old, new)


def _label_keys(old: View | None, new: View | None) -> Iterable[str]:
    if old is not None and new is not None and old.labels == new.labels:
        return ()
    return _own_keys(old, new)


_KEYS = {
    NAMESPACES.label: _label_keys,
    SERVICES.label: _own_keys,
    STORAGECLASSES.label: _own_keys,
    CSIDRIVERS.label: _own_keys,
    CSISTORAGECAPACITIES.label: _own_keys,
    CSINODES.label: _own_keys,
    PERSISTENTVOLUMES.label: _own_keys,
    PERSISTENTVOLUMECLAIMS.label: _own_keys,
    PODDISRUPTIONBUDGETS.label: _own_keys,
    NODES.label: _node_keys,
    PODS.label: _pod_keys,
}
