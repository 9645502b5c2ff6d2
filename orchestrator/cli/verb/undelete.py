"""``podium undelete``: create a deleted object again, as it was."""

import argparse
import shlex
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.verb.history import describe_gap, explain_unknown_object, fetch_history, find_later_gap
from orchestrator.cli.verb.undelete_volumes import find_retained_volume, require_volume_files, reserve_volume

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
        "--revision", type=int, metavar="R", help="create the version with this revision instead of the last one"
    )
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
        if options.revision is not None and options.revision < 1:
            raise CommandError(f"--revision: expected a revision of `podium history`, found {options.revision}", code=2)
        before = options.revision + 1 if options.revision else 0
        history = fetch_history(session, resource, name, 1, needs_values=True, before=before)
        obj = choose_version(title, history, options.revision)
        if (obj["apiVersion"], obj["kind"]) == ("v1", "PersistentVolume"):
            require_volume_files(obj)
        is_claim = (obj["apiVersion"], obj["kind"]) == ("v1", "PersistentVolumeClaim")
        if is_claim and (volume := find_retained_volume(session, obj)):
            reserve_volume(session, volume)
        session.create(resource, build_recreatable_copy(obj))
        print(f"{title} created again{' (dry run)' if options.dry_run != 'none' else ''}")
    return 0


def choose_version(title: str, history: Object, revision: int | None) -> Object:
    """The object at ``revision``, or else its last version. Raises ``CommandError`` if that is not known."""
    listing = f"`podium history {shlex.quote(title)}`"
    if history["exists"]:
        raise CommandError(f"{title} exists; {listing} shows what it was")
    if not history["versions"]:
        if revision:
            raise CommandError(f"{title} has no recorded version at revision {revision}; {listing} lists them")
        raise CommandError(explain_unknown_object(title, history))
    version, gap = history["versions"][-1], find_later_gap(history)
    if gap and (not revision or gap["after"] < revision):
        raise CommandError(
            f"a later version of {title} may be lost in a gap of the history: {describe_gap(gap)}. "
            f"To create the last version before the gap, use --revision {version['revision']}"
        )
    obj: Object = version["object"]
    return obj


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
