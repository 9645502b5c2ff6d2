"""The figures of a run that ``podium bench compare`` can compare."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from orchestrator.bench.burner.results import OperatorRequests, RunReport
from orchestrator.bench.burner.run import CLIENT
from orchestrator.bench.failure import BenchmarkError


@dataclass(frozen=True, slots=True)
class Metric:
    """``read`` raises ``BenchmarkError`` if the run has not measured the figure."""

    title: str
    unit: str
    read: Callable[[RunReport], float]
    is_higher_better: bool = False
    count: Callable[[OperatorRequests], int] | None = None
    """For a count of the operators' requests: the share of one row. A count may be zero, so it has no ratio."""


def _read_seconds(report: RunReport) -> float:
    return sum(job.seconds for job in report.jobs)


def _read_cpu_seconds(report: RunReport) -> float:
    costs = [seconds for job in report.jobs for name, seconds in job.cpu_seconds_by_process.items() if name != CLIENT]
    if not costs:
        raise BenchmarkError("the jobs use too little CPU time to measure")
    return sum(costs)


def _read_rate(report: RunReport) -> float:
    jobs = [job for job in report.jobs if job.reconciled_objects is not None]
    if not (objects := sum(job.reconciled_objects or 0 for job in jobs)):
        raise BenchmarkError("no job has waited for an object to be reconciled; set waitOptions")
    return objects / sum(job.seconds for job in jobs)


def count_objects(report: RunReport) -> int:
    return sum(job.objects or 0 for job in report.jobs)


def _read_count(count: Callable[[OperatorRequests], int], report: RunReport) -> float:
    if any(job.operator_requests is None for job in report.jobs):
        raise BenchmarkError("the operator's requests were not counted")
    if not (objects := count_objects(report)):
        raise BenchmarkError("the jobs have written no objects")
    return sum(count(row) for job in report.jobs for row in job.operator_requests or ()) / objects


def _build_count_metric(noun: str, count: Callable[[OperatorRequests], int]) -> Metric:
    return Metric(f"{noun} for each object", "", partial(_read_count, count), count=count)


METRICS = {
    "seconds": Metric("time", " s", _read_seconds),
    "cpu": Metric("CPU time", " s", _read_cpu_seconds),
    "rate": Metric("rate", " objects per second", _read_rate, is_higher_better=True),
    "requests": _build_count_metric("requests", lambda row: row.requests),
    "writes": _build_count_metric("writes", lambda row: row.requests if row.is_write else 0),
    "conflicts": _build_count_metric("conflicts", lambda row: row.conflicts),
    "unchanged": _build_count_metric("writes that changed nothing", lambda row: row.unchanged),
}
