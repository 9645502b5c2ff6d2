"""The scheduler without I/O and clock: objects go in, bindings and unschedulable pods come out.

A pod that was given a node is assumed to be there until the watch shows it bound or the caller reports that the binding
failed. After a failure the pod is removed from the node and waits for its backoff.

No method announces what it has done to pods, claims or volumes. The snapshot records its own changes, and
``_requeue_for_changes`` derives the events from that record.
"""

import random
from collections import deque
from collections.abc import Callable, Hashable, Iterable, Mapping, Set
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from orchestrator.scheduler.configuration import SchedulerConfiguration, default_configuration
from orchestrator.scheduler.constraints.siblings import OwnerSelector, SiblingIndex
from orchestrator.scheduler.cycle import MAX_RUN, SchedulingRun
from orchestrator.scheduler.decision import Diagnosis
from orchestrator.scheduler.framework import Profile
from orchestrator.scheduler.hints import FOREIGN_TOPOLOGY, ChangeKind, ClusterEvent, list_claim_keys
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.outcome import Assignment, Attempt, ClaimWork, CycleOutcome, UnschedulablePod, VolumeWork
from orchestrator.scheduler.plugins.inter_pod_affinity import REASON_EXISTING
from orchestrator.scheduler.plugins.volume_binding import plan_volumes
from orchestrator.scheduler.pod_info import PodInfo
from orchestrator.scheduler.profiles.builder import build_profiles
from orchestrator.scheduler.queue import QueuedPod, QueueStatistics, SchedulingQueue
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER, Shape, resource_shape
from orchestrator.scheduler.shapes import ShapeCache
from orchestrator.scheduler.snapshot import Placed, Snapshot, find_node
from orchestrator.scheduler.volumes.bindings import VolumeBindings
from orchestrator.scheduler.volumes.info import ClaimInfo, StorageCapacityInfo, StorageClassInfo, VolumeInfo
from orchestrator.scheduler.volumes.state import VolumePlan

if TYPE_CHECKING:
    from orchestrator.apimachinery.encoded import Object
    from orchestrator.client.kinds import Kind
    from orchestrator.scheduler.devices.bindings import ClaimBindings
    from orchestrator.scheduler.waiting.nominations import Nominations
    from orchestrator.scheduler.waiting.preemption import PreemptionResult
    from orchestrator.scheduler.waiting.victims import DisruptionBudgets

MAX_BATCH = 512
"""The most pods that are scheduled in one call and bound in one batch. The actor handles messages in between."""


@dataclass(frozen=True, slots=True)
class EngineStatistics:
    nodes: int
    placed: int
    assumed: int
    shapes: int
    queue: QueueStatistics
    gated: int = 0


