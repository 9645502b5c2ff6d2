"""The options of ``podium bench``. An option that would have no effect is refused."""

import argparse
import math
import os
from collections.abc import Iterable
from pathlib import Path

from orchestrator.bench.cell import CELLS, SCENARIOS
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.durations import parse_positive_span, parse_time_span

RECONCILE_OPTIONS = ("pods", "deployments", "cell", "rounds", "scenario", "seconds", "rate", "services", "share")
COMMON_OPTIONS = ("nodes", "place", "kubelet_events", "json")
RUN_OPTIONS = (
    *("kubeconfig", "context", "config", "manifest", "controller", "operator", "set", "user_data", "allow_missing"),
    *("ignore", "connections", "no_pod_watch", "timeout", "stall_timeout", "html", "service_account"),
)
OPTIONS_BY_BENCHMARK = {
    "run": (*COMMON_OPTIONS, *RUN_OPTIONS, "idle"),
    "compare": (*COMMON_OPTIONS, *RUN_OPTIONS, "pairs", "metric", "fail_if_worse"),
    "reconcile": (*COMMON_OPTIONS, *RECONCILE_OPTIONS, "data_dir", "profile"),
}
OPERANDS_BY_BENCHMARK = {"run": (1, "one job file"), "compare": (2, "two configurations"), "reconcile": (0, "no file")}


def parse_count(text: str) -> int:
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError(f"expected a whole number of at least 1, found {text!r}")
    return int(text)


def parse_positive_number(text: str) -> float:
    try:
        number = float(text)
    except ValueError:
        number = 0
    if not 0 < number < math.inf:
        raise argparse.ArgumentTypeError(f"expected a number above 0, found {text!r}")
    return number


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "what",
        choices=tuple(OPTIONS_BY_BENCHMARK),
        help="run a kube-burner job file, compare two configurations, or reconcile Deployments of identical pods",
    )
    parser.add_argument(
        "operands",
        nargs="*",
        metavar="FILE",
        help="run: the job file; compare: A and B, each a job file with options of run, as 'jobs.yaml --nodes 50'",
    )
    parser.add_argument("--json", type=Path, metavar="FILE", help="write the results to this file")
    add_run_arguments(parser)
    group = parser.add_argument_group("options of run and compare that apply to the whole command")
    group.add_argument("--html", type=Path, metavar="FILE", help="write a report with charts to this file")
    group.add_argument(
        "--idle",
        type=parse_time_span,
        metavar="DURATION",
        help="run: observe the operators for this long after the jobs, then restart them (default 5s; 0 skips both)",
    )
    group.add_argument("--pairs", type=parse_count, help="compare: the most pairs of runs (default 40)")
    group.add_argument(
        "--metric",
        choices=("seconds", "cpu", "rate", "requests", "writes", "conflicts", "unchanged"),
        help="compare: the duration of the jobs (default), the CPU time of the cluster and the operators, the objects "
        "reconciled per second, or the operators' requests, writes, conflicts or unchanged writes for each object",
    )
    group.add_argument(
        "--fail-if-worse", action="store_true", default=None, help="compare: exit with 1 if B is proven worse than A"
    )
    _add_reconcile_arguments(parser.add_argument_group("options of reconcile"))


