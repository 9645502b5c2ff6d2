"""``podium simulate`` without a trace: runs seeded clusters, injects faults and checks invariants."""

import argparse

from orchestrator.cli.errors import CommandError

MAX_SEEDS = 10_000_000


def add_arguments(parser: argparse._ArgumentGroup) -> None:
    parser.add_argument(
        "--seeds", type=int, default=100, metavar="N", help="number of seeds, one cluster each (default 100)"
    )
    parser.add_argument("--first", type=int, default=0, metavar="SEED", help="the first seed (default 0)")
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="number of processes (default 1)")
    parser.add_argument(
        "--verbose",
        "--tell",
        dest="tell",
        action="store_true",
        help="first print what is drawn from each seed: cluster, actions and faults",
    )


def run(options: argparse.Namespace) -> int:
    if not 1 <= options.seeds <= MAX_SEEDS or options.first < 0:
        raise CommandError(f"expected 1 to {MAX_SEEDS} seeds from 0 on, found {options.seeds} from {options.first} on")
    from orchestrator.testing.swarm.exploring import SeedTally, explore_seeds, print_scenario

    for seed in range(options.first, options.first + options.seeds) if options.tell else ():
        print_scenario(seed)
    replay = "podium simulate --first {seed} --seeds 1 --verbose"
    return explore_seeds(options.first, options.seeds, SeedTally(), replay=replay, jobs=options.jobs)
