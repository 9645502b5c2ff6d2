"""``podium status``: the health of the cluster on this machine, by component or by actor."""

import argparse
import os
import shutil
import sys
from contextlib import suppress
from pathlib import Path

from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.container.detection import is_container_cluster
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import adapt_advice
from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.cli.remote.impersonation import add_impersonation_arguments, apply_impersonation, refuse_impersonation
from orchestrator.cli.show.problems import PROBLEMS_PATH, summarize_problems
from orchestrator.cli.status_view import DEGRADED, HEALTHY, Object, lacks_leader, lacks_majority, render_status
from orchestrator.cluster.degradation import Degradation
from orchestrator.daemon import datadir, named_clusters
from orchestrator.process_status import read_status_fields

STATUS_PATH = "/podium/v1/status"


def arguments(parser: argparse.ArgumentParser) -> None:
    add_data_dir_arguments(parser, default=datadir.default_data_dir(), positional=True)
    parser.add_argument("--kubeconfig", metavar="FILE", help="show the Podium cluster of this kubeconfig instead")
    parser.add_argument("--actors", action="store_true", help="also show the busiest queues and the tree of actors")
    parser.add_argument("-o", "--output", choices=("json",), default="", help="print JSON instead of text")
    add_impersonation_arguments(parser)


def run(options: argparse.Namespace) -> int:
    daemon_dir = options.data_dir
    records: dict[Path, datadir.DaemonRecord] = {}
    if not options.kubeconfig and is_container_cluster(daemon_dir):
        from orchestrator.cli.container.commands import require_running_container

        container = require_running_container(daemon_dir)
        if not options.output:
            print(f"{container.describe()} · {container.record.ports.describe()}")
    elif not options.kubeconfig:
        contents = datadir.inspect_data_dir(options.data_dir)
        daemon_dir, running = find_running_daemon(contents)
        records = contents.find_running_daemons()
        if contents.kind is datadir.DataDirKind.NODE:
            from orchestrator.cli.joined_status import print_node_status
            from orchestrator.daemon.joining.membership_file import read_membership

            refuse_impersonation(options, "the status of a joined node")
            membership = read_membership(options.data_dir)
            assert membership is not None, "a node that runs has written it"
            return print_node_status(options.data_dir, running, membership, json=options.output == "json")
    from orchestrator.cli.remote import access

    file = options.kubeconfig or str(datadir.find_admin_kubeconfig(daemon_dir))
    connection = ApiConnection(apply_impersonation(access.load_access(file, None, {}, Path.home()), options))
    try:
        status = connection.get(STATUS_PATH)
        objects = "" if options.output else _summarize_objects(options, connection, status)
        heading = "" if options.output else _describe_cluster(options, connection, records.get(daemon_dir), status)
    except CommandError as error:
        if isinstance(error, ApiError) and error.code == 404:
            raise CommandError(f"{connection.access.server} is not Podium: it does not serve {STATUS_PATH}") from error
        if not isinstance(error, ApiError) or error.code >= 500:  # The records may name the cause.
            for degradation in list_recorded_degradations(records):
                print(degradation.format_line(), file=sys.stderr)
        if isinstance(error.__cause__, TimeoutError) and daemon_dir in records:
            from orchestrator.cli.stopped_status import explain_silent_daemon

            raise CommandError(explain_silent_daemon(daemon_dir, records[daemon_dir])) from error
        raise
    finally:
        connection.close()
    if of_other_members := list_recorded_degradations(records, skipped_dir=daemon_dir):
        status["degradations"] = [*status.get("degradations", ()), *(entry._asdict() for entry in of_other_members)]
    if options.output == "json":
        import json

        print(json.dumps(status, indent=2))
    else:
        width = shutil.get_terminal_size((120, 24)).columns
        print("\n".join([heading, *render_status(status, width, with_actors=options.actors, objects=objects)]))
        if lacks_majority(status) and not options.kubeconfig:
            from orchestrator.cli.stopped_status import format_recovery_hint

            print(f"\nno majority: {format_recovery_hint(daemon_dir)}")
    return 0


