"""Derives the plans from the good runs, the most promising first. Pure."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from typing import Any

from msgspec.structs import replace

from orchestrator.embedding.injection.client_faults import has_fields
from orchestrator.testing.explore.records import Perturbation, Plan, RunResult, Write
from orchestrator.testing.explore.reference import Reference
from orchestrator.testing.explore.scenario import Step

UPGRADE = Plan("upgrade", Perturbation.UPGRADE, "the new operator takes over from the old one")
WRITE_FAULTS = {
    Perturbation.CRASH: "the operator crashes after",
    Perturbation.REJECTED: "the server rejects",
    Perturbation.LOST: "the response is lost to",
}
ID_DIGITS = 6


def build_plans(steps: Sequence[Step], runs: Sequence[RunResult], reference: Reference, *, rare: bool) -> list[Plan]:
    """``rare``: also for the writes that only some of the runs have made."""
    writes = [_number_writes(run.writes, reference) for run in runs]
    plans = [*_plan_writes(steps, writes, rare), *_plan_reads(runs), *_plan_missed_steps(steps, runs[0])]
    return sorted(plans, key=_rank_plan)


def _number_writes(writes: Sequence[Write], reference: Reference) -> dict[tuple[Write, int], int]:
    """For each write and the number of its occurrence: its position among the writes that its fault would match."""
    general = [
        replace(write, path=reference.generalize(write.path), title=reference.generalize(write.title))
        for write in writes
        if write.step
    ]
    occurrences: Counter[Write] = Counter()
    positions = {}
    for index, write in enumerate(general):
        occurrences[write] += 1
        positions[write, occurrences[write]] = sum(
            (earlier.step, earlier.verb) == (write.step, write.verb)
            and fnmatchcase(earlier.path, write.path)
            and has_fields(earlier.fields, write.fields)
            for earlier in general[: index + 1]
        )
    return positions


def _plan_writes(steps: Sequence[Step], runs: Sequence[dict[tuple[Write, int], int]], rare: bool) -> Iterator[Plan]:
    planned = set()
    for key in dict.fromkeys(key for run in runs for key in run):
        write, occurrence = key
        step = steps[write.step - 1]
        repetition = (step.action, step.source, replace(write, step=0), occurrence)
        if not rare and (repetition in planned or any(key not in run for run in runs)):
            continue
        planned.add(repetition)
        nth = min(run[key] for run in runs if key in run)
        for perturbation, text in WRITE_FAULTS.items():
            description = f"{text}: {write.describe()}" + f", occurrence {occurrence}" * (occurrence > 1)
            identity = (write.path, write.fields)
            yield _build_plan(perturbation, write.step, description, identity, write=write, nth=nth)


def _plan_reads(runs: Sequence[RunResult]) -> Iterator[Plan]:
    watched = set.intersection(*(run.watches for run in runs))
    cached = watched.intersection(*(run.cached_lists for run in runs))
    for step in range(1, len(runs[0].steps)):
        changed = watched.intersection(*(run.steps[step].changed for run in runs))
        for resource in sorted(changed):
            text = f"the operator's watch of {resource.rstrip('.')} is slow"
            yield _build_plan(Perturbation.SLOW_WATCH, step, text, resource=resource)
        moments = [(resource, step - 1, False) for resource in sorted(changed & cached)]
        for old_step in range(max(step - 1, 1), step + 1):
            terminating = cached.intersection(*(run.steps[old_step].terminating for run in runs))
            moments += [(resource, old_step, True) for resource in sorted(terminating)]
        for resource, old_step, is_terminating in moments:
            moment = f"during the deletion in step {old_step}" if is_terminating else f"before step {step}"
            text = f"the operator restarts and gets an old list of {resource.rstrip('.')}, from {moment}"
            yield _build_plan(
                Perturbation.OLD_LIST, step, text, resource=resource, old_step=old_step, terminating=is_terminating
            )


def _plan_missed_steps(steps: Sequence[Step], run: RunResult) -> Iterator[Plan]:
    """The operator misses two steps, or one step that can delete objects.

    An operator that misses step 1 has missed no change: it has never seen the objects.
    """
    for step in range(2, len(steps) + 1):
        finalizes = any(write.step == step and "metadata.finalizers" in write.fields for write in run.writes)
        if finalizes and run.steps[step].terminating:
            continue
        if steps[step - 1].action != "apply" and run.steps[step].changed:
            yield _build_plan(Perturbation.MISSED_STEP, step, "the operator is stopped", last_step=step)
        if step < len(steps):
            text = f"the operator is stopped until after step {step + 1}"
            yield _build_plan(Perturbation.MISSED_STEP, step, text, last_step=step + 1)


def _build_plan(perturbation: Perturbation, step: int, text: str, identity: object = None, **details: Any) -> Plan:
    digest = hashlib.sha256(repr((step, text, identity)).encode()).hexdigest()[:ID_DIGITS]
    return Plan(f"{perturbation}-{digest}", perturbation, f"in step {step} {text}", step, **details)


def _rank_plan(plan: Plan) -> tuple[int, bool, int]:
    write = plan.write
    if write is None:
        promise = 0 if plan.terminating or plan.perturbation is Perturbation.MISSED_STEP else 2
    else:
        promise = 0 if write.verb.startswith("delete") else 3 if write.path.endswith("/status") else 1
    return (
        promise + 2 * (plan.perturbation is Perturbation.LOST),
        plan.perturbation is Perturbation.REJECTED,
        -plan.step,
    )
