"""The search: makes the good runs, derives the plans, and runs them on a pool of workers."""

import asyncio
import os
import time
from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase

import msgspec

from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.oracles import baseline
from orchestrator.testing.explore.oracles.reference import Reference, learn_reference
from orchestrator.testing.explore.planning import build_plans, order_plans
from orchestrator.testing.explore.plans import NO_FAULT, UPGRADE, Plan
from orchestrator.testing.explore.playing.run import RunRequest
from orchestrator.testing.explore.playing.silence import REACTION_SECONDS
from orchestrator.testing.explore.pool import WorkerPool
from orchestrator.testing.explore.records import Outcome, RunResult, Verdict, judge_differences
from orchestrator.testing.explore.report import Report, Trial
from orchestrator.testing.explore.scenario import Scenario

JOBS_PER_CORE = 3
"""A run waits for silence during most of its time."""
MAX_DEFAULT_JOBS = 16
REPEAT_PATIENCES = 2.5
"""A failing plan is repeated with more patience. By default that outlasts a retry after one minute, as kopf's."""
REVISION_OFFSETS = ((0, 5), (11, 18))
"""Two good runs wait for the whole patience. Two more end each step as early as the plans will."""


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
        if jobs:  # An operator that cannot run twice at once needs the option in a repetition too.
            scenario = msgspec.structs.replace(scenario, options=[*scenario.options, "--jobs", str(jobs)])
        self.report = Report(scenario.format_command, scenario.notes)
        self._scenario = scenario
        self._only, self._jobs, self._budget = only, jobs, budget
        self._on_progress = on_progress
        self._pool = WorkerPool(scenario)
        self._repetition_locks: dict[tuple[str, ...], asyncio.Lock] = defaultdict(asyncio.Lock)
        self._reference: Reference | None = None

    async def run(self) -> None:
        """Fill the report. If this is cancelled, the report has what was found so far."""
        report, start_time = self.report, time.monotonic()
        try:
            async with asyncio.timeout(self._budget or None):
                await self._search()
        except* TimeoutError:
            report.cut_by = f"the budget of {self._budget:g} s"
        except* ExploreError as errors:
            report.error = str(errors.exceptions[0])
        finally:
            report.seconds = time.monotonic() - start_time
            await self._pool.stop()

    async def _search(self) -> None:
        if not await self._pool.start_worker() and not self._jobs:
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
        self.report.trials = [Trial(plan) for plan in chosen]
        self._on_progress(self.report)
        waiting = deque(self.report.trials)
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
            if failed := [run for run in runs if run.outcome.verdict is Verdict.FAILED]:
                report.baseline, main = failed[0], failed[0].outcome.differences[0]
                if len(failed) < len(runs) and main.subject != "rbac":
                    raise ExploreError(f"the good runs disagree: only in one, {main.text}")
                report.trials = [Trial(NO_FAULT, failed[0].outcome, failed[0])]
                report.notes.append("no plans were made, because the run without faults fails")
                return False
            report.good_runs += runs
            report.baseline = report.good_runs[0]
            baseline.check_achievement(report.baseline)
            self._reference = learn_reference(report.good_runs)
            report.varying = sorted(f"{title}:{path}" for title, path in self._reference.varying)
            report.baseline_notes = baseline.list_notes(report.baseline, self._reference)
        return True

    async def _make_good_run(self, offset: int) -> RunResult:
        run = await self._make_run(RunRequest(NO_FAULT, self._scenario.patience, self._reference, offset))
        if run.outcome.verdict is Verdict.INCONCLUSIVE:
            self.report.baseline = run
            raise ExploreError(run.outcome.reason)
        return run

    def _build_plans(self) -> list[Plan]:
        """A plan that is named exactly is found even if its write has not recurred in all of today's good runs."""
        assert self._reference is not None
        arguments = (self._scenario.steps, self.report.good_runs, self._reference)
        plans = order_plans(build_plans(*arguments, rare=False))
        missing = set(self._only) - {plan.id for plan in plans}
        return plans + [plan for plan in build_plans(*arguments, rare=True) if plan.id in missing]

    async def _work_off(self, waiting: deque[Trial]) -> None:
        while waiting:
            await self._try_plan(waiting.popleft())
            self._on_progress(self.report)

    async def _try_plan(self, trial: Trial) -> None:
        request = RunRequest(trial.plan, self._scenario.patience, None if trial.plan is UPGRADE else self._reference)
        run = await self._make_run(request)
        if trial.plan is UPGRADE and run.outcome.verdict is Verdict.INCONCLUSIVE:
            raise ExploreError(f"in the upgrade, {run.outcome.reason}")
        trial.outcome, trial.cpu_seconds = run.outcome, run.cpu_seconds
        if trial.verdict is not Verdict.PASSED:
            trial.run = run
        if trial.verdict is Verdict.FAILED:
            trial.awaits_repetition = True
            await self._confirm_failure(trial, request)
            trial.awaits_repetition = False

    async def _confirm_failure(self, trial: Trial, request: RunRequest) -> None:
        """With slower steps, a timer of the operator that fires during the next step is not blamed on the fault."""
        failure, cause, main = trial.outcome, trial.cause, trial.outcome.differences[0]
        trial.outcome = Outcome(
            Verdict.INCONCLUSIVE, f"it failed, and the search ended before its repetition: {main.text}"
        )
        async with self._repetition_locks[cause]:  # One repetition may confirm several plans.
            if self._is_known(Trial(trial.plan, failure)):
                trial.outcome = failure
                return
            patience = request.patience * REPEAT_PATIENCES if request.reference else request.patience
            run = await self._make_run(
                RunRequest(trial.plan, patience, request.reference, step_seconds=REACTION_SECONDS)
            )
            unconfirmed = Outcome(Verdict.INCONCLUSIVE, f"it failed only once: {main.text}")
            trial.outcome = _judge_repetition(failure, run, request.patience) or unconfirmed
            trial.cpu_seconds += run.cpu_seconds

    def _is_known(self, trial: Trial) -> bool:
        """Whether another plan has already shown the same failure twice."""
        return any(
            trial.cause == known.cause and _list_keys(trial.outcome) == _list_keys(known.outcome)
            for known, *_ in self.report.findings
        )

    async def _make_run(self, request: RunRequest) -> RunResult:
        async with self._slots:
            return await self._pool.make_run(request)


def _judge_repetition(failure: Outcome, repetition: RunResult, patience: float) -> Outcome | None:
    """None if the repetition neither confirms the failure nor explains it."""
    outcome = repetition.outcome
    pause = max((record.longest_pause for record in repetition.steps), default=0.0)
    if outcome.verdict in (Verdict.PASSED, Verdict.NOTED) and pause > patience:
        return msgspec.structs.replace(outcome, reason=f"it recovered after {pause:.0f} s")
    keys = _list_keys(outcome)
    confirmed = judge_differences(failure.step, (entry for entry in failure.differences if entry.key in keys))
    return confirmed if confirmed.verdict is outcome.verdict is Verdict.FAILED else None


def _list_keys(outcome: Outcome) -> set[tuple[str, str]]:
    return {difference.key for difference in outcome.differences}
