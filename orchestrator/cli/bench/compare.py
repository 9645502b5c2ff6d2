"""``podium bench compare``: runs two configurations in turn, and says whether their difference is real."""

from __future__ import annotations

import argparse
import copy
import json
import random
import statistics
from collections.abc import Callable, Sequence
from dataclasses import asdict
from functools import partial
from pathlib import Path

from orchestrator.bench.burner.report import describe_conditions
from orchestrator.bench.burner.results import RunReport
from orchestrator.bench.burner.run import CLIENT, BenchmarkRun, RunOptions
from orchestrator.bench.charts import render_line_chart, render_page, render_table
from orchestrator.bench.comparison import FALSE_ALARM_RATE, MIN_PAIRS, Verdict, run_pairs
from orchestrator.bench.failure import BenchmarkError
from orchestrator.cli.bench.job_file import build_run_options, execute_run, prepare_run, split_words
from orchestrator.cli.bench.options import add_run_arguments
from orchestrator.cli.errors import CommandError
from orchestrator.cli.show.progress_line import ProgressLine

DEFAULT_PAIRS, MAX_PAIRS = 40, 200
NAMES = "AB"
METRIC_NAMES = {"seconds": "time", "cpu": "CPU time"}


def run_benchmark(options: argparse.Namespace) -> int:
    max_pairs, metric, progress = options.pairs or DEFAULT_PAIRS, options.metric or "seconds", ProgressLine()
    if not MIN_PAIRS <= max_pairs <= MAX_PAIRS:
        raise CommandError(f"podium bench: --pairs must be between {MIN_PAIRS} and {MAX_PAIRS}", code=2)
    reports: list[list[RunReport]] = [[], []]

    def show_progress(side: int, text: str) -> None:
        progress.show(text and f"pair {len(reports[side]) + 1} of at most {max_pairs}, {NAMES[side]}: {text}")

    def measure_side(side: int) -> float:
        show_progress(side, "starting")
        reports[side].append(execute_run(configurations[side], BenchmarkRun(configurations[side])))
        return read_metric(reports[side][-1], metric, NAMES[side])

    configurations = [
        parse_configuration(text, options, partial(show_progress, side)) for side, text in enumerate(options.operands)
    ]
    for configuration in configurations:
        prepare_run(configuration)  # An invalid file is refused before the first run.
    pairs, verdict = run_pairs(measure_side, max_pairs, random.Random())
    lines = [*describe_sides(options.operands, reports, pairs, metric), describe_verdict(verdict, metric)]
    print("\n".join(lines))
    if options.json:
        document = {"metric": metric, "configurations": options.operands, "values": pairs, **asdict(verdict)}
        document["normal_events"] = [side_reports[0].cluster.normal_events for side_reports in reports]
        options.json.write_text(json.dumps(document | {"different": verdict.is_different}) + "\n")
    if options.html:
        options.html.write_text(render_comparison(lines, pairs, metric), encoding="utf-8")
    return 0


def parse_configuration(text: str, common: argparse.Namespace, show_progress: Callable[[str], object]) -> RunOptions:
    """A job file with options, which are added to the options of the command."""
    parser = argparse.ArgumentParser(
        prog="podium bench compare", usage=argparse.SUPPRESS, add_help=False, allow_abbrev=False
    )
    parser.add_argument("file", type=Path)
    add_run_arguments(parser)
    words = [text] if Path(text[:255]).is_file() else split_words(text)
    options = parser.parse_args(words, copy.copy(common))
    if common.metric == "cpu" and options.kubeconfig and not (options.operator or options.controller):
        raise CommandError("podium bench: --metric cpu with --kubeconfig needs --operator or --controller", code=2)
    return build_run_options(options, options.file, show_progress)


def read_metric(report: RunReport, metric: str, name: str) -> float:
    """Raises ``BenchmarkError`` if the run has failed, or has measured nothing."""
    if not report.has_passed:
        raise BenchmarkError(f"{name}: {report.errors[0] if report.errors else 'the run has failed a threshold'}")
    if not any(job.requests for job in report.jobs):
        raise BenchmarkError(f"{name}: the jobs have selected no objects")
    if metric == "seconds":
        return sum(job.seconds for job in report.jobs)
    costs = [seconds for job in report.jobs for name, seconds in job.cpu_seconds_by_process.items() if name != CLIENT]
    if not costs:
        raise BenchmarkError(f"{name}: the jobs use too little CPU time to measure")
    return sum(costs)


def describe_sides(
    operands: Sequence[str], reports: list[list[RunReport]], pairs: Sequence[tuple[float, float]], metric: str
) -> list[str]:
    lines = []
    for name, operand, side_reports, values in zip(NAMES, operands, reports, zip(*pairs, strict=True), strict=True):
        lines += [f"{name}: {operand}", *(f"  {line}" for line in describe_conditions(side_reports[0]))]
        spread = f"from {min(values):,.3f} to {max(values):,.3f} s"
        lines.append(
            f"  Median {METRIC_NAMES[metric]} of {len(values)} runs: {statistics.median(values):,.3f} s, {spread}."
        )
    return lines


def describe_verdict(verdict: Verdict, metric: str) -> str:
    estimate = (
        f"B takes {verdict.ratio:.3f} times the {METRIC_NAMES[metric]} of A "
        f"({1 - FALSE_ALARM_RATE:.0%} confidence: {verdict.low:.3f} to {verdict.high:.3f})."
    )
    if verdict.is_different:
        return f"The difference is real: {estimate}"
    advice = (
        "" if verdict.is_conclusive else " The runs vary widely; use a quieter machine, longer jobs or more --pairs."
    )
    return f"No difference was found: {estimate}{advice}"


def render_comparison(lines: list[str], pairs: Sequence[tuple[float, float]], metric: str) -> str:
    series = {name: [(number, pair[side]) for number, pair in enumerate(pairs, 1)] for side, name in enumerate(NAMES)}
    chart = render_line_chart(f"The {METRIC_NAMES[metric]} of each run", series, x_label="pair", y_label="seconds")
    table = render_table([[lines[-1]], *([line] for line in lines[:-1])])
    return render_page("Comparison of two configurations", [table, chart])
