"""``podium bench reconcile``: pods per second from the POST of a Deployment to the last Ready pod, end to end.

The cluster has simulated nodes, its log on disk with fsync, and all components of the daemon. The client runs in its
own process, uses HTTPS and watches every pod. After each phase it lists all objects again to check their number.
"""

import argparse
import asyncio
import json
import os
import tempfile
from dataclasses import asdict, replace
from itertools import zip_longest
from pathlib import Path
from typing import Any

from orchestrator.bench.burner.report import EVENTS_SENTENCES, describe_processes
from orchestrator.bench.cell import CELLS, BenchmarkCell
from orchestrator.bench.cpu_profile import TOTAL
from orchestrator.bench.machine import describe_machine
from orchestrator.bench.measure import PhaseProfiles, measure_cell
from orchestrator.cli.bench.options import RECONCILE_OPTIONS, refuse_options
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.config import placement
from orchestrator.cluster.host.cores import measure_free_cores
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.cluster.placement import choose_placement, list_workers
from orchestrator.daemon.log.setup import configure_logging
from orchestrator.daemon.memory.large_pages import read_peak_resident_bytes
from orchestrator.daemon.process import tune_process

SCENARIOS_BY_OPTION = {
    "seconds": ("churn", "standing"),
    "rate": ("churn", "standing"),
    "services": ("services",),
    "share": ("failure",),
}
MIN_SHARE = 0.01
"""The text sums the costs below this share of their total."""


def build_cell(options: argparse.Namespace, place: dict[str, str]) -> BenchmarkCell:
    """Raises ``CommandError`` for options that cannot be honoured."""
    sizes = {name: getattr(options, name) for name in ("nodes", *RECONCILE_OPTIONS) if name != "cell"}
    cell = CELLS[options.cell] if options.cell else BenchmarkCell(100, 1000)
    cell = replace(cell, **{name: value for name, value in sizes.items() if value is not None})
    for name, scenarios in SCENARIOS_BY_OPTION.items():
        if cell.scenario not in scenarios:
            refuse_options(options, [name], f"needs --scenario {' or '.join(scenarios)}")
    if problem := _describe_contradiction(cell, place):
        raise CommandError(f"podium bench: {problem}", code=2)
    return replace(cell, normal_events=options.kubelet_events != "warnings")


def _describe_contradiction(cell: BenchmarkCell, place: dict[str, str]) -> str:
    if cell.pods % cell.deployments:
        return "--pods must be a multiple of --deployments"
    if cell.scenario in ("churn", "standing") and cell.seconds * cell.rate < 1:
        return "--seconds and --rate must allow at least one pod"
    if cell.scenario != "failure":
        return ""
    if not 0 < (lost_nodes := round(cell.nodes * cell.share)) < cell.nodes:
        return f"--share {cell.share:g} stops {lost_nodes} of {cell.nodes} nodes, but one must fail and one must remain"
    if cell.rounds > 1:
        return "the failure scenario deletes nodes, so it allows only one round"
    if place.get("kubelets"):
        return "the failure scenario cannot stop kubelets that --place has moved to a worker process"
    return ""


def run_benchmark(options: argparse.Namespace) -> int:
    place = placement(options.place or "")
    cell = build_cell(options, place)
    if not options.profile:  # The profile covers only this process.
        place = choose_placement(place, cell.nodes, measure_free_cores, allows_api_servers=True)
    configure_logging()
    tune_process()
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as scratch:
        directory = options.data_dir or Path(scratch)
        profile = PhaseProfiles()
        with asyncio.Runner(loop_factory=create_event_loop) as runner:
            records = runner.run(measure_cell(cell, directory, profile=profile, place=place))
    memory_max_mb = round(read_peak_resident_bytes() / 2**20, 1)
    report = {
        "machine": describe_machine() | {"memory_max_mb": memory_max_mb},
        "cell": asdict(cell),
        "place": options.place or "",
        "processes": 1 + len(list_workers(place)),
        "rounds": records,
    }
    print(format_report(report))
    if options.profile:
        print(report_cpu_profile(profile, options.profile))
    if options.json:
        options.json.write_text(json.dumps(report, indent=1) + "\n")
    else:
        print(json.dumps(report))
    return 1 if any(record["recount_errors"] for record in records) else 0


