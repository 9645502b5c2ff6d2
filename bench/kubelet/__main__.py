"""Real containers on Podium and on Kubernetes with a real kubelet. Needs root, containerd 1.x and the CNI plugins.

Each round of each system runs in new network, mount and PID namespaces, and leaves nothing behind.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from bench.kubelet.nodes import prepare_namespaces, run_cluster
from bench.kubelet.waits import measure_cluster
from bench.kubernetes.systems import find_programs
from orchestrator.bench.failure import BenchmarkError
from orchestrator.cli.bench.options import parse_count
from orchestrator.terminal.table import format_number_table

# The shell stays process 1, and reaps the shims of containerd.
ISOLATE = ("unshare", "--net", "--mount-proc", "--pid", "--kill-child", "sh", "-c", '"$@"; exit', "sh")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.kubelet", description=__doc__)
    parser.add_argument("--peers", type=Path, help="a folder with etcd and Kubernetes' programs (default: only Podium)")
    parser.add_argument("--pods", type=parse_count, default=30, help="the size of the Deployment")
    parser.add_argument("--samples", type=parse_count, default=5, help="the single pods and Jobs of a round")
    parser.add_argument("--rounds", type=parse_count, default=3, help="the table shows the medians of these rounds")
    parser.add_argument("--isolated", nargs=2, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("containerd needs root")
    return options


def run_round(system: str) -> dict[str, float]:
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
        command = [*ISOLATE, sys.executable, "-m", "bench.kubelet", *sys.argv[1:], "--isolated", system, folder]
        if subprocess.run(command).returncode:
            raise BenchmarkError(f"{system} could not be measured")
        figures: dict[str, float] = json.loads(Path(folder, "figures.json").read_text())
    print(system, {title: round(value, 2) for title, value in figures.items()}, file=sys.stderr)
    return figures


def main() -> None:
    options = parse_options()
    programs = find_programs(options.peers, "kubelet") if options.peers else None
    if options.isolated:
        system, folder = options.isolated[0], Path(options.isolated[1])
        prepare_namespaces(folder)
        with run_cluster(folder, programs if system == "Kubernetes" else None) as server:
            (folder / "figures.json").write_text(json.dumps(measure_cluster(server, options.samples, options.pods)))
        return
    systems = ["Kubernetes", "Podium"] if programs else ["Podium"]
    rounds = [{system: run_round(system) for system in systems} for _ in range(options.rounds)]
    rows = [
        [title, *(f"{statistics.median(figures[system][title] for figures in rounds):.2f}" for system in systems)]
        for title in rounds[0]["Podium"]
    ]
    print("\n".join(format_number_table([["", *systems], *rows])))


if __name__ == "__main__":
    try:
        main()
    except BenchmarkError as error:
        sys.exit(f"bench.kubelet: {error}")
