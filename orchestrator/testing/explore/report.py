"""The result of a search, and its text for the console."""

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from orchestrator.testing.explore.plans import NO_FAULT, UPGRADE, MissedSteps, Plan
from orchestrator.testing.explore.records import Outcome, Rank, RunResult, Verdict

MAX_SHOWN_LINES = 4
MISSED_STEP_NOTE = "this may be intended, if the operator refuses to skip a state"
INTERRUPTIONS = {"crash", "rejected", "lost", "read", "restart"}
"""These kinds of plan all make the operator repeat its work, so one bug often fails several."""
SYMPTOMS = (Rank.OPERATOR, Rank.BOOKKEEPING, Rank.TIME)
"""Many causes lead to the same exit, failed step or status."""


@dataclass
class Trial:
    """What became of a plan. ``run`` is kept unless it has passed."""

    plan: Plan
    outcome: Outcome = field(default_factory=lambda: Outcome(Verdict.NOT_RUN))
    run: RunResult | None = None
    cpu_seconds: float = 0.0
    awaits_repetition: bool = False

    @property
    def verdict(self) -> Verdict:
        return self.outcome.verdict

    @property
    def headline(self) -> str:
        if not self.outcome.differences:
            return self.outcome.reason
        moment = f"step {self.outcome.step}" if self.outcome.step else "start"
        return f"{'upgrade' if self.plan is UPGRADE else moment}: {self.outcome.differences[0].text}"

    @property
    def cause(self) -> tuple[str, ...]:
        """Is equal for related faults that have led to the same main difference."""
        plan, main = self.plan, self.outcome.differences[0]
        if plan.kind == "omitted":
            return (plan.id,)  # Each field needs its own correction.
        family = "interruption" if plan.kind in INTERRUPTIONS else plan.kind
        return family, *main.key, plan.target if main.rank in SYMPTOMS and not main.is_note else ""


