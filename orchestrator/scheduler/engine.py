"""The scheduler without I/O and clock: objects go in, bindings and refusals come out.

A pod that was given a node is assumed to be there until the watch shows it bound or the caller reports that the binding
failed. After a failure the pod is removed from the node and waits for its backoff.
"""

from __future__ import annotations

import random
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import TYPE_CHECKING

from orchestrator.scheduler.configuration import SchedulerConfiguration, default_configuration
from orchestrator.scheduler.cycle import MAX_RUN, Run
from orchestrator.scheduler.decision import Diagnosis
from orchestrator.scheduler.framework import Profile
from orchestrator.scheduler.hints import Change, Event
from orchestrator.scheduler.node_facts import NodeFacts
from orchestrator.scheduler.outcome import Assignment, ClaimWork, Outcome, Refusal, VolumeWork
from orchestrator.scheduler.plugins.volume_binding import plan_volumes
from orchestrator.scheduler.pod_facts import PodFacts
from orchestrator.scheduler.preemption import Budget, Preemption, preempt
from orchestrator.scheduler.profiles import profiles
from orchestrator.scheduler.queue import QueueStatistics, SchedulingQueue, Waiting
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER, Shape
from orchestrator.scheduler.shapes import Shapes
from orchestrator.scheduler.siblings import OwnerSelector, Siblings
from orchestrator.scheduler.snapshot import Placed, Snapshot
from orchestrator.scheduler.volume_bindings import VolumeBindings
from orchestrator.scheduler.volume_facts import CapacityFacts, ClaimFacts, ClassFacts, VolumeFacts
from orchestrator.scheduler.volumes import VolumePlan

if TYPE_CHECKING:
    from orchestrator.apimachinery.encoded import Object
    from orchestrator.client.kinds import Kind
    from orchestrator.scheduler.devices.bindings import ClaimBindings

MAX_BATCH = 512
"""The most pods that are scheduled in one call and bound in one batch. The actor handles messages in between."""


@dataclass(frozen=True, slots=True)
class EngineStatistics:
    nodes: int
    placed: int
    assumed: int
    shapes: int
    queue: QueueStatistics


