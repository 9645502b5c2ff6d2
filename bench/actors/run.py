"""Measures the actor library and others on this machine, each in an environment of its own.

Rounds alternate between the libraries, so that load on the machine affects all of them. Rates are by the wall clock,
because some libraries use threads or processes. For cases in one process the CPU time is recorded too.
"""

import argparse
import json
import os
import platform
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from bench.actors.environment import ROOT, Unavailable, build_command
from bench.actors.libraries import CASES, FRESH_PROCESS_CASES, LIBRARIES, MEMORY_CASES, SINGLE_RUN_CASES, Library
from bench.actors.report import format_tables, plot, summarize
from orchestrator.cli.bench.options import parse_count

RESULTS = ROOT / "bench" / "results"
ROUND_SECONDS = 600.0
"""Time limit of a library's round. The results until then are kept."""

Samples = dict[str, list[dict[str, float]]]


class LibraryResults:
    """The results of one library."""

    def __init__(self, library: Library) -> None:
        self.library = library
        self.version = ""
        self.failure = ""
        self.samples: Samples = defaultdict(list)

    def measure(self, runs: int, cases: Sequence[str]) -> None:
        """Run a round of ``cases``. After a failure, which is recorded, the library is not measured again."""
        if self.failure or not cases:
            return
        try:
            arguments = build_command(self.library, runs, list(cases))
        except Unavailable as reason:
            self.failure = str(reason)
            return
        try:
            result = subprocess.run(arguments, capture_output=True, text=True, timeout=ROUND_SECONDS, check=False)
        except subprocess.TimeoutExpired as timeout:
            self.failure = f"did not end within {ROUND_SECONDS:g} s"
            self._parse_output((timeout.stdout or b"").decode())
            return
        self._parse_output(result.stdout)
        if result.returncode != 0:
            self.failure = (result.stderr.strip().splitlines() or [f"ended with {result.returncode}"])[-1]

    def _parse_output(self, text: str) -> None:
        for line in text.splitlines():
            try:
                record = json.loads(line)
            except json.JSONDecodeError:
                continue  # output of the library itself
            if not isinstance(record, dict):
                continue
            if "version" in record:
                self.version = record["version"]
            else:
                self.samples[record.pop("case")].append(record)


def measure_rounds(measured: Sequence[LibraryResults], runs: int, rounds: int, cases: Sequence[str]) -> Iterator[int]:
    """Yields the number of each completed round."""
    timed = [case for case in cases if case not in MEMORY_CASES]
    runs_per_round = [runs // rounds + (number < runs % rounds) for number in range(rounds)]
    for number, share in enumerate(runs_per_round):
        for results in measured:
            begun = time.monotonic()
            results.measure(share, timed)
            for case in FRESH_PROCESS_CASES:
                results.measure(1, [case] if case in cases else [])
            if number == 0:
                results.measure(
                    1, [case for case in SINGLE_RUN_CASES if case in cases and results.library.name == "podium"]
                )
            seconds = time.monotonic() - begun
            print(
                f"round {number + 1}/{rounds} {results.library.name}: {seconds:.0f} s {results.failure}",
                file=sys.stderr,
            )
        yield number + 1


def describe_machine() -> dict[str, Any]:
    model = [line for line in Path("/proc/cpuinfo").read_text().splitlines() if line.startswith("model name")]
    return {
        "python": sys.version.split()[0],
        "platform": platform.platform(),
        "cpu": model[0].split(":", 1)[1].strip() if model else platform.machine(),
        "cpus": os.cpu_count(),
        "load": os.getloadavg(),
        "at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
    }


def write_reports(measured: Sequence[LibraryResults], machine_info: dict[str, Any], rounds: int, out: Path) -> str:
    """Write the results as JSON, table and plot; returns the table."""
    results = [
        summarize(library_results.library, library_results.version, library_results.failure, library_results.samples)
        for library_results in measured
    ]
    runs = max(
        (len(samples) for library_results in measured for samples in library_results.samples.values()), default=0
    )
    out.mkdir(parents=True, exist_ok=True)
    report = {"machine": machine_info, "runs": runs, "rounds": rounds, "libraries": results}
    (out / "actors.json").write_text(json.dumps(report, indent=1) + "\n")
    text = format_tables(results, machine_info, runs)
    (out / "actors.md").write_text(text)
    plot(results, out / "actors.svg")
    return text


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.actors", description=__doc__)
    parser.add_argument("--runs", type=parse_count, default=20, help="of each timed case")
    parser.add_argument("--rounds", type=parse_count, default=2, help="processes over which the runs are spread")
    parser.add_argument("--only", default="", help="names of libraries, comma-separated")
    parser.add_argument("--cases", default=",".join(CASES))
    parser.add_argument("--out", type=Path, default=RESULTS)
    options = parser.parse_args()
    cases = options.cases.split(",")
    names = dict.fromkeys(library.name.split(",")[0] for library in LIBRARIES)
    wanted = options.only.split(",") if options.only else list(names)
    for given, known in ((wanted, names), (cases, CASES)):
        if unknown := [name for name in given if name not in known]:
            parser.error(f"expected names among {', '.join(known)}, found {', '.join(unknown)}")
    chosen = [library for library in LIBRARIES if library.name.split(",")[0] in wanted]
    machine_info = describe_machine()
    measured = [LibraryResults(library) for library in chosen]
    for rounds in measure_rounds(measured, options.runs, min(options.rounds, options.runs), cases):
        text = write_reports(measured, machine_info, rounds, options.out)
    print(text)
    return int(any(results.failure for results in measured if "podium" in results.library.name))  # Peers may fail.
