"""Simulates whole clusters under faults: ``python -m tests.cluster.explore --seeds N [--first K] [--verbose]
[--summary FILE]``."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from orchestrator.testing.swarm.exploring import (
    SeedTally,
    explore_seeds,
    list_unseen_faults,
    prepare_process,
    print_scenario,
)
from orchestrator.testing.swarm.simulation import simulate
from tests.cluster.summary import RunSummary

REPLAY = "python -m tests.cluster.explore --first {seed} --seeds 1"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=100)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--verbose", "--tell", dest="tell", action="store_true", help="say what each seed stands for")
    parser.add_argument("--jobs", type=int, default=1, help="processes")
    parser.add_argument("--summary", type=Path, help="a file to go on from and to write; from seed 0 on, past failures")
    options = parser.parse_args()
    if options.tell:
        for seed in range(options.first, options.first + options.seeds):
            print_scenario(seed)
    if options.summary:
        return _continue_recorded_run(options.seeds, options.jobs, options.summary)
    return explore_seeds(options.first, options.seeds, SeedTally(), replay=REPLAY, jobs=options.jobs)


def _continue_recorded_run(seeds: int, jobs: int, path: Path) -> int:
    """Repeat the seeds that failed last time, then simulate the seeds below ``seeds`` that are not recorded yet."""
    summary = RunSummary(path)
    first = summary.next_seed
    prepare_process()
    print(f"{first} seeds are on record")
    for failed in list(summary.record.failed):
        passed = summary.again(simulate(failed.seed))
        print(f"seed {failed.seed}, which failed on {failed.commit}, {'passes' if passed else 'fails again'}")
    try:
        explore_seeds(
            first, max(seeds - first, 0), summary.tally, replay=REPLAY, jobs=jobs, on_result=summary.record_result
        )
    finally:
        summary.save()
    return 1 if summary.record.failed or list_unseen_faults(summary.tally) else 0


if __name__ == "__main__":
    sys.exit(main())