class Engine:
    """Owns the snapshot and the queue. All calls take ``now`` in seconds of the same clock."""

    def __init__(
        self,
        random_: random.Random,
        owner_selector: OwnerSelector,
        configuration: SchedulerConfiguration | None = None,
    ) -> None:
        configuration = configuration or default_configuration()
        self.snapshot = Snapshot()
        self.budgets: dict[str, Budget] = {}
        """PodDisruptionBudgets by key."""
        self._random = random_
        self._queue = SchedulingQueue(configuration.backoff_seconds, configuration.backoff_max_seconds)
        self._siblings = Siblings(owner_selector)
        self._profiles: Mapping[str, Profile] = {each.scheduler: each for each in profiles(configuration)}
        self._bindings = VolumeBindings(self.snapshot.volumes)
        self._claims: ClaimBindings | None = None
        self._known: dict[str, tuple[str, Shape, bool]] = {}
        """Pod key -> (uid, shape, whether it is on a node). A pod without a node is queued, or held back by gates."""
        self._assumed: dict[str, Waiting] = {}
        self._shapes = Shapes(self._siblings, self._profiles)

    # updates from the watch

    def node(self, name: str, facts: NodeFacts | None, now: float) -> None:
        column = self.snapshot.columns.get(name)
        before = self.snapshot.facts[column] if column is not None else None
        if before == facts:
            return
        if facts is None:
            self.snapshot.remove_node(name)
            if self.snapshot.devices is not None:
                self.snapshot.devices.forget_nodes()
            self._wake(Event(Change.NODE_GONE, before=before), now)
        else:
            self.snapshot.set_node(facts)
            self._wake(Event(Change.NODE, node=facts, before=before), now)

    def _wake(self, event: Event, now: float) -> None:
        self._queue.wake(event, now, self.snapshot.namespace_labels)

    def service(self, key: str, selector: dict[str, str] | None) -> None:
        self._siblings.set_service(key, selector)

    def namespace(self, name: str, labels: dict[str, str] | None, now: float) -> None:
        self.snapshot.set_namespace(name, labels)
        self._wake(Event(Change.NAMESPACE_LABELS), now)

    def claim(self, key: str, facts: ClaimFacts | None, now: float) -> None:
        self.snapshot.volumes.set_claim(key, facts)
        self._wake(Event(Change.CLAIM, claim=key), now)

    def volume(self, name: str, facts: VolumeFacts | None, now: float) -> None:
        self.snapshot.volumes.set_volume(name, facts)
        self._wake(Event(Change.VOLUME), now)

    def storage_class(self, name: str, facts: ClassFacts | None, now: float) -> None:
        classes = self.snapshot.volumes.classes
        if facts is None:
            classes.pop(name, None)
        elif classes.get(name) != facts:
            classes[name] = facts
            self._wake(Event(Change.STORAGE_CLASS), now)

    def volume_limits(self, node: str, limits: dict[str, int] | None, now: float) -> None:
        held = self.snapshot.volumes.limits
        if limits:
            held[node] = limits
        else:
            held.pop(node, None)
        self._wake(Event(Change.VOLUME_LIMITS), now)

    def storage_driver(self, name: str, reports: bool, now: float) -> None:
        """Records whether a CSI driver reports its free storage."""
        (self.snapshot.volumes.reporting.add if reports else self.snapshot.volumes.reporting.discard)(name)
        self._wake(Event(Change.STORAGE_CAPACITY), now)

    def storage_capacity(self, key: str, facts: CapacityFacts | None, now: float) -> None:
        if facts is None:
            self.snapshot.volumes.capacities.pop(key, None)
        else:
            self.snapshot.volumes.capacities[key] = facts
            self._wake(Event(Change.STORAGE_CAPACITY), now)

    def device_object(self, kind: Kind, key: str, obj: Object | None, now: float) -> None:
        """Records a changed ResourceClaim, ResourceSlice, DeviceClass or DeviceTaintRule. The engine needs these
        objects once ``snapshot.devices`` is set."""
        self._wake(self._claim_bindings().take(kind, key, obj), now)

    def _claim_bindings(self) -> ClaimBindings:
        if self._claims is None:
            from orchestrator.scheduler.devices.bindings import ClaimBindings

            self._claims = ClaimBindings(self.snapshot, self._random)
        return self._claims

    def pod(self, key: str, facts: PodFacts | None, now: float) -> None:
        """Takes the current state of the pod; None: it was deleted."""
        known = self._known.get(key)
        if known is not None and (facts is None or facts.uid != known[0]):
            self._forget(key, now)
        if facts is None:
            return
        if facts.finished:
            if facts.key in self._known:
                self._forget(key, now)
        elif facts.node:
            self._placed(facts, now)
        else:
            self._pending(facts)

    def _forget(self, key: str, now: float) -> None:
        uid, shape, _ = self._known.pop(key)
        self._queue.remove(key, shape)
        self._assumed.pop(uid, None)
        self._bindings.pop(uid)
        if self._claims is not None:
            self._claims.pop(uid)
        self.snapshot.nominated.pop(uid, None)
        if self.snapshot.remove(uid) is not None:
            self._wake(Event(Change.POD_GONE, shape), now)

    def _placed(self, facts: PodFacts, now: float) -> None:
        assumed = self._assumed.pop(facts.uid, None)
        self._bindings.pop(facts.uid)
        if self._claims is not None:
            self._claims.pop(facts.uid)
        before = self.snapshot.placed.get(facts.uid)
        shape = self._shape(facts, assumed, before)
        known = self._known.get(facts.key)
        self._known[facts.key] = (facts.uid, shape, True)
        if assumed is None and known is not None and not known[2]:
            self._queue.remove(facts.key, known[1])
        self.snapshot.nominated.pop(facts.uid, None)
        if before is not None and _stays(before, facts, shape):
            before.started = facts.started
            # Refer to the strings and bytes of the cache, so that no second copy stays in memory.
            before.namespace, before.name, before.rest = facts.namespace, facts.name, facts.rest
            ends = before.terminating != facts.terminating
            if ends:
                self.snapshot.terminate(before)
            if ends or assumed is not None:
                self._wake(Event(Change.POD_PLACED, shape), now)
            return
        self.snapshot.place(
            Placed(
                facts.uid,
                facts.namespace,
                facts.name,
                facts.node,
                shape,
                started=facts.started,
                terminating=facts.terminating,
                rest=facts.rest,
            )
        )
        if before is not None and _is_less(shape, before.shape):
            self._wake(Event(Change.POD_GONE, before.shape), now)  # the pod has shrunk, which frees room
        self._wake(Event(Change.POD_PLACED, shape), now)

    def _shape(self, facts: PodFacts, assumed: Waiting | None, before: Placed | None) -> Shape:
        """The shape of a placed pod. An unchanged pod keeps its shape even if a Service now selects other pods with
        it."""
        if assumed is not None and assumed.shape.labels == facts.labels:
            return assumed.shape
        if before is not None and before.rest == facts.rest and before.shape.labels == facts.labels:
            return before.shape
        return self._shapes.of(facts)

    def _pending(self, facts: PodFacts) -> None:
        if facts.uid in self._assumed or (facts.scheduler or DEFAULT_SCHEDULER) not in self._profiles:
            return
        shape = self._shapes.of(facts)
        if shape.device_claims is not None or shape.extended:
            self._claim_bindings()
        known = self._known.get(facts.key)
        if known is not None and (known[1] is shape or _same_with_claims(known[1], shape)) and not facts.terminating:
            return
        if known is not None:
            self._queue.remove(facts.key, known[1])
        self._known[facts.key] = (facts.uid, shape, False)
        if not facts.terminating and not (shape.gates and self._profiles[shape.scheduler].gates):
            waiting = Waiting(facts.key, facts.uid, shape, facts.created)
            self._nominate(waiting, facts.nominated)
            self._queue.add(waiting)

    # decisions

    def schedule(self, now: float, limit: int = MAX_BATCH) -> Outcome:
        """Decides for the next pods in the queue. Pods that get a node are assumed there."""
        outcome = Outcome()
        self._follow_volumes(outcome, now)
        if self._claims is not None:
            for assignment in self._claims.follow(outcome, now, self._bindings.waits):
                self._bindings.undo(assignment.uid)
                self.binding_failed(assignment, now)
        pods = self._queue.pop(limit, now)
        for _, alike in groupby(pods, key=lambda pod: id(pod.shape)):
            self._schedule_alike(list(alike), outcome, now)
        return outcome

    def _schedule_alike(self, pods: list[Waiting], outcome: Outcome, now: float) -> None:
        shape = pods[0].shape
        profile = self._profiles[shape.scheduler]
        claims = self._claims_for(shape)
        if claims is not None:
            pods = [pod for pod in pods if not self._postponed(claims, pod, outcome, now)]
        while pods:
            reserved = self._reserve(shape, pods[0].uid)
            run = Run(self.snapshot, shape, profile, self._random)
            columns = self._nominated(run, pods[0]) or run.place(_run_length(pods))
            self._release(reserved)
            if claims is not None and (error := claims.error(run.diagnosis)):
                for pod in pods:
                    outcome.refusals.append(Refusal(pod.key, pod.uid, error, reason="SchedulerError"))
                    self._queue.unschedulable(pod, run.diagnosis.plugins, now)
                return
            if not columns:
                self._refuse(pods, run.diagnosis, profile, outcome, now)
                return
            for pod, column in zip(pods, columns, strict=False):
                plan = plan_volumes(shape, self.snapshot, column) if shape.claims else VolumePlan()
                self._assume(pod, self.snapshot.names[column], plan, outcome, now)
            pods = pods[len(columns) :]

    def _claims_for(self, shape: Shape) -> ClaimBindings | None:
        """The ``ClaimBindings`` if pods of this shape need devices, else None."""
        if self._claims is None or self._profiles[shape.scheduler].device_seconds is None:
            return None
        return self._claims if self._claims.devices.concerns(shape) else None

    def _postponed(self, claims: ClaimBindings, pod: Waiting, outcome: Outcome, now: float) -> bool:
        postponed = claims.postpones(pod, outcome)
        if postponed:
            self._queue.failed(pod, now)
        return postponed

    def _nominated(self, run: Run, pod: Waiting) -> list[int]:
        """The column of the pod's nominated node if that node is feasible, else nothing. Scores are not compared."""
        column = self.snapshot.columns.get(pod.nominated)
        return [column] if column is not None and run.feasible[column] else []

    def _reserve(self, shape: Shape, uid: str) -> list[str]:
        """Places nominated pods of equal or higher priority, so that this pod cannot take their room. Returns their
        uids."""
        nominated = self.snapshot.nominated
        held = [pod for pod in nominated.values() if pod.uid != uid and pod.shape.priority >= shape.priority]
        for pod in held:
            self.snapshot.place(pod)
        return [pod.uid for pod in held]

    def _release(self, uids: Iterable[str]) -> None:
        for uid in uids:
            self.snapshot.remove(uid)

    def _assume(self, pod: Waiting, node: str, plan: VolumePlan, outcome: Outcome, now: float) -> None:
        namespace, _, name = pod.key.partition("/")
        self.snapshot.nominated.pop(pod.uid, None)
        self.snapshot.place(Placed(pod.uid, namespace, name, node, pod.shape))
        self._assumed[pod.uid] = pod
        self._known[pod.key] = (pod.uid, pod.shape, True)
        facts = self.snapshot.facts[self.snapshot.columns[node]]
        assert facts is not None
        assignment = Assignment(pod.key, pod.uid, node, facts.topology)
        waits = False
        if self._claims is not None and (claims := self._claims_for(pod.shape)) is not None:
            seconds = self._profiles[pod.shape.scheduler].device_seconds or 0.0
            waits = claims.begin(pod, assignment, now + seconds, outcome)
        if not plan:
            if not waits:
                outcome.assignments.append(assignment)
            return
        work = VolumeWork(assignment, plan)
        self._bindings.begin(work, now + self._profiles[pod.shape.scheduler].volume_seconds)
        outcome.volumes.append(work)

    def _follow_volumes(self, outcome: Outcome, now: float) -> None:
        """Binds pods whose volumes are bound, and requeues pods whose volumes failed."""
        bound, lost = self._bindings.follow(now)
        outcome.assignments += [each for each in bound if self._claims is None or not self._claims.waits(each.uid)]
        for assignment in lost:
            self.volumes_failed(assignment, now)

    def _refuse(
        self, pods: list[Waiting], diagnosis: Diagnosis, profile: Profile, outcome: Outcome, now: float
    ) -> None:
        """Pods of one shape share the diagnosis. Preemption is tried for each of them until it finds no node."""
        message = diagnosis.message()
        hopeless: Preemption | None = None
        for pod in pods:
            found = hopeless or self._preempt(pod, diagnosis, profile)
            displaced = self._displaced(found.node, pod.shape.priority)
            if not found.node:
                hopeless = found
            if found.nominated is not None:
                self._nominate(pod, found.nominated)
            freed = self._claims.make_room(pod, diagnosis, outcome) if self._claims is not None else ""
            after = f"{freed}, {found.message}" if freed and found.message else freed or found.message
            text = f"{message} {after}" if after else message
            outcome.refusals.append(Refusal(pod.key, pod.uid, text, found.victims, found.nominated, displaced))
            self._queue.unschedulable(pod, diagnosis.plugins, now)

    def _nominate(self, pod: Waiting, node: str) -> None:
        """Keeps room for the pod on the node; "" keeps none."""
        pod.nominated = node
        self.snapshot.nominated.pop(pod.uid, None)
        if node:
            namespace, _, name = pod.key.partition("/")
            self.snapshot.nominated[pod.uid] = Placed(pod.uid, namespace, name, node, pod.shape)

    def _displaced(self, node: str, priority: int) -> tuple[Placed, ...]:
        """Withdraws the nominations of lower-priority pods on the node, and returns these pods."""
        nominated = self.snapshot.nominated
        lost = tuple(held for held in nominated.values() if held.node == node and held.shape.priority < priority)
        for held in lost:
            del nominated[held.uid]
        return lost

    def _preempt(self, pod: Waiting, diagnosis: Diagnosis, profile: Profile) -> Preemption:
        if diagnosis.resolvable is None or not diagnosis.nodes:
            return Preemption("")
        reserved = self._reserve(pod.shape, pod.uid)
        found = preempt(self.snapshot, pod, diagnosis.resolvable, profile, self.budgets.values(), self._random)
        self._release(reserved)
        return found

    # results of bindings

    def binding_failed(self, assignment: Assignment, now: float) -> None:
        """Removes the pod from its node and requeues it with backoff. No effect if the pod is gone."""
        pod = self._assumed.pop(assignment.uid, None)
        if pod is None:
            return
        self.snapshot.remove(assignment.uid)
        if self._claims is not None:
            self._claims.undo(pod)
        self._known[pod.key] = (pod.uid, pod.shape, False)
        self._queue.failed(pod, now)
        self._wake(Event(Change.POD_GONE, pod.shape), now)

    def volumes_failed(self, assignment: Assignment, now: float) -> None:
        """Reverts the volume decisions for the pod, and its placement."""
        if self._bindings.undo(assignment.uid):
            self.binding_failed(assignment, now)

    def pause_claims(self, paused: bool, now: float) -> None:
        """While paused, pods that need devices are unschedulable."""
        devices = self._claim_bindings().devices
        if devices.paused != paused:
            devices.paused = paused
            self._wake(Event(Change.DEVICES), now)

    def claims_written(self, work: ClaimWork, error: str, now: float) -> None:
        """Reports that a pod's ResourceClaim writes have ended; ``error`` is "" for success.

        The caller must first pass the written claims to ``device_object``.
        """
        self._claim_bindings().written(work, error)
        if error:
            self._wake(Event(Change.DEVICES), now)

    def next_wake(self, now: float) -> float | None:
        if self._queue.ready:
            return 0.0
        deadlines = (self._bindings.deadline(), None if self._claims is None else self._claims.deadline())
        times = [self._queue.next_wake(now), *(max(0.0, each - now) for each in deadlines if each is not None)]
        return min((each for each in times if each is not None), default=None)

    def statistics(self) -> EngineStatistics:
        return EngineStatistics(
            nodes=self.snapshot.node_count,
            placed=len(self.snapshot.placed),
            assumed=len(self._assumed),
            shapes=len(self._shapes),
            queue=self._queue.statistics(),
        )


def _run_length(pods: Sequence[Waiting]) -> int:
    """The number of pods that the next run may place. A pod with a nominated node starts a run of its own."""
    later = (index for index, pod in enumerate(pods) if index and pod.nominated)
    return min(next(later, len(pods)), MAX_RUN)


def _stays(before: Placed, facts: PodFacts, shape: Shape) -> bool:
    """Whether the pod is on the same node with the same shape. It may have started to terminate."""
    return before.node == facts.node and before.shape is shape and before.terminating <= facts.terminating


def _same_with_claims(before: Shape, shape: Shape) -> bool:
    """The shapes of pods with ResourceClaims are not shared, so equal ones are different objects."""
    return before.key == shape.key and before.device_claims == shape.device_claims


def _is_less(shape: Shape, before: Shape) -> bool:
    """Whether a resized pod requests less of something than before."""
    return any(shape.requests.get(name, 0) < amount for name, amount in before.requests.items())
