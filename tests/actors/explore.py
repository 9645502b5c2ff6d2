"""Deterministic exploration of the actor library: ``python -m tests.actors.explore --seeds N [--first K] [--jobs J]``.

Runs the seeds in order and prints ``N passed, 0 failed``. At the first seed that breaks a guarantee it prints the
reason and the command that replays the seed, and exits with status 1.
"""

from __future__ import annotations

import argparse
import multiprocessing
import signal
import sys
from collections.abc import Iterator

from tests.actors.exploration import explore
from tests.actors.ledger import Violation

CHUNK = 50
"""Seeds that a process runs before it reports."""
PROGRESS_INTERVAL = 2000
RUN_SECONDS = 20.0
"""Limit in real time for one seed, a hundred times the usual. A run that takes longer is considered hanging."""


class SeedTimeout(KeyboardInterrupt):
    """A seed does not end. A KeyboardInterrupt, because handlers and callbacks would catch any other exception."""


def run_seeds(seeds: range) -> tuple[int, str] | None:
    """Run ``seeds``. Returns the first that fails and the reason, or None."""
    signal.signal(signal.SIGALRM, _raise_seed_timeout)
    for seed in seeds:
        signal.setitimer(signal.ITIMER_REAL, RUN_SECONDS, 1.0)
        try:
            explore(seed)
        except Violation as violation:
            return seed, str(violation)
        except SeedTimeout:
            return seed, f"not over after {RUN_SECONDS:g} s of real time"
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0.0)
    return None


def _raise_seed_timeout(signal_number: int, frame: object) -> None:
    raise SeedTimeout


def _split_seeds(first: int, count: int) -> list[range]:
    end = first + count
    return [range(start, min(start + CHUNK, end)) for start in range(first, end, CHUNK)]


def _run_chunks(chunks: list[range], jobs: int) -> Iterator[tuple[int, str] | None]:
    """Yield the result of ``run_seeds`` for each chunk, in order."""
    if jobs == 1:
        yield from map(run_seeds, chunks)
        return
    with multiprocessing.get_context("fork").Pool(jobs) as pool:
        yield from pool.imap(run_seeds, chunks)


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition(":")[0])
    parser.add_argument("--seeds", type=int, default=100)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()
    passed = 0
    chunks = _split_seeds(options.first, options.seeds)
    for chunk, failure in zip(chunks, _run_chunks(chunks, options.jobs), strict=True):
        if failure is not None:
            seed, reason = failure
            print(f"seed {seed}: {reason}")
            print(f"replay: python -m tests.actors.explore --first {seed} --seeds 1")
            return 1
        passed += len(chunk)
        if passed % PROGRESS_INTERVAL == 0:
            print(f"{passed} seeds", flush=True)
    print(f"{passed} passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
