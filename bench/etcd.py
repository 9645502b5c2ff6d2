"""Reconciliation with the state in a real etcd, beside the built-in store: ``python -m bench.etcd``.

Starts Debian's ``etcd-server``, or the program in ``ETCD=path``, and prints the medians of the warm rounds.
"""

from __future__ import annotations

import argparse
import asyncio
import statistics
import sys
import tempfile
from dataclasses import replace
from pathlib import Path

from orchestrator.bench.cell import BenchmarkCell
from orchestrator.bench.measure import measure_cell
from orchestrator.cli.bench.options import parse_count
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.daemon.process import configure_logging, tune_process
from tests.store import etcd

CELL = BenchmarkCell(nodes=100, pods=500, rounds=6, normal_events=False)


def measure_and_print(name: str, cell: BenchmarkCell, folder: Path, store: str = "") -> None:
    with asyncio.Runner(loop_factory=create_event_loop) as runner:
        rounds = runner.run(measure_cell(cell, folder, store=store))
    if faults := [fault for row in rounds for fault in row["faults"]]:
        sys.exit(f"{name}: {faults}")
    for phase in ("ready", "deleted"):
        warm = [row for row in rounds if row["phase"] == phase and row["round"]]
        rate, podium_cpu, etcd_cpu = (
            statistics.median(row.get(key, 0.0) for row in warm)
            for key in ("pods_per_second", "cpu_microseconds_per_pod", "workers_microseconds_per_pod")
        )
        print(
            f"{name:9}{phase:8}{rate:7,.0f} pods/s; CPU per pod: Podium {podium_cpu:,.0f} µs, etcd {etcd_cpu:,.0f} µs"
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=parse_count, default=CELL.nodes)
    parser.add_argument("--pods", type=parse_count, default=CELL.pods)
    options = parser.parse_args()
    cell = replace(CELL, nodes=options.nodes, pods=options.pods)
    if etcd.find_etcd_binary() is None:
        sys.exit("no etcd: install etcd-server, or set ETCD=path")
    configure_logging()
    tune_process()
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
        measure_and_print("built in", cell, Path(folder, "alone"))
        with etcd.run_etcd(Path(folder, "etcd")) as url:
            measure_and_print("etcd", cell, Path(folder, "podium"), url.replace("http://", "etcd://"))


if __name__ == "__main__":
    main()
