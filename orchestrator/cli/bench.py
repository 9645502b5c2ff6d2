"""``podium bench reconcile``: pods per second from the POST of a Deployment to the last Ready pod, end to end.

The cluster has simulated nodes, its log on disk with fsync, and all components of the daemon. The client runs in its
own process, uses HTTPS and watches every pod. After each phase it lists all objects again to check their number.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import platform
import resource
import tempfile
from dataclasses import replace
from itertools import zip_longest
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.bench.cell import CELLS, SCENARIOS
from orchestrator.cli.errors import CommandError

if TYPE_CHECKING:
    from orchestrator.bench.measure import PhaseProfiles


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", choices=["reconcile"])
    parser.add_argument("--nodes", type=int, default=100)
    parser.add_argument("--pods", type=int, default=1000)
    parser.add_argument("--deployments", type=int, default=1, help="number of Deployments that share the pods")
    parser.add_argument("--cell", choices=tuple(CELLS), help="use the sizes of this cell of `make bench-reconcile`")
    parser.add_argument("--rounds", type=int, help="repeat the measurement in one process; the first round is cold")
    parser.add_argument("--scenario", choices=SCENARIOS, help="what to do with the pods once they are Ready")
    parser.add_argument("--seconds", type=float, help="duration of the churn and standing scenarios")
    parser.add_argument("--rate", type=float, help="pods created per second in the churn and standing scenarios")
    parser.add_argument("--services", type=int, help="number of Services in the services scenario")
    parser.add_argument("--share", type=float, help="fraction of the nodes that fail in the failure scenario")
    parser.add_argument(
        "--place",
        metavar="PART=PROCESS,...",
        help="run components in worker processes, as http-server=edge (see `podium up`)",
    )
    parser.add_argument("--json", type=Path, help="also write the metrics to this file")
    parser.add_argument(
        "--data-dir", type=Path, help="directory of the log (default: a temporary one, deleted afterwards)"
    )
    parser.add_argument(
        "--profile",
        type=Path,
        nargs="?",
        const=Path(os.devnull),
        help="print microseconds per pod per hop; with FILE, also write the stacks to FILE.ready and FILE.deleted",
    )


def run(options: argparse.Namespace) -> int:
    from orchestrator.bench.cell import BenchmarkCell
    from orchestrator.bench.measure import PhaseProfiles, measure_cell
    from orchestrator.cluster.config import placement
    from orchestrator.cluster.host.loop import create_event_loop
    from orchestrator.daemon.process import configure_logging, tune_process

    configure_logging()
    tune_process()
    if options.pods % options.deployments:
        raise CommandError("podium bench: --pods must be a multiple of --deployments", code=2)
    cell = CELLS[options.cell] if options.cell else BenchmarkCell(options.nodes, options.pods, options.deployments)
    overrides = {
        name: getattr(options, name) for name in ("rounds", "scenario", "seconds", "rate", "services", "share")
    }
    cell = replace(cell, **{name: value for name, value in overrides.items() if value is not None})
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as scratch:
        directory = options.data_dir or Path(scratch)
        profile = PhaseProfiles()
        with asyncio.Runner(loop_factory=create_event_loop) as runner:
            records = runner.run(measure_cell(cell, directory, profile=profile, place=placement(options.place or "")))
    report = {
        "machine": describe_machine(),
        "cell": cell_to_dict(cell),
        "place": options.place or "",
        "rounds": records,
    }
    print(format_report(report))
    if options.profile:
        print(report_cpu_profile(profile, options.profile))
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(report, indent=1) + "\n")
    else:
        print(json.dumps(report))
    return 1 if any(record["recount_errors"] for record in records) else 0


def report_cpu_profile(profile: PhaseProfiles, path: Path) -> str:
    """One table per phase. Also writes the stacks of phase ``x`` to ``path.x``."""
    lines = []
    for name, profiler in profile.by_phase.items():
        lines.append(f"microseconds per pod, {name}\n{profiler.format_table(max(1, profile.pods[name]))}")
        if path != Path(os.devnull):
            profiler.write_folded_stacks(path.with_name(f"{path.name}.{name}"))
    return "\n".join(lines)


def cell_to_dict(cell: Any) -> dict[str, Any]:
    from dataclasses import asdict

    return asdict(cell)


def describe_machine() -> dict[str, Any]:
    return {
        "cores": os.cpu_count(),
        "load_average": [round(load, 1) for load in os.getloadavg()],
        "python": platform.python_version(),
        "system": platform.platform(),
        "memory_max_mb": round(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024, 1),
    }


def format_report(report: dict[str, Any]) -> str:
    """One table per phase, one column per round. Values that are not numbers appear only in the JSON."""
    cell = report["cell"]
    lines = [f"{cell['pods']} pods on {cell['nodes']} nodes, {cell['deployments']} Deployments"]
    for phase in dict.fromkeys(row["phase"] for row in report["rounds"]):
        rows = [flatten_record(row) for row in report["rounds"] if row["phase"] == phase]
        names = list(rows[0])
        width = max(map(len, names))
        lines.append(phase)
        lines += [f"  {name:<{width}}  " + "  ".join(f"{row.get(name, 0):>12,}" for row in rows) for name in names]
        lines += format_cost_columns(report, phase)
        lines += [f"  fault: {error}" for row in report["rounds"] if row["phase"] == phase for error in row["faults"]]
    return "\n".join(lines)


def format_cost_columns(report: dict[str, Any], phase: str) -> list[str]:
    """Two columns for the last round of a phase: CPU per component, and memory per kind of actor."""
    row = [row for row in report["rounds"] if row["phase"] == phase][-1]
    cpu_costs = sorted(row["cpu_microseconds_per_pod_by_hop"].items(), key=lambda item: -item[1])
    memory_costs = list((row.get("memory") or {}).get("held_mb_by_actor", {}).items())
    lines = [f"  {'CPU by hop, µs a pod':<42}  {'memory by actor, MB' if memory_costs else ''}".rstrip()]
    for component, actor in zip_longest(cpu_costs, memory_costs):
        left_column = f"{component[0]:<32}{component[1]:>10,.1f}" if component else " " * 42
        lines.append(f"  {left_column}  {f'{actor[0]:<24}{actor[1]:>10,.2f}' if actor else ''}".rstrip())
    return lines


def flatten_record(row: dict[str, Any]) -> dict[str, Any]:
    """The numeric fields of a record, plus the percentiles of start and API latencies."""
    numbers = {name: value for name, value in row.items() if isinstance(value, int | float) and name != "round"}
    starts = row.get("created_to_ready_seconds") or {}
    numbers |= {f"created_to_ready_{name}": starts[name] for name in ("p50", "p99") if name in starts}
    for verb, times in (row.get("api_seconds") or {}).items():
        numbers[f"api_{verb}_p99_ms"] = round(times["p99"] * 1000, 2)
    return numbers
