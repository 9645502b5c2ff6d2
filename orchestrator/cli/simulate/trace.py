"""``podium simulate --trace``: plays a CSV file of pods, to compare schedulers or to find the number of nodes."""

from __future__ import annotations

import argparse
import json
import sys
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.durations import parse_duration_argument
from orchestrator.cli.show.table import format_table

if TYPE_CHECKING:
    from orchestrator.bench.traces.pools import NodePool
    from orchestrator.bench.traces.report import TraceReport
    from orchestrator.bench.traces.sizing import WaitGoal
    from orchestrator.bench.traces.trace import TracePod
    from orchestrator.scheduler.configuration import SchedulerConfiguration

DEFAULT_SCHEDULER = "default"
DECIMAL_MARKS = {"point": ".", "comma": ","}


def add_arguments(parser: argparse._ArgumentGroup) -> None:
    add = parser.add_argument
    add("--trace", metavar="FILE", help="a CSV file with the columns arrival, duration, cpu and memory; - is stdin")
    add(
        "--nodes",
        action="append",
        metavar="POOL",
        help="equal nodes, as in count=4,cpu=8,memory=32Gi; optional: gpu, pods, and price per hour; repeatable",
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
    report = _simulate(options, _read_pods(options), pools, schedulers, goal)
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
    pods: list[TracePod],
    pools: list[NodePool],
    schedulers: dict[str, SchedulerConfiguration],
    goal: WaitGoal | None,
) -> TraceReport:
    import logging

    import structlog

    from orchestrator.bench.traces.playback import Playback, play_trace
    from orchestrator.bench.traces.report import TraceReport
    from orchestrator.bench.traces.sizing import size_pool

    def play(name: str, sized_pools: list[NodePool]) -> Playback:
        if sys.stderr.isatty():
            node_count = sum(pool.count or 0 for pool in sized_pools)
            print(f"playing {len(pods):,} pods on {node_count:,} nodes with the scheduler {name}", file=sys.stderr)
        return play_trace(pods, sized_pools, schedulers[name], seed=options.seed)

    structlog.configure(
        wrapper_class=structlog.make_filtering_bound_logger(logging.ERROR),
        logger_factory=structlog.PrintLoggerFactory(sys.stderr),
    )
    title = f"Simulation of {Path(options.trace).name}, seed {options.seed}"
    if goal is None:
        return TraceReport(title, {name: play(name, pools) for name in schedulers})
    sizings = {name: size_pool(pods, pools, goal, partial(play, name)) for name in schedulers}
    return TraceReport(title, {name: sizing.final_playback for name, sizing in sizings.items()}, goal, sizings)


def _read_pods(options: argparse.Namespace) -> list[TracePod]:
    from orchestrator.bench.traces.errors import TraceError
    from orchestrator.bench.traces.trace import read_trace

    content = sys.stdin.buffer.read() if options.trace == "-" else Path(options.trace).read_bytes()
    try:
        decimal_mark = DECIMAL_MARKS.get(options.decimal, "")
        trace = read_trace(content, decimal_mark=decimal_mark, date_order=options.date_order or "")
    except TraceError as error:
        raise CommandError(f"{options.trace}: {error}", code=2) from error
    if trace.ignored_headers:
        print(f"warning: these columns are ignored: {', '.join(trace.ignored_headers)}", file=sys.stderr)
    return trace.pods


def _parse_pools(options: argparse.Namespace) -> list[NodePool]:
    from orchestrator.bench.traces.pools import parse_pool

    if not options.nodes:
        raise CommandError("--trace needs nodes, as in --nodes count=4,cpu=8,memory=32Gi", code=2)
    try:
        pools = [parse_pool(text) for text in options.nodes]
    except ValueError as error:
        raise CommandError(f"--nodes: {error}", code=2) from error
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
    if options.max_wait.startswith("-"):
        raise CommandError(f"--max-wait: expected a duration such as 30s or 5m, found {options.max_wait}", code=2)
    try:
        return WaitGoal(parse_duration_argument(options.max_wait), percentile)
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
