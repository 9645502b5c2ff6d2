"""The search: makes the good runs, derives the plans, and runs them on a pool of workers."""

from __future__ import annotations

import asyncio
import os
import sys
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from typing import TypeVar

import msgspec

from orchestrator.testing.explore.plans import UPGRADE, build_plans
from orchestrator.testing.explore.records import NO_FAULT, Difference, Plan, RunResult
from orchestrator.testing.explore.reference import Reference, learn_reference
from orchestrator.testing.explore.report import Outcome, Report, Verdict
from orchestrator.testing.explore.run import RunRequest
from orchestrator.testing.explore.scenario import ExploreError, Scenario

JOBS_PER_CORE = 3
"""A run waits for silence during most of its time."""
MAX_DEFAULT_JOBS = 16
REPEAT_PATIENCES = 2.5
"""A failing plan is repeated with more patience. By default that outlasts a retry after one minute, as kopf's."""
REVISION_OFFSETS = ((0, 5), (11, 18))
"""Two good runs wait for the whole patience. Two more end each step as early as the plans will."""
MAX_LINE_BYTES = 2**30
T = TypeVar("T")


class Search:
    """``only`` has patterns for the ids of plans. ``jobs`` and ``budget`` (seconds) are 0 for the default and none.

    ``on_progress`` is called whenever ``report`` has changed.
    """

    def __init__(
        self,
        scenario: Scenario,
        *,
        only: Sequence[str] = (),
        jobs: int = 0,
        budget: float = 0.0,
        on_progress: Callable[[Report], None] = lambda report: None,
    ) -> None:
        self.report = Report(scenario.format_command)
        self._scenario = scenario
        self._only, self._jobs, self._budget = only, jobs, budget
        self._on_progress = on_progress
        self._workers: list[asyncio.subprocess.Process] = []
        self._idle_workers: list[asyncio.subprocess.Process] = []
        self._reference: Reference | None = None

    async def run(self) -> None:
        """Fill the report. If this is cancelled, the report has what was found so far."""
        report, start_time = self.report, time.monotonic()
        try:
            async with asyncio.timeout(self._budget or None):
                await self._search()
        except* TimeoutError:
            report.notes.append(f"the budget of {self._budget:g} s has ended the search; raise it to run more plans")
        except* ExploreError as errors:
            report.error = str(errors.exceptions[0])
        finally:
            report.seconds = time.monotonic() - start_time
            await self._stop_workers()

    async def _search(self) -> None:
        if not await self._start_worker() and not self._jobs:
            self._jobs = 1
            self.report.notes.append("without network namespaces, one plan runs at a time; --jobs overrides that")
        self._jobs = self._jobs or min(JOBS_PER_CORE * len(os.sched_getaffinity(0)), MAX_DEFAULT_JOBS)
        self._slots = asyncio.Semaphore(self._jobs)
        plans = [UPGRADE] if self._scenario.upgrade_from else []
        if list(self._only) != [UPGRADE.id]:
            if not await self._make_good_runs():
                return
            plans += self._build_plans()
        for pattern in self._only:
            if not any(fnmatchcase(plan.id, pattern) for plan in plans):
                raise ExploreError(f"no plan matches {pattern}: the operator or the steps may have changed")
        chosen = [plan for plan in plans if any(fnmatchcase(plan.id, pattern) for pattern in self._only or "*")]
        self.report.outcomes = [Outcome(plan) for plan in chosen]
        self._on_progress(self.report)
        waiting = deque(self.report.outcomes)
        async with asyncio.TaskGroup() as group:
            for _ in range(self._jobs):
                group.create_task(self._work_off(waiting))

    async def _make_good_runs(self) -> bool:
        """Learn the reference. Returns False if there is a finding even without a fault."""
        report = self.report
        for offsets in REVISION_OFFSETS:
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(self._make_good_run(offset)) for offset in offsets]
            runs = [task.result() for task in tasks]
            if failed := [run for run in runs if run.differences]:
                if len(failed) < len(runs) and failed[0].differences[0].subject != "rbac":
                    raise ExploreError(f"the good runs disagree: only in one, {failed[0].differences[0].text}")
                report.outcomes = [Outcome(NO_FAULT, Verdict.FAILED, run=failed[0], differences=failed[0].differences)]
                report.notes.append("no plans were made, because the run without faults fails")
                return False
            report.good_runs += runs
            self._reference = learn_reference(report.good_runs)
            report.varying = sorted(f"{title}:{path}" for title, path in self._reference.varying)
        return True

    async def _make_good_run(self, offset: int) -> RunResult:
        run = await self._make_run(RunRequest(NO_FAULT, self._scenario.patience, self._reference, offset))
        if run.problem:
            raise ExploreError(run.problem)
        return run

    def _build_plans(self) -> list[Plan]:
        """A plan that is named exactly is found even if its write has not recurred in all of today's good runs."""
        assert self._reference is not None
        arguments = (self._scenario.steps, self.report.good_runs, self._reference)
        plans = build_plans(*arguments, rare=False)
        missing = set(self._only) - {plan.id for plan in plans}
        return plans + [plan for plan in build_plans(*arguments, rare=True) if plan.id in missing]

    async def _work_off(self, waiting: deque[Outcome]) -> None:
        while waiting:
            await self._try_plan(waiting.popleft())
            self._on_progress(self.report)

    async def _try_plan(self, outcome: Outcome) -> None:
        plan, patience = outcome.plan, self._scenario.patience
        reference = None if plan is UPGRADE else self._reference
        first = await self._make_run(RunRequest(plan, patience, reference))
        outcome.cpu_seconds = first.cpu_seconds
        if plan is UPGRADE and first.problem:
            raise ExploreError(f"in the upgrade, {first.problem}")
        outcome.verdict, outcome.reason = _judge_run(first)
        if outcome.verdict is not Verdict.FAILED:
            outcome.run = first if outcome.verdict is Verdict.INCONCLUSIVE else None
            return
        outcome.run, differences = first, first.differences
        if not any(_identify(finding[0].differences) == _identify(differences) for finding in self.report.findings):
            outcome.verdict, outcome.reason = Verdict.INCONCLUSIVE, f"it failed only once: {differences[0].text}"
            second = await self._make_run(
                RunRequest(plan, patience * (REPEAT_PATIENCES if reference else 1), reference)
            )
            outcome.cpu_seconds += second.cpu_seconds
            verdict, _ = _judge_run(second)
            if verdict is Verdict.PASSED and reference and second.longest_silence > patience:
                outcome.verdict, outcome.reason = verdict, f"it recovered after {second.longest_silence:.0f} s"
            repeated = _identify(second.differences) if verdict is Verdict.FAILED else set()
            differences = [entry for entry in differences if (entry.subject, entry.field) in repeated]
        if differences:
            outcome.verdict, outcome.reason, outcome.differences = Verdict.FAILED, "", differences

    # Workers

    async def _make_run(self, request: RunRequest) -> RunResult:
        async with self._slots:
            while not self._idle_workers:
                await self._start_worker()
            worker = self._idle_workers.pop()
            result = await _ask_worker(worker, request, RunResult)
            self._idle_workers.append(worker)
            return result

    async def _start_worker(self) -> bool:
        """Returns whether its runs have their own network. In its own session, it does not get the user's Ctrl-C."""
        command, pipe = (sys.executable, "-P", "-m", f"{__package__}.worker"), asyncio.subprocess.PIPE
        worker = await asyncio.create_subprocess_exec(
            *command, stdin=pipe, stdout=pipe, limit=MAX_LINE_BYTES, start_new_session=True
        )
        self._workers.append(worker)
        is_isolated = await _ask_worker(worker, self._scenario, bool)
        self._idle_workers.append(worker)
        return is_isolated

    async def _stop_workers(self) -> None:
        for worker in self._workers:
            assert worker.stdin is not None
            worker.stdin.close()
        for worker in self._workers:
            with suppress(ConnectionError):
                await worker.communicate()


async def _ask_worker(worker: asyncio.subprocess.Process, message: object, reply_type: type[T]) -> T:
    assert worker.stdin is not None
    assert worker.stdout is not None
    worker.stdin.write(msgspec.json.encode(message) + b"\n")
    line = await worker.stdout.readline()
    if not line.endswith(b"\n"):
        raise ExploreError(f"a worker process has ended with {await worker.wait()}")
    return msgspec.json.decode(line, type=reply_type)


def _judge_run(run: RunResult) -> tuple[Verdict, str]:
    if run.problem:
        return Verdict.SKIPPED if run.is_skipped else Verdict.INCONCLUSIVE, run.problem
    if run.is_triggered:
        return Verdict.FAILED if run.differences else Verdict.PASSED, ""
    if run.differences:
        return Verdict.INCONCLUSIVE, f"even before the fault, {run.differences[0].text}"
    return Verdict.NOT_TRIGGERED, "the operator did not make the request"


def _identify(differences: Sequence[Difference]) -> set[tuple[str, str]]:
    return {(difference.subject, difference.field) for difference in differences}
