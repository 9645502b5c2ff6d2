"""``python -m tests.store.prove [--seeds N]``: simulates many seeds of ``explore``, over several runs if need be.

``bench/results/store-simulation.json`` records how many seeds passed and how often each fault occurred. The next run
continues from that record if the simulated code still behaves the same (``fingerprint``), and else starts at seed 0.
"""

from __future__ import annotations

import argparse
import ast
import os
import sys
import time
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path

import msgspec

from tests.store.explore import replay_command, simulate_seeds
from tests.store.simulation.tally import EVENT_NAMES, EventTally

ROOT = Path(__file__).parent.parent.parent
SUMMARY = ROOT / "bench" / "results" / "store-simulation.json"
SEEDS = 400_000
SAVED_SEEDS = 500
"""The record is saved each time this many seeds have passed. An interrupted run repeats at most that many."""
SIMULATED_FOLDERS = ("orchestrator/store", "tests/store/simulation", "tests/store/checks")
"""Folders whose code decides the course of a simulated seed, and whether it passes."""


class Summary(msgspec.Struct):
    """The record of the seeds 0 to ``seeds`` - 1, which all passed. ``failure`` describes the first that did not."""

    code: str
    """The ``fingerprint`` of the simulated code."""
    seeds: int = 0
    failures: int = 0
    failure: str = ""
    cpu_seconds: float = 0.0
    operations: int = 0
    committed: int = 0
    undecided: int = 0
    """Keys for which the linearizability search exceeded its limit. The order of their revisions was still checked."""
    troubles: dict[str, int] = {}


def fingerprint(root: Path = ROOT) -> str:
    """A hash of the simulated code that ignores whatever cannot change its behaviour: see ``outline``."""
    digest = sha256()
    for folder in SIMULATED_FOLDERS:
        for path in sorted((root / folder).rglob("*.py")):
            digest.update(f"{path.relative_to(root)}\n{outline(path.read_text())}\n".encode())
    return digest.hexdigest()[:16]


def outline(source: str) -> str:
    """The syntax tree of a module without comments, docstrings, ``pass`` and ``if TYPE_CHECKING:`` blocks.

    ``ast.dump`` would not do: its output differs between versions of Python, which add fields that are mostly empty.
    """
    return " ".join(_outline_tokens(ast.parse(source)))


def _outline_tokens(node: object) -> Iterator[str]:
    if isinstance(node, list):
        yield "["
        for child in node:
            if not _is_inert(child):
                yield from _outline_tokens(child)
        yield "]"
    elif isinstance(node, ast.AST):
        yield f"{type(node).__name__}("
        for name, value in ast.iter_fields(node):
            if value is not None and value != []:
                yield f"{name}="
                yield from _outline_tokens(value)
        yield ")"
    else:
        yield repr(node)


def _is_inert(node: object) -> bool:
    match node:
        case ast.Pass() | ast.Expr(ast.Constant(str())) | ast.If(ast.Name("TYPE_CHECKING"), orelse=[]):
            return True
        case ast.ImportFrom("typing", [ast.alias("TYPE_CHECKING")]):
            return True
        case _:
            return False


def load_summary(path: Path) -> Summary:
    """The record to continue: the one in ``path`` if it is of this code and has no failure, else an empty one."""
    fresh = Summary(fingerprint())
    if not path.exists():
        return fresh
    recorded = msgspec.json.decode(path.read_bytes(), type=Summary)
    return recorded if recorded.code == fresh.code and not recorded.failures else fresh


def save_summary(path: Path, summary: Summary) -> None:
    draft = path.with_suffix(".draft")
    draft.write_bytes(msgspec.json.format(msgspec.json.encode(summary), indent=2) + b"\n")
    draft.replace(path)


def prove(path: Path, seeds: int, jobs: int) -> Summary:
    """Simulates seeds until ``seeds`` have passed or one has failed."""
    summary = load_summary(path)
    print(f"{summary.seeds:,} seeds of this code have passed in earlier runs", flush=True)
    tally = EventTally(summary.troubles)
    began = time.perf_counter()
    for result in simulate_seeds(summary.seeds, max(0, seeds - summary.seeds), jobs):
        tally.update(result.tally)
        summary.cpu_seconds = round(summary.cpu_seconds + result.cpu_seconds, 3)
        if result.violation:
            summary.failures, summary.failure = 1, f"seed {result.seed}: {result.violation}"
            print(f"{summary.failure}\nreplay: {replay_command(result.seed)}")
            break
        summary.seeds += 1
        summary.operations += result.operations
        summary.committed += result.committed
        summary.undecided += result.undecided
        if summary.seeds % SAVED_SEEDS == 0:
            summary.troubles = {trouble: tally[trouble] for trouble in EVENT_NAMES}
            save_summary(path, summary)
            if summary.seeds % (20 * SAVED_SEEDS) == 0:
                print(f"{summary.seeds:,} seeds, {time.perf_counter() - began:.0f} s", flush=True)
    summary.troubles = {trouble: tally[trouble] for trouble in EVENT_NAMES}
    save_summary(path, summary)
    return summary


def main() -> int:
    parser = argparse.ArgumentParser(description="simulate groups of stores, continuing from the recorded seed")
    parser.add_argument("--seeds", type=int, default=SEEDS)
    parser.add_argument("--summary", type=Path, default=SUMMARY)
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1)
    options = parser.parse_args()
    summary = prove(options.summary, options.seeds, options.jobs)
    for trouble, count in summary.troubles.items():
        print(f"{count:>15,}  {trouble}")
    print(f"{summary.seeds} passed, {summary.failures} failed")
    return summary.failures


if __name__ == "__main__":
    sys.exit(main())
