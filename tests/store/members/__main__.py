"""``python -m tests.store.members --runs N [--first K] [--only KIND]``: one run and one line of output for each seed,
then a summary."""

from __future__ import annotations

import argparse
import asyncio
import random
import shutil
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path

from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.cluster.keys import ensure_member_certificate
from tests.store.checks import Violation
from tests.store.members.faults import KINDS, FaultKind, draw_fault_kind
from tests.store.members.scenario import RunResult, run_scenario
from tests.store.members.volume import unavailable_reason

AUTHORITY = "authority"


def main() -> int:
    parser = argparse.ArgumentParser(description="three real members and one real fault a run")
    parser.add_argument("--runs", type=int, default=20)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument(
        "--only", default="", help=f"a kind, or how its name begins: {', '.join(k.name for k in KINDS)}"
    )
    options = parser.parse_args()
    began, results = time.monotonic(), list[RunResult]()
    root = Path(tempfile.mkdtemp(prefix="podium-members-"))
    ensure_member_certificate(root / AUTHORITY, root / AUTHORITY, 1, time.time())
    no_disks_reason = unavailable_reason(root)
    if no_disks_reason:
        print(f"no slow and no full disks: {no_disks_reason}")
    for seed in range(options.first, options.first + options.runs):
        kind = draw_fault_kind(random.Random(f"fault {seed}"), disks=not no_disks_reason, only=options.only)
        result = _run_seed(seed, kind, root)
        if isinstance(result, str):
            print(f"seed {seed}: {kind.name}: {result}; what the members said is in {root / str(seed)}")
            print(f"again: python -m tests.store.members --first {seed} --runs 1 --only '{options.only}'")
            return 1
        results.append(result)
        shutil.rmtree(root / str(seed))
        print(f"seed {seed}: {result.line()}", flush=True)
    shutil.rmtree(root)
    print(_format_summary(results, time.monotonic() - began))
    return 0


def _run_seed(seed: int, kind: FaultKind, root: Path) -> RunResult | str:
    """The result of the run, or the message of the violation."""
    with asyncio.Runner(loop_factory=create_event_loop) as runner:
        try:
            return runner.run(run_scenario(seed, kind, root / str(seed), root / AUTHORITY))
        except Violation as error:
            return str(error)
        except ExceptionGroup as group:
            violations, others = group.split(Violation)
            if violations is None or others is not None:
                raise
            return str(violations.exceptions[0])


def _format_summary(results: list[RunResult], seconds: float) -> str:
    """One line for each kind of fault, then the totals."""
    by_kind: dict[str, list[RunResult]] = defaultdict(list)
    for result in results:
        by_kind[result.kind].append(result)
    lines = [
        f"{name}: {len(kind_results)} runs, {_format_recovery(kind_results)}"
        for name, kind_results in sorted(by_kind.items())
    ]
    writes, unknown = sum(result.writes for result in results), sum(result.unknown for result in results)
    undecided = sum(result.undecided for result in results)
    lines.append(
        f"{len(results)} runs passed, 0 failed: {writes} writes acknowledged, 0 lost, {unknown} requests without an"
        f" answer, {undecided} keys not decided by search, "
        f"after a leader's death {_format_recovery(by_kind['kill-leader'])},"
        f" {seconds:.0f} s"
    )
    return "\n".join(lines)


def _format_recovery(results: list[RunResult]) -> str:
    times = sorted(result.recovery for result in results if result.recovery is not None)
    if not times:
        return "no recovery measured"
    p50, p99 = times[len(times) // 2], times[min(len(times) - 1, len(times) * 99 // 100)]
    return f"served again after p50 {p50:.2f} s, p99 {p99:.2f} s, max {times[-1]:.2f} s"


if __name__ == "__main__":
    sys.exit(main())
