"""The result of a search, as text, JSON and JUnit XML."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from xml.etree import ElementTree

from orchestrator.testing.explore.records import NO_FAULT, Difference, Perturbation, Plan, RunResult

MAX_SHOWN_LINES = 4
MISSED_STEP_NOTE = "this may be intended, if the operator refuses to skip a state"


class Verdict(StrEnum):
    PASSED = "passed"
    FAILED = "failed"
    NOT_TRIGGERED = "not triggered"
    INCONCLUSIVE = "inconclusive"
    SKIPPED = "skipped"
    NOT_RUN = "not run"


@dataclass
class Outcome:
    """What became of a plan. ``run`` is kept if it has failed or is inconclusive."""

    plan: Plan
    verdict: Verdict = Verdict.NOT_RUN
    reason: str = ""
    differences: list[Difference] = field(default_factory=list)
    run: RunResult | None = None
    cpu_seconds: float = 0.0

    @property
    def headline(self) -> str:
        assert self.run is not None
        step = len(self.run.steps) - 1
        moment = "upgrade" if self.plan.perturbation is Perturbation.UPGRADE else f"step {step}" if step else "start"
        return f"{moment}: {self.differences[0].text}"

    def has_same_cause(self, other: Outcome) -> bool:
        """Whether the main differences are in one object, and in the same field or after the same kind of write."""
        mine, theirs = self.differences[0], other.differences[0]
        writes = {write and (write.verb, write.path) for write in (self.plan.write, other.plan.write)}
        return mine.subject == theirs.subject and (mine.field == theirs.field or (len(writes) == 1 and any(writes)))


@dataclass
class Report:
    """``format_repeat`` gives the command that repeats the plan with an id, or the whole search for ""."""

    format_repeat: Callable[[str], str]
    good_runs: list[RunResult] = field(default_factory=list)
    varying: list[str] = field(default_factory=list)
    outcomes: list[Outcome] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    error: str = ""
    seconds: float = 0.0

    @property
    def findings(self) -> list[list[Outcome]]:
        """The failed plans, grouped by their cause."""
        groups: list[list[Outcome]] = []
        for outcome in (outcome for outcome in self.outcomes if outcome.differences):
            if group := next((group for group in groups if any(map(outcome.has_same_cause, group))), None):
                group.append(outcome)
            else:
                groups.append([outcome])
        return groups

    @property
    def counts(self) -> Counter[Verdict]:
        return Counter(outcome.verdict for outcome in self.outcomes)

    @property
    def problem(self) -> str:
        """Why the search says nothing about the operator; "" if it does."""
        has_verdict = self.counts[Verdict.PASSED] or self.counts[Verdict.FAILED]
        return self.error or ("" if has_verdict else "no plan has both triggered and come to a result")

    def format_start(self) -> str:
        writes = len(self.good_runs[0].writes) if self.good_runs else 0
        runs = f"{_count(len(self.good_runs), 'good run')}: {_count(writes, 'write')}"
        lines = [f"{runs}, {_count(len(self.varying), 'varying field')} ignored; {_count(len(self.outcomes), 'plan')}"]
        return "\n".join([*lines, *_abridge([f"  ignored: {name}" for name in self.varying])])

    def format_summary(self) -> str:
        counts = self.counts
        parts = {verdict: f"{counts[verdict]} {verdict}" for verdict in Verdict}
        parts[Verdict.FAILED] += f" ({_count(len(self.findings), 'finding')})"
        optional = (Verdict.SKIPPED, Verdict.NOT_RUN)
        return ", ".join(text for verdict, text in parts.items() if counts[verdict] or verdict not in optional)

    def format_finding(self, finding: list[Outcome]) -> str:
        first, *others = finding
        details = [f"  and {difference.text}" for difference in first.differences[1:]]
        is_upgrade = first.plan.perturbation is Perturbation.UPGRADE
        lines = [f"FAIL {first.headline}", *(details if is_upgrade else _abridge(details))]
        lines.append(f"  when {first.plan.description}")
        lines += _abridge([f"  also when {outcome.plan.description}" for outcome in others])
        if all(outcome.plan.last_step > outcome.plan.step for outcome in finding):
            lines.append(f"  {MISSED_STEP_NOTE}")
        return "\n".join([*lines, f"  repeat: {self._format_repeat(first.plan)}"])

    def format_text(self) -> str:
        undecided = [
            f"{outcome.verdict}: {outcome.plan.id}: {outcome.reason.splitlines()[0]}"
            for outcome in self.outcomes
            if outcome.verdict in (Verdict.INCONCLUSIVE, Verdict.SKIPPED)
        ]
        findings = map(self.format_finding, self.findings)
        return "\n".join([*findings, *_abridge(undecided), *self.notes, self.format_summary()])

    def format_json(self) -> str:
        findings = [
            {
                "summary": finding[0].headline,
                "differences": [
                    {"object": entry.subject, "field": entry.field, "text": entry.text}
                    for entry in finding[0].differences
                ],
                "plans": [outcome.plan.id for outcome in finding],
                "repeat": self._format_repeat(finding[0].plan),
            }
            for finding in self.findings
        ]
        plans = [
            {
                "id": outcome.plan.id,
                "description": outcome.plan.description,
                "verdict": outcome.verdict,
                "reason": outcome.headline if outcome.differences else outcome.reason,
                "cpuSeconds": round(outcome.cpu_seconds, 2),
            }
            for outcome in self.outcomes
        ]
        document = {"error": self.problem, "notes": self.notes, "seconds": round(self.seconds, 1)}
        return json.dumps(document | {"findings": findings, "varying": self.varying, "plans": plans}, indent=2) + "\n"

    def format_junit(self) -> str:
        """A plan without a verdict is a skipped test."""
        suite = ElementTree.Element("testsuite", name="podium explore", time=f"{self.seconds:.1f}")
        for name, tag, message, text in self._list_test_cases():
            case = ElementTree.SubElement(suite, "testcase", classname="explore", name=_escape_controls(name))
            if tag:
                ElementTree.SubElement(case, tag, message=_escape_controls(message)).text = _escape_controls(text)
        for name, tag in (("tests", "."), ("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
            suite.set(name, str(len(suite.findall(f"testcase/{tag}"))))
        return ElementTree.tostring(suite, encoding="unicode") + "\n"

    def _list_test_cases(self) -> Iterator[tuple[str, str, str, str]]:
        if self.problem:
            yield "search", "error", self.problem.splitlines()[0], self.problem
        for outcome in self.outcomes:
            name = f"{outcome.plan.id}: {outcome.plan.description}"
            if outcome.verdict is Verdict.FAILED:
                yield name, "failure", outcome.headline, self.format_finding([outcome])
            else:
                yield name, "" if outcome.verdict is Verdict.PASSED else "skipped", outcome.verdict, outcome.reason

    def _format_repeat(self, plan: Plan) -> str:
        return self.format_repeat("" if plan is NO_FAULT else plan.id)


def _abridge(lines: list[str]) -> list[str]:
    hidden = len(lines) - MAX_SHOWN_LINES
    return lines if hidden <= 1 else [*lines[:MAX_SHOWN_LINES], f"  ... {hidden} more"]


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}{'s' * (number != 1)}"


def _escape_controls(text: str) -> str:
    """XML cannot contain most control characters, such as those of coloured output."""
    return "".join(char if char.isprintable() or char in "\n\t" else repr(char)[1:-1] for char in text)
