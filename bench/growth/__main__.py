"""Compares the cost of one object at a usual size and at ten times that size. A ratio above 1.5 fails."""

import argparse
import json
import os
import statistics
import subprocess
import sys
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.growth.axis import Axis, load_axes
from bench.growth.usage import Usage
from bench.growth.worker import run_worker

FACTOR, MAX_RATIO = 10, 1.5
MIB = 2**20
MEMORY_RESOLUTION_BYTES = 4 * MIB
"""A small run partly fits into memory that the process already has, so smaller amounts count as this amount."""
COUNTING_PROCESSES = 2


def parse_options(axes: Mapping[str, Axis]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.growth", description=__doc__)
    parser.add_argument("axes", nargs="*", help="the axes to run; all by default")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--list", action="store_true", help="print the axes")
    mode.add_argument("--counts", action="store_true", help="look for quadratic work at small sizes, as CI does")
    mode.add_argument("--profile", type=int, metavar="SIZE", help="print the functions that take the time at a size")
    parser.add_argument("--rounds", type=int, default=1, help="take the median of this many runs of each size")
    parser.add_argument("--output", type=Path, metavar="FILE", help="add the figures to this JSON file")
    options = parser.parse_args()
    if unknown := set(options.axes) - set(axes):
        parser.error(f"no such axis: {', '.join(sorted(unknown))}; --list prints the axes")
    if options.counts and (uncounted := [name for name in options.axes if axes[name].real_time]):
        parser.error(f"these axes run in real time, so their counts do not repeat: {', '.join(uncounted)}")
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    return options


def check_counts(names: list[str]) -> dict[str, bool]:
    shares = [names[start::COUNTING_PROCESSES] for start in range(min(COUNTING_PROCESSES, len(names)))]
    with ThreadPoolExecutor() as pool:
        results = pool.map(lambda share: run_worker("counts", *share), shares)
        scans_by_axis = {name: scans for result in results for name, scans in result.items()}
    for name in names:
        if scans_by_axis[name]:
            print(f"{name}: the work for one object grows with the size", *scans_by_axis[name], sep="\n  ")
    return {name: not scans_by_axis[name] for name in names}


def measure_sizes(name: str, axis: Axis, rounds: int) -> list[Usage]:
    """Return the median usage at both sizes. The sizes alternate, because the machine's speed drifts."""
    sizes = (axis.size, axis.size * FACTOR)
    runs = [[run_worker("usage", name, str(size), isolated=axis.needs_root) for size in sizes] for _ in range(rounds)]
    return [Usage(*map(statistics.median, zip(*samples, strict=True))) for samples in zip(*runs, strict=True)]


def check_usage(name: str, axis: Axis, options: argparse.Namespace) -> bool:
    if axis.needs_root and os.geteuid() != 0:
        print(f"{name:32} not run: needs root", flush=True)
        return False
    try:
        small, large = measure_sizes(name, axis, options.rounds)
    except subprocess.CalledProcessError as error:
        print(f"{name:32} failed with exit status {error.returncode}", flush=True)
        return False
    cpu_ratio = large.cpu_seconds / small.cpu_seconds
    memory_ratio = large.memory_bytes / FACTOR / max(small.memory_bytes, MEMORY_RESOLUTION_BYTES)
    figures = {
        "small_ms": small.cpu_seconds * 1000,
        "large_ms": large.cpu_seconds * 1000,
        "cpu_ratio": cpu_ratio,
        "small_mib": small.memory_bytes / MIB,
        "large_mib": large.memory_bytes / MIB,
        "memory_ratio": memory_ratio,
    }
    is_linear = max(cpu_ratio, memory_ratio) <= MAX_RATIO
    remark = "" if is_linear else f"  {axis.nonlinear_reason or 'grows too fast'}"
    print(f"{name:32}{axis.size:6}{''.join(f'{value:10.2f}' for value in figures.values())}{remark}", flush=True)
    if options.output:
        save_figures(options.output, name, {"size": axis.size, "rounds": options.rounds, **figures})
    return is_linear or bool(axis.nonlinear_reason)


def save_figures(path: Path, name: str, figures: Mapping[str, float]) -> None:
    stored = json.loads(path.read_text()) if path.exists() else {}
    stored[name] = {key: round(value, 3) for key, value in figures.items()}
    rows = ",\n".join(f"  {json.dumps(axis)}: {json.dumps(row)}" for axis, row in sorted(stored.items()))
    path.write_text(f"{{\n{rows}\n}}\n")


def main() -> int:
    all_axes = load_axes()
    options = parse_options(all_axes)
    axes = {name: all_axes[name] for name in options.axes or all_axes}
    if options.list:
        for name, axis in axes.items():
            print(f"{name:32}{axis.size:6}  {(axis.workload.__doc__ or name).splitlines()[0]}")
        return 0
    if options.profile:
        for name, axis in axes.items():
            run_worker("profile", name, str(options.profile), isolated=axis.needs_root)
        return 0
    if options.counts:
        passed = check_counts([name for name, axis in axes.items() if not axis.real_time])
    else:
        columns = ("CPU ms", "at 10x", "ratio", "MiB", "at 10x", "ratio")
        print(f"{'axis':32}{'size':>6}{''.join(f'{column:>10}' for column in columns)}")
        passed = {name: check_usage(name, axis, options) for name, axis in axes.items()}
    failures = list(passed.values()).count(False)
    print(f"{len(passed) - failures} passed, {failures} failed")
    return int(failures > 0)


if __name__ == "__main__":
    sys.exit(main())
