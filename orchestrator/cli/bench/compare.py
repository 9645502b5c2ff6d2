"""``podium bench compare``: runs two configurations in turn, and says whether their difference is real."""

import argparse
import copy
import json
import random
import statistics
from collections.abc import Callable, Sequence
from dataclasses import asdict
from functools import partial
from pathlib import Path

from orchestrator.bench.burner.metrics import METRICS, Metric, count_objects
from orchestrator.bench.burner.operator_requests import BUSY_NOTE
from orchestrator.bench.burner.report import Table, describe_conditions
from orchestrator.bench.burner.results import RunReport
from orchestrator.bench.burner.run import BenchmarkRun, RunOptions
from orchestrator.bench.charts import render_line_chart, render_page, render_table
from orchestrator.bench.comparison import FALSE_ALARM_RATE, MIN_PAIRS, CountVerdict, Verdict, run_count_pairs, run_pairs
from orchestrator.bench.failure import BenchmarkError
from orchestrator.cli.bench.job_file import build_run_options, execute_run, prepare_run, print_logs, split_words
from orchestrator.cli.bench.options import add_run_arguments
from orchestrator.cli.errors import CommandError
from orchestrator.cli.show.progress_line import ProgressLine
from orchestrator.terminal.table import format_number_table

DEFAULT_PAIRS, MAX_PAIRS = 40, 200
NAMES = "AB"


def run_benchmark(options: argparse.Namespace) -> int:
    max_pairs, metric_name, progress = options.pairs or DEFAULT_PAIRS, options.metric or "seconds", ProgressLine()
    metric = METRICS[metric_name]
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
    pairs, verdict = (run_pairs if metric.count is None else run_count_pairs)(measure_side, max_pairs, random.Random())
    is_worse = verdict.is_different and verdict.is_higher != metric.is_higher_better
    means = average_counts(reports, metric)
    rows = [[title, *(f"{mean:,.3f}" for mean in side_means)] for title, side_means in means.items()]
    counts = [[f"mean {metric.title}", *NAMES], *rows] if rows else []
    lines = [*describe_sides(options.operands, reports, pairs, metric), describe_verdict(verdict, metric)]
    print("\n".join([*lines[:-1], *(format_number_table(counts) if counts else ()), lines[-1]]))
    if options.json:
        document = {"metric": metric_name, "configurations": options.operands, "values": pairs, **asdict(verdict)}
        document["normal_events"] = [side_reports[0].cluster.normal_events for side_reports in reports]
        document |= {"different": verdict.is_different, "worse": is_worse} | ({"counts": means} if means else {})
        options.json.write_text(json.dumps(document) + "\n")
    if options.html:
        options.html.write_text(render_comparison(lines, counts, pairs, metric), encoding="utf-8")
    if is_worse and options.fail_if_worse:
        raise CommandError(f"podium bench: B is worse than A in its {metric.title}")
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
    _check_metric(options)
    return build_run_options(options, options.file, show_progress)


def _check_metric(options: argparse.Namespace) -> None:
    """Raise ``CommandError`` if the metric cannot be measured in this configuration."""
    has_operators = options.operator or options.controller
    if options.metric == "cpu" and options.kubeconfig and not has_operators:
        raise CommandError("podium bench: --metric cpu with --kubeconfig needs --operator or --controller", code=2)
    if options.metric and METRICS[options.metric].count is not None:
        if options.kubeconfig:
            problem = "cannot be used with --kubeconfig, because that cluster does not tell whose requests it gets"
            raise CommandError(f"podium bench: --metric {options.metric} {problem}", code=2)
        if not has_operators:
            raise CommandError(f"podium bench: --metric {options.metric} needs --operator or --controller", code=2)


def read_metric(report: RunReport, metric: Metric, name: str) -> float:
    """Raises ``BenchmarkError`` if the run has failed, or has measured nothing."""
    if not report.has_passed:
        print_logs(report)
        raise BenchmarkError(f"{name}: {report.errors[0] if report.errors else 'the run has failed a threshold'}")
    if not any(job.requests for job in report.jobs):
        raise BenchmarkError(f"{name}: the jobs have selected no objects")
    try:
        return metric.read(report)
    except BenchmarkError as error:
        raise BenchmarkError(f"{name}: {error}") from error


def describe_sides(
    operands: Sequence[str], reports: list[list[RunReport]], pairs: Sequence[tuple[float, float]], metric: Metric
) -> list[str]:
    lines = []
    for name, operand, side_reports, values in zip(NAMES, operands, reports, zip(*pairs, strict=True), strict=True):
        lines += [f"{name}: {operand}", *(f"  {line}" for line in describe_conditions(side_reports[0]))]
        if any(BUSY_NOTE in job.notes for report in side_reports for job in report.jobs):
            lines.append(f"  {BUSY_NOTE}")
        median = f"{statistics.median(values):,.3f}{metric.unit}"
        spread = f"from {min(values):,.3f} to {max(values):,.3f}{metric.unit}"
        lines.append(f"  Median {metric.title} of {len(values)} runs: {median}, {spread}.")
    return lines


def average_counts(reports: list[list[RunReport]], metric: Metric) -> dict[str, list[float]]:
    """The mean count for each object in A and in B, by verb and kind."""
    means: dict[str, list[float]] = {}
    for side, side_reports in enumerate(reports):
        for report in side_reports:
            for row in (row for job in report.jobs for row in job.operator_requests or ()):
                if metric.count is not None and (count := metric.count(row)):
                    means.setdefault(row.title, [0.0, 0.0])[side] += count / count_objects(report) / len(side_reports)
    return {title: [round(mean, 6) for mean in means[title]] for title in sorted(means)}


def describe_verdict(verdict: Verdict | CountVerdict, metric: Metric) -> str:
    if isinstance(verdict, CountVerdict):
        claim = f"B differs from A by {verdict.difference:+,.3f} {metric.title}"
    else:
        claim = f"B {'has' if metric.is_higher_better else 'takes'} {verdict.ratio:.3f} times the {metric.title} of A"
    estimate = f"{claim} ({1 - FALSE_ALARM_RATE:.0%} confidence: {verdict.low:.3f} to {verdict.high:.3f})."
    if verdict.is_different:
        return f"The difference is real: {estimate}"
    advice = (
        "" if verdict.is_conclusive else " The runs vary widely; use a quieter machine, longer jobs or more --pairs."
    )
    return f"No difference was found: {estimate}{advice}"


def render_comparison(lines: list[str], counts: Table, pairs: Sequence[tuple[float, float]], metric: Metric) -> str:
    series = {name: [(number, pair[side]) for number, pair in enumerate(pairs, 1)] for side, name in enumerate(NAMES)}
    y_label = "seconds" if metric.unit == " s" else metric.unit.strip() or "count"
    chart = render_line_chart(f"The {metric.title} of each run", series, x_label="pair", y_label=y_label)
    tables = [[[lines[-1]], *([line] for line in lines[:-1])], *([counts] if counts else [])]
    return render_page("Comparison of two configurations", [*map(render_table, tables), chart])
