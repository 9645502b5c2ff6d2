"""One to three control planes on a real etcd, beside the built-in store: ``python -m bench.etcd``.

Starts Debian's ``etcd-server``, or the program in ``ETCD=path``. Each round measures every setup on a new cluster, and
the tables have the medians of the rounds.
"""

import argparse
import statistics
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.etcd.clusters import run_daemons
from bench.etcd.workloads import Sample, measure_daemons, measure_identical_pods
from orchestrator.bench.failure import BenchmarkError
from orchestrator.cli.bench.options import parse_count
from orchestrator.daemon.log.setup import configure_logging
from orchestrator.daemon.process import tune_process
from tests.store.etcd import find_etcd_binary

BUILT_IN = 0
SETUPS = {BUILT_IN: "built in", 1: "1 on etcd", 2: "2 on etcd", 3: "3 on etcd"}
"""The name of each setup, by its number of control planes on etcd."""
COLUMNS = ("per second", "/ built in", "busiest µs", "/ 1 on etcd", "Podium µs", "etcd µs")


@contextmanager
def create_folder() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
        yield Path(folder)


def measure_setup(setup: int, options: argparse.Namespace) -> dict[str, Sample]:
    with create_folder() as folder, run_daemons(folder, setup, nodes=options.nodes, place=options.place) as cluster:
        samples = measure_daemons(cluster, options.pods)
    if setup <= 1:
        with create_folder() as folder:
            samples |= measure_identical_pods(folder, nodes=options.nodes, pods=options.pods, on_etcd=setup == 1)
    return samples


def print_table(title: str, samples_by_setup: dict[int, list[Sample]]) -> None:
    medians = {
        setup: Sample(*map(statistics.median, zip(*samples, strict=True)))
        for setup, samples in samples_by_setup.items()
    }
    print(f"\n{title}\n{'':10}" + "".join(f"{column:>13}" for column in COLUMNS))
    for setup, median in medians.items():
        print(
            f"{SETUPS[setup]:10}{median.per_second:13,.0f}{median.per_second / medians[BUILT_IN].per_second:13.2f}"
            f"{median.busiest_us:13,.0f}{median.busiest_us / medians[1].busiest_us:13.2f}"
            f"{median.podium_us:13,.0f}{median.etcd_us:13,.0f}"
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=parse_count, default=100)
    parser.add_argument("--pods", type=parse_count, default=500, help="the numbers of requests grow in proportion")
    parser.add_argument("--rounds", type=parse_count, default=3)
    parser.add_argument("--place", default="none", help="that of `podium up`; by default a daemon is one process")
    options = parser.parse_args()
    if find_etcd_binary() is None:
        sys.exit("no etcd: install etcd-server, or set ETCD=path")
    configure_logging()
    tune_process()
    tables: dict[str, dict[int, list[Sample]]] = defaultdict(lambda: defaultdict(list))
    try:
        for number in range(options.rounds):
            for setup, name in SETUPS.items():
                print(f"round {number + 1}: {name}", file=sys.stderr)
                for title, sample in measure_setup(setup, options).items():
                    tables[title][setup].append(sample)
    except BenchmarkError as error:
        sys.exit(str(error))
    print("CPU time for each object: of Podium's busiest process, of all Podium's processes, and of etcd")
    for title, samples_by_setup in tables.items():
        print_table(title, samples_by_setup)


if __name__ == "__main__":
    main()
