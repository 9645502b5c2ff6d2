"""``podium profile``: records where a running daemon spends its CPU time. ``flame_graph`` draws the result."""

import argparse
import sys
from collections import Counter
from pathlib import Path

from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.errors import CommandError
from orchestrator.cli.profile.flame_graph import render_flame_graph
from orchestrator.cli.remote.connection import REQUEST_SECONDS, ApiConnection, ApiError, Object
from orchestrator.cli.remote.durations import parse_time_span
from orchestrator.cli.remote.impersonation import add_impersonation_arguments, apply_impersonation
from orchestrator.cli.status import find_running_daemon
from orchestrator.daemon import datadir
from orchestrator.terminal.table import format_table

PROFILE_PATH = "/podium/v1/profile"
LISTED_ACTORS = 10


def arguments(parser: argparse.ArgumentParser) -> None:
    add_data_dir_arguments(parser, default=datadir.default_data_dir(), positional=True)
    parser.add_argument("--kubeconfig", metavar="FILE", help="profile the Podium cluster of this kubeconfig instead")
    parser.add_argument(
        "--duration", type=parse_time_span, default=10.0, help="how long to sample (default 10s, at most 2m)"
    )
    parser.add_argument(
        "--report",
        type=Path,
        default=Path("profile.html"),
        metavar="FILE",
        help="where to write the flame graph (default profile.html)",
    )
    add_impersonation_arguments(parser)


def run(options: argparse.Namespace) -> int:
    from orchestrator.cli.remote import access

    if options.report.is_dir() or not options.report.parent.is_dir():
        raise CommandError(f"--report: expected a file in an existing folder, found {options.report}", code=2)
    cluster = access.load_access(options.kubeconfig or _find_kubeconfig(options.data_dir), None, {}, Path.home())
    cluster = apply_impersonation(cluster, options)
    if sys.stderr.isatty():
        print(f"sampling {cluster.server} for {options.duration:g} s", file=sys.stderr)
    profile = _fetch_profile(ApiConnection(cluster, options.duration + REQUEST_SECONDS), options.duration)
    for process in profile["processes"]:
        if process["error"]:
            print(f"warning: the process {process['process']} is missing: {process['error']}", file=sys.stderr)
    print("\n".join(format_table(list_busiest_actors(profile))))
    options.report.write_text(render_flame_graph(profile, cluster.server), encoding="utf-8")
    samples = sum(process["samples"] for process in profile["processes"])
    print(f"\nwrote the flame graph of {samples:,} samples to {options.report}")
    return 0


def list_busiest_actors(profile: Object) -> list[list[str]]:
    """The table of the actors with the most CPU time."""
    microseconds: Counter[tuple[str, str]] = Counter()
    for process in profile["processes"]:
        for stack in process["stacks"]:
            microseconds[process["process"], stack["actor"]] += round(stack["seconds"] * 1e6)
    rows = [
        [*names, f"{amount / 1e6:.2f}s", f"{amount / 1e6 / profile['seconds']:.1%}"]
        for names, amount in microseconds.most_common(LISTED_ACTORS)
    ]
    return [["PROCESS", "ACTOR", "CPU", "OF A CORE"], *rows]


def _find_kubeconfig(data_dir: Path) -> str:
    contents = datadir.inspect_data_dir(data_dir)
    if contents.kind is datadir.DataDirKind.NODE:
        raise CommandError(f"{data_dir} belongs to a joined node; only a control plane can be profiled")
    return str(datadir.find_admin_kubeconfig(find_running_daemon(contents)[0]))


def _fetch_profile(connection: ApiConnection, seconds: float) -> Object:
    try:
        return connection.get(PROFILE_PATH, {"seconds": f"{seconds:g}"})
    except ApiError as error:
        if error.code == 404:
            server = connection.access.server
            raise CommandError(f"{server} does not serve {PROFILE_PATH}: it is not Podium, or is too old") from error
        raise
    finally:
        connection.close()