class SchedulingEngine:
    """Owns the snapshot and the queue. All calls take ``now`` in seconds of the same clock."""

    def __init__(
        self,
        random_: random.Random,
        owner_selector: OwnerSelector,
        configuration: SchedulerConfiguration | None = None,
        report_exception: Callable[[str, str, Exception], None] | None = None,
    ) -> None:
        """``report_exception`` gets the key and uid of a pod whose scheduling has raised, and the engine suspends that
        pod. Without the function, ``schedule`` raises the exception."""
        self._report_exception = report_exception
        configuration = configuration or default_configuration()
        self.snapshot = Snapshot()
        self._random = random_
        self._queue = SchedulingQueue(configuration.backoff_seconds, configuration.backoff_max_seconds)
        self._siblings = SiblingIndex(owner_selector)
        self._profiles: Mapping[str, Profile] = {
            profile.scheduler: profile for profile in build_profiles(configuration)
        }
        self._volume_bindings = VolumeBindings(self.snapshot)
        self._claims: ClaimBindings | None = None
        self._known_pods: dict[str, tuple[str, Shape, bool]] = {}
        """Pod key -> (uid, shape, whether it is on a node). A pod without a node is queued, or held back by gates."""
        self._assumed: dict[str, QueuedPod] = {}
        self._expected_nodes: dict[tuple[str, str], str] = {}
        """The ``expected_nodes`` of the next outcome."""
        self._suspended: set[str] = set()
        """The keys of the pending pods that were dropped after an exception."""
        self._shapes = ShapeCache(self._siblings, self._profiles)

    @cached_property
    def budgets(self) -> DisruptionBudgets:
        from orchestrator.scheduler.waiting.victims import DisruptionBudgets

        return DisruptionBudgets(self.snapshot)

    @cached_property
    def _nominations(self) -> Nominations:
        from orchestrator.scheduler.waiting.nominations import Nominations

        return Nominations(self.snapshot)

    # updates from the watch

    def update_node(self, name: str, info: NodeInfo | None, now: float) -> None:
        before = find_node(self.snapshot, name)
        if before == info:
            return
        self._volume_bindings.report_change(name)
        if self._claims is not None:
            self._claims.waiting.report_change(name)
        if info is None:
            self.snapshot.remove_node(name)
            if self.snapshot.devices is not None:
                self.snapshot.devices.forget_node(name)
            self._requeue_on_event(ClusterEvent(ChangeKind.NODE_GONE, before=before), now)
        else:
            self.snapshot.set_node(info)
            self._requeue_on_event(ClusterEvent(ChangeKind.NODE, node=info, before=before), now)

    def _requeue_on_event(self, event: ClusterEvent, now: float) -> None:
        self._queue.requeue_on_event(event, now, self.snapshot.namespace_labels)

    def _requeue_for_changes(self, now: float, *, early: bool = True) -> None:
        if self._queue.has_unschedulable_pods:
            from orchestrator.scheduler.waiting.state_changes import derive_events

            for event in derive_events(self.snapshot):
                self._queue.requeue_on_event(event, now, self.snapshot.namespace_labels, early=early)
        self.snapshot.journal.is_recording = self._queue.has_unschedulable_pods
        self.snapshot.journal.clear()
        self.snapshot.volumes.changed_claims.clear()
        self.snapshot.volumes.changed_reservations.clear()

    def _add_unschedulable(self, pod: QueuedPod, plugins: Set[str], equivalence_key: Hashable, now: float) -> None:
        """The pod has seen all changes so far. Other pods keep their backoff, because nominations that wake each other
        could otherwise take turns without a pause."""
        self._requeue_for_changes(now, early=False)
        self._queue.add_unschedulable(pod, plugins, equivalence_key, now)
        self.snapshot.journal.is_recording = True

    def update_service(self, key: str, selector: dict[str, str] | None) -> None:
        self._siblings.set_service(key, selector)

    def update_namespace(self, name: str, labels: dict[str, str] | None, now: float) -> None:
        self.snapshot.set_namespace(name, labels)
        self._requeue_on_event(ClusterEvent(ChangeKind.NAMESPACE_LABELS), now)

    def update_claim(self, key: str, info: ClaimInfo | None, now: float) -> None:
        self.snapshot.volumes.set_claim(key, info)
        self._volume_bindings.report_change(key)

    def update_volume(self, name: str, info: VolumeInfo | None, now: float) -> None:
        self.snapshot.volumes.set_volume(name, info)
        for key in (name, *self.snapshot.volumes.claims_by_volume.iter_items([name])):
            self._volume_bindings.report_change(key)

    def update_storage_class(self, name: str, info: StorageClassInfo | None, now: float) -> None:
        if self.snapshot.volumes.classes.get(name) == info:
            return
        self.snapshot.volumes.set_class(name, info)
        if info is not None:
            self._requeue_on_event(ClusterEvent(ChangeKind.STORAGE_CLASS), now)

    def update_csi_node(self, node: str, csi_node: Object | None, now: float) -> None:
        self.snapshot.volumes.set_csi_node(node, csi_node)
        self._requeue_on_event(ClusterEvent(ChangeKind.VOLUME_LIMITS), now)

    def update_csi_driver(self, name: str, csi_driver: Object | None, now: float) -> None:
        self.snapshot.volumes.set_csi_driver(name, csi_driver)
        self._requeue_on_event(ClusterEvent(ChangeKind.VOLUME_LIMITS), now)
        self._requeue_on_event(ClusterEvent(ChangeKind.STORAGE_CAPACITY), now)

    def update_storage_capacity(self, key: str, info: StorageCapacityInfo | None, now: float) -> None:
        self.snapshot.volumes.set_capacity(key, info)
        if info is not None:
            self._requeue_on_event(ClusterEvent(ChangeKind.STORAGE_CAPACITY), now)

    def update_device_object(self, kind: Kind, key: str, obj: Object | None, now: float) -> None:
        """Records a changed ResourceClaim, ResourceSlice, DeviceClass or DeviceTaintRule. The engine needs these
        objects once ``snapshot.devices`` is set."""
        self._requeue_on_event(self._ensure_claim_bindings().update_object(kind, key, obj), now)

    def _ensure_claim_bindings(self) -> ClaimBindings:
        if self._claims is None:
            from orchestrator.scheduler.devices.bindings import ClaimBindings

            search_seconds = {name: profile.device_search_seconds for name, profile in self._profiles.items()}
            self._claims = ClaimBindings(self.snapshot, self._random, search_seconds)
        return self._claims

    def update_pod(self, key: str, info: PodInfo | None, now: float) -> None:
        """Takes the current state of the pod; None: it was deleted."""
        if self._suspended:
            self._suspended.discard(key)
        known = self._known_pods.get(key)
        if known is not None and (info is None or info.uid != known[0]):
            self._forget_pod(key)
        elif known is not None and info is not None and known[2] and not info.node and info.uid not in self._assumed:
            self._forget_pod(key)  # A bound pod loses its node when the state goes back.
        if info is None:
            return
        if info.finished:
            if info.key in self._known_pods:
                self._forget_pod(key)
        elif info.node:
            self._on_pod_bound(info)
        else:
            self._on_pod_pending(info)

    def reserve_room(self, key: str, uid: str, node: str, spec: Object, now: float) -> None:
        """Counts the requests of a bound pod whose update has raised, unless the pod is on its node already."""
        if uid in self.snapshot.nominated:
            self._nominations.withdraw_pod(uid)
        if (placed := self.snapshot.placed.get(uid)) is not None and placed.node == node:
            return
        self.update_pod(key, None, now)
        namespace, _, name = key.partition("/")
        shape = resource_shape(spec, namespace)
        self._known_pods[key] = (uid, shape, True)
        self.snapshot.place(Placed(uid, namespace, name, node, shape))

    def suspend_pod(self, key: str, uid: str, now: float) -> None:
        """Drops a pod that is not bound, until its next update."""
        known = self._known_pods.get(key)
        if known is not None and known[0] == uid and (not known[2] or uid in self._assumed):
            self._forget_pod(key)
            self._suspended.add(key)

    def is_assumed(self, uid: str) -> bool:
        return uid in self._assumed

    def is_undecided(self, key: str) -> bool:
        """Whether the pod is suspended or waits for its next attempt."""
        return key in self._suspended or self._queue.is_active(key)

    def _forget_pod(self, key: str) -> None:
        uid, _, _ = self._known_pods.pop(key)
        self._queue.remove(key)
        self._assumed.pop(uid, None)
        self._volume_bindings.revert_binding(uid)
        if self._claims is not None:
            self._claims.forget_pod(uid)
        if uid in self.snapshot.nominated:
            self._nominations.withdraw_pod(uid)
        self.snapshot.remove(uid)

    def _on_pod_bound(self, info: PodInfo) -> None:
        assumed = self._assumed.pop(info.uid, None)
        self._volume_bindings.revert_binding(info.uid)
        if self._claims is not None:
            self._claims.forget_pod(info.uid)
        if info.uid in self.snapshot.nominated:
            self._nominations.withdraw_pod(info.uid)
        before = self.snapshot.placed.get(info.uid)
        shape = self._resolve_shape(info, assumed, before)
        known = self._known_pods.get(info.key)
        self._known_pods[info.key] = (info.uid, shape, True)
        if assumed is None and known is not None and not known[2]:
            self._queue.remove(info.key)
        if before is not None and _is_same_placement(before, info, shape):
            if before.started != info.started:  # The start time ranks the victims of a preemption.
                self.snapshot.node_results.invalidate_nodes([(None, info.node)])
            before.started, before.preempted = info.started, info.preempted
            # Refer to the strings and bytes of the cache, so that no second copy stays in memory.
            before.namespace, before.name, before.rest = info.namespace, info.name, info.rest
            if before.terminating != info.terminating:
                self.snapshot.terminate(before)
            return
        self.snapshot.place(
            Placed(
                info.uid,
                info.namespace,
                info.name,
                info.node,
                shape,
                started=info.started,
                terminating=info.terminating,
                preempted=info.preempted,
                rest=info.rest,
            )
        )

    def _resolve_shape(self, info: PodInfo, assumed: QueuedPod | None, before: Placed | None) -> Shape:
        """The shape of a placed pod. An unchanged pod keeps its shape even if a Service now selects other pods with
        it."""
        if assumed is not None and assumed.shape.labels == info.labels:
            return assumed.shape
        if before is not None and before.rest == info.rest and before.shape.labels == info.labels:
            return before.shape
        return self._shapes.get_shape(info)

    def _on_pod_pending(self, info: PodInfo) -> None:
        if info.uid in self._assumed or (info.scheduler or DEFAULT_SCHEDULER) not in self._profiles:
            return
        shape = self._shapes.get_shape(info)
        if shape.device_claims is not None or shape.extended:
            self._ensure_claim_bindings()
        known = self._known_pods.get(info.key)
        if (
            known is not None
            and (known[1] is shape or _is_same_shape_with_claims(known[1], shape))
            and not info.terminating
        ):
            if info.nominated != self._get_nominated_node(info.uid):  # The last report may rest on an older status.
                self._queue.retry_pod(info.key)
            return
        if known is not None:
            self._queue.remove(info.key)
        self._known_pods[info.key] = (info.uid, shape, False)
        if not info.terminating and not (shape.gates and self._profiles[shape.scheduler].gates):
            queued_pod = QueuedPod(info.key, info.uid, shape, info.created)
            if info.nominated or info.uid in self.snapshot.nominated:
                self._nominations.nominate_node(queued_pod, info.nominated)
            self._queue.add(queued_pod)
        elif info.uid in self.snapshot.nominated:
            self._nominations.withdraw_pod(info.uid)

    def _get_nominated_node(self, uid: str) -> str:
        return self.snapshot.nominated[uid].node if uid in self.snapshot.nominated else ""

    # decisions

    def schedule(self, now: float, limit: int = MAX_BATCH) -> CycleOutcome:
        """Decides for the next pods in the queue. Pods that get a node are assumed there."""
        outcome = CycleOutcome()
        self._poll_volume_bindings(outcome, now)
        if self._claims is not None:
            for assignment in self._claims.collect_finished(outcome, now, self._volume_bindings.is_waiting):
                self._volume_bindings.revert_binding(assignment.uid)
                self.on_binding_failed(assignment, now)
        self._requeue_for_changes(now)
        for same_shape in self._queue.pop_runs(limit, now):
            for pod in same_shape:
                if pod.nominated:  # Another pod may have displaced this pod.
                    pod.nominated = self._get_nominated_node(pod.uid)
                if pod.first_attempt is None:
                    pod.first_attempt = now
            remaining = deque(same_shape)
            while remaining:
                try:
                    self._schedule_same_shape(remaining, outcome, now)
                except Exception as error:
                    self._suspend_after_exception(remaining.popleft(), error, outcome, now)
        while self._queue.exceptions:
            self._suspend_after_exception(*self._queue.exceptions.pop(), outcome, now)
        if self._expected_nodes:
            outcome.expected_nodes, self._expected_nodes = self._expected_nodes, {}
        return outcome

    def _suspend_after_exception(self, pod: QueuedPod, error: Exception, outcome: CycleOutcome, now: float) -> None:
        if self._report_exception is None:
            raise error
        self.suspend_pod(pod.key, pod.uid, now)
        if pod.key in self._suspended:  # Otherwise the pod was bound or deleted meanwhile.
            self._report_exception(pod.key, pod.uid, error)
            message = f"internal error: {type(error).__name__}"
            outcome.unschedulable.append(
                UnschedulablePod(pod.key, pod.uid, message, reason="SchedulerError", profile=pod.shape.scheduler)
            )

    def _schedule_same_shape(self, pods: deque[QueuedPod], outcome: CycleOutcome, now: float) -> None:
        """Takes each pod from ``pods`` once it is decided, so that an exception belongs to the first pod there."""
        shape = pods[0].shape
        profile = self._profiles[shape.scheduler]
        claims = self._claim_bindings_for(shape)
        if claims is not None:
            for _ in range(len(pods)):
                if self._postpone_if_needed(claims, pods[0], outcome, now):
                    pods.popleft()
                else:
                    pods.rotate(-1)
        while pods:
            if self.snapshot.nominated:
                self._nominations.reserve_room(pods[0])
            run = SchedulingRun(self.snapshot, shape, profile, self._random)
            columns = self._try_nominated_node(run, pods[0]) or run.place(min(len(pods), MAX_RUN))
            if claims is not None and (error := claims.find_search_error(run.diagnosis)):
                for pod in pods:
                    outcome.unschedulable.append(
                        UnschedulablePod(pod.key, pod.uid, error, reason="SchedulerError", profile=shape.scheduler)
                    )
                    self._add_unschedulable(pod, run.diagnosis.plugins, shape.key, now)
                pods.clear()
                return
            if not columns:
                self._mark_unschedulable(pods, run.diagnosis, profile, outcome, now)
                return
            for column in columns:
                plan = plan_volumes(shape, self.snapshot, column) if shape.claims else VolumePlan()
                self._assume_pod(pods[0], self.snapshot.names[column], plan, outcome, now)
                pods.popleft()

    def _claim_bindings_for(self, shape: Shape) -> ClaimBindings | None:
        """The ``ClaimBindings`` if pods of this shape need devices, else None."""
        if self._claims is None or self._profiles[shape.scheduler].device_seconds is None:
            return None
        return self._claims if self._claims.devices.concerns(shape) else None

    def _postpone_if_needed(self, claims: ClaimBindings, pod: QueuedPod, outcome: CycleOutcome, now: float) -> bool:
        postponed = claims.should_postpone(pod, outcome)
        if postponed:
            self._queue.add_failed(pod, now)
        return postponed

    def _try_nominated_node(self, run: SchedulingRun, pod: QueuedPod) -> list[int]:
        """The column of the pod's nominated node if that node is feasible, else nothing. Scores are not compared."""
        column = self.snapshot.columns.get(pod.nominated)
        return [column] if column is not None and run.feasible[column] else []

    def _assume_pod(self, pod: QueuedPod, node: str, plan: VolumePlan, outcome: CycleOutcome, now: float) -> None:
        namespace, _, name = pod.key.partition("/")
        if pod.uid in self.snapshot.nominated:
            self._nominations.withdraw_pod(pod.uid)
        self.snapshot.place(Placed(pod.uid, namespace, name, node, pod.shape))
        self._assumed[pod.uid] = pod
        self._known_pods[pod.key] = (pod.uid, pod.shape, True)
        node_info = self.snapshot.facts[self.snapshot.columns[node]]
        assert node_info is not None
        assert pod.first_attempt is not None
        attempt = Attempt(pod.shape.scheduler, pod.attempts + 1, pod.first_attempt)
        assignment = Assignment(pod.key, pod.uid, node, node_info.topology, attempt)
        waits = False
        if self._claims is not None and (claims := self._claim_bindings_for(pod.shape)) is not None:
            seconds = self._profiles[pod.shape.scheduler].device_seconds or 0.0
            waits = claims.start_binding(pod, assignment, now + seconds, outcome)
        if not plan and not waits:
            outcome.assignments.append(assignment)
            return
        pod.has_expected_node = True
        self._expected_nodes[pod.key, pod.uid] = node
        if plan:
            work = VolumeWork(assignment, plan)
            deadline = now + self._profiles[pod.shape.scheduler].volume_seconds
            self._volume_bindings.start_binding(work, list_claim_keys(pod.shape), deadline)
            outcome.volumes.append(work)

    def _poll_volume_bindings(self, outcome: CycleOutcome, now: float) -> None:
        """Binds pods whose volumes are bound, and requeues pods whose volumes failed."""
        bound, failed = self._volume_bindings.collect_finished(now)
        for assignment in bound:
            if self._claims is not None and self._claims.is_waiting(assignment.uid):
                self._claims.waiting.report_change(assignment.uid)
            else:
                outcome.assignments.append(assignment)
        for assignment in failed:
            self.on_volumes_failed(assignment, now)

    def _mark_unschedulable(
        self, pods: deque[QueuedPod], diagnosis: Diagnosis, profile: Profile, outcome: CycleOutcome, now: float
    ) -> None:
        """Pods of one shape share the diagnosis. Preemption is tried for each of them until it finds no node."""
        from orchestrator.scheduler.waiting.equivalence import build_equivalence_key

        self._requeue_for_changes(now)
        message = diagnosis.message()
        equivalence_key = build_equivalence_key(pods[0].shape, diagnosis, self.snapshot)
        failed_preemption: PreemptionResult | None = None
        while pods:
            pod = pods[0]
            preemption = failed_preemption or self._try_preemption(pod, diagnosis, profile)
            displaced = self._nominations.displace_lower_pods(preemption.node, pod.shape.priority)
            if not preemption.node:
                failed_preemption = preemption
            if preemption.nominated is not None:
                self._nominations.nominate_node(pod, preemption.nominated)
            claim_message = (
                self._claims.deallocate_blocking_claim(pod, diagnosis, outcome) if self._claims is not None else ""
            )
            suffix = (
                f"{claim_message}, {preemption.message}"
                if claim_message and preemption.message
                else claim_message or preemption.message
            )
            text = f"{message} {suffix}" if suffix else message
            outcome.unschedulable.append(
                UnschedulablePod(
                    pod.key,
                    pod.uid,
                    text,
                    preemption.victims,
                    pod.nominated,
                    displaced,
                    profile=pod.shape.scheduler,
                )
            )
            pod.remaining_victims = ()
            refused_by = diagnosis.plugins | preemption.refused_by
            if REASON_EXISTING in text:
                refused_by.add(FOREIGN_TOPOLOGY)
            self._add_unschedulable(pod, refused_by, pod.shape.key if preemption.is_specific else equivalence_key, now)
            pods.popleft()

    def _try_preemption(self, pod: QueuedPod, diagnosis: Diagnosis, profile: Profile) -> PreemptionResult:
        from orchestrator.scheduler.waiting.preemption import PreemptionResult, find_preemption

        if diagnosis.resolvable is None or not diagnosis.nodes:
            return PreemptionResult("")
        self._nominations.reserve_room(pod)
        return find_preemption(self.snapshot, pod, diagnosis.resolvable, profile, self.budgets, self._random)

    # results of writes

    def on_binding_failed(self, assignment: Assignment, now: float) -> None:
        """Removes the pod from its node and requeues it with backoff. No effect if the pod is gone."""
        pod = self._assumed.pop(assignment.uid, None)
        if pod is None:
            return
        self.snapshot.remove(assignment.uid)
        if pod.has_expected_node:
            pod.has_expected_node, pod.nominated = False, ""
            self._expected_nodes[pod.key, pod.uid] = ""
        if self._claims is not None:
            self._claims.release_pod_claims(pod)
        self._known_pods[pod.key] = (pod.uid, pod.shape, False)
        self._queue.add_failed(pod, now)

    def retry_pod(self, key: str, victims: Iterable[Placed] = ()) -> None:
        """Gives a pending pod another attempt after its backoff, because a write for the pod has failed."""
        if (pod := self._queue.retry_pod(key)) is not None:
            pod.remaining_victims = tuple(dict.fromkeys([*pod.remaining_victims, *(victim.uid for victim in victims)]))

    def republish_expected_node(self, key: str, uid: str) -> None:
        """Repeats a failed write of ``expected_nodes`` if the pod still waits for volumes or devices."""
        if uid in self._assumed and self._assumed[uid].has_expected_node:
            self._expected_nodes[key, uid] = self.snapshot.placed[uid].node

    def on_volumes_failed(self, assignment: Assignment, now: float) -> None:
        """Reverts the volume decisions for the pod, and its placement."""
        if self._volume_bindings.revert_binding(assignment.uid):
            self.on_binding_failed(assignment, now)

    def set_device_allocation_paused(self, paused: bool, now: float) -> None:
        """While paused, pods that need devices are unschedulable."""
        devices = self._ensure_claim_bindings().devices
        if devices.paused != paused:
            devices.paused = paused
            self._requeue_on_event(ClusterEvent(ChangeKind.DEVICES), now)

    def on_claims_written(self, work: ClaimWork, error: str, now: float) -> None:
        """Reports that a pod's ResourceClaim writes have ended; ``error`` is "" for success.

        The caller must first pass the written claims to ``update_device_object``.
        """
        if self._ensure_claim_bindings().on_written(work, error):
            self._requeue_on_event(ClusterEvent(ChangeKind.DEVICES), now)

    def seconds_until_next_cycle(self, now: float) -> float | None:
        self._requeue_for_changes(now)
        if self._queue.ready or self._expected_nodes or self._queue.exceptions:
            return 0.0
        delay = self._queue.seconds_until_ready(now)
        for bindings in (self._volume_bindings, self._claims):
            deadline = None if bindings is None else bindings.next_deadline()
            if deadline is not None and (delay is None or deadline - now < delay):
                delay = max(0.0, deadline - now)
        return delay

    def statistics(self) -> EngineStatistics:
        return EngineStatistics(
            nodes=self.snapshot.node_count,
            placed=len(self.snapshot.placed) - len(self.snapshot.nominated.keys() & self.snapshot.placed.keys()),
            assumed=len(self._assumed),
            shapes=len(self._shapes),
            queue=self._queue.statistics(),
            gated=sum(bool(shape.gates) for _, shape, _ in self._known_pods.values()),
        )

    def measure_backlog(self) -> tuple[int, float]:
        """The number of pods that are ready for an attempt, and the creation time of the oldest of these pods."""
        return self._queue.measure_backlog()


def _is_same_placement(before: Placed, info: PodInfo, shape: Shape) -> bool:
    """Whether the pod is on the same node with the same shape. It may have started to terminate."""
    return before.node == info.node and before.shape is shape and before.terminating <= info.terminating


def _is_same_shape_with_claims(before: Shape, shape: Shape) -> bool:
    """The shapes of pods with ResourceClaims are not shared, so equal ones are different objects."""
    return before.key == shape.key and before.device_claims == shape.device_claims
