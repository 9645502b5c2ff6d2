"""Chooses the tests for each bug, and runs them until a test catches the bug."""

import re
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from functools import cache
from itertools import accumulate

from tests.mutants.edits import Edit
from tests.mutants.record import CPU_LIMIT_SECONDS, WALL_LIMIT_SECONDS, Record, RecordedTest
from tests.mutants.runner import CollectionError, Outcome, Result, Runner, start_runner

SLOWDOWN_LIMIT = 5
"""With a bug, a test may take this multiple of its recorded time, plus a margin."""
CPU_MARGIN_SECONDS = 3
WALL_MARGIN_SECONDS = 30
UNGROUPED_TESTS = 20
"""The further tests of a bug run file by file, so that a module's fixtures are set up only once."""
CATCHING_VERDICTS = {"failed": "caught", "timeout": "timeout"}


@dataclass(slots=True)
class Trial:
    """``pending`` has the tests to run, in order, and ``outcomes`` the known outcomes by test."""

    edit: Edit
    reaching_count: int
    pending: list[RecordedTest]
    outcomes: dict[str, Outcome]

    def judge(self) -> tuple[str, str]:
        """Return the verdict and its evidence."""
        for test, outcome in self.outcomes.items():
            if outcome in CATCHING_VERDICTS:
                return CATCHING_VERDICTS[outcome], test
        if not self.reaching_count:
            return "unreached", "no test"
        evidence = f"{Counter(self.outcomes.values())['passed']} of {self.reaching_count} tests passed"
        if set(self.outcomes.values()) == {"skipped"}:
            return "undecided", evidence
        return "survived" if len(self.outcomes) >= self.reaching_count else "over-budget", evidence


def plan_trial(
    edit: Edit, tests: list[RecordedTest], outcomes: dict[str, Outcome], *, preferred: set[str], budget: float
) -> Trial:
    outcomes = {test.id: outcomes[test.id] for test in tests if test.id in outcomes}
    if CATCHING_VERDICTS.keys() & outcomes.values():
        return Trial(edit, len(tests), [], outcomes)
    ordered = sorted(order_tests(edit, tests), key=lambda test: test.id not in preferred)
    starts = accumulate((test.cpu_seconds for test in ordered), initial=0)
    pending = [test for test, start in zip(ordered, starts, strict=False) if start < budget and test.id not in outcomes]
    return Trial(edit, len(tests), pending[:UNGROUPED_TESTS] + _group_by_file(pending[UNGROUPED_TESTS:]), outcomes)


def _group_by_file(tests: list[RecordedTest]) -> list[RecordedTest]:
    ranks: dict[str, int] = {}
    return sorted(tests, key=lambda test: ranks.setdefault(test.file, len(ranks)))


def order_tests(edit: Edit, tests: list[RecordedTest]) -> list[RecordedTest]:
    """Prefer cheap tests, files whose paths resemble the edit's path, and the first cases of each function."""
    cases: Counter[str] = Counter()

    def estimate_cost(test: RecordedTest) -> float:
        function = test.id.partition("[")[0]
        cases[function] += 1
        shared_words = _split_words(edit.path) & _split_words(test.file)
        return (test.cpu_seconds + test.wall_seconds / 10) * cases[function] ** 0.5 / 8 ** len(shared_words)

    return sorted(tests, key=estimate_cost)


@cache
def _split_words(path: str) -> set[str]:
    return {word.removesuffix("s") for word in re.split("[/_.]", path)}


def run_trials(trials: list[Trial], record: Record, sources: list[str]) -> Iterator[Trial]:
    """Yield each trial when it is complete."""
    files = sorted({test.file for trial in trials for test in trial.pending})
    if not files:
        yield from trials
        return
    with start_runner(files, sources) as runner:
        for trial in trials:
            if trial.pending and record.is_reached_at_import(trial.edit):
                _run_from_import(trial, record, runner)
            else:
                _run_pending(trial, record, runner, runner)
            yield trial


def _run_from_import(trial: Trial, record: Record, control: Runner) -> None:
    files = sorted({test.file for test in trial.pending})
    with ExitStack() as stack:
        try:
            runner = stack.enter_context(start_runner(files, [trial.edit.path], trial.edit.id))
        except CollectionError:
            trial.outcomes["collection"] = "failed"
        else:
            _run_pending(trial, record, runner, control)


def _run_pending(trial: Trial, record: Record, runner: Runner, control: Runner) -> None:
    for test in trial.pending:
        outcome = trial.outcomes[test.id] = _run_with_control(test, trial.edit.id, runner, control)
        if outcome != "skipped":
            record.store_outcome(trial.edit, test, outcome)
        if outcome in CATCHING_VERDICTS:
            return


def _run_with_control(test: RecordedTest, bug: str, runner: Runner, control: Runner) -> Outcome:
    """A failure counts only if the test then passes without the bug, and fails again with the bug.

    An earlier run may have damaged the worker, so the run without the bug gets a second attempt in a new worker. That
    run has generous limits, because a test that sets up shared fixtures takes longer than in the record.
    """
    outcome = runner.run(test.id, bug, *_compute_limits(test)).outcome
    if outcome not in CATCHING_VERDICTS:
        return outcome
    generous_limits = (CPU_LIMIT_SECONDS, WALL_LIMIT_SECONDS)
    for _ in range(2):
        result = control.run(test.id, None, *generous_limits)
        if result.outcome == "passed":
            # Another runner's worker is still cold.
            limits = _compute_limits(result) if runner is control else generous_limits
            return runner.run(test.id, bug, *limits).outcome
        control.replace_worker()
    return "skipped"


def _compute_limits(measured: RecordedTest | Result) -> tuple[float, float]:
    return (
        CPU_MARGIN_SECONDS + SLOWDOWN_LIMIT * measured.cpu_seconds,
        WALL_MARGIN_SECONDS + SLOWDOWN_LIMIT * measured.wall_seconds,
    )
