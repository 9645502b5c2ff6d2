"""``podium status`` on a machine whose node has joined a cluster of another machine."""

import time
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.conditions import has_true_condition
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.cli.status_view import format_identity
from orchestrator.client.nodes.incarnation import describe_identity
from orchestrator.daemon.datadir import DaemonRecord
from orchestrator.daemon.joining import membership_file
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_check import explain_refused_credentials, find_server
from orchestrator.daemon.joining.renewal import renewal_time
from orchestrator.daemon.progress import format_duration
from orchestrator.pki.inspection import read_validity

Object = dict[str, Any]
TIMEOUT_SECONDS = 5.0


def fetch_node_status(data_dir: Path, running: DaemonRecord, membership: membership_file.Membership) -> Object:
    """The state of the node as the API server sees it, in the form of ``-o json``."""
    try:
        access = membership_file.load_node_access(data_dir, membership)
    except JoinError as error:
        raise CommandError(f"podium status: {error}") from error
    status: Object = {
        "node": membership.name,
        "server": membership.url,
        "cluster": describe_identity(membership.cluster.id, membership.cluster.incarnation),
        "version": running.version,
        "runtime": running.runtime,
        "certificateRenewal": renewal_time(access.certificate),
        "certificateExpiry": read_validity(access.certificate)[1],
        "degradations": running.degradations,
    }
    connection = ApiConnection(access, TIMEOUT_SECONDS)
    try:
        node = connection.get(f"/api/v1/nodes/{membership.name}")
        pods = connection.get("/api/v1/pods", {"fieldSelector": f"spec.nodeName={membership.name}"})
    except CommandError as error:
        report = find_server(membership, membership.server_urls, access.certificate)
        cause = "the server refuses this node" if isinstance(error, ApiError) else "its pods go on without the server"
        refusal = explain_refused_credentials(report, membership, access.certificate) or membership.refusal
        return status | {"problem": refusal or f"{cause}: {error}"}
    finally:
        connection.close()
    if membership.refusal:
        return status | {"problem": membership.refusal}
    return status | {"ready": is_ready(node), "pods": len(pods.get("items") or ())}


def is_ready(node: Object) -> bool:
    return has_true_condition(node, "Ready")


def format_status_line(status: Object, now: float) -> str:
    """Format the node's status as one line."""
    state = status.get("problem") or f"{'ready' if status['ready'] else 'not ready'} · {status['pods']} pods"
    renewal = format_duration(max(0.0, status["certificateRenewal"] - now))
    return (
        f"podium {status['version']} · node {status['node']} of {status['server']} · {status['runtime']} runtime · "
        f"{state} · certificate renewed in {renewal}"
    ) + "".join(f" · {line}" for line in format_identity(status))


def print_node_status(
    data_dir: Path, running: DaemonRecord, membership: membership_file.Membership, *, json: bool
) -> int:
    """Print the node's status. Returns the exit code: 1 if the server does not respond or refuses the node."""
    status = fetch_node_status(data_dir, running, membership)
    if json:
        import msgspec

        print(msgspec.json.format(msgspec.json.encode(status)).decode())
    else:
        print(format_status_line(status, time.time()) + running.format_degradations())
    return 1 if "problem" in status else 0
