"""``podium bench run``: runs a kube-burner job file, and reports rates, latencies and CPU time."""

import argparse
import asyncio
import shlex
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import msgspec

from orchestrator.bench.burner.job import LoadOptions
from orchestrator.bench.burner.own_cluster import ClusterOptions
from orchestrator.bench.burner.report import format_logs, format_text, render_html
from orchestrator.bench.burner.results import RunReport
from orchestrator.bench.burner.run import DEFAULT_TIMEOUT_SECONDS, BenchmarkRun, RunOptions
from orchestrator.cli.bench.options import refuse_options
from orchestrator.cli.errors import CommandError
from orchestrator.cli.show.progress_line import ProgressLine
from orchestrator.cluster.host.loop import create_event_loop

IDLE_SECONDS = 5.0
OWN_CLUSTER_STALL_SECONDS = 10.0
"""Nothing adds nodes to a temporary cluster, so it is pointless to wait long for pods that do not fit."""


def run_benchmark(options: argparse.Namespace) -> int:
    run_options = build_run_options(options, Path(options.operands[0]), ProgressLine().show)
    if options.kubeconfig is not None or not (options.operator or options.controller):
        refuse_options(options, ["idle"], "needs --operator or --controller, and no --kubeconfig")
    idle_seconds = IDLE_SECONDS if options.idle is None else options.idle
    run_options = replace(run_options, keeps_logs=True, idle_seconds=idle_seconds)
    report = execute_run(run_options, prepare_run(run_options))
    if options.json:
        options.json.write_bytes(msgspec.json.encode(report) + b"\n")
    if options.html:
        options.html.write_text(render_html(report), encoding="utf-8")
    if report.jobs:
        print(format_text(report), flush=True)
    print_logs(report)
    if report.errors:
        raise CommandError("\n".join(f"podium bench: {error}" for error in report.errors))
    return 0 if report.has_passed else 1


def print_logs(report: RunReport) -> None:
    for line in format_logs(report):
        print(line, file=sys.stderr)


def prepare_run(options: RunOptions) -> BenchmarkRun:
    """Read the files, and print their warnings."""
    run = BenchmarkRun(options)
    for warning in run.warnings:
        print(f"warning: {warning}", file=sys.stderr)
    return run


def execute_run(options: RunOptions, run: BenchmarkRun) -> RunReport:
    try:
        with asyncio.Runner(loop_factory=create_event_loop) as runner:
            return runner.run(run.execute())
    finally:
        options.load.show_progress("")


def build_run_options(options: argparse.Namespace, file: Path, show_progress: Callable[[str], object]) -> RunOptions:
    """Raises ``CommandError``."""
    defaults = LoadOptions()
    if options.kubeconfig is None:
        refuse_options(options, ["context"], "needs --kubeconfig")
    else:
        refuse_options(options, ["nodes", "place", "kubelet_events", "config"], "cannot be used with --kubeconfig")
        remedy = "give the operator its own kubeconfig, as in --operator 'env KUBECONFIG=FILE ./manager'"
        refuse_options(options, ["service_account"], f"cannot be used with --kubeconfig; {remedy}")
    if not (options.operator or options.controller):
        refuse_options(options, ["service_account"], "needs --operator or --controller")
    normal_events = None if options.kubelet_events is None else options.kubelet_events == "all"
    stall_seconds = options.stall_timeout or (
        defaults.stall_seconds if options.kubeconfig else OWN_CLUSTER_STALL_SECONDS
    )
    return RunOptions(
        file,
        options.kubeconfig,
        options.context or "",
        ClusterOptions(str(options.config or ""), options.nodes, options.place or "", normal_events),
        LoadOptions(
            options.connections or defaults.connections, not options.no_pod_watch, stall_seconds, show_progress
        ),
        user_data=options.user_data,
        allow_missing=bool(options.allow_missing),
        overrides=options.set or (),
        ignored_names=options.ignore or (),
        manifests=options.manifest or (),
        controllers=options.controller or (),
        operators=[split_words(command) for command in options.operator or ()],
        timeout_seconds=options.timeout or DEFAULT_TIMEOUT_SECONDS,
        service_account=options.service_account or "",
    )


def split_words(text: str) -> list[str]:
    """Split a text as a shell does. Raises ``CommandError``."""
    try:
        words = shlex.split(text)
    except ValueError as error:
        raise CommandError(f"podium bench: {text!r} has an unclosed quote or ends with a backslash", code=2) from error
    if not words:
        raise CommandError("podium bench: a command or configuration is empty", code=2)
    return words
