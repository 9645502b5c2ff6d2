"""``podium simulate --trace``: plays a CSV file of pods, to compare schedulers or to find the number of nodes."""

import argparse
import json
import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.durations import parse_time_span
from orchestrator.cli.show.progress_line import ProgressLine
from orchestrator.terminal.table import format_table

if TYPE_CHECKING:
    from orchestrator.bench.traces.pools import NodePool
    from orchestrator.bench.traces.report import TraceReport
    from orchestrator.bench.traces.sizing import WaitGoal
    from orchestrator.bench.traces.trace import Trace
    from orchestrator.scheduler.configuration import SchedulerConfiguration

DEFAULT_SCHEDULER = "default"
QUIET_SECONDS = 5.0
"""A log shows no progress of a simulation that is shorter than this."""
DECIMAL_MARKS = {"point": ".", "comma": ","}


def add_arguments(parser: argparse._ArgumentGroup) -> None:
    add = parser.add_argument
    add("--trace", metavar="FILE", help="a CSV file with the columns arrival, duration, cpu and memory; - is stdin")
    add(
        "--nodes",
        action="append",
        metavar="POOL",
        help="equal nodes, as in count=4,cpu=8,memory=32Gi (optional: gpu, pods, and price per hour), or a CSV file "
        "with such columns; repeatable",
    )
    add(
        "--column",
        action="append",
        metavar="NAME=HEADER",
        help="take a value of the trace from this column, as in cpu=plan_cpu or memory_gib=plan_mem; repeatable",
    )
    add(
        "--scheduler",
        action="append",
        metavar="FILE",
        help="a KubeSchedulerConfiguration, or `default`; repeat the option to compare schedulers",
    )
    add(
        "--max-wait",
        metavar="DURATION",
        help="find the smallest count for the pool without one, so that pods wait no longer than this",
    )
    add("--percentile", type=float, metavar="P", help="the percentage of pods that must meet --max-wait (default 100)")
    add("--seed", type=int, default=0, help="decides ties between nodes; a seed always gives the same output")
    add("--whole-cluster", action="store_true", help="also run the API server, the store and the kubelets (slow)")
    add("--report", type=Path, metavar="FILE", help="also write an HTML page with charts")
    add("-o", "--output", choices=("json",), help="print JSON instead of the table")
    add("--decimal", choices=tuple(DECIMAL_MARKS), help="the decimal mark of the trace, if it cannot be detected")
    add("--date-order", choices=("dmy", "mdy"), help="the order of day and month, if it cannot be detected")


def run(options: argparse.Namespace) -> int:
    """Exits with 1 if a pod cannot run or no number of nodes meets the goal."""
    pools, goal = _parse_pools(options), _parse_goal(options)
    schedulers = _read_schedulers(options.scheduler or [DEFAULT_SCHEDULER])
    if options.report and (options.report.is_dir() or not options.report.parent.is_dir()):
        raise CommandError(f"--report: expected a file in an existing folder, found {options.report}", code=2)
    report = _simulate(options, _read_trace(options), pools, schedulers, goal)
    _print_warnings(report.describe_backlogs())
    if options.output == "json":
        print(json.dumps(report.build_document(), indent=2))
    else:
        sizings = report.describe_sizings()
        print("\n".join([*format_table(report.build_table()), *(["", *sizings] if sizings else [])]), flush=True)
    rejections = report.describe_rejections()
    for line in rejections:
        print(line, file=sys.stderr)
    if options.report:
        options.report.write_text(report.render_html(), encoding="utf-8")
    return 1 if rejections or any(sizing.count is None for sizing in report.sizings.values()) else 0


def _simulate(
    options: argparse.Namespace,
    trace: Trace,
    pools: list[NodePool],
    schedulers: dict[str, SchedulerConfiguration],
    goal: WaitGoal | None,
) -> TraceReport:
    from orchestrator.bench.failure import BenchmarkError
    from orchestrator.bench.traces.experiment import Experiment
    from orchestrator.bench.traces.report import TraceReport

    progress = ProgressLine(quiet_seconds=QUIET_SECONDS)
    experiment = Experiment(trace.pods, schedulers, options.seed, options.whole_cluster)
    title = f"Simulation of {Path(options.trace).name}, seed {options.seed}"
    try:
        if goal is None:
            return TraceReport(title, experiment.compare_schedulers(pools, progress.show), notes=trace.notes)
        sizings = experiment.size_pool(pools, goal, progress.show)
    except BenchmarkError as error:
        raise CommandError(f"podium simulate: {error}") from error
    finally:
        progress.show("")
    playbacks = {name: sizing.final_playback for name, sizing in sizings.items()}
    return TraceReport(title, playbacks, goal, sizings, trace.notes)


