"""``podium delete``: delete objects by name, selector or manifest, and wait until they are gone."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from typing import Any

from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.durations import parse_duration_argument
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.remote.watching import watch_object
from orchestrator.cli.show.progress import show_progress

Object = dict[str, Any]
DeleteTarget = tuple[DiscoveredResource, str, str]
NO_TIMEOUT_SECONDS = 7 * 86400.0
POLICY_BY_CASCADE = {"background": "Background", "foreground": "Foreground", "orphan": "Orphan"}


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="*", help="pod web-1 · deploy/web svc/web · pods -l app=web · pods --all")
    sessions.add_manifest_arguments(parser, "delete the objects of this manifest")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
    parser.add_argument("--field-selector", default="", metavar="FIELDS")
    parser.add_argument("--all", action="store_true", help="every object of the type in the namespace")
    parser.add_argument(
        "--grace-period",
        type=int,
        default=-1,
        metavar="SECONDS",
        help="time for graceful termination (default: set by the object)",
    )
    parser.add_argument("--now", action="store_true", help="a grace period of 1 second")
    parser.add_argument("--force", action="store_true", help="a grace period of 0: delete without waiting for the node")
    parser.add_argument(
        "--cascade", choices=tuple(POLICY_BY_CASCADE), default="background", help="how to delete dependent objects"
    )
    parser.add_argument(
        "--wait",
        nargs="?",
        const="true",
        default="true",
        choices=("true", "false"),
        help="wait until the objects are gone (default)",
    )
    parser.add_argument(
        "--timeout",
        type=parse_duration_argument,
        default=0.0,
        metavar="DURATION",
        help="how long to wait: 30s, 5m (default: no limit)",
    )
    parser.add_argument("--ignore-not-found", action="store_true")
    parser.add_argument("--dry-run", choices=("none", "server", "client"), default="none")
    parser.add_argument("-o", "--output", choices=("name",), default="")
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    code = 0
    with CommandSession.from_options(options) as session:
        deleted: list[tuple[DeleteTarget, str]] = []
        for target in select_targets(session, options):
            try:
                uid = delete_object(session, target, options)
            except ApiError as error:
                if error.code != 404 or not options.ignore_not_found:
                    code = print_error(str(error))
                continue
            print(format_deleted_message(target, options), flush=True)
            deleted.append((target, uid))
        if options.wait == "true" and options.dry_run == "none":
            wait_for_deletion(session, deleted, options.timeout or NO_TIMEOUT_SECONDS)
    return code


def select_targets(session: CommandSession, options: argparse.Namespace) -> list[DeleteTarget]:
    if not options.filename and not options.kustomize:
        if options.field_selector and not options.selector:
            options.all = True
        if options.field_selector:
            resource = words.parse_selections(session, options.what)[0].resource
            items = session.list(resource, labels=options.selector, fields=options.field_selector)
            return [(resource, session.resolve_namespace(resource, item), item["metadata"]["name"]) for item in items]
        return words.select_objects(session, options.what, options.selector, options.all)
    from orchestrator.cli.remote import manifests

    targets = []
    for manifest in manifests.read_selected_manifests(options):
        obj = manifest.object
        resource = session.discovery.find_kind(obj["apiVersion"], obj["kind"])
        targets.append((resource, session.resolve_namespace(resource, obj), obj["metadata"]["name"]))
    return targets


def build_delete_options(options: argparse.Namespace) -> Object:
    body: Object = {
        "apiVersion": "v1",
        "kind": "DeleteOptions",
        "propagationPolicy": POLICY_BY_CASCADE[options.cascade],
    }
    grace = 0 if options.force else 1 if options.now else options.grace_period
    if grace >= 0:
        body["gracePeriodSeconds"] = grace
    if options.dry_run == "server":
        body["dryRun"] = ["All"]
    return body


def delete_object(session: CommandSession, target: DeleteTarget, options: argparse.Namespace) -> str:
    """Delete an object and return its uid, "" if the server does not return it."""
    resource, namespace, name = target
    path = resource.build_path(namespace, name)
    if options.dry_run == "client":
        uid: str = session.connection.get(path)["metadata"]["uid"]
        return uid
    response = session.connection.request("DELETE", path, None, build_delete_options(options))[1]
    return str((response.get("metadata") or {}).get("uid") or (response.get("details") or {}).get("uid") or "")


def format_deleted_message(target: DeleteTarget, options: argparse.Namespace) -> str:
    title = target[0].format_name(target[2])
    if options.output == "name":
        return title
    dry = f" ({options.dry_run} dry run)" if options.dry_run != "none" else ""
    return f"{title} deleted{dry}"


def wait_for_deletion(
    session: CommandSession, deleted: Sequence[tuple[DeleteTarget, str]], limit_seconds: float
) -> None:
    """Wait until each object is gone or replaced by a new one of the same name. Raises ``CommandError`` if late."""
    for (resource, namespace, name), uid in deleted:
        title = resource.format_name(name)
        with show_progress(f"waiting until {title} is gone"):
            try:
                done = None in watch_object(session, resource, namespace, name, limit_seconds, uid=uid)
            except ApiError as error:
                if error.code in (403, 404, 405):
                    continue
                raise
        if not done:
            raise CommandError(f"{title} still exists after {limit_seconds:.0f} s; it may have finalizers")
