"""Deterministic exploration of remoting: ``python -m tests.remoting.explore --seeds N [--first K]``.

Runs the seeds in order and prints ``N passed, 0 failed``. At the first seed that breaks a guarantee it prints the
reason and the command that replays the seed, and exits with status 1.
"""

from __future__ import annotations

import argparse
import logging
import signal
import sys

import structlog

from tests.remoting.exploration import explore

PROGRESS_INTERVAL = 500
RUN_SECONDS = 15.0
"""Limit in real time for one seed. A run that takes longer is considered hanging."""


class SeedTimeout(KeyboardInterrupt):
    """A seed does not end. A KeyboardInterrupt, because handlers would catch any other exception."""


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition(":")[0])
    parser.add_argument("--seeds", type=int, default=100)
    parser.add_argument("--first", type=int, default=0)
    options = parser.parse_args()
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    signal.signal(signal.SIGALRM, _raise_seed_timeout)
    for seed in range(options.first, options.first + options.seeds):
        signal.setitimer(signal.ITIMER_REAL, RUN_SECONDS)
        try:
            explore(seed)
        except (AssertionError, SeedTimeout) as violation:
            print(f"seed {seed}: {violation}")
            print(f"replay: python -m tests.remoting.explore --first {seed} --seeds 1")
            return 1
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0.0)
        if (seed + 1) % PROGRESS_INTERVAL == 0:
            print(f"seed {seed + 1}", flush=True)
    print(f"{options.seeds} passed, 0 failed")
    return 0


def _raise_seed_timeout(signal_number: int, frame: object) -> None:
    raise SeedTimeout(f"not over after {RUN_SECONDS:g} s of real time")


if __name__ == "__main__":
    sys.exit(main())
