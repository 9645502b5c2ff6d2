"""The scheduler's actor: feeds the engine from the caches, sends its bindings in batches, reports unschedulable pods.

All its state can be rebuilt from the caches, so it may be killed at any time: pods that were assumed but not bound are
still without a node there. The engine is created, and numpy imported, when the first pod needs a node.
"""

import time
from collections.abc import Iterable
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Any, assert_never

from actors import Actor, Exit, Tell
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client import requests
from orchestrator.client.boundary import log_contained_exception
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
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
from orchestrator.client.metrics.components import Sample, Workload, register_component, unregister_component
from orchestrator.client.protocol import Request, Response
from orchestrator.client.recorder import NORMAL, WARNING, EventRecord, EventRecorder, InvolvedObject
from orchestrator.client.view import Owner, View
from orchestrator.scheduler.binding_recovery import resolve_binding_results
from orchestrator.scheduler.boundary import SchedulerBoundary
from orchestrator.scheduler.metrics import SchedulerMetrics
from orchestrator.scheduler.node_info import is_node_unchanged, node_info_from_view
from orchestrator.scheduler.pod_info import TERMINAL_PHASES, is_pod_unchanged, read_pod_info
from orchestrator.scheduler.writes import (
    NO_RESPONSE,
    build_binding_request,
    build_nomination_patch,
    build_reserve_volume_patch,
    build_selected_node_patch,
    has_succeeded,
    send_batch,
)

if TYPE_CHECKING:
    from orchestrator.scheduler.configuration import SchedulerConfiguration
    from orchestrator.scheduler.devices.feed import DeviceFeed
    from orchestrator.scheduler.engine import SchedulingEngine
    from orchestrator.scheduler.outcome import CycleOutcome, VolumeWork
    from orchestrator.scheduler.waiting.reports import PodReport

MAX_BATCHES = 4
"""The most batches of bindings in flight. At this limit, pods stay in the queue."""
REPUBLISH_SECONDS = 2.0
"""The delay before a failed write of the node on which a pod waits for volumes or devices is repeated."""

