"""The scheduling queue: pods are active (by priority, then age), in backoff, or unschedulable until an event helps.

Each pod is in exactly one of the three, so the queue is bounded by the number of pods.

Unschedulable pods are in groups of equivalent pods. In a long queue, an event requeues only the first pod of a group.
The next pods follow until one returns to the group, because the rest would fail for the same reason.
"""

import heapq
import itertools
from bisect import bisect_left, insort
from collections import OrderedDict
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass, field
from operator import attrgetter

from actors.delays import compute_delay
from orchestrator.scheduler.constraints.label_index import AnchorIndex
from orchestrator.scheduler.constraints.terms import NamespaceLabels
from orchestrator.scheduler.hints import ClusterEvent, event_may_help
from orchestrator.scheduler.shape import Shape

BACKOFF_FIRST_SECONDS = 1.0
BACKOFF_MAX_SECONDS = 10.0
"""The backoff doubles with each failed attempt, up to this limit."""
UNSCHEDULABLE_SECONDS = 300.0
"""An unschedulable pod is tried again after this time even if no event seemed to help."""
MAX_SHORT_QUEUE = 16
"""With up to this many unschedulable pods, an event requeues whole groups, so that each pod gets a current message."""

_get_order = attrgetter("order")


@dataclass(slots=True, eq=False)
class QueuedPod:
    """One pending pod."""

    key: str
    uid: str
    shape: Shape
    created: float
    attempts: int = 0
    last_attempt: float = 0.0
    """The time of the last failed attempt."""
    order: tuple[float, ...] = field(default=())
    nominated: str = ""
    first_attempt: float | None = None
    has_expected_node: bool = False
    """Whether the pod's ``nominatedNodeName`` announces a binding that waits for volumes or devices."""
    remaining_victims: tuple[str, ...] = ()
    """The uids of the victims of a preemption whose writes have failed."""
    group: _PodGroup | None = None
    """The pod's group while the pod is unschedulable."""
    topics: Iterable[Hashable] = ()
    """The topics that the pod does not share with its group."""
    followers: _PodGroup | None = None
    """The group whose remaining pods wait for the result of this pod's next attempt."""


@dataclass(slots=True, eq=False)
class _PodGroup:
    key: Hashable
    refused_by: frozenset[str]
    topics: Iterable[Hashable]
    pods: list[QueuedPod] = field(default_factory=list)
    """In the order of scheduling."""
    attempts: int = 0
    last_attempt: float = 0.0
    """In a long queue, the pods share a backoff, as if each pod had made every attempt."""


@dataclass(frozen=True, slots=True)
class QueueStatistics:
    active: int
    backoff: int
    unschedulable: int


