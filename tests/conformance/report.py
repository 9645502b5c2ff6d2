"""Reads the JSON report of ginkgo. Pure."""

import re
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

import msgspec

NOT_RUN = ("skipped", "pending")
AREA = re.compile(r"\[sig-([\w-]+)\]")
KNOWN_FAILURES = {
    "should not write to root filesystem": "line 1: /file: Read-only file system",
    "ImageVolume should succeed with pod and pull policy of Always": "Debian",
}
"""The tests that expect text of the original images, each with the text that a rebuilt image gives instead."""


class Failure(msgspec.Struct, rename="pascal"):
    message: str = ""


class Spec(msgspec.Struct, rename="pascal"):
    state: str
    leaf_node_type: str
    leaf_node_text: str
    container_hierarchy_texts: list[str] | None = None
    failure: Failure | None = None

    @property
    def name(self) -> str:
        return " ".join([*(self.container_hierarchy_texts or ()), self.leaf_node_text])


class Suite(msgspec.Struct, rename="pascal"):
    special_suite_failure_reasons: list[str] | None = None
    """For example a timeout or an interruption, after which ginkgo skips the remaining tests."""
    spec_reports: list[Spec] | None = None


class SpecOutcome(NamedTuple):
    """The result of one test. ``why`` is the first line of the failure, or "" for a test that has passed."""

    area: str
    name: str
    why: str


def parse_outcomes(report: bytes) -> list[SpecOutcome]:
    """The tests that have run."""
    outcomes = []
    for suite in msgspec.json.decode(report, type=list[Suite]):
        for spec in suite.spec_reports or ():
            if spec.leaf_node_type != "It" or spec.state in NOT_RUN:
                continue
            area = AREA.match(spec.name)
            message = spec.failure.message if spec.failure else ""
            why = "" if spec.state == "passed" else message.strip().partition("\n")[0] or spec.state
            outcomes.append(SpecOutcome(area[1] if area else "other", spec.name, why))
    return outcomes


def has_only_known_failures(report: bytes) -> bool:
    """Whether a failed run was complete, and failed only because its images are rebuilt."""
    suites = msgspec.json.decode(report, type=list[Suite])
    failed = [spec for suite in suites for spec in suite.spec_reports or () if spec.state not in ("passed", *NOT_RUN)]
    is_complete = not any(suite.special_suite_failure_reasons for suite in suites)
    return is_complete and bool(failed) and all(map(is_known_failure, failed))


def is_known_failure(spec: Spec) -> bool:
    message = spec.failure.message if spec.failure else ""
    return any(name in spec.name and text in message for name, text in KNOWN_FAILURES.items())


def format_outcomes(outcomes: Sequence[SpecOutcome]) -> str:
    """The counts by area, then the tests that have failed."""
    passes, failures_by_area = (
        Counter(outcome.area for outcome in outcomes if bool(outcome.why) is failed) for failed in (False, True)
    )
    lines = [
        f"{area:<20}{passes[area]:>4} passed {failures_by_area[area]:>4} failed"
        for area in sorted(passes | failures_by_area)
    ]
    lines.append(f"{'all':<20}{passes.total():>4} passed {failures_by_area.total():>4} failed")
    failures = [f"\n{outcome.name}\n    {outcome.why}" for outcome in outcomes if outcome.why]
    return "\n".join(lines + failures)