def report_cpu_profile(profile: PhaseProfiles, path: Path) -> str:
    """One table per phase. Also writes the stacks of phase ``x`` to ``path.x``."""
    lines = []
    for name, profiler in profile.by_phase.items():
        lines.append(f"microseconds per pod, {name}\n{profiler.format_table(profile.pods[name])}")
        if path != Path(os.devnull):
            profiler.write_folded_stacks(path.with_name(f"{path.name}.{name}"))
    return "\n".join(lines)


def format_report(report: dict[str, Any]) -> str:
    """The rates, and then one table per phase with one column per round. Only the JSON has all values."""
    cell, processes = report["cell"], describe_processes(report["processes"])
    lines = [f"{cell['pods']} pods on {cell['nodes']} nodes, {cell['deployments']} Deployments, {processes}"]
    phases = dict.fromkeys(row["phase"] for row in report["rounds"])
    for phase in phases:
        if rates := [
            row["pods_per_second"] for row in report["rounds"] if row["phase"] == phase and "pods_per_second" in row
        ]:
            lines.append(f"{phase}: {', '.join(f'{rate:,.1f}' for rate in rates)} pods per second")
    lines.append(EVENTS_SENTENCES[cell["normal_events"]])
    if report["processes"] > 1:
        lines.append("The costs by hop and actor, and the check of the caches, leave out workers; see --place none.")
    for phase in phases:
        rows = [flatten_record(row) for row in report["rounds"] if row["phase"] == phase]
        names = list(dict.fromkeys(name for row in rows for name in row))
        width = max(map(len, names))
        lines.append(phase)
        for name in names:
            values = (f"{row[name]:>12,}" if name in row else f"{'-':>12}" for row in rows)
            lines.append(f"  {name:<{width}}  {'  '.join(values)}")
        lines += format_cost_columns(report, phase)
        lines += [f"  fault: {error}" for row in report["rounds"] if row["phase"] == phase for error in row["faults"]]
    return "\n".join(lines)


def format_cost_columns(report: dict[str, Any], phase: str) -> list[str]:
    """Two columns for the last round of a phase: CPU per component, and memory per kind of actor."""
    row = [row for row in report["rounds"] if row["phase"] == phase][-1]
    cpu_costs = sum_small_costs(row.get("cpu_microseconds_per_pod_by_hop", {}))
    memory_costs = sum_small_costs((row.get("memory") or {}).get("held_mb_by_actor", {}))
    cpu_title = "CPU by hop, µs a pod" if cpu_costs else ""
    lines = [f"  {cpu_title:<42}  {'memory by actor, MB' if memory_costs else ''}".rstrip()]
    for component, actor in zip_longest(cpu_costs, memory_costs):
        left_column = f"{component[0]:<32}{component[1]:>10,.1f}" if component else " " * 42
        lines.append(f"  {left_column}  {f'{actor[0]:<24}{actor[1]:>10,.2f}' if actor else ''}".rstrip())
    return lines


def sum_small_costs(costs: dict[str, float]) -> list[tuple[str, float]]:
    """The costs, largest first, with one row for all costs below ``MIN_SHARE``."""
    rows = sorted(costs.items(), key=lambda item: -item[1])
    limit = MIN_SHARE * costs.get(TOTAL, sum(costs.values()))
    small = [cost for _, cost in rows if cost < limit]
    return rows if len(small) < 2 else [*rows[: -len(small)], (f"{len(small)} below {MIN_SHARE:.0%}", sum(small))]


def flatten_record(row: dict[str, Any]) -> dict[str, Any]:
    """The numeric fields of a record, plus the percentiles of start and API latencies."""
    numbers = {name: value for name, value in row.items() if isinstance(value, int | float)}
    numbers = {name: value for name, value in numbers.items() if name not in ("round", "pods_per_second")}
    starts = row.get("created_to_ready_seconds") or {}
    numbers |= {f"created_to_ready_{name}": starts[name] for name in ("p50", "p99") if name in starts}
    if starts:
        numbers["created_to_ready_samples"] = starts["count"]
    for verb, times in (row.get("api_seconds") or {}).items():
        numbers[f"api_{verb}_p99_ms"] = round(times["p99"] * 1000, 2)
        numbers[f"api_{verb}_samples"] = times["count"]
    return numbers
