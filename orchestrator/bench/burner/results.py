"""The results of a run. The JSON report has these fields. Times are in seconds, and None means "not measured"."""

from typing import Any

from msgspec import Struct


class Latency(Struct):
    """The times from a request until objects of ``kind`` reached ``stage``."""

    kind: str
    stage: str
    samples: int
    objects: int
    """The number of objects or requests that could have reached the stage."""
    min: float
    avg: float
    p50: float
    p95: float
    p99: float
    max: float
    percentiles: list[float]
    """The percentiles 0 to 100."""
    unverified: int = 0
    """The samples whose object was already ready in the response. These samples do not measure its controller."""


class OperatorRequests(Struct):
    """The requests of one operator with one verb for one resource. Outside the resources, ``resource`` is the path."""

    client: str
    verb: str
    group: str
    resource: str
    subresource: str
    kind: str
    requests: int
    conflicts: int
    """The responses with the status 409."""
    unchanged: int
    """The successful writes that changed nothing."""
    forbidden: int = 0
    """The requests for which the operator had no permission."""
    cacheable: int = 0
    """The reads of a resource that the operator watches, and those that repeat an earlier read."""
    unselected: int = 0
    """The lists without a selector, or such watches of all namespaces."""
    watch_bytes: int = 0

    @property
    def is_lease(self) -> bool:
        return self.group == "coordination.k8s.io"

    @property
    def is_write(self) -> bool:
        return self.verb in ("create", "update", "patch", "apply", "delete", "deletecollection")

    @property
    def title(self) -> str:
        name = self.kind or ".".join(filter(None, (self.resource, self.group)))
        return f"{self.verb} {name}" + (f"/{self.subresource}" if self.subresource else "")


class OperatorPhase(Struct):
    """What the operators have done in a period after the jobs."""

    seconds: float
    cpu_seconds: dict[str, float]
    requests: list[OperatorRequests]


class Waste(Struct):
    """``cause`` is unchanged, conflicts, cacheable, unselected-list, unselected-watch or polling."""

    client: str
    request: str
    cause: str
    count: int
    fix: str


class JobResult(Struct):
    name: str
    type: str
    qps_limit: float
    seconds: float
    """From the first request until the job's waits have ended, without ``jobPause``."""
    requests: int
    """The accepted requests, without those for namespaces."""
    refused_requests: int
    retries: int
    requests_per_second: float
    ready_pods: int | None
    """The job's pods that became ready or succeeded within ``seconds``."""
    pods_per_second: float | None
    latencies: list[Latency]
    timeline: dict[str, list[tuple[float, int]]]
    """Cumulative counts over the time since the job's start."""
    notes: list[str]
    cpu_seconds_by_process: dict[str, float] = {}
    cpu_seconds_by_actor: dict[str, float] = {}
    waited_for_qps: bool = False
    """Whether ``qps_limit`` delayed a request. Requests within the job's ``burst`` are not delayed."""
    objects: int | None = None
    """The accepted requests for custom objects. If there are none and an operator runs, those for all objects."""
    reconciled_objects: int | None = None
    """Those of ``objects`` that the job saw become ready or disappear."""
    reconciled_per_second: float | None = None
    operator_requests: list[OperatorRequests] | None = None


class ThresholdResult(Struct):
    job: str
    kind: str
    stage: str
    metric: str
    limit: float
    value: float | None
    samples: int
    passed: bool


class ClusterFacts(Struct):
    server: str
    nodes: int | None = None
    is_temporary: bool = False
    normal_events: bool | None = None
    """Whether the kubelets record normal Events. The API of another cluster does not tell."""
    config: str = ""
    place: dict[str, str] = {}
    processes: int | None = None
    """The number of processes of a temporary cluster."""


class OperatorLog(Struct):
    operator: str
    path: str
    last_lines: list[str]
    """The end of the log at the time of a failure; empty if the run has passed."""


class RunReport(Struct):
    file: str
    started: str
    cluster: ClusterFacts
    machine: dict[str, Any]
    jobs: list[JobResult] = []
    thresholds: list[ThresholdResult] = []
    notes: list[str] = []
    errors: list[str] = []
    operator_logs: list[OperatorLog] = []
    operator_peak_bytes: dict[str, int] = {}
    """The peak resident memory of each operator with its child processes, until the end of the jobs."""
    operator_watches: list[OperatorRequests] = []
    """From the operators' start until the end of the jobs."""
    operator_idle: OperatorPhase | None = None
    operator_restart: OperatorPhase | None = None
    waste: Waste | None = None

    @property
    def has_passed(self) -> bool:
        return not self.errors and all(threshold.passed for threshold in self.thresholds)
