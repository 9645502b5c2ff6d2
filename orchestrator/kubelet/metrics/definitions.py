"""The metrics of a kubelet's work, with the names, labels and buckets of Kubernetes."""

from orchestrator.client.metrics.components import Histogram, Metric
from orchestrator.kubelet.metrics.registry import Counter, Durations

DEFAULT_BUCKETS = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
OPERATION_LABELS = ("operation_type",)

RUNTIME_OPERATIONS = Counter(
    Metric("kubelet_runtime_operations_total", "Number of operations of the container runtime.", OPERATION_LABELS)
)
RUNTIME_ERRORS = Counter(
    Metric("kubelet_runtime_operations_errors_total", "Number of failed runtime operations.", OPERATION_LABELS)
)
RUNTIME_DURATION = Durations(
    Metric("kubelet_runtime_operations_duration_seconds", "Duration of runtime operations.", OPERATION_LABELS),
    Histogram.exponential(0.005, 2.5, 14).upper_bounds,
)
POD_WORKER_DURATION = Durations(
    Metric("kubelet_pod_worker_duration_seconds", "Duration of the sync of one pod.", OPERATION_LABELS), DEFAULT_BUCKETS
)
POD_START_DURATION = Durations(
    Metric("kubelet_pod_start_duration_seconds", "Time from the first sight of a pod until its containers run."),
    (0.5, 1, 2, 3, 4, 5, 6, 8, 10, 20, 30, 45, 60, 120, 180, 240, 300, 360, 480, 600, 900, 1200, 1800, 2700, 3600),
)
RELIST_DURATION = Durations(
    Metric("kubelet_pleg_relist_duration_seconds", "Duration of the periodic list of all containers."), DEFAULT_BUCKETS
)
RELIST_INTERVAL = Durations(
    Metric("kubelet_pleg_relist_interval_seconds", "Time between the periodic lists of containers."), DEFAULT_BUCKETS
)
VOLUMES = Counter(
    Metric("volume_manager_total_volumes", "Number of volumes that pods need or have.", ("plugin_name", "state"))
)
STORAGE_DURATION = Durations(
    Metric(
        "storage_operation_duration_seconds",
        "Duration of operations on volumes.",
        ("volume_plugin", "operation_name", "status", "migrated"),
    ),
    (0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600),
)
REQUESTS = Counter(
    Metric("rest_client_requests_total", "Number of requests to the API server.", ("code", "method", "host"))
)
REQUEST_DURATION = Durations(
    Metric("rest_client_request_duration_seconds", "Duration of requests to the API server.", ("verb", "host")),
    (0.005, 0.025, 0.1, 0.25, 0.5, 1, 2, 4, 8, 15, 30, 60),
)