@dataclass
class Report:
    """``format_repeat`` gives the command that repeats the plan with an id, or the whole search for ""."""

    format_repeat: Callable[[str], str]
    assumptions: list[str] = field(default_factory=list)
    good_runs: list[RunResult] = field(default_factory=list)
    baseline: RunResult | None = None
    """A run without faults: the first good run, or the run that went wrong."""
    baseline_notes: list[str] = field(default_factory=list)
    varying: list[str] = field(default_factory=list)
    trials: list[Trial] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    """Remarks about the search, not about the operator."""
    cut_by: str = ""
    """What has ended the search early."""
    error: str = ""
    seconds: float = 0.0

    @property
    def findings(self) -> list[list[Trial]]:
        return self._group_by_cause(Verdict.FAILED)

    @property
    def noted(self) -> list[list[Trial]]:
        return self._group_by_cause(Verdict.NOTED)

    @property
    def counts(self) -> Counter[Verdict]:
        return Counter(trial.verdict for trial in self.trials)

    @property
    def problem(self) -> str:
        """Why the search says nothing about the operator; "" if it does."""
        if not self.error and not self.findings:
            for trial in self.trials:
                if trial.awaits_repetition:
                    return f"a failure is not confirmed yet; repeat it: {self.format_command(trial.plan)}"
        if self.error or self.counts.keys() & {Verdict.PASSED, Verdict.FAILED, Verdict.NOTED}:
            return self.error
        return self.format_cut() or "no plan has both triggered and come to a result"

    def format_start(self) -> str:
        writes = len(self.good_runs[0].writes) if self.good_runs else 0
        runs = f"{_count(len(self.good_runs), 'good run')}: {_count(writes, 'write')}"
        totals = f"{runs}, {_count(len(self.varying), 'varying value')} ignored; {_count(len(self.trials), 'plan')}"
        return "\n".join(
            [totals, *self.describe_baseline(), *_abridge([f"  ignored: {name}" for name in self.varying])]
        )

    def describe_baseline(self) -> Iterator[str]:
        """What the operator did in each step without faults."""
        run = self.baseline or RunResult()
        for step in range(1, len(run.steps)):
            titles: dict[str, dict[str, None]] = {"creates": {}, "changes": {}, "deletes": {}}
            for write in run.writes:
                if write.step == step:
                    titles[write.action][write.title] = None
            parts = [f"{action} {', '.join(names)}" for action, names in titles.items() if names]
            yield f"  step {step}: the operator {'; '.join(parts) or 'writes nothing'}"

    def format_cut(self) -> str:
        if not self.cut_by:
            return ""
        if not self.trials:
            return f"no plan ran: {self.cut_by} ended the search during the runs without faults"
        if not self.counts[Verdict.NOT_RUN]:
            return f"{self.cut_by} ended the search"
        plans = f"{self.counts[Verdict.NOT_RUN]} of {_count(len(self.trials), 'plan')}"
        return f"{plans} did not run: {self.cut_by} ended the search"

    def format_summary(self) -> str:
        counts = self.counts
        parts = {verdict: f"{counts[verdict]} {verdict}" for verdict in Verdict}
        parts[Verdict.FAILED] += f" ({_count(len(self.findings), 'finding')})"
        optional = (Verdict.NOT_RUN, Verdict.NOTED, Verdict.SKIPPED)
        return ", ".join(text for verdict, text in parts.items() if counts[verdict] or verdict not in optional)

    def format_finding(self, finding: list[Trial]) -> str:
        """Also formats a group of noted plans."""
        first, *others = finding
        details = [f"  and {difference.text}" for difference in first.outcome.differences[1:]]
        details = details if first.plan is UPGRADE else _abridge(details)
        cause = f"  when {first.plan.description}"
        further = _abridge([f"  also when {trial.plan.description}" for trial in others])
        if first.verdict is Verdict.NOTED:
            return "\n".join([f"NOTE {first.headline}", *details, f"{cause} (--only {first.plan.id})", *further])
        if all(_skips_a_state(trial.plan) for trial in finding):
            further.append(f"  {MISSED_STEP_NOTE}")
        repeat = f"  repeat: {self.format_command(first.plan)}"
        return "\n".join([f"FAIL {first.headline}", *details, cause, *further, repeat])

    def format_text(self) -> str:
        undecided = [
            f"{verdict}: {trial.plan.id}: {_shorten_reason(trial.outcome.reason)}"
            for verdict in (Verdict.INCONCLUSIVE, Verdict.SKIPPED)
            for trial in self.trials
            if trial.verdict is verdict
        ]
        lines = [
            self.format_cut(),
            *map(self.format_finding, self.findings),
            *(f"NOTE without faults: {note}" for note in self.baseline_notes),
            *map(self.format_finding, self.noted),
            *_abridge(undecided),
            *self.notes,
            self.format_summary(),
        ]
        return "\n".join(filter(None, lines))

    def format_command(self, plan: Plan) -> str:
        return self.format_repeat("" if plan is NO_FAULT else plan.id)

    def _group_by_cause(self, verdict: Verdict) -> list[list[Trial]]:
        groups: dict[tuple[str, ...], list[Trial]] = {}
        for trial in self.trials:
            if trial.verdict is verdict:
                groups.setdefault(trial.cause, []).append(trial)
        return list(groups.values())


def _skips_a_state(plan: Plan) -> bool:
    return isinstance(plan.fault, MissedSteps) and plan.fault.last_step > plan.step


def _shorten_reason(reason: str) -> str:
    """Of a process's output, only the last line is kept."""
    first, *output = reason.splitlines()
    return f"{first} {output[-1].strip()}" if output else first


def _abridge(lines: list[str]) -> list[str]:
    hidden = len(lines) - MAX_SHOWN_LINES
    return lines if hidden <= 1 else [*lines[:MAX_SHOWN_LINES], f"  ... {hidden} more"]


def _count(number: int, noun: str) -> str:
    return f"1 {noun}" if number == 1 else f"{number} {noun}s"
