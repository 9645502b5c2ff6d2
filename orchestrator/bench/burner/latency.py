"""Turns the times that a job has recorded into percentiles, and checks the percentiles against thresholds.

A pod's latencies begin at the request for the object that owns the pod, directly or through other owners.
"""

import math
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from statistics import fmean

from orchestrator.apimachinery.encoded import Object
from orchestrator.bench.burner.api import NOT_FOUND, ClusterApi
from orchestrator.bench.burner.job import JobRun
from orchestrator.bench.burner.job_file import POD_STAGES, Job, Measurement
from orchestrator.bench.burner.readiness import is_custom_group
from orchestrator.bench.burner.results import JobResult, Latency, ThresholdResult
from orchestrator.bench.burner.watcher import BEFORE_JOB, Write
from orchestrator.client.client import decode_response
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import Request, Verb

TIMELINE_POINTS = 100
FORBIDDEN = 403
MISSING_OWNERS_NOTE = "Some pods are not counted, because their owners were deleted or cannot be read."
Stages = dict[str, float]
"""When one object reached each stage."""


def summarize_samples(kind: str, stage: str, samples: Sequence[float], objects: int) -> Latency:
    """Percentiles by the nearest-rank method, so that each percentile is a measured value."""
    ordered = sorted(samples)
    ranks = [round(ordered[max(math.ceil(len(ordered) * percent / 100) - 1, 0)], 6) for percent in range(101)]
    mean = round(fmean(ordered), 6)
    return Latency(
        kind, stage, len(ordered), objects, ranks[0], mean, ranks[50], ranks[95], ranks[99], ranks[100], ranks
    )


class RequestFinder:
    """Finds the request of a job that caused an object."""

    def __init__(self, api: ClusterApi, run: JobRun) -> None:
        self._api = api
        self._watchers = list(run.watchers.values())
        self._written_owners: dict[str, str] = {}
        self.missing_owners: set[str] = set()
        """The uids of the owners that could not be read."""
        self._send_times: dict[str, list[float]] = defaultdict(list)
        for write in sorted(run.writes, key=lambda write: write.sent_at):
            self._send_times[write.uid].append(write.sent_at)

    def find_send_time(self, uid: str, before: float) -> float | None:
        """When the last request for the object was sent that precedes ``before``."""
        times = self._send_times.get(uid, [])
        position = bisect_right(times, before)
        return times[position - 1] if position else None

    async def find_written_owner(self, obj: Object) -> str:
        """The uid of the object or of its nearest owner that the job has written, or "" if there is none."""
        metadata = obj["metadata"]
        if metadata["uid"] in self._send_times:
            return str(metadata["uid"])
        for reference in metadata.get("ownerReferences") or ():
            uid: str = reference["uid"]
            if uid in self._send_times:
                return uid
            if uid not in self._written_owners:
                self._written_owners[uid] = ""  # Ends the search if the references form a cycle.
                if owner := await self._fetch_owner(reference, metadata.get("namespace", "")):
                    self._written_owners[uid] = await self.find_written_owner(owner)
                else:
                    self.missing_owners.add(uid)
            if self._written_owners[uid]:
                return self._written_owners[uid]
        return ""

    async def _fetch_owner(self, reference: Object, namespace: str) -> Object | None:
        for watcher in self._watchers:
            if history := watcher.histories.get(reference["uid"]):
                return history.latest
        kind = await self._api.find_kind(reference["apiVersion"], reference["kind"])
        if kind is None:
            return None
        request = Request(Verb.GET, kind.target(namespace if kind.namespaced else "", reference["name"]))
        response = await self._api.send_tolerating(request, NOT_FOUND, FORBIDDEN)
        return decode_response(response) if response else None


async def _collect_pods(run: JobRun, finder: RequestFinder) -> list[tuple[float, Stages]]:
    """The time of the causing request, and the stages, of each pod that the job has caused."""
    watcher = run.watchers.get((PODS, ""))
    pods = []
    for history in watcher.histories.values() if watcher else ():
        if history.stages["Created"] > BEFORE_JOB:
            owner = await finder.find_written_owner(history.latest)
            if (sent_at := finder.find_send_time(owner, history.stages["Created"])) is not None:
                pods.append((sent_at, history.stages))
    return pods


def _iter_request_latencies(run: JobRun, finder: RequestFinder) -> Iterator[tuple[str, str, float]]:
    """The kind, the stage and the seconds of each sample for the objects that the job has written."""
    for write in run.writes:
        yield write.kind.kind, "Response", write.responded_at - write.sent_at
        if write.done_at is not None:
            yield write.kind.kind, "Done", write.done_at - write.sent_at
        for stage, reached_at in _find_stage_times(run, finder, write).items():
            yield write.kind.kind, stage, reached_at - write.sent_at


def _find_stage_times(run: JobRun, finder: RequestFinder, write: Write) -> Stages:
    """When the object reached each stage after ``write``. A stage that names no generation follows the last request."""
    stages: Stages = {}
    for watcher in run.watchers.values():
        history = watcher.histories.get(write.uid)
        for stage, generation, reached_at in history.arrivals if history else ():
            if generation is None:
                is_caused = finder.find_send_time(write.uid, reached_at) == write.sent_at
            else:
                is_caused = reached_at > write.sent_at and generation >= write.generation
            if is_caused:
                stages.setdefault(stage, reached_at)
    return stages