def _read_trace(options: argparse.Namespace) -> Trace:
    from orchestrator.bench.traces.columns import parse_assignment
    from orchestrator.bench.traces.errors import TraceError
    from orchestrator.bench.traces.trace import read_trace

    try:
        assignments = dict(map(parse_assignment, options.column or ()))
    except ValueError as error:
        raise CommandError(f"--column: {error}", code=2) from error
    if len(assignments) < len(options.column or ()) or {"duration", "end"} <= assignments.keys():
        raise CommandError("--column: give each name once, and either duration or end", code=2)
    content = sys.stdin.buffer.read() if options.trace == "-" else Path(options.trace).read_bytes()
    try:
        mark, order = DECIMAL_MARKS.get(options.decimal, ""), options.date_order or ""
        trace = read_trace(content, decimal_mark=mark, date_order=order, assignments=assignments)
    except TraceError as error:
        raise CommandError(f"{options.trace}: {error}", code=2) from error
    if trace.used_columns:
        print(f"columns: {trace.used_columns}", file=sys.stderr)
    _print_warnings([f"these columns are ignored: {', '.join(trace.ignored_headers)}"] if trace.ignored_headers else [])
    _print_warnings(trace.notes)
    return trace


def _read_pools(text: str, decimal_mark: str) -> list[NodePool]:
    """The pools of one ``--nodes`` option, which describes a pool or names a file."""
    from orchestrator.bench.traces.errors import TraceError
    from orchestrator.bench.traces.pools import parse_pool, read_node_list

    try:
        if not text or text.isdecimal() or ("=" in text and not os.path.isfile(text)):
            return [parse_pool(text)]
        pools, notes = read_node_list(Path(text).read_bytes(), decimal_mark)
    except ValueError as error:
        raise CommandError(f"--nodes: {error}", code=2) from error
    except OSError as error:
        problem = f"expected a CSV file or a pool such as count=4,cpu=8,memory=32Gi; {text}: {error.strerror}"
        raise CommandError(f"--nodes: {problem}", code=2) from error
    except TraceError as error:
        raise CommandError(f"{text}: {error}", code=2) from error
    _print_warnings([f"{text}: {note}" for note in notes])
    return pools


def _print_warnings(lines: list[str]) -> None:
    for line in lines:
        print(f"warning: {line}", file=sys.stderr)


def _parse_pools(options: argparse.Namespace) -> list[NodePool]:
    if not options.nodes:
        raise CommandError("--trace needs nodes, as in --nodes count=4,cpu=8,memory=32Gi", code=2)
    pools = [pool for text in options.nodes for pool in _read_pools(text, DECIMAL_MARKS.get(options.decimal, ""))]
    unsized_count = sum(pool.count is None for pool in pools)
    if options.max_wait is None and unsized_count:
        raise CommandError("--nodes: give each pool a count, or pass --max-wait to find the count", code=2)
    if options.max_wait is not None and unsized_count != 1:
        raise CommandError(f"--max-wait: expected one --nodes without a count, found {unsized_count}", code=2)
    if len({pool.price is None for pool in pools}) > 1:
        raise CommandError("--nodes: give a price for all pools or for none", code=2)
    return pools


def _parse_goal(options: argparse.Namespace) -> WaitGoal | None:
    from orchestrator.bench.traces.sizing import WaitGoal

    if options.max_wait is None:
        if options.percentile is not None:
            raise CommandError("--percentile needs --max-wait", code=2)
        return None
    percentile = 100.0 if options.percentile is None else options.percentile
    if not 0 < percentile <= 100:
        raise CommandError(f"--percentile: expected more than 0 and at most 100, found {percentile:g}", code=2)
    try:
        return WaitGoal(parse_time_span(options.max_wait), percentile)
    except argparse.ArgumentTypeError as error:
        raise CommandError(f"--max-wait: {error}", code=2) from error


def _read_schedulers(files: list[str]) -> dict[str, SchedulerConfiguration]:
    """Each configuration by the stem of its file, or by its path if two files have the same stem."""
    from orchestrator.cluster.config import scheduler as read_scheduler
    from orchestrator.cluster.errors import ConfigError
    from orchestrator.scheduler.configuration import default_configuration

    stems = [Path(file).stem for file in files]
    schedulers = {}
    for name, file in zip(stems if len(set(stems)) == len(stems) else files, files, strict=True):
        try:
            schedulers[name] = default_configuration() if file == DEFAULT_SCHEDULER else read_scheduler(file, Path())
        except ConfigError as error:
            raise CommandError(f"--scheduler {file}: {str(error).removeprefix('scheduler: ')}", code=2) from error
    return schedulers
