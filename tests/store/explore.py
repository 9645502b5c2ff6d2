"""``python -m tests.store.explore --seeds N [--first K] [--jobs J]``: simulates one group of stores for each seed, in
virtual time.

Each seed determines a group of one to five members and its faults, and all checkers run on it. With several jobs,
several processes simulate the seeds; only the order of the progress lines differs then.
"""

from __future__ import annotations

import argparse
import gc
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from typing import NamedTuple

from tests.store.simulation.tally import EventTally
from tests.store.simulation.universe import Simulation

BLOCK_SEEDS = 25
PROGRESS_SEEDS = 1_000


class SeedResult(NamedTuple):
    """The result of a seed: its violation, if there was one, how much was checked, and the faults that occurred."""

    seed: int
    violation: str
    operations: int
    committed: int
    undecided: int
    tally: EventTally
    cpu_seconds: float


def simulate_seed(seed: int) -> SeedResult:
    began = time.process_time()
    universe = Simulation(seed)
    try:
        universe.live()
    except Exception as error:  # a failed assertion or any other error in the store is a violation too
        message = str(error) or type(error).__name__
        return SeedResult(
            seed, f"{type(error).__name__}: {message}", 0, 0, 0, universe.tally, time.process_time() - began
        )
    operations, committed = len(universe.operations), len(universe.safety.committed)
    return SeedResult(seed, "", operations, committed, universe.undecided, universe.tally, time.process_time() - began)


def _simulate_block(block: range) -> list[SeedResult]:
    gc.disable()  # one seed leaves little garbage, so it is collected after a block of seeds
    gc.freeze()  # the collector need not examine the imported modules
    results = []
    for seed in block:
        results.append(simulate_seed(seed))
        if results[-1].violation:
            break
    gc.collect()
    return results


def simulate_seeds(first: int, count: int, jobs: int) -> Iterator[SeedResult]:
    """The results of the seeds from ``first`` on, in order, up to the first violation."""
    blocks = [
        range(start, min(start + BLOCK_SEEDS, first + count)) for start in range(first, first + count, BLOCK_SEEDS)
    ]
    if jobs == 1:
        for block in blocks:
            yield from _simulate_block(block)
        return
    with ProcessPoolExecutor(jobs) as pool:
        for results in pool.map(_simulate_block, blocks):
            yield from results
            if results[-1].violation:
                pool.shutdown(cancel_futures=True)


def replay_command(seed: int) -> str:
    return f"python -m tests.store.explore --first {seed} --seeds 1"


def main() -> int:
    parser = argparse.ArgumentParser(description="simulate groups of stores")
    parser.add_argument("--seeds", type=int, default=100)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()
    began = time.perf_counter()
    passed = operations = committed = undecided = 0
    tally = EventTally()
    for result in simulate_seeds(options.first, options.seeds, options.jobs):
        if result.violation:
            print(f"seed {result.seed}: {result.violation}")
            print(f"replay: {replay_command(result.seed)}")
            return 1
        passed += 1
        operations += result.operations
        committed += result.committed
        undecided += result.undecided
        tally.update(result.tally)
        if passed % PROGRESS_SEEDS == 0:
            print(f"{passed} seeds, {time.perf_counter() - began:.0f} s", flush=True)
    print("\n".join(tally.rows()))
    print(f"{operations} operations of clients, {committed} entries committed, {undecided} keys not decided by search")
    print(f"{passed} passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
