"""The ``scheduler_*`` metrics, with the names, labels and buckets of kube-scheduler.

Pods are scheduled and bound in batches. An attempt lasts from the start of its batch until the binding is answered.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import TYPE_CHECKING

from orchestrator.client.metrics.components import Histogram, Metric, Sample

if TYPE_CHECKING:
    from orchestrator.scheduler.engine import EngineStatistics
    from orchestrator.scheduler.outcome import CycleOutcome

RESULT = ("profile", "result")
PENDING = Metric("scheduler_pending_pods", "Number of pending pods, by queue.", ("queue",))
CACHE_SIZE = Metric("scheduler_cache_size", "Number of nodes, pods and assumed pods in the cache.", ("type",))
ATTEMPTS = Metric("scheduler_schedule_attempts_total", "Number of attempts to schedule a pod, by result.", RESULT)
ATTEMPT_DURATION = Metric(
    "scheduler_scheduling_attempt_duration_seconds", "Duration of an attempt, including the binding.", RESULT
)
ALGORITHM_DURATION = Metric(
    "scheduler_scheduling_algorithm_duration_seconds", "A pod's share of the time in which its batch was decided."
)
POD_DURATION = Metric(
    "scheduler_pod_scheduling_sli_duration_seconds", "Time from a pod's first attempt to its binding.", ("attempts",)
)
POD_ATTEMPTS = Metric("scheduler_pod_scheduling_attempts", "Number of attempts that a bound pod needed.")
PREEMPTIONS = Metric("scheduler_preemption_attempts_total", "Number of preemptions that selected victims.")
VICTIMS = Metric("scheduler_preemption_victims", "Number of victims of a preemption.")
MAX_ATTEMPTS_LABEL = 15
"""Pods with at least this many attempts share the label ``15+``."""


class SchedulerMetrics:
    def __init__(self) -> None:
        self.cpu_seconds = 0.0
        self._attempts: defaultdict[tuple[str, str], Histogram] = defaultdict(
            lambda: Histogram.exponential(0.001, 2, 15)
        )
        self._pod_durations: defaultdict[int, Histogram] = defaultdict(lambda: Histogram.exponential(0.01, 2, 20))
        self._algorithm = Histogram.exponential(0.001, 2, 15)
        self._pod_attempts = Histogram.exponential(1, 2, 5)
        self._victims = Histogram.exponential(1, 2, 7)

    def observe_decisions(self, outcome: CycleOutcome, seconds: float) -> None:
        """Count a cycle that took ``seconds``, and the attempts that ended in the cycle."""
        if pod_count := len(outcome.assignments) + len(outcome.unschedulable):
            self._algorithm.observe(seconds / pod_count, pod_count)
        for pod in outcome.unschedulable:
            self._attempts[pod.profile, "unschedulable" if pod.reason == "Unschedulable" else "error"].observe(seconds)
            if pod.victims:
                self._victims.observe(len(pod.victims))

    def observe_bindings(self, outcome: CycleOutcome, codes: list[int], started_at: float, now: float) -> None:
        """Count the attempts of the cycle that began at ``started_at``. ``codes`` are those of the bindings."""
        groups = Counter(
            (assignment.attempt, 200 <= code < 300) for assignment, code in zip(outcome.assignments, codes, strict=True)
        )
        for (attempt, is_bound), count in groups.items():
            self._attempts[attempt.profile, "scheduled" if is_bound else "error"].observe(now - started_at, count)
            if is_bound:
                self._pod_attempts.observe(attempt.number, count)
                self._pod_durations[min(attempt.number, MAX_ATTEMPTS_LABEL)].observe(now - attempt.first_at, count)

    def collect_samples(self, engine: EngineStatistics | None) -> Iterator[Sample]:
        """``engine`` is None until the first pod needs a node."""
        for queue in ("active", "backoff", "unschedulable"):
            yield Sample(PENDING, (queue,), getattr(engine.queue, queue) if engine else 0)
        yield Sample(PENDING, ("gated",), engine.gated if engine else 0)
        if engine is not None:
            for label, size in (("nodes", engine.nodes), ("pods", engine.placed), ("assumed_pods", engine.assumed)):
                yield Sample(CACHE_SIZE, (label,), size)
        for labels, durations in self._attempts.items():
            yield Sample(ATTEMPTS, labels, sum(durations.counts))
            yield Sample(ATTEMPT_DURATION, labels, durations.copy())
        for attempts, durations in self._pod_durations.items():
            yield Sample(POD_DURATION, (f"{attempts}{'+' * (attempts == MAX_ATTEMPTS_LABEL)}",), durations.copy())
        yield Sample(ALGORITHM_DURATION, (), self._algorithm.copy())
        yield Sample(POD_ATTEMPTS, (), self._pod_attempts.copy())
        yield Sample(PREEMPTIONS, (), sum(self._victims.counts))
        yield Sample(VICTIMS, (), self._victims.copy())
