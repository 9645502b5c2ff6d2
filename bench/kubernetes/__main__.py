"""``make bench-kubernetes``: the same workloads against Kubernetes with KWOK and against Podium.

Every measurement gets a new cluster with 100 nodes, and only one system runs at a time. Podium has its default
settings, so its kubelets record all Events, although KWOK records none. The system ``baseline`` is the Podium of
another checkout.
"""

import argparse
import asyncio
import json
import statistics
import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import asdict
from functools import partial
from pathlib import Path

from bench.api.servers import ApiServerUnderLoad
from bench.kubernetes.reads import CASES, measure_reads
from bench.kubernetes.systems import NODES, find_peers, run_kubernetes, run_podium
from bench.kubernetes.workloads import WORKLOADS, Sample
from orchestrator.bench.burner.report import describe_processes
from orchestrator.bench.failure import BenchmarkError
from orchestrator.bench.machine import describe_machine
from orchestrator.cli.bench.options import parse_count, parse_positive_number

SYSTEM_TITLES = {"kubernetes": "Kubernetes", "podium": "Podium", "baseline": "Baseline"}
Samples = dict[str, dict[str, list[Sample]]]
"""The samples by row and system."""
ReadSamples = dict[str, dict[str, list[dict[str, float]]]]
"""The milliseconds of each case of a read, by row and system."""


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench.kubernetes", description=__doc__)
    parser.add_argument("--peers", help="a folder that contains etcd, the three programs of Kubernetes, and kwok")
    parser.add_argument("--stages", type=Path, help="the folder kustomize/stage of KWOK (default: Go's module cache)")
    parser.add_argument("--scale", type=parse_positive_number, default=1.0, help="the factor for all counts")
    parser.add_argument("--rounds", type=parse_count, default=1, help="the table shows the medians of these rounds")
    parser.add_argument("--workloads", nargs="+", choices=[*WORKLOADS, "reads"], default=[*WORKLOADS, "reads"])
    parser.add_argument("--systems", nargs="+", choices=("kubernetes", "podium"), default=["kubernetes", "podium"])
    parser.add_argument("--baseline", type=Path, help="also measure the Podium of this checkout")
    parser.add_argument("--place", default="", help="Podium's components in worker processes, as for `podium up`")
    parser.add_argument("--json", type=Path, help="write every sample to this file")
    options = parser.parse_args()
    if "kubernetes" in options.systems and not options.peers:
        parser.error("set PEERS to the folder with the programs of Kubernetes, or pass --systems podium")
    if options.baseline:
        if not (options.baseline / "orchestrator").is_dir():  # Python would import the installed Podium instead.
            parser.error(f"--baseline: {options.baseline} is not a checkout of Podium")
        options.systems.append("baseline")
    return options


def measure_workloads(options: argparse.Namespace, samples: Samples, reads: ReadSamples) -> None:
    starters: dict[str, Callable[[Path], AbstractContextManager[ApiServerUnderLoad]]] = {
        "podium": partial(run_podium, place=options.place),
        "baseline": partial(run_podium, checkout=options.baseline),
    }
    if "kubernetes" in options.systems:
        starters["kubernetes"] = partial(run_kubernetes, peers=find_peers(Path(options.peers), options.stages))
    for workload in options.workloads:
        for system in options.systems * options.rounds:
            if workload == "reads":
                with tempfile.TemporaryDirectory(prefix="podium-bench-") as folder:
                    run = measure_reads(starters[system], Path(folder), options.scale, restarts=system != "kubernetes")
                    for title, cases in asyncio.run(run).items():
                        reads[title][system].append(cases)
                continue
            with (
                tempfile.TemporaryDirectory(prefix="podium-bench-") as folder,
                starters[system](Path(folder)) as server,
            ):
                for title, sample in WORKLOADS[workload].measure(server, Path(folder), options.scale).items():
                    samples[title][system].append(sample)
                    figures = f"{sample.per_second:,.1f} per second, {sample.cpu_ms_per_object:.3f} ms of CPU each"
                    figures += f", {describe_processes(sample.processes)}"
                    print(f"{title}, {SYSTEM_TITLES[system]}: {figures}", file=sys.stderr, flush=True)


def format_table(samples: Samples, systems: list[str]) -> str:
    """Markdown with objects per second, and in parentheses the servers' milliseconds of CPU time per object."""
    has_ratio = {"kubernetes", "podium"} <= set(systems)
    header = [
        "workload",
        *(f"{SYSTEM_TITLES[system]}, per s (CPU ms each)" for system in systems),
        *["ratio"] * has_ratio,
    ]
    rows = [header, ["---"] * len(header)]
    for title, samples_by_system in samples.items():
        rates, cells = {}, dict.fromkeys(systems, "-")
        for system, values in samples_by_system.items():
            rates[system] = statistics.median(sample.per_second for sample in values)
            cells[system] = (
                f"{rates[system]:,.1f} ({statistics.median(sample.cpu_ms_per_object for sample in values):.3f})"
            )
        ratio = f"{rates['podium'] / rates['kubernetes']:.1f}" if {"kubernetes", "podium"} <= rates.keys() else "-"
        rows.append([title, *cells.values(), *[ratio] * has_ratio])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def format_reads(reads: ReadSamples, systems: list[str]) -> str:
    """Markdown with the milliseconds of all systems in each cell, and in parentheses Podium's share of Kubernetes'."""
    rows = [[f"ms: {' / '.join(SYSTEM_TITLES[system] for system in systems)}", *CASES], ["---"] * (1 + len(CASES))]
    for title, samples in reads.items():
        rows.append([title])
        for case in CASES:
            times = {system: statistics.median(sample[case] for sample in samples[system]) for system in samples}
            ratio = f" ({times['podium'] / times['kubernetes']:.2f})" if {"kubernetes", "podium"} <= set(times) else ""
            rows[-1].append(" / ".join(f"{time:,.0f}" for time in times.values()) + ratio)
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def main() -> int:
    options, machine = parse_options(), describe_machine()
    samples: Samples = defaultdict(lambda: defaultdict(list))
    reads: ReadSamples = defaultdict(lambda: defaultdict(list))
    try:
        measure_workloads(options, samples, reads)
    except BenchmarkError as error:
        sys.exit(f"bench.kubernetes: {error}")
    finally:
        if samples:
            print(format_table(samples, options.systems), end="\n\n")
        if reads:
            print(format_reads(reads, options.systems))
        if options.json:
            report = {
                "machine": machine,
                "nodes": NODES,
                "scale": options.scale,
                "place": options.place,
                "rows": samples,
                "reads": reads,
            }
            options.json.write_text(json.dumps(report, default=asdict, indent=1) + "\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
