"""The CPU time for each pod in the processes of a daemon with 100 nodes. The busiest process limits the rate.

Each checkout gets the placement that it would choose with ``--cores`` free cores, whatever this machine has.
"""

import argparse
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

from bench.baseline import add_checkout_arguments, format_medians, list_checkouts
from bench.kubernetes.systems import NODES, run_podium
from bench.kubernetes.workloads import WARM_UP_COUNT, WORKLOADS, JobWorkload
from orchestrator.bench.burner.processes import read_process_tree
from orchestrator.cli.bench.options import parse_count, parse_positive_number

TITLES = {"deployments": "Deployments", "jobs": "Jobs"}
PRINT_PLACEMENT = """
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.worker_choice import choose_cluster_placement
place = choose_cluster_placement(ClusterConfig(nodes={nodes}, runtime="simulated"), lambda: {cores})
print(",".join(map("=".join, place.items())) or "none")
"""


def measure_processes(checkout: Path, place: str, workload: JobWorkload, scale: float) -> list[float]:
    """The milliseconds of CPU time for each pod, in the daemon's process and then in each worker."""
    count = max(1, round(workload.count * scale))
    with (
        tempfile.TemporaryDirectory(prefix="podium-bench-") as folder,
        run_podium(Path(folder), place=place, checkout=checkout) as server,
    ):
        [daemon] = server.pids
        server.pids = (daemon, *sorted(set(read_process_tree(daemon)) - {daemon}))
        workload._run_jobs(server, Path(folder), WARM_UP_COUNT)
        seconds = workload._run_jobs(server, Path(folder), count)[-1].cpu_seconds_by_process
    total, *workers = (seconds[str(pid)] * 1000 / (count * workload.objects_per_count) for pid in server.pids)
    return [total - sum(workers), *workers]


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench.placement", description=__doc__)
    parser.add_argument("--cores", type=parse_count, default=8, help="the free cores for which Podium places its parts")
    parser.add_argument("--scale", type=parse_positive_number, default=1.0, help="the factor for all counts")
    parser.add_argument("--workloads", nargs="+", choices=list(TITLES), default=list(TITLES))
    add_checkout_arguments(parser)
    options = parser.parse_args()
    checkouts = list_checkouts(options)
    command = [sys.executable, "-c", PRINT_PLACEMENT.format(nodes=NODES, cores=options.cores)]
    places = {name: subprocess.check_output(command, cwd=path, text=True).strip() for name, path in checkouts.items()}
    print(f"| CPU ms for each pod: {' / '.join(checkouts)} | busiest process | all processes |\n| --- | --- | --- |")
    for name in options.workloads:
        workload = WORKLOADS[name]
        assert isinstance(workload, JobWorkload)
        busiest: dict[str, list[float]] = defaultdict(list)
        totals: dict[str, list[float]] = defaultdict(list)
        for system in list(checkouts) * options.rounds:
            times = measure_processes(checkouts[system], places[system], workload, options.scale)
            print(f"{TITLES[name]}, {system}:", *(f"{time:.2f}" for time in times), file=sys.stderr, flush=True)
            busiest[system].append(max(times))
            totals[system].append(sum(times))
        print(f"| {TITLES[name]} | {format_medians(busiest)} | {format_medians(totals)} |", flush=True)


if __name__ == "__main__":
    main()
