"""Tests the simulations by mutation: each patch adds a bug, which the simulation of its suite must find.

    python -m tests.mutants actors                 # each patch of the suite, first over the seeds that its header names
    python -m tests.mutants actors --full          # over the suite's whole limit, from seed 0
    python -m tests.mutants --patch file.patch     # a reviewer's own, against each suite in turn

A patch is a unified diff with paths from the root, in ``tests/<suite>/mutants/``. The text before the diff describes
the bug; a line ``seeds: FIRST COUNT`` there names a range of seeds that finds it, for short runs. A patch that does not
apply counts as a failure. The suite ``differential`` replays recordings instead of a simulation.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from orchestrator.cli.bench.options import parse_count

ROOT = Path(__file__).parents[2]
LIMITS = {
    "actors": 2000,
    "powercut": 2000,
    "store": 5000,
    "cluster": 1000,
    "histories": 1000,
    "remoting": 500,
    "differential": 300,
    "operations": 20,
}
"""The number of seeds within which the simulation of each suite must find a bug."""
COPIED = ("actors", "orchestrator", "pytest_podium", "tests", "tools", "examples", "pyproject.toml")
RUN_SECONDS = 3600.0
"""Time limit for one patch. A bug that makes the simulation hang counts as found only if a seed times out."""
SEEDS = re.compile(r"^seeds: (\d+) (\d+)$", re.MULTILINE)
CAUGHT = re.compile(r"^seed \d+: .*$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result for one patch. ``said`` is the simulation's line about the bug, or why it was not found."""

    patch: Path
    suite: str
    caught: bool
    said: str
    seconds: float

    def __str__(self) -> str:
        word = "caught" if self.caught else "MISSED"
        return f"{word}  {self.suite}/{self.patch.stem}  {self.seconds:.0f} s  {self.said}"


def evaluate_mutant(patch: Path, suite: str, *, full: bool = False) -> Verdict:
    """Apply ``patch`` to a copy of the tree and let the suite's simulation look for it."""
    started_at = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="podium-mutant-") as folder:
        tree = Path(folder)
        _copy_source_tree(tree)
        applied = subprocess.run(["git", "apply", "-p1", str(patch)], cwd=tree, capture_output=True, text=True)
        if applied.returncode:
            return Verdict(
                patch, suite, False, f"does not apply: {applied.stderr.strip()}", time.monotonic() - started_at
            )
        for first, count in _list_seed_ranges(patch, suite, full):
            caught, message = _run_simulation(tree, suite, first, count)
            if caught:
                break
    return Verdict(patch, suite, caught, message, time.monotonic() - started_at)


def check_unpatched_copy(suite: str) -> None:
    """Exit if a seed fails without a patch, because then every patch would count as found."""
    with tempfile.TemporaryDirectory(prefix="podium-mutant-") as folder:
        _copy_source_tree(Path(folder))
        has_failed, message = _run_simulation(Path(folder), suite, 0, 1)
    if has_failed:
        sys.exit(f"{suite} fails without a patch: {message}")


def _copy_source_tree(tree: Path) -> None:
    ignore = shutil.ignore_patterns("__pycache__", ".*")
    for name in COPIED:
        source = ROOT / name
        if source.is_dir():
            shutil.copytree(source, tree / name, ignore=ignore)
        else:
            shutil.copy(source, tree / name)


def _list_seed_ranges(patch: Path, suite: str, full: bool) -> list[tuple[int, int]]:
    """The header's range, and then the suite's. The runs of a seed differ between versions of Python."""
    header_match = None if full else SEEDS.search(patch.read_text().split("\ndiff ", 1)[0])
    header_ranges = [(int(header_match[1]), int(header_match[2]))] if header_match else []
    return [*header_ranges, (0, LIMITS[suite])]


def _run_simulation(tree: Path, suite: str, first: int, count: int) -> tuple[bool, str]:
    program = ["tests.differential.replay"] if suite == "differential" else ["tests.simulations", suite]
    command = [sys.executable, "-m", *program, "--first", str(first), "--seeds", str(count)]
    environment = {**os.environ, "PYTHONPATH": str(tree)}
    try:
        process = subprocess.run(
            command, cwd=tree, env=environment, capture_output=True, text=True, timeout=RUN_SECONDS
        )
    except subprocess.TimeoutExpired:
        return False, f"no verdict within {RUN_SECONDS:.0f} s"
    failure_line = CAUGHT.search(process.stdout)
    if process.returncode == 1 and failure_line:
        return True, failure_line[0]
    if process.returncode == 0:
        return False, f"{count} seeds from {first} on passed"
    return False, f"the simulation ended with {process.returncode}: {(process.stdout + process.stderr).strip()[-400:]}"


def main() -> int:
    parser = argparse.ArgumentParser(description="run planted bugs against the simulations")
    parser.add_argument("suites", nargs="*", choices=[[], *LIMITS], help="all when none is named")
    selection = parser.add_mutually_exclusive_group()
    selection.add_argument("--patch", type=Path, help="one patch, not those of the suites")
    selection.add_argument("--only", nargs="+", default=[""], help="patches whose name contains one of these texts")
    parser.add_argument("--full", action="store_true", help="the suite's whole limit of seeds")
    parser.add_argument("--jobs", type=parse_count, default=2)
    options = parser.parse_args()
    suites = options.suites or list(LIMITS)
    pairs = [(path, suite) for suite in suites for path in sorted((ROOT / "tests" / suite / "mutants").glob("*.patch"))]
    if unknown := [text for text in options.only if not any(text in path.stem for path, _ in pairs)]:
        parser.error(f"no patch of {', '.join(suites)} has {' or '.join(map(repr, unknown))} in its name")
    if options.patch and not options.patch.is_file():
        parser.error(f"{options.patch} is not a file")
    for suite in suites:
        check_unpatched_copy(suite)
    if options.patch:
        verdicts = [evaluate_mutant(options.patch.resolve(), suite, full=True) for suite in suites]
        print("\n".join(map(str, verdicts)))
        return 0 if any(verdict.caught for verdict in verdicts) else 1
    pairs = [(path, suite) for path, suite in pairs if any(text in path.stem for text in options.only)]
    with ThreadPoolExecutor(options.jobs) as pool:
        verdicts = []
        for verdict in pool.map(lambda pair: evaluate_mutant(*pair, full=options.full), pairs):
            print(verdict, flush=True)
            verdicts.append(verdict)
    missed = sum(not verdict.caught for verdict in verdicts)
    print(f"{len(verdicts) - missed} passed, {missed} failed")
    return 1 if missed else 0
