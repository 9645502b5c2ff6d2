"""Finds the request that wastes most of an operator's work, and its usual fix. Pure."""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from orchestrator.bench.burner.results import OperatorRequests, RunReport, Waste

MIN_COUNT = 3
MIN_PER_OBJECT = 0.25
"""Less waste than this is not named. Even a careful operator meets a few conflicts, and repeats a few reads."""
MIN_POLLS = 2


class Advice(NamedTuple):
    """``finding`` follows a count."""

    finding: str
    fix: str


ADVICE = {
    "unchanged": Advice(
        "writes changed nothing", "Compare with the cached object, and write only if something differs."
    ),
    "conflicts": Advice(
        "writes had a conflict",
        "Use a patch or server-side apply instead of an update, and look in the cache before you create.",
    ),
    "cacheable": Advice(
        "reads asked for something that the operator watches or had read before",
        "Watch this kind, and read from the informer's cache.",
    ),
    "unselected-list": Advice(
        "lists had no selector", "Label the operator's objects and select them, or use an index of the cache."
    ),
    "unselected-watch": Advice(
        "objects that are not the operator's reached it, because the watch has no selector",
        "Label the operator's objects, and watch only that label.",
    ),
    "polling": Advice(
        "requests were sent while nothing changed", "Watch for changes instead of polling, or lengthen the period."
    ),
}


def find_worst_waste(report: RunReport, foreign_objects: Mapping[str, int]) -> Waste | None:
    """``foreign_objects`` is the result of ``count_foreign_objects``. None if no waste is worth a fix."""
    totals: Counter[tuple[str, str, str]] = Counter()
    for job in report.jobs:
        for row in filter(_can_be_waste, job.operator_requests or ()):
            totals.update({(row.client, row.title, cause): count for cause, count in _count_waste(row)})
    least = max(MIN_COUNT, MIN_PER_OBJECT * sum(job.objects or 0 for job in report.jobs))
    ranked = [(count, Waste(*key, count, ADVICE[key[2]].fix)) for key, count in totals.items() if count >= least]
    for row in report.operator_watches:
        if row.unselected and (count := foreign_objects.get(row.kind, 0)) >= least:
            cause = "unselected-watch"
            ranked.append((count, Waste(row.client, row.title, cause, count, ADVICE[cause].fix)))
    for row in filter(_can_be_waste, report.operator_idle.requests if report.operator_idle else ()):
        if row.requests >= MIN_POLLS and row.verb not in ("create", "delete"):  # Those are late work.
            # The same polls have run during the jobs, where they looked like another waste.
            in_jobs = max(totals[row.client, row.title, cause] for cause in ADVICE)
            waste = Waste(row.client, row.title, "polling", row.requests, ADVICE["polling"].fix)
            ranked.append((row.requests + in_jobs, waste))
    return max(ranked, key=lambda entry: entry[0])[1] if ranked else None


def _can_be_waste(row: OperatorRequests) -> bool:
    """Discovery, watches and the renewals of leader election are not."""
    return bool(row.kind) and row.verb != "watch" and not row.is_lease


def _count_waste(row: OperatorRequests) -> Iterator[tuple[str, int]]:
    yield "unchanged", row.unchanged
    yield "conflicts", row.conflicts
    if row.verb == "list" and row.unselected:
        yield "unselected-list", row.unselected
    else:
        yield "cacheable", row.cacheable