class SchedulingQueue:
    """The pending pods: active, in backoff or unschedulable. Times are in seconds of the same clock in all calls."""

    def __init__(self, first_seconds: float = BACKOFF_FIRST_SECONDS, max_seconds: float = BACKOFF_MAX_SECONDS) -> None:
        self._first_seconds = first_seconds
        self._max_seconds = max_seconds
        self._sequence = itertools.count()
        self._active: dict[str, QueuedPod] = {}
        self._heap: list[tuple[tuple[float, ...], str]] = []
        self._backoff: dict[str, tuple[float, QueuedPod]] = {}
        self._early: dict[str, None] = {}
        """Pods in backoff that an event may have helped. They are tried early if no pod is active (KEP-5142)."""
        self._backoff_heap: list[tuple[float, int, str]] = []
        self._groups: dict[Hashable, _PodGroup] = {}
        self._groups_by_topic: AnchorIndex[_PodGroup] = AnchorIndex()
        self._pods_by_topic: AnchorIndex[QueuedPod] = AnchorIndex()
        self._unschedulable_by_age: OrderedDict[str, QueuedPod] = OrderedDict()
        """All unschedulable pods by key, in the order of their last attempt."""
        self.exceptions: list[tuple[QueuedPod, Exception]] = []
        """The pods that have left the queue because the evaluation of an event has raised. The engine takes them."""

    def add(self, pod: QueuedPod) -> None:
        """Makes a pod active that is new, or that changed and may fit now."""
        self.remove(pod.key)
        pod.order = (-pod.shape.priority, pod.created, next(self._sequence))
        self._active[pod.key] = pod
        heapq.heappush(self._heap, (pod.order, pod.key))

    def remove(self, key: str) -> None:
        pod = self._backoff.pop(key)[1] if key in self._backoff else self._active.pop(key, None)
        self._early.pop(key, None)
        if pod is not None:
            self._activate_followers([pod])
        elif key in self._unschedulable_by_age:
            self._take_from_group(self._unschedulable_by_age[key])

    def _take_from_group(self, pod: QueuedPod) -> QueuedPod:
        group, pod.group = pod.group, None
        assert group is not None
        del group.pods[bisect_left(group.pods, pod.order, key=_get_order)], self._unschedulable_by_age[pod.key]
        self._pods_by_topic.remove(pod, pod.topics)
        if not group.pods:
            del self._groups[group.key]
            self._groups_by_topic.remove(group, group.topics)
        return pod

    def _take_leader(self, group: _PodGroup) -> QueuedPod:
        pod = self._take_from_group(group.pods[0])
        pod.followers, pod.attempts, pod.last_attempt = group, group.attempts, group.last_attempt
        return pod

    def _activate_followers(self, leaders: list[QueuedPod]) -> None:
        """Continues with each group to which none of these pods has returned."""
        failed = {pod.group for pod in leaders}
        groups = [pod.followers for pod in leaders if pod.followers is not None and pod.followers not in failed]
        for pod in leaders:
            pod.followers = None
        for group in groups:
            if group.pods:
                self._move_to_active(self._take_leader(group))
            if group.pods and group.pods[0].shape is leaders[0].shape:  # Runs are cheaper, so their length doubles.
                self._move_to_active(self._take_leader(group))

    def pop_runs(self, limit: int, now: float) -> Iterator[list[QueuedPod]]:
        """Takes up to ``limit`` active pods in order, in runs of one shape. A nominated pod is a run of its own.

        The pods are in no queue until the caller puts them back, which it must do before it takes the next run.
        """
        self._activate_expired(now)
        if not self._active:
            self._activate_before_backoff_ends()
        while self._heap and (run := self._pop_run(limit)):
            limit -= len(run)
            yield run
            if self._groups:
                self._activate_followers(run)

    def _pop_run(self, limit: int) -> list[QueuedPod]:
        run: list[QueuedPod] = []
        while self._heap and len(run) < limit:
            order, key = self._heap[0]
            pod = self._active.get(key)
            if pod is not None and pod.order == order:
                if run and (pod.shape is not run[0].shape or pod.nominated or run[0].nominated):
                    break
                del self._active[key]
                run.append(pod)
            heapq.heappop(self._heap)
        return run

    def add_unschedulable(self, pod: QueuedPod, plugins: Iterable[str], equivalence_key: Hashable, now: float) -> None:
        """Keeps a pod for which the filter ``plugins`` have rejected all nodes, until an event may help it."""
        from orchestrator.scheduler.waiting.event_topics import collect_group_topics, collect_pod_topics

        refused_by = frozenset(plugins)
        key = (refused_by, equivalence_key, bool(pod.nominated))
        group = self._groups.get(key)
        if group is None:
            topics = collect_group_topics(pod.shape, refused_by, self._groups_by_topic.count_items)
            group = self._groups[key] = _PodGroup(key, refused_by, topics)
            self._groups_by_topic.add(group, topics)
        pod.group, pod.attempts, pod.last_attempt = group, pod.attempts + 1, now
        group.attempts, group.last_attempt = max(group.attempts, pod.attempts), now
        insort(group.pods, pod, key=_get_order)
        self._unschedulable_by_age[pod.key] = pod
        pod.topics = collect_pod_topics(pod.shape, pod.nominated)
        self._pods_by_topic.add(pod, pod.topics)

    def add_failed(self, pod: QueuedPod, now: float) -> None:
        """Puts a pod in backoff after another failure, such as a rejected binding."""
        pod.attempts += 1
        pod.last_attempt = now
        self._move_to_backoff(pod)

    def retry_pod(self, key: str) -> QueuedPod | None:
        """Makes sure that the pod gets another attempt after its backoff. Returns the pod if it is queued."""
        if key in self._unschedulable_by_age:
            self._move_to_backoff(self._take_from_group(self._unschedulable_by_age[key]))
        return self._backoff[key][1] if key in self._backoff else self._active.get(key)

    def requeue_on_event(
        self, event: ClusterEvent, now: float, namespaces: NamespaceLabels, *, early: bool = True
    ) -> None:
        """Moves the pods that the event may help to backoff, or to active if their backoff is over.

        With ``early``, these pods leave the backoff as soon as no pod is active.
        """
        if not self._groups:
            return
        from orchestrator.scheduler.waiting.event_topics import list_event_topics

        topics = list_event_topics(event, self._groups_by_topic.count_items)
        is_long = len(self._unschedulable_by_age) > MAX_SHORT_QUEUE
        for pod in dict.fromkeys(self._pods_by_topic.iter_items(topics)):
            # Any change of its nominated node may end a pod's wait for victims, or make that wait useless.
            if (pod.nominated and pod.nominated == event.node_name) or self._evaluate_hint(event, pod, namespaces):
                self._requeue_pod(self._take_from_group(pod), now, early)
        for group in dict.fromkeys(self._groups_by_topic.iter_items(topics)):
            may_help = None
            while may_help is None and group.pods:
                may_help = self._evaluate_hint(event, group.pods[0], namespaces)
            if may_help and is_long:
                self._requeue_pod(self._take_leader(group), now, early)
            elif may_help:
                while group.pods:
                    self._requeue_pod(self._take_from_group(group.pods[-1]), now, early)

    def _evaluate_hint(self, event: ClusterEvent, pod: QueuedPod, namespaces: NamespaceLabels) -> bool | None:
        """Whether the event may help the pod. None: the hint has raised, and the pod has left the queue."""
        assert pod.group is not None
        try:
            return event_may_help(event, pod.shape, pod.group.refused_by, namespaces)
        except Exception as error:
            self.exceptions.append((self._take_from_group(pod), error))
            return None

    def seconds_until_ready(self, now: float) -> float | None:
        """Seconds until a pod may become active without any event; None if no pod waits."""
        times = [self._backoff_heap[0][0]] if self._backoff_heap else []
        if (oldest := self._get_oldest_unschedulable()) is not None:
            times.append(oldest.last_attempt + UNSCHEDULABLE_SECONDS)
        return max(0.0, min(times) - now) if times else None

    @property
    def ready(self) -> bool:
        return bool(self._active or self._early)

    @property
    def has_unschedulable_pods(self) -> bool:
        return bool(self._groups)

    def is_active(self, key: str) -> bool:
        return key in self._active

    def measure_backlog(self) -> tuple[int, float]:
        return len(self._active), min((pod.created for pod in self._active.values()), default=0.0)

    def statistics(self) -> QueueStatistics:
        return QueueStatistics(len(self._active), len(self._backoff), len(self._unschedulable_by_age))

    def _get_oldest_unschedulable(self) -> QueuedPod | None:
        return next(iter(self._unschedulable_by_age.values()), None)

    def _backoff_until(self, pod: QueuedPod) -> float:
        if not pod.attempts:
            return 0.0
        return pod.last_attempt + compute_delay(self._first_seconds, self._max_seconds, pod.attempts - 1)

    def _requeue_pod(self, pod: QueuedPod, now: float, early: bool) -> None:
        if self._backoff_until(pod) <= now:
            self._move_to_active(pod)
        else:
            self._move_to_backoff(pod)
            if early:
                self._early[pod.key] = None

    def _activate_before_backoff_ends(self) -> None:
        for key in self._early:
            self._move_to_active(self._backoff.pop(key)[1])
        self._early.clear()

    def _move_to_active(self, pod: QueuedPod) -> None:
        self._active[pod.key] = pod
        heapq.heappush(self._heap, (pod.order, pod.key))

    def _move_to_backoff(self, pod: QueuedPod) -> None:
        until = self._backoff_until(pod)
        self._backoff[pod.key] = (until, pod)
        heapq.heappush(self._backoff_heap, (until, next(self._sequence), pod.key))

    def _activate_expired(self, now: float) -> None:
        while self._backoff_heap and self._backoff_heap[0][0] <= now:
            until, _, key = heapq.heappop(self._backoff_heap)
            entry = self._backoff.get(key)
            if entry is not None and entry[0] == until:
                del self._backoff[key]
                self._early.pop(key, None)
                self._move_to_active(entry[1])
        while (oldest := self._get_oldest_unschedulable()) and oldest.last_attempt + UNSCHEDULABLE_SECONDS <= now:
            group = oldest.group
            assert group is not None
            while group.pods:
                self._move_to_active(self._take_from_group(group.pods[-1]))
