"""Stores each result in a file named after its step and commit, so that suites, runs and machines can share them."""

import json
import math
import os
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from tools.runner.step import Result, Step

RESULTS = Path(".cache/steps/results")
DURATIONS = Path(".ci/durations.json")
"""The committed durations, by which steps are ordered and divided between machines."""


def locate_results(step: Step, commit: str) -> list[Path]:
    """The files whose result counts, this run's own first. With ``CI=true``, only another such run counts."""
    modes = ["ci"] if os.environ.get("CI") == "true" else ["local", "ci"]
    return [RESULTS / f"{step.name}.{commit}.{mode}.json" for mode in modes]


def load_pass(step: Step, commits: Sequence[str]) -> Result | None:
    """Return the step's result for the first of the commits that has one, unless that result is a failure."""
    path = next((path for commit in commits for path in locate_results(step, commit) if path.exists()), None)
    result = path and Result(**json.loads(path.read_text()))
    return result if result and result.outcome == "passed" else None


def store_result(step: Step, result: Result) -> None:
    RESULTS.mkdir(parents=True, exist_ok=True)
    draft = RESULTS / f"{step.name}.{os.getpid()}.tmp"
    draft.write_text(json.dumps(asdict(result)))
    draft.replace(locate_results(step, result.commit)[0])


def read_durations() -> dict[str, int]:
    return json.loads(DURATIONS.read_text()) if DURATIONS.exists() else {}


def update_durations(table: Sequence[Step]) -> None:
    """Take each step's duration from its latest pass. A step without a stored pass keeps its duration."""
    durations = read_durations()
    for path in sorted(RESULTS.glob("*.json"), key=lambda path: path.stat().st_mtime):
        if (result := Result(**json.loads(path.read_text()))).outcome == "passed":
            durations[path.name.rsplit(".", 3)[0]] = math.ceil(result.seconds)
    current = {step.name: durations[step.name] for step in table if step.name in durations}
    DURATIONS.write_text(json.dumps(current, indent=2, sort_keys=True) + "\n")


def divide_steps(steps: Sequence[Step], count: int) -> list[list[Step]]:
    """Build shards of similar duration. Steps without a duration come first, and then the longest steps."""
    durations = read_durations()
    shards: list[list[Step]] = [[] for _ in range(count)]
    for step in sorted(steps, key=lambda step: -durations.get(step.name, math.inf)):
        min(shards, key=lambda shard: sum(durations.get(each.name, 60) for each in shard)).append(step)
    return shards
