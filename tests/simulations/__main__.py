"""Run seeded simulations. Each simulation stops at its first failing seed, and prints how to replay that seed."""

import argparse
import math
import sys
from datetime import UTC, datetime
from pathlib import Path

from tests.simulations.catalog import SIMULATIONS
from tests.simulations.driver import locate_progress, run_simulation

ROOT = Path(__file__).parents[2]
SEEDS_PER_DAY = 10_000_000


def parse_seed(text: str) -> int:
    return int(f"{datetime.now(UTC):%Y%m%d}") * SEEDS_PER_DAY if text == "today" else int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.simulations", description=__doc__)
    parser.add_argument("names", nargs="*", help=f"{', '.join(SIMULATIONS)} (default: all that need no root)")
    parser.add_argument("--first", type=parse_seed, default=0, help="the first seed; `today` derives it from the date")
    parser.add_argument("--seeds", type=int, help="the number of seeds of each simulation")
    parser.add_argument("--minutes", type=float, help="the time limit, of which each simulation gets an equal share")
    parser.add_argument("--jobs", type=int, default=1, help="the number of worker processes")
    parser.add_argument("--resume", action="store_true", help="store the progress, and continue an unfinished run")
    options = parser.parse_intermixed_args()
    if unknown := [name for name in options.names if name not in SIMULATIONS]:
        parser.error(f"expected names among {', '.join(SIMULATIONS)}, found {', '.join(unknown)}")
    if not all(value is None or value > 0 for value in (options.seeds, options.minutes, options.jobs)):
        parser.error("--seeds, --minutes and --jobs must be positive")
    return options


def main() -> int:
    options = parse_arguments()
    names = options.names or [name for name, simulation in SIMULATIONS.items() if not simulation.needs_root]
    seconds = 60 * options.minutes / len(names) if options.minutes else math.inf
    failed = []
    for name in names:
        simulation = SIMULATIONS[name]
        count = options.seeds or (SEEDS_PER_DAY if options.minutes else simulation.seeds)
        seeds = range(options.first, options.first + count)
        progress = locate_progress(ROOT, simulation, seeds) if options.resume else None
        if not run_simulation(simulation, seeds, jobs=options.jobs, seconds=seconds, progress=progress):
            failed.append(name)
    if failed:
        print(f"failed simulations: {', '.join(failed)}")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
