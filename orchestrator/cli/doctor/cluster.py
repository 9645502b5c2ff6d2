"""Checks the cluster in a data directory: its daemons, its health, and whether kubectl reaches it."""

import json
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.apiserver.bootstrap import misplaced_objects
from orchestrator.cli.clusters.files import explain_unreadable_files
from orchestrator.cli.doctor.findings import Finding, report_error, report_ok, report_warning
from orchestrator.cli.down import was_killed
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.last_start import explain_missing_files
from orchestrator.cli.status import STATUS_PATH, list_recorded_degradations
from orchestrator.cli.status_view import (
    FULL_MEMBER,
    compute_health,
    format_member_problems,
    format_restarts,
    is_renewal_degraded,
    name_actors_for_people,
)
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes.engines import describe_way_to_containers
from orchestrator.cluster.owner_labels import NETWORK_DIRECTORY
from orchestrator.daemon import datadir, kubeconfig_files, named_clusters
from orchestrator.daemon.api_port import find_reusable_port, read_last_port
from orchestrator.daemon.datadir import DaemonRecord, DataDirKind
from orchestrator.daemon.kubeconfig_editing import KubeconfigFileError, read_document
from orchestrator.daemon.kubeconfig_entries import index_section
from orchestrator.machine_network.router_state import read_router_state
from orchestrator.version import __version__

if TYPE_CHECKING:
    from orchestrator.cli.remote.connection import ApiConnection

Object = dict[str, Any]
EXPIRY_WARNING_SECONDS = 14 * 86400
MAX_NAMED_OBJECTS = 10


def check_cluster(data_dir: Path) -> Iterator[Finding]:
    if os.path.exists(data_dir) and not os.access(data_dir, os.R_OK | os.X_OK):
        return  # The check of the machine reports this.
    if explanation := explain_unreadable_files(data_dir):
        yield report_error("data directory", *explanation)
        return
    contents = datadir.inspect_data_dir(data_dir)
    records = contents.find_running_daemons()
    if contents.kind is DataDirKind.RESTORING:
        yield report_error("cluster", f"{data_dir} holds {contents.kind.value}", "run `podium backup restore` again")
    elif contents.kind is DataDirKind.EMPTY and not records:
        yield report_missing_cluster(data_dir)
    else:
        if problem := explain_missing_files(data_dir):
            yield report_error("options", *problem)
        for daemon_dir in contents.daemon_dirs:
            record = records.get(daemon_dir)
            yield from _check_daemon(record, daemon_dir) if record else _check_stopped_daemon(daemon_dir)
            yield from _report_misplaced_objects(daemon_dir)
    if records and contents.kind is DataDirKind.NODE:
        yield from _report_degradations(records[data_dir].degradations)
    elif records:
        first_dir = next(iter(records))
        yield from check_api(first_dir)
        yield from (report_error("cluster", *entry) for entry in list_recorded_degradations(records, first_dir))
        yield check_kubeconfig(data_dir)


def report_missing_cluster(data_dir: Path) -> Finding:
    up, names = format_podium_command("up", data_dir), ", ".join(named_clusters.list_clusters())
    if names and data_dir == named_clusters.get_data_dir(named_clusters.DEFAULT_NAME):
        return report_ok("cluster", f"the default cluster does not exist, only {names}; `{up}` creates it")
    return report_ok("cluster", f"there is no cluster yet; `{up}` creates it")


def _check_stopped_daemon(data_dir: Path) -> Iterator[Finding]:
    is_node = datadir.inspect_data_dir(data_dir).kind is DataDirKind.NODE
    start, logs = (format_podium_command(words, data_dir) for words in ("join" if is_node else "up", "logs --daemon"))
    if datadir.read_process_id(data_dir) is not None:
        yield report_warning("daemon", f"it is starting in {data_dir}", f"wait, or read `{logs}`")
        return
    if was_killed(data_dir):
        yield report_error("daemon", f"it crashed or was killed in {data_dir}", f"read `{logs}`, then run `{start}`")
    else:
        yield report_warning("daemon", f"it is not running in {data_dir}", f"run `{start}`")
    if (port := read_last_port(data_dir)) and not find_reusable_port(data_dir, "127.0.0.1"):
        remedy = "stop that program, or start the cluster without --listen so that it takes another port"
        yield report_warning("port", f"another program listens on the cluster's port {port}", remedy)


def _report_misplaced_objects(data_dir: Path) -> Iterator[Finding]:
    for path in sorted((data_dir / misplaced_objects.DIRECTORY).glob("*.json")):
        message = "cluster-scoped objects that were created below a namespace have been removed"
        with suppress(OSError, ValueError, LookupError, TypeError):  # The administrator may have edited the file.
            names = [
                f"{entry['object']['kind']}/{entry['object']['metadata']['name']} in {entry['namespace']}"
                for entry in json.loads(path.read_bytes())
            ]
            more = f", and {len(names) - MAX_NAMED_OBJECTS} more" if len(names) > MAX_NAMED_OBJECTS else ""
            message += f": {', '.join(names[:MAX_NAMED_OBJECTS])}{more}"
        remedy = f"read {path}, check who could write to these namespaces, and then delete the file"
        yield report_warning("misplaced objects", message, remedy)