def _summarize_objects(options: argparse.Namespace, connection: ApiConnection, status: Object) -> str:
    """The symbol and the text of the line about the list of ``podium why``; "" if the server has no such list."""
    if lacks_leader(status):
        return ""
    try:
        survey = connection.get(PROBLEMS_PATH)
    except CommandError as error:
        return "" if isinstance(error, ApiError) and error.code == 404 else f"{DEGRADED}  not checked: {error}"
    name = named_clusters.get_cluster_name(options.data_dir.expanduser().absolute())
    is_default = options.data_dir == datadir.default_data_dir() and "KUBECONFIG" not in os.environ
    kubeconfig = options.kubeconfig or str(options.data_dir / "kubeconfig")
    is_selected = (is_default and not options.kubeconfig) or os.environ.get("KUBECONFIG") == kubeconfig
    selection = [f"--cluster={name}"] if name else [] if is_selected else [f"--kubeconfig={kubeconfig}"]
    symbol = DEGRADED if survey["problems"] else HEALTHY
    return f"{symbol}  {summarize_problems(survey, adapt_advice('podium why', selection))}"


def _describe_cluster(
    options: argparse.Namespace, connection: ApiConnection, record: datadir.DaemonRecord | None, status: Object
) -> str:
    """The cluster's name, address and runtime. Without the daemon's ``record``, a node tells the runtime."""
    data_dir, runtime = options.data_dir.expanduser().absolute(), record.runtime if record else ""
    if not runtime and (status.get("nodes") or {}).get("total"):
        with suppress(CommandError):
            for node in connection.get("/api/v1/nodes", {"limit": 1})["items"]:
                runtime = node["status"].get("nodeInfo", {}).get("containerRuntimeVersion", "").partition(":")[0]
    is_default = data_dir == named_clusters.get_data_dir(named_clusters.DEFAULT_NAME)
    name = named_clusters.DEFAULT_NAME if is_default else named_clusters.get_cluster_name(data_dir) or str(data_dir)
    parts = ("" if options.kubeconfig else name, connection.access.server, runtime and f"{runtime} runtime")
    return " · ".join(filter(None, parts))


def fetch_degradations(connection: ApiConnection) -> list[Degradation]:
    """The features that do not work in the cluster; none if access is denied or the server is not Podium."""
    try:
        return [Degradation(**entry) for entry in connection.get(STATUS_PATH).get("degradations") or ()]
    except ApiError:
        return []


def list_recorded_degradations(
    records: dict[Path, datadir.DaemonRecord], skipped_dir: Path | None = None
) -> list[Degradation]:
    """The degradations in the records of one machine's daemons. Those of several daemons name their directory."""
    return [
        Degradation(f"{daemon_dir.name}: " * (len(records) > 1) + entry["problem"], entry["remedy"])
        for daemon_dir, record in records.items()
        if daemon_dir != skipped_dir
        for entry in record.degradations
    ]


def is_suspended(pid: int) -> bool:
    """Whether a signal, such as that of Ctrl-Z, has stopped the process. False on a system without /proc."""
    return read_status_fields(pid)[:1] == [b"T"]


def find_running_daemon(contents: datadir.DataDirContents) -> tuple[Path, datadir.DaemonRecord]:
    """The data directory and the record of the first daemon that runs. Raises ``CommandError`` if none runs."""
    records = contents.find_running_daemons()
    for daemon_dir, record in records.items():
        if not record.stopping and not is_suspended(record.pid):
            return daemon_dir, record
    from orchestrator.cli.clusters.files import check_not_partly_deleted
    from orchestrator.cli.stopped_status import (
        explain_stopped_daemon,
        explain_stopping_daemon,
        explain_suspended_daemon,
        explain_waiting_daemon,
    )

    for record in records.values():
        explain = explain_suspended_daemon if is_suspended(record.pid) else explain_stopping_daemon
        raise CommandError(explain(contents.path, record))
    check_not_partly_deleted("podium status", contents.path)
    is_starting = any(map(datadir.read_process_id, contents.daemon_dirs))
    raise CommandError(explain_waiting_daemon(contents) if is_starting else explain_stopped_daemon(contents))
