"""``podium explore``: finds the bugs of an unmodified operator. ``orchestrator.testing.explore`` makes the search."""

import argparse
import asyncio
import signal
import sys
import time
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.durations import parse_positive_span

if TYPE_CHECKING:
    from orchestrator.testing.explore.report import Report
    from orchestrator.testing.explore.search import Search

PROGRESS_SECONDS = 10.0
SCENARIO_OPTIONS = ("setup", "ignore", "service_account", "upgrade_from", "behaviours", "patience", "deployment")


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.usage = "podium explore [--setup SOURCE] --step SOURCE [options] -- COMMAND [ARGUMENT ...]"
    add_list = partial(parser.add_argument, action="append", default=[])
    add_list("--setup", metavar="SOURCE", help="what to install first: a manifest, folder, Helm chart or shell command")
    add_list("--step", metavar="SOURCE", help="the same for a step; one manifest alone is created, deleted and created")
    add_list("--ignore", metavar="[OBJECT:]FIELD", help="do not compare these fields, as in 'secret/*:data.token'")
    add_list("--only", metavar="PLAN", help="run only these plans, as in crash-7c1e0a or 'crash-*'")
    parser.add_argument(
        "--deployment",
        nargs="?",
        const=True,
        metavar="NAME",
        help="run the command in place of this Deployment of the setup, with its environment, files and webhooks",
    )
    parser.add_argument("--service-account", metavar="[NAMESPACE/]NAME", help="give the operator only these rights")
    parser.add_argument("--upgrade-from", metavar="OLD_COMMAND", help="also report the pods that an upgrade replaces")
    parser.add_argument("--behaviours", type=Path, metavar="FILE", help="what simulated containers do")
    parser.add_argument(
        "--patience",
        type=parse_positive_span,
        metavar="TIME",
        help="the longest silence of a working operator (default 30s)",
    )
    parser.add_argument(
        "--budget",
        type=parse_positive_span,
        default=0.0,
        metavar="TIME",
        help="end the search after this time, as in 10m",
    )
    parser.add_argument(
        "--jobs", type=int, default=0, metavar="N", help="plans that run at once (default: 3 for each core)"
    )
    parser.add_argument(
        "--output",
        type=Path,
        default=Path("podium-explore"),
        metavar="FOLDER",
        help="for report.html, report.json, junit.xml and the logs of failed plans (default podium-explore)",
    )


def run(options: argparse.Namespace) -> int:
    if sys.platform != "linux":
        raise CommandError("podium explore: this command needs Linux", code=2)
    from orchestrator.testing.explore.errors import ExploreError
    from orchestrator.testing.explore.page import write_files
    from orchestrator.testing.explore.scenario import load_scenario
    from orchestrator.testing.explore.search import Search

    if options.jobs < 0:
        raise CommandError(f"podium explore: --jobs: expected 1 or more, found {options.jobs}", code=2)
    settings = {name: value for name in SCENARIO_OPTIONS if (value := getattr(options, name))}
    try:
        scenario = load_scenario(options.after, Path.cwd(), steps=options.step, **settings)
        options.output.mkdir(parents=True, exist_ok=True)
    except (ExploreError, OSError) as error:
        raise CommandError(f"podium explore: {error}", code=2) from error
    for note in scenario.notes:
        print(f"note: {note}", flush=True)
    search = Search(scenario, only=options.only, jobs=options.jobs, budget=options.budget, on_progress=Progress())
    print(f"running without faults; each step ends after {scenario.patience:g} s of silence", file=sys.stderr)
    is_complete, report = asyncio.run(_run_until_signal(search)), search.report
    if not is_complete:
        report.cut_by = "a signal"
    write_files(report, options.output)
    if report.trials or report.notes or report.cut_by or report.baseline:
        print(report.format_text())
        print(f"report: {options.output / 'report.html'}")
    if report.problem and is_complete:
        raise CommandError(f"podium explore: {report.problem}", code=2)
    return 1 if report.findings else 0 if is_complete else 130


async def _run_until_signal(search: Search) -> bool:
    """Returns False if a signal has ended the search."""
    task = asyncio.current_task()
    assert task is not None
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        asyncio.get_running_loop().add_signal_handler(number, lambda: task.cancelling() or task.cancel())
    try:
        await search.run()
    except asyncio.CancelledError:
        return False
    return True


class Progress:
    """Prints the good runs, each new finding, and from time to time the counts."""

    def __init__(self) -> None:
        self._shown_findings: set[tuple[str, str]] = set()
        self._last_time: float | None = None

    def __call__(self, report: Report) -> None:
        now = time.monotonic()
        if self._last_time is None:
            self._last_time = now
            if report.good_runs:
                print(report.format_start(), flush=True)
        for first, *_ in report.findings:
            if (key := first.outcome.differences[0].key) not in self._shown_findings:
                self._shown_findings.add(key)
                print(f"found: {first.headline}", file=sys.stderr, flush=True)
        if now - self._last_time >= PROGRESS_SECONDS:
            self._last_time = now
            print(f"so far: {report.format_summary()}", file=sys.stderr, flush=True)
