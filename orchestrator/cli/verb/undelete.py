"""``podium undelete``: create a deleted object again, as it was."""

import argparse
import shlex
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.verb.history import fetch_history

Object = dict[str, Any]
SET_BY_SERVER = (
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generation",
    "managedFields",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
    "uid",
)
"""Metadata of the deleted object that a new one must not have. Its owners may be gone too."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="+", help="deployment/web · configmap settings")
    parser.add_argument(
        "--dry-run",
        action="store_const",
        const="server",
        default="none",
        help="let the server check the object without creating it",
    )
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        resource, name = words.select_one_object(session, options.what)
        title = resource.format_name(name)
        history = fetch_history(session, resource, name, 1, needs_values=True)
        if history["exists"]:
            raise CommandError(f"{title} exists; `podium history {shlex.quote(title)}` shows what it was")
        if not history["versions"]:
            raise CommandError(f"{title} is unknown, or was deleted before the recorded history")
        session.create(resource, build_recreatable_copy(history["versions"][-1]["object"]))
        print(f"{title} created again{' (dry run)' if options.dry_run != 'none' else ''}")
    return 0


def build_recreatable_copy(obj: Object) -> Object:
    """A new object like ``obj``: without status, and without addresses that the server may have given to others."""
    metadata = {name: value for name, value in obj["metadata"].items() if name not in SET_BY_SERVER}
    manifest = {name: value for name, value in obj.items() if name != "status"} | {"metadata": metadata}
    if obj["kind"] == "Service" and obj["spec"].get("clusterIP") != "None":
        manifest["spec"] = {
            name: value for name, value in obj["spec"].items() if name not in ("clusterIP", "clusterIPs")
        }
    if obj["kind"] == "Pod":
        manifest["spec"] = {name: value for name, value in obj["spec"].items() if name != "nodeName"}
    return manifest
