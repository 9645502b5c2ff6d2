"""Runs the seeds of one simulation up to the first failure, and prints the verdict."""

import json
import math
import platform
import time
from collections import Counter
from contextlib import closing
from importlib import import_module
from itertools import takewhile
from pathlib import Path

from tests.simulations.catalog import Simulation
from tests.simulations.workers import run_seeds
from tools.runner.history import find_clean_commit

PROGRESS_SECONDS = 30
LONG_RUN_SEEDS = 500
"""A run with this many seeds must include every required event."""


def locate_progress(root: Path, simulation: Simulation, seeds: range) -> Path | None:
    """Return the file for the progress of a run, or None if the working tree differs from its commit."""
    if (commit := find_clean_commit(root)) is None:
        return None
    name = f"{simulation.name}-{seeds.start}-{seeds.stop}-{commit}-{platform.python_version()}.json"
    return root / ".cache" / "simulations" / name


def run_simulation(
    simulation: Simulation, seeds: range, *, jobs: int = 1, seconds: float = math.inf, progress: Path | None = None
) -> bool:
    """Run at least one seed, start no further seed after ``seconds``, and return whether the run has passed."""
    required_events = getattr(import_module(simulation.module), "REQUIRED_EVENTS", ())
    earlier, events = _load_progress(progress)
    first, passed = seeds[earlier], earlier
    print(f"== {simulation.name} from seed {first}", flush=True)
    started_at = reported_at = time.monotonic()
    remaining = takewhile(lambda seed: seed == first or time.monotonic() - started_at < seconds, seeds[earlier:])
    with closing(run_seeds(simulation, remaining, jobs)) as results:
        for result in results:
            if result.failure:
                print(f"seed {result.seed}: {result.failure}")
                print(f"replay: make simulate-{simulation.name} FIRST={result.seed} SEEDS=1")
                print(f"{passed - earlier} passed, 1 failed", flush=True)
                return False
            passed += 1
            events.update(result.events)
            if time.monotonic() - reported_at > PROGRESS_SECONDS:
                reported_at = time.monotonic()
                _save_progress(progress, seeds, passed, events)
                print(f"{passed} seeds, {reported_at - started_at:.0f} s", flush=True)
    _save_progress(progress, seeds, passed, events)
    print(", ".join(f"{name} {count}" for name, count in sorted(events.items())))
    if passed >= LONG_RUN_SEEDS and (missing := [name for name in required_events if not events[name]]):
        print(f"never happened in {passed} seeds: {', '.join(missing)}", flush=True)
        return False
    print(
        f"{passed - earlier} passed, 0 failed" + (f", after {earlier} in earlier runs" if earlier else ""), flush=True
    )
    return True


def _load_progress(path: Path | None) -> tuple[int, Counter[str]]:
    passed, events = json.loads(path.read_text()) if path and path.exists() else (0, {})
    return passed, Counter(events)


def _save_progress(path: Path | None, seeds: range, passed: int, events: Counter[str]) -> None:
    """A finished run leaves no file, so the same command runs its seeds again."""
    if path is None:
        return
    if passed == len(seeds):
        path.unlink(missing_ok=True)
        return
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_suffix(".tmp")
    draft.write_text(json.dumps([passed, events]))
    draft.replace(path)