def _summarize_latencies(run: JobRun, finder: RequestFinder, pods: list[tuple[float, Stages]]) -> list[Latency]:
    samples: dict[tuple[str, str], list[float]] = defaultdict(list)
    for kind, stage, seconds in _iter_request_latencies(run, finder):
        samples[kind, stage].append(seconds)
    requests = Counter(write.kind.kind for write in run.writes)
    latencies = [summarize_samples(*key, values, max(requests[key[0]], len(values))) for key, values in samples.items()]
    unverified = Counter(write.kind.kind for write in run.writes if write.was_ready_at_once)
    for latency in latencies:
        latency.unverified = unverified[latency.kind] if latency.stage == "Done" else 0
    latencies.sort(key=lambda latency: (latency.kind, latency.stage != "Response", latency.p50))
    for stage in dict.fromkeys([*POD_STAGES, *(stage for _, stages in pods for stage in stages)]):
        if values := [stages[stage] - sent_at for sent_at, stages in pods if stage in stages]:
            latencies.append(summarize_samples("Pod", stage, values, len(pods)))
    return latencies


def _count_over_time(times: list[float], start: float, seconds: float) -> list[tuple[float, int]]:
    ordered = sorted(at - start for at in times)
    offsets = [seconds * (index / TIMELINE_POINTS) for index in range(TIMELINE_POINTS + 1)]
    return [(round(offset, 4), bisect_right(ordered, offset)) for offset in offsets]


async def summarize_job(api: ClusterApi, job: Job, run: JobRun, retries: int) -> JobResult:
    finder, seconds = RequestFinder(api, run), run.ended_at - run.started_at
    pods = await _collect_pods(run, finder)
    ready_times = [at for _, stages in pods if (at := stages.get("Ready") or stages.get("Succeeded"))]
    ready_pods = sum(at <= run.ended_at for at in ready_times) if pods else None
    times = {
        "responses": [write.responded_at for write in run.writes],
        "objects done": [write.done_at for write in run.writes if write.done_at is not None],
        "pods created": [stages["Created"] for _, stages in pods],
        "pods scheduled": [stages["PodScheduled"] for _, stages in pods if "PodScheduled" in stages],
        "pods ready": ready_times,
    }
    gaps = [watcher.kind.label for watcher in run.watchers.values() if watcher.has_gaps]
    return JobResult(
        name=job.name,
        type=job.job_type,
        qps_limit=job.qps,
        waited_for_qps=run.bucket.has_delayed,
        seconds=round(seconds, 6),
        requests=len(run.writes),
        refused_requests=run.refused_requests,
        retries=retries,
        requests_per_second=round(len(run.writes) / seconds, 2),
        ready_pods=ready_pods,
        pods_per_second=None if ready_pods is None else round(ready_pods / seconds, 2),
        latencies=_summarize_latencies(run, finder, pods),
        timeline={name: _count_over_time(values, run.started_at, seconds) for name, values in times.items() if values},
        notes=[
            *sorted(run.notes),
            *([MISSING_OWNERS_NOTE] if finder.missing_owners else []),
            *(f"The watch of {label} expired, so some latencies are too high." for label in gaps),
        ],
    )


def add_reconciled_objects(result: JobResult, run: JobRun, *, has_operators: bool) -> None:
    """Count an operator's objects. An object that was ready in the response says nothing about the operator."""
    writes = [write for write in run.writes if is_custom_group(write.kind.group)]
    if not (writes or has_operators):
        return
    writes = writes or run.writes
    result.objects = len(writes)
    reconciled = sum(
        write.uid in run.parents_with_children
        or (write.done_at is not None and write.done_at <= run.ended_at and not write.was_ready_at_once)
        for write in writes
    )
    if reconciled:
        result.reconciled_objects, result.reconciled_per_second = reconciled, round(reconciled / result.seconds, 2)


def check_thresholds(measurements: Sequence[Measurement], jobs: Sequence[JobResult]) -> Iterator[ThresholdResult]:
    """Check each threshold in every job that has objects of its kind. A threshold without any sample fails."""
    for measurement in measurements:
        kind = measurement.kind
        candidates = [job for job in jobs if any(_starts_object(job, row, kind) for row in job.latencies)]
        for threshold in measurement.thresholds:
            stage, metric, limit = threshold.condition_type, threshold.metric, float(threshold.threshold)
            rows = [(job, row) for job in jobs for row in job.latencies if (row.kind, row.stage) == (kind, stage)]
            for job, row in rows:
                value = None if row.unverified else getattr(row, metric.lower())
                samples, passed = row.samples - row.unverified, value is not None and value <= limit
                yield ThresholdResult(job.name, kind, stage, metric, limit, value, samples, passed)
            measured_names = {job.name for job, _ in rows}
            for name in [job.name for job in candidates] or ([] if rows else [", ".join(job.name for job in jobs)]):
                if name not in measured_names:
                    yield ThresholdResult(name, kind, stage, metric, limit, None, 0, False)


def _starts_object(job: JobResult, row: Latency, kind: str) -> bool:
    return row.kind == kind and job.type == "create"
