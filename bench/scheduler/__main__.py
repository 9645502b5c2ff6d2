"""``make bench-scheduler``: the cells of scheduler_perf, one process each; results in ``bench/results/``.

``python -m bench.scheduler --cell SchedulingBasic --scale 0.1`` runs the cells whose names begin with that word, at a
tenth of the size. ``--profile FILE`` writes stacks for a flame graph and prints microseconds per pod and component.
"""

import argparse
import asyncio
import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from bench.scheduler.cells import CELLS, Cell
from orchestrator.cli.bench.options import parse_positive_number

RESULTS = Path(__file__).parents[1] / "results"


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.scheduler", description=__doc__)
    parser.add_argument("--cell", default="", help="run the cells whose name begins with this")
    parser.add_argument(
        "--scale", type=parse_positive_number, default=1.0, help="multiply the numbers of nodes and pods"
    )
    parser.add_argument("--results", type=Path, default=RESULTS, help="where the JSON and the plot go")
    parser.add_argument("--https", action="store_true", help="the pods come over HTTPS, from another process")
    parser.add_argument("--profile", type=Path, help="where the stacks of the measured part go")
    parser.add_argument("--one", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.one:
        print(json.dumps(_measure_cell(_find_cell(options.one).scaled(options.scale), options)))
        return 0
    chosen = [cell for cell in CELLS if cell.name.startswith(options.cell)]
    if not chosen:
        parser.error(f"no cell begins with {options.cell!r}; there are {', '.join(cell.name for cell in CELLS)}")
    records = [_measure_in_subprocess(cell, options) for cell in chosen]
    _write_reports(records, options)
    return 1 if any(record["recount_errors"] for record in records) else 0


def _find_cell(name: str) -> Cell:
    return next(cell for cell in CELLS if cell.name == name)


def _measure_in_subprocess(cell: Cell, options: argparse.Namespace) -> dict[str, Any]:
    """Runs a cell in a new process, so that no cell affects the next."""
    command = [sys.executable, "-m", "bench.scheduler", "--one", cell.name, "--scale", str(options.scale)]
    command += ["--https"] if options.https else []
    if options.profile:
        command += ["--profile", str(options.profile)]
    result = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True)
    *output, last = result.stdout.splitlines()
    record: dict[str, Any] = json.loads(last)
    print("\n".join([*output, f"{cell.name}: {record['pods_per_second']:,.0f} pods/s"]), flush=True)
    return record


def _measure_cell(cell: Cell, options: argparse.Namespace) -> dict[str, Any]:
    from bench.scheduler.driver import measure
    from orchestrator.bench.cpu_profile import CpuProfiler
    from orchestrator.cluster.host.loop import create_event_loop
    from orchestrator.daemon.process import tune_process

    tune_process()
    profiler = CpuProfiler() if options.profile else None
    with (
        tempfile.TemporaryDirectory(prefix="podium-bench-") as scratch,
        asyncio.Runner(loop_factory=create_event_loop) as runner,
    ):
        record = runner.run(measure(cell, Path(scratch), profiler, https=options.https))
    if profiler is not None:
        print(profiler.format_table(record["pods"]))
        profiler.write_folded_stacks(options.profile)
    return record


def _write_reports(records: list[dict[str, Any]], options: argparse.Namespace) -> None:
    from bench.scheduler.report import format_table, plot
    from orchestrator.bench.machine import describe_machine

    print(format_table(records))
    options.results.mkdir(parents=True, exist_ok=True)
    cells = ",\n".join(json.dumps(record) for record in records)
    head = json.dumps({"machine": describe_machine(), "scale": options.scale})
    name = "scheduler-https" if options.https else "scheduler"
    (options.results / f"{name}.json").write_text(f'{head[:-1]}, "cells": [\n{cells}\n]}}\n')
    (options.results / f"{name}.txt").write_text(format_table(records) + "\n")
    plot(records, options.results / f"{name}.png")


if __name__ == "__main__":
    sys.exit(main())
