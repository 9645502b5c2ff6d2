"""Stores each pass in a file named after the step's inputs, so that suites, runs and machines can share the files."""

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


def locate_results(step: Step, key: str) -> list[Path]:
    """The files that count as a pass, this run's own first. With ``CI=true``, only another such run counts."""
    modes = ["ci"] if os.environ.get("CI") == "true" else ["local", "ci"]
    return [RESULTS / f"{step.name}.{key}.{mode}.json" for mode in modes]


def load_result(step: Step, key: str) -> Result | None:
    return next((Result(**json.loads(path.read_text())) for path in locate_results(step, key) if path.exists()), None)


def store_result(step: Step, key: str, result: Result) -> None:
    """Store a pass. A failure cancels the earlier passes of the same inputs."""
    RESULTS.mkdir(parents=True, exist_ok=True)
    if result.outcome == "passed":
        draft = RESULTS / f"{step.name}.{os.getpid()}.tmp"
        draft.write_text(json.dumps(asdict(result)))
        draft.replace(locate_results(step, key)[0])
    elif result.outcome == "failed":
        for path in RESULTS.glob(f"{step.name}.{key}.*.json"):
            path.unlink(missing_ok=True)


def read_durations() -> dict[str, int]:
    return json.loads(DURATIONS.read_text()) if DURATIONS.exists() else {}


def update_durations(table: Sequence[Step]) -> None:
    """Take each step's duration from its latest pass. A step without a stored pass keeps its duration."""
    durations = read_durations()
    for path in sorted(RESULTS.glob("*.json"), key=lambda path: path.stat().st_mtime):
        durations[path.name.rsplit(".", 3)[0]] = math.ceil(json.loads(path.read_text())["seconds"])
    current = {step.name: durations[step.name] for step in table if step.name in durations}
    DURATIONS.write_text(json.dumps(current, indent=2, sort_keys=True) + "\n")


def divide_steps(steps: Sequence[Step], count: int) -> list[list[Step]]:
    """Build shards of similar duration. Steps without a duration come first, and then the longest steps."""
    durations = read_durations()
    shards: list[list[Step]] = [[] for _ in range(count)]
    for step in sorted(steps, key=lambda step: -durations.get(step.name, math.inf)):
        min(shards, key=lambda shard: sum(durations.get(each.name, 60) for each in shard)).append(step)
    return shards