def _check_daemon(record: DaemonRecord, data_dir: Path) -> Iterator[Finding]:
    yield report_ok("daemon", f"process {record.pid} serves {record.url} with the {record.runtime} runtime")
    if record.version != __version__:
        remedy = f"run `{format_podium_command('down --keep-containers', data_dir)}`, then start the cluster again"
        yield report_warning("version", f"the daemon is {record.version}, but this command is {__version__}", remedy)
    if record.runtime == "docker" and (reason := read_router_state(data_dir / NETWORK_DIRECTORY).explain_inactivity()):
        message = f"NetworkPolicies have no effect, and the daemon forwards Services itself, because {reason}"
        message += "; on a rootless engine, pods also lose host.docker.internal while the machine is offline"
        yield report_warning("router", message, "correct that, then restart the cluster")
    if record.runtime == "process":
        message = "pods run as processes, so ordinary images such as nginx do not start"
        is_single = datadir.inspect_data_dir(data_dir).kind not in (DataDirKind.NODE, DataDirKind.MEMBER)
        remedy = describe_way_to_containers(ClusterConfig(data_dir if is_single else None))
        yield report_warning("runtime", message, remedy)


def check_api(daemon_dir: Path) -> Iterator[Finding]:
    from orchestrator.cli.doctor.objects import check_objects
    from orchestrator.cli.remote.access import load_access
    from orchestrator.cli.remote.connection import ApiConnection

    try:
        connection = ApiConnection(load_access(str(datadir.find_admin_kubeconfig(daemon_dir)), None, {}, Path.home()))
        try:
            status = connection.get(STATUS_PATH)
            object_findings = list(check_objects(connection))
            object_findings += _measure_pod_network(connection, status, daemon_dir)
        finally:
            connection.close()
    except CommandError as error:
        remedy = f"read `{format_podium_command('logs --daemon', daemon_dir)}`, then restart the cluster"
        yield report_error("API server", str(error), remedy)
        if record := datadir.read_record(daemon_dir):
            yield from _report_degradations(record.degradations)
        return
    yield from check_status(status, daemon_dir)
    yield from object_findings


def _measure_pod_network(connection: ApiConnection, status: Object, daemon_dir: Path) -> Iterator[Finding]:
    from orchestrator.cli.doctor.pod_network import SUBJECT, check_pod_network

    record = datadir.read_record(daemon_dir)
    if record is None or record.runtime not in ("docker", "cri") or not record.nodes:
        return
    unready = {node["name"] for node in status.get("unready") or ()}
    names = {folder.name for folder in daemon_dir.glob("nodes/*") if folder.is_dir()} - unready
    if not names:
        yield report_warning(SUBJECT, "it was not measured: no node of this machine is ready", "run `podium why`")
        return
    yield from check_pod_network(connection, min(names), (record.settings or {}).get("clusterDomain", "cluster.local"))


def check_status(status: Object, data_dir: Path) -> Iterator[Finding]:
    """The findings in the status report of a running daemon."""
    logs, nodes = format_podium_command("logs --daemon", data_dir), status["nodes"]
    if nodes["total"]:
        yield report_ok("API server", f"it answers, and {nodes['ready']} of {nodes['total']} nodes are ready")
    else:
        down, up = (format_podium_command(words, data_dir) for words in ("down", "up -d --keep-options --nodes 1"))
        yield report_warning("nodes", "the cluster has none, so no pod can run", f"run `{down}`, then `{up}`")
    yield from _report_degradations(status.get("degradations") or [])
    for node in status.get("unready") or ():
        yield report_error(f"node {node['name']}", node["message"], f"run `podium why node/{node['name']}`")
    for line in format_member_problems(status):
        remedy = "free disk space" if line == FULL_MEMBER else "start the missing members with `podium up`"
        yield report_error("control plane", line.partition(" ")[2], remedy)
    health = compute_health(name_actors_for_people(status["tree"]))
    if health.alive < health.total:
        yield report_error("components", f"{health.total - health.alive} actors are not running", f"read `{logs}`")
    elif health.worst is not None:
        yield report_warning("components", format_restarts(health.worst), f"read `{logs}`")
    if (certificates := status.get("certificates")) and not is_renewal_degraded(status):
        yield _check_certificates(certificates, data_dir)


def _report_degradations(degradations: list[dict[str, str]]) -> Iterator[Finding]:
    return (report_error("cluster", entry["problem"], entry["remedy"]) for entry in degradations)


def _check_certificates(certificates: Object, data_dir: Path) -> Finding:
    remedy = f"run `{format_podium_command('certificate check', data_dir)}`"
    if certificates["problem"]:
        return report_error("certificates", f"they cannot be renewed: {certificates['problem']}", remedy)
    expiry = certificates["nextExpiry"]
    message = f"the next one to expire is {expiry['name']}, on {expiry['time'][:10]}"
    if expiry["seconds"] < EXPIRY_WARNING_SECONDS:
        return report_warning("certificates", message, remedy)
    return report_ok("certificates", message)


def check_kubeconfig(data_dir: Path) -> Finding:
    """Check that the current context of kubectl leads to this cluster."""
    entries, merge_command = (
        kubeconfig_files.load_entries(data_dir),
        format_podium_command("kubeconfig --merge", data_dir),
    )
    try:
        documents = [read_document(path) for path in kubeconfig_files.list_user_kubeconfigs(os.environ)]
    except KubeconfigFileError as error:
        return report_error("kubeconfig", str(error), f"repair or move the file, then run `{merge_command}`")
    current = next(filter(None, (document.get("current-context") for document in documents)), "")
    clusters = {name for document in documents for name in entries.find(document).clusters}
    all_contexts = (item for document in documents for item in index_section(document, "contexts").items())
    contexts = [name for name, context in all_contexts if context.get("cluster") in clusters]
    if current in contexts:
        return report_ok("kubeconfig", f"kubectl uses this cluster, with the context {current}")
    if contexts:
        message = f"the current context of kubectl is {current or 'not set'}"
        return report_warning("kubeconfig", message, f"run `kubectl config use-context {contexts[0]}`")
    return report_warning("kubeconfig", "kubectl has no context for this cluster", f"run `{merge_command}`")
