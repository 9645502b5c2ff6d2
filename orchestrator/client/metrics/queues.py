"""The ``workqueue_*`` metrics, with the names, labels and buckets of client-go."""

from collections.abc import Iterator

from orchestrator.client.metrics.components import Metric, Sample
from orchestrator.client.workqueue import WorkQueue

NAME = ("name",)
DEPTH = Metric("workqueue_depth", "Number of keys that wait in the work queue.", NAME)
ADDS = Metric("workqueue_adds_total", "Number of keys that were added to the work queue.", NAME)
RETRIES = Metric("workqueue_retries_total", "Number of keys that were added again after a failure.", NAME)
QUEUE_DURATION = Metric("workqueue_queue_duration_seconds", "Time that a key waited in the work queue.", NAME)
WORK_DURATION = Metric("workqueue_work_duration_seconds", "Time that the work on a key took.", NAME)
UNFINISHED = Metric("workqueue_unfinished_work_seconds", "Summed duration of the work that is in progress.", NAME)
LONGEST = Metric("workqueue_longest_running_processor_seconds", "Duration of the oldest work in progress.", NAME)

UPSTREAM_NAMES = {
    "endpoints": "endpoint",
    "endpointslice": "endpoint_slice",
    "garbage-collector": "garbage_collector_attempt_to_delete",
    "node-lifecycle": "node_lifecycle_controller",
    "resourcequota": "resource_quota_primary",
    "volume-binder": "claims",
    "claim-protection": "pvcprotection",
    "volume-protection": "pvprotection",
}
"""The names of kube-controller-manager's queues, for the controllers whose actors have other names."""


def collect_queue_samples(queue: WorkQueue, actor_name: str) -> Iterator[Sample]:
    labels = (UPSTREAM_NAMES.get(actor_name, actor_name.replace("-", "_")),)
    statistics, running_seconds = queue.statistics(), queue.list_running_seconds()
    yield Sample(DEPTH, labels, statistics.waiting)
    yield Sample(ADDS, labels, statistics.added)
    yield Sample(RETRIES, labels, statistics.retried)
    yield Sample(QUEUE_DURATION, labels, queue.wait_durations.copy())
    yield Sample(WORK_DURATION, labels, queue.work_durations.copy())
    yield Sample(UNFINISHED, labels, sum(running_seconds))
    yield Sample(LONGEST, labels, max(running_seconds, default=0.0))