WATCHED_KINDS: tuple[Kind, ...] = (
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
LAZILY_WATCHED_KIND = CSISTORAGECAPACITIES
"""The kind that is watched only once some CSI driver reports its free storage."""
WORKLOAD_KINDS = {
    "ReplicaSet": REPLICASETS,
    "StatefulSet": STATEFULSETS,
    "ReplicationController": REPLICATIONCONTROLLERS,
}


class RunCycle(Tell, wire_name="orchestrator.scheduler.actor.Cycle"):
    """Runs a scheduling cycle for the pending pods."""


class BindingResults(Tell, wire_name="orchestrator.scheduler.actor.Bound"):
    """The results of a batch: key, uid, node and HTTP status code of each pod."""

    pods: list[tuple[str, str, str, int]]
    event_time: int = 0
    """The time of the Events ``Scheduled``, in Unix nanoseconds."""


class VolumesFailed(Tell, wire_name="orchestrator.scheduler.actor.VolumesFailed"):
    """A claim or volume of the pod could not be written."""

    key: str
    uid: str
    node: str
    message: str


class Scheduler(Actor):
    """The actor that assigns pending pods to nodes.

    It applies changes from the caches between scheduling cycles, never during one.
    """

    def __init__(
        self,
        client: Client,
        informers: Informers,
        recorder: EventRecorder,
        configuration: SchedulerConfiguration | None = None,
        *,
        copies_topology: bool = True,
    ) -> None:
        """Create the scheduler. With ``copies_topology``, bindings carry the zone and region labels of their node."""
        self._copies_topology = copies_topology
        self._configuration = configuration
        self._client = client
        self._informers = informers
        self._recorder = recorder
        self._caches: dict[str, Cache] = {}
        self._workloads: dict[str, Cache] = {}
        self._changed_keys: dict[str, dict[str, None]] = {kind.label: {} for kind in WATCHED_KINDS}
        """Keys of changed objects that the engine has not seen yet, by kind. Bounded by the number of objects."""
        self._engine: SchedulingEngine | None = None
        self._devices: DeviceFeed | None = None
        self._batches_in_flight = 0
        self._cycle_queued = False
        self._watching_capacities = False
        """True once the watch of CSIStorageCapacities has been requested."""
        self._timer: Any = None
        self._metrics = SchedulerMetrics()

    def measure_workload(self) -> Workload:
        """Pods that fit on no node are not a backlog, so they are not counted."""
        if self._engine is None:
            return Workload(0, 0.0, self._metrics.cpu_seconds)
        depth, oldest_created = self._engine.measure_backlog()
        oldest_seconds = max(0.0, self.context.clock.time() - oldest_created) if depth else 0.0
        return Workload(depth, oldest_seconds, self._metrics.cpu_seconds)

    def collect_samples(self) -> Iterable[Sample]:
        return self._metrics.collect_samples(self._engine.statistics() if self._engine else None)

    async def stop(self, exit: Exit) -> None:
        unregister_component(self)

    async def start(self) -> None:
        register_component(self)
        self._boundary = SchedulerBoundary(self.context, self._recorder, self._mark_changed)
        for owner, kind in WORKLOAD_KINDS.items():
            self._workloads[owner] = await self._informers.cache(kind)
        for kind in WATCHED_KINDS:
            if kind != LAZILY_WATCHED_KIND:
                await self._watch_kind(kind)

    async def _watch_kind(self, kind: Kind) -> None:
        self._caches[kind.label] = await self._informers.subscribe(kind, self.context.ref, _KEY_FUNCTIONS[kind.label])

    async def receive(self, message: Enqueue | RunCycle | BindingResults | VolumesFailed) -> None:
        match message:
            case Enqueue():
                if (
                    message.kind in self._changed_keys
                ):  # a restarted actor keeps subscriptions that it has not renewed yet
                    self._changed_keys[message.kind].update(dict.fromkeys(message.keys))
                self._request_cycle()
            case RunCycle():
                self._cycle_queued = False
                cpu_before = time.thread_time()
                self._run_cycle()
                self._metrics.cpu_seconds += time.thread_time() - cpu_before
            case BindingResults():
                if self._batches_in_flight >= MAX_BATCHES:
                    self._request_cycle()
                self._batches_in_flight -= 1
                self._on_binding_results(message)
            case VolumesFailed():
                self._on_volumes_failed(message)
                self._request_cycle()
            case _:
                assert_never(message)

    def _mark_changed(self, label: str, key: str) -> None:
        self._changed_keys[label][key] = None
        self._request_cycle()

    def _request_cycle(self) -> None:
        """Keeps at most one ``RunCycle`` in the mailbox: it covers everything that arrives before it."""
        if not self._cycle_queued:
            self._cycle_queued = self.context.ref.tell_nowait(RunCycle())

    def _run_cycle(self) -> None:
        if not all(cache.synced for cache in self._caches.values()):
            return
        if self._engine is None:
            if not self._has_pending_pod():
                self._changed_keys[PODS.label].clear()
                return
            self._changed_keys[PODS.label] = dict.fromkeys(self._caches[PODS.label].keys())
            self._engine = self._make_engine()
        now = self.context.clock.monotonic()
        self._apply_changes(self._engine, now)
        if self._engine.snapshot.devices is not None and not self._apply_device_changes(self._engine, now):
            return
        if self._batches_in_flight >= MAX_BATCHES:
            return
        outcome = self._engine.schedule(now)
        self._metrics.observe_decisions(outcome, self.context.clock.monotonic() - now)
        if self._devices is not None:
            self._devices.start_writes(outcome)
        if outcome:
            self._batches_in_flight += 1
            reports = self._report_unschedulable_pods(self._engine, outcome, now) if outcome.unschedulable else []
            self.context.task(self._write_outcome(outcome, reports, now), f"batch-{self._batches_in_flight}")
        if self._boundary.suspended:
            self._boundary.resume_scheduled_pods(self._engine)
        self._schedule_next_cycle(self._engine, now)

    def _has_pending_pod(self) -> bool:
        """Whether some changed pod has no node. Before the first such pod, no engine is needed."""
        pods = self._caches[PODS.label]
        views = (pods.get_key(key) for key in self._changed_keys[PODS.label])
        try:
            return any(view is not None and not view.memoize(read_pod_info).node for view in views)
        except Exception:
            return True  # The same exception suspends its pod when the engine reads the pod.

    def _make_engine(self) -> SchedulingEngine:
        """Imports numpy, which blocks the event loop once. In a thread, its timing would make simulations
        irreproducible."""
        from orchestrator.scheduler.engine import SchedulingEngine

        return SchedulingEngine(
            self.context.random, self._get_owner_selector, self._configuration, self._report_exception
        )

    def _report_exception(self, key: str, uid: str, error: Exception) -> None:
        self._boundary.report_scheduling_exception(self._pod_reference(key, uid), error)

    def _get_owner_selector(self, namespace: str, owner: Owner) -> Object | None:
        cache = self._workloads.get(owner.kind)
        view = cache.get(namespace, owner.name) if cache is not None else None
        if view is None:
            return None
        selector = view.spec.get("selector")
        return {"matchLabels": selector} if owner.kind == "ReplicationController" else selector

    # changes from the caches

    def _apply_changes(self, engine: SchedulingEngine, now: float) -> None:
        for kind in WATCHED_KINDS:
            label = kind.label
            if not self._changed_keys[label] or label not in self._caches:
                continue
            cache, keys = self._caches[label], self._changed_keys[label]
            self._changed_keys[label] = {}
            for key in keys:
                view = cache.get_key(key)
                try:
                    if kind is PODS:
                        engine.update_pod(key, view.memoize(read_pod_info) if view is not None else None, now)
                    else:
                        self._apply_change(engine, label, key, view, now)
                except Exception as error:
                    self._boundary.report_reading_exception(kind, key, view, error)
                    if kind is PODS and view is not None:
                        _account_for_unread_pod(engine, view, now)
                else:
                    if self._boundary.suspended:
                        self._boundary.report_reading_success(kind, key, view)

    def _apply_change(self, engine: SchedulingEngine, label: str, key: str, view: View | None, now: float) -> None:
        match label:
            case "nodes":
                engine.update_node(key, node_info_from_view(view) if view is not None else None, now)
            case "services":
                engine.update_service(key, view.spec.get("selector") if view is not None else None)
            case "namespaces":
                engine.update_namespace(key, view.labels if view is not None else None, now)
            case "poddisruptionbudgets.policy":
                self._on_budget_changed(engine, key, view)
            case "csidrivers.storage.k8s.io":
                self._on_csi_driver_changed(engine, key, view, now)
            case _:
                _apply_storage_change(engine, label, key, view.object if view is not None else None, now)

    def _apply_device_changes(self, engine: SchedulingEngine, now: float) -> bool:
        """Watches claims and devices once a pod may need them. Returns False until their caches are complete."""
        if self._devices is None:
            from orchestrator.scheduler.devices.feed import DeviceFeed

            self._devices = DeviceFeed(self.context, self._client, self._informers, self._recorder, self._request_cycle)
            self._changed_keys |= self._devices.changed
            self.context.task(self._devices.start(), "devices")
        if self._devices.ready:
            self._devices.apply_changes(engine, self._boundary, now)
        return self._devices.ready

    def _on_csi_driver_changed(self, engine: SchedulingEngine, name: str, view: View | None, now: float) -> None:
        engine.update_csi_driver(name, view.object if view is not None else None, now)
        reports = name in engine.snapshot.volumes.reporting
        if reports and LAZILY_WATCHED_KIND.label not in self._caches and not self._watching_capacities:
            self._watching_capacities = True
            self.context.task(self._watch_storage_capacities(), "storage capacities")

    async def _watch_storage_capacities(self) -> None:
        await self._watch_kind(LAZILY_WATCHED_KIND)
        self._request_cycle()

    def _on_budget_changed(self, engine: SchedulingEngine, key: str, view: View | None) -> None:
        from orchestrator.scheduler.waiting.victims import DisruptionBudget

        if view is None:
            engine.budgets.set_budget(key, None)
            return
        status = view.status
        budget = DisruptionBudget(
            view.namespace,
            from_label_selector(view.spec.get("selector")),
            status.get("disruptionsAllowed", 0),
            frozenset(status.get("disruptedPods") or ()),
        )
        engine.budgets.set_budget(key, budget)

    def _schedule_next_cycle(self, engine: SchedulingEngine, now: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        seconds = engine.seconds_until_next_cycle(now)
        if seconds == 0.0:
            self._request_cycle()
        elif seconds is not None:
            self._timer = self.context.send_after(seconds, RunCycle())

    # writes

    async def _write_outcome(self, outcome: CycleOutcome, reports: list[PodReport], started_at: float) -> None:
        """Sends all requests in one batch, bindings first. Pods keep their room until the results of their bindings are
        known."""
        # A kubelet may see a binding before the scheduler does, so the Events get their time beforehand.
        event_time = self._recorder.take_timestamp()
        bindings = [
            requests.attach_cause(
                build_binding_request(assignment, copies_topology=self._copies_topology),
                assignment.key,
                self._pod_revision(assignment.key),
            )
            for assignment in outcome.assignments
        ]
        volume_requests = [(work, self._build_volume_requests(work)) for work in outcome.volumes]
        batch = bindings + [
            requests.attach_cause(build_nomination_patch(key, uid, node), key, self._pod_revision(key))
            for (key, uid), node in outcome.expected_nodes.items()
        ]
        report_writes = [request for report in reports for request in report.writes]
        batch += report_writes
        batch += [request for _, writes in volume_requests for request in writes]
        responses = iter(await send_batch(self._client, batch))
        codes = [response.code for response in islice(responses, len(bindings))]
        if unpublished := [pod for pod in outcome.expected_nodes if not has_succeeded(next(responses))]:
            self.context.task(self._republish_expected_nodes(unpublished), "expected nodes")
        if report_writes:
            self.context.task(self._finish_reports(reports, list(islice(responses, len(report_writes)))), "reports")
        for work, writes in volume_requests:
            work_responses = list(islice(responses, len(writes)))
            failed_response = next((response for response in work_responses if not has_succeeded(response)), None)
            if failed_response is not None:
                assignment = work.assignment
                await self.context.ref.tell(
                    VolumesFailed(assignment.key, assignment.uid, assignment.node, f"{failed_response.code}")
                )
        if NO_RESPONSE in codes:
            nodes = self._caches[NODES.label]
            codes = await resolve_binding_results(
                self._client, self.context.clock, nodes, outcome.assignments, bindings
            )
        self._metrics.observe_bindings(outcome, codes, started_at, self.context.clock.monotonic())
        results = [
            (assignment.key, assignment.uid, assignment.node, code)
            for assignment, code in zip(outcome.assignments, codes, strict=True)
        ]
        await self.context.ref.tell(BindingResults(results, event_time))

    async def _finish_reports(self, reports: list[PodReport], responses: list[Response]) -> None:
        from orchestrator.scheduler.waiting.reports import finish_reports

        assert self._engine is not None
        for pod in await finish_reports(self._client, self._recorder, reports, responses):
            self._engine.retry_pod(pod.key, pod.victims)
            for displaced in pod.displaced:
                self._engine.retry_pod(f"{displaced.namespace}/{displaced.name}")
            self._request_cycle()

    async def _republish_expected_nodes(self, pods: list[tuple[str, str]]) -> None:
        assert self._engine is not None
        await self.context.clock.sleep(REPUBLISH_SECONDS)
        for key, uid in pods:
            self._engine.republish_expected_node(key, uid)
        self._request_cycle()

    def _on_binding_results(self, message: BindingResults) -> None:
        """Records an event for each bound pod and requeues the others, reading them again from the cache."""
        from orchestrator.scheduler.outcome import Assignment

        events: list[EventRecord] = []
        for key, uid, node, code in message.pods:
            reference = self._pod_reference(key, uid)
            if 200 <= code < 300:
                text = f"Successfully assigned {key} to {node}"
                events.append(EventRecord(reference, NORMAL, "Scheduled", text, "Binding", message.event_time))
                continue
            if self._engine is not None:
                self._engine.on_binding_failed(Assignment(key, uid, node), self.context.clock.monotonic())
            self._recorder.event(
                reference, WARNING, "FailedScheduling", f"binding rejected: {code}", action="Scheduling"
            )
            self._mark_changed(PODS.label, key)
        self._recorder.events(events)

    def _build_volume_requests(self, work: VolumeWork) -> list[Request]:
        """The requests that reserve free volumes for a pod's claims, and that set the selected node on claims to
        provision.

        A volume is reserved only if it has not changed since the scheduler saw it free.
        """
        assignment = work.assignment
        writes = [build_reserve_volume_patch(volume, claim) for volume, claim in work.plan.static_bindings]
        writes += [
            build_selected_node_patch(claim, assignment.node)
            for claim in work.plan.to_provision
            if claim.selected_node != assignment.node
        ]
        return [requests.attach_cause(write, assignment.key, self._pod_revision(assignment.key)) for write in writes]

    def _on_volumes_failed(self, message: VolumesFailed) -> None:
        from orchestrator.scheduler.outcome import Assignment

        if self._engine is not None:
            assignment = Assignment(message.key, message.uid, message.node)
            self._engine.on_volumes_failed(assignment, self.context.clock.monotonic())
        text = f"running PreBind plugin VolumeBinding: the write of a claim or volume was refused: {message.message}"
        self._recorder.event(
            self._pod_reference(message.key, message.uid), WARNING, "FailedScheduling", text, action="Scheduling"
        )
        self._changed_keys[PODS.label][message.key] = None

    def _pod_revision(self, key: str) -> int:
        view = self._caches[PODS.label].get_key(key)
        return view.revision if view is not None else 0

    def _pod_reference(self, key: str, uid: str) -> InvolvedObject:
        namespace, _, name = key.partition("/")
        return InvolvedObject("v1", "Pod", namespace, name, uid, self._pod_revision(key))

    def _report_unschedulable_pods(
        self, engine: SchedulingEngine, outcome: CycleOutcome, now: float
    ) -> list[PodReport]:
        from orchestrator.scheduler.waiting.reports import build_report

        timestamp, reports = rfc3339(self.context.clock.time()), []
        for pod in outcome.unschedulable:
            try:
                reference = self._pod_reference(pod.key, pod.uid)
                self._recorder.event(reference, WARNING, "FailedScheduling", pod.message, action="Scheduling")
                reports.append(build_report(pod, self._caches[PODS.label], timestamp))
            except Exception as error:
                engine.suspend_pod(pod.key, pod.uid, now)
                self._report_exception(pod.key, pod.uid, error)
        return reports


def _apply_storage_change(engine: SchedulingEngine, label: str, key: str, obj: Object | None, now: float) -> None:
    from orchestrator.scheduler.volumes import info

    match label:
        case "persistentvolumeclaims":
            engine.update_claim(key, info.read_claim_info(obj) if obj is not None else None, now)
        case "persistentvolumes":
            engine.update_volume(key, info.read_volume_info(obj) if obj is not None else None, now)
        case "storageclasses.storage.k8s.io":
            engine.update_storage_class(key, info.read_class_info(obj) if obj is not None else None, now)
        case "csistoragecapacities.storage.k8s.io":
            engine.update_storage_capacity(key, info.read_capacity_info(obj) if obj is not None else None, now)
        case _:
            engine.update_csi_node(key, obj, now)


def _account_for_unread_pod(engine: SchedulingEngine, view: View, now: float) -> None:
    """A bound pod keeps its room until it ends. A pending pod is not placed by what was read of it earlier."""
    if view.status.get("phase") in TERMINAL_PHASES:
        engine.update_pod(view.key, None, now)
    elif node := view.spec.get("nodeName"):
        with suppress(Exception):  # The requests themselves are what cannot be read, and that has been reported.
            engine.reserve_room(view.key, view.uid, node, view.spec, now)
    elif not engine.is_assumed(view.uid):
        engine.update_pod(view.key, None, now)


def _pod_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    try:
        if old is not None and new is not None and is_pod_unchanged(old, new):
            return ()
    except Exception as error:  # This function runs in the informer of all components' pods.
        log_contained_exception(repr(new), error)
    view = new or old
    return (view.key,) if view is not None else ()


def _object_keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return (view.key,) if view is not None else ()


def _node_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    try:
        if old is not None and new is not None and is_node_unchanged(old, new):
            return ()
    except Exception as error:
        log_contained_exception(repr(new), error)
    return _object_keys(old, new)


def _label_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    if old is not None and new is not None and old.labels == new.labels:
        return ()
    return _object_keys(old, new)


_KEY_FUNCTIONS = {
    NAMESPACES.label: _label_change_keys,
    SERVICES.label: _object_keys,
    STORAGECLASSES.label: _object_keys,
    CSIDRIVERS.label: _object_keys,
    CSISTORAGECAPACITIES.label: _object_keys,
    CSINODES.label: _object_keys,
    PERSISTENTVOLUMES.label: _object_keys,
    PERSISTENTVOLUMECLAIMS.label: _object_keys,
    PODDISRUPTIONBUDGETS.label: _object_keys,
    NODES.label: _node_change_keys,
    PODS.label: _pod_change_keys,
}