def add_run_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the options that describe one configuration."""
    add = parser.add_argument_group("the benchmark's own cluster").add_argument
    add("--nodes", type=parse_count, help="the number of simulated nodes (default 100)")
    add("--place", metavar="PART=PROCESS,...", help="the worker processes, or none, as for `podium up`")
    add("--kubelet-events", choices=("all", "warnings"), help="the Events that kubelets record (default all)")
    add("--config", type=Path, metavar="FILE", help="run and compare: a settings file, as for `podium up`")
    add = parser.add_argument_group("options of run and compare").add_argument
    add("--kubeconfig", type=Path, metavar="FILE", help="use this cluster; $KUBECONFIG is never used")
    add("--context", help="a context of the kubeconfig")
    add("--manifest", action="append", type=Path, metavar="FILE", help="apply this file before the operators start")
    add("--controller", action="append", metavar="MODULE:CLASS", help="run this Controller class during the benchmark")
    add("--operator", action="append", metavar="COMMAND", help="run this command with $KUBECONFIG during the benchmark")
    add("--service-account", metavar="[NAMESPACE/]NAME", help="run the operators with this account's permissions")
    add("--set", action="append", metavar="FIELD=VALUE", help="change a field of the job file, as jobs.0.qps=20")
    add("--user-data", type=Path, metavar="FILE", help="a YAML file with values for the template of the job file")
    add("--allow-missing", action="store_true", default=None, help="allow missing values in the job file's template")
    add("--ignore", action="append", metavar="NAME", help="run without this unsupported field or measurement")
    add("--connections", type=parse_count, help="the most requests in flight (default 64)")
    add("--no-pod-watch", action="store_true", default=None, help="measure no pods, which saves the server a watch")
    add("--timeout", type=parse_positive_span, metavar="DURATION", help="the time limit of one run (default 4h)")
    add(
        "--stall-timeout",
        type=parse_positive_span,
        metavar="DURATION",
        help="fail if nothing changes for this long while pods fit on no node or an operator lacks a permission "
        "(default 10s, with --kubeconfig 5m)",
    )


def _add_reconcile_arguments(group: argparse._ArgumentGroup) -> None:
    add = group.add_argument
    add("--pods", type=parse_count, help="the number of pods (default 1000)")
    add("--deployments", type=parse_count, help="the number of Deployments that share the pods (default 1)")
    add("--cell", choices=tuple(CELLS), help="take the defaults from this cell of `make bench-reconcile`")
    add("--rounds", type=parse_count, help="repeat the measurement in one process; the first round is cold")
    add("--scenario", choices=SCENARIOS, help="what to do with the pods once they are Ready")
    add("--seconds", type=parse_positive_span, help="duration of the churn and standing scenarios")
    add("--rate", type=parse_positive_number, help="pods created per second in the churn and standing scenarios")
    add("--services", type=parse_count, help="number of Services in the services scenario")
    add("--share", type=parse_positive_number, help="fraction of the nodes that fail in the failure scenario")
    add("--data-dir", type=Path, help="directory of the log (default: a temporary one, deleted afterwards)")
    add(
        "--profile",
        type=Path,
        nargs="?",
        const=Path(os.devnull),
        help="print microseconds per pod per hop; with FILE, also write the stacks to FILE.ready and FILE.deleted",
    )


def refuse_options(options: argparse.Namespace, names: Iterable[str], reason: str) -> None:
    """Raise ``CommandError`` if one of these options was given."""
    for name in names:
        if getattr(options, name) is not None:
            raise CommandError(f"podium bench: --{name.replace('_', '-')} {reason}", code=2)


def check_options(options: argparse.Namespace) -> None:
    """Raise ``CommandError`` for an option of another benchmark, and for an output file that cannot be written."""
    all_names = {name for names in OPTIONS_BY_BENCHMARK.values() for name in names}
    foreign_names = sorted(all_names - set(OPTIONS_BY_BENCHMARK[options.what]))
    refuse_options(options, foreign_names, f"is not an option of `podium bench {options.what}`")
    if not hasattr(os, "fork"):
        refuse_options(options, ["profile"], "needs Linux or macOS; on Windows, run the benchmark in WSL 2")
    options.operands += options.after
    count, description = OPERANDS_BY_BENCHMARK[options.what]
    if len(options.operands) != count:
        raise CommandError(f"podium bench {options.what} takes {description}", code=2)
    for path in (options.json, options.html, options.profile):
        if path is not None:
            path.parent.mkdir(parents=True, exist_ok=True)
            if path.is_dir() or not os.access(path if path.exists() else path.parent, os.W_OK):
                raise CommandError(f"podium bench: cannot write the file {path}", code=2)
