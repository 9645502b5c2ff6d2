"""``podium delete``: delete objects by name, selector or manifest, and wait until they are gone."""

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.parsing import add_enabled_switch
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.durations import WEEK_SECONDS, add_timeout_argument
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments, select_objects
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.progress import show_progress
from orchestrator.cli.show.results import ResultPrinter, add_dry_run_argument
from orchestrator.cli.verb.visiting import Result, report_no_match, visit_objects

Object = dict[str, Any]
POLICY_BY_CASCADE = {
    "background": "Background",
    "foreground": "Foreground",
    "orphan": "Orphan",
    "true": "Background",
    "false": "Orphan",
}


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l --field-selector --all -f", "pod web-1 · deploy/web svc/web · pods -l app=web")
    add = parser.add_argument
    add("--grace-period", type=int, default=-1, metavar="SECONDS", help="time to terminate; 0 means 1 without --force")
    add("--now", action="store_true", help="a grace period of 1 second")
    add("--force", action="store_true", help="a grace period of 0: delete without waiting for the node")
    add("--cascade", choices=tuple(POLICY_BY_CASCADE), default="background", help="how to delete dependent objects")
    add_enabled_switch(parser, "--wait", text="wait until the objects are gone")
    add_timeout_argument(parser)
    add("--ignore-not-found", action="store_true", help="do not report missing objects as errors")
    add_dry_run_argument(parser)
    add("-o", "--output", choices=("name",), default="", help="print only the names")
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    body = build_delete_options(options)
    deleted: list[tuple[SelectedObject, str]] = []

    def delete_object(target: SelectedObject, options: argparse.Namespace) -> Result | None:
        try:
            if options.dry_run == "client":
                return Result("deleted", target.fetch())
            response = target.session.connection.request("DELETE", target.build_path(), None, body)[1]
        except ApiError as error:
            if error.code == 404 and (options.ignore_not_found or target.listed):  # Its owner may have gone first.
                return None
            raise
        uid = (response.get("metadata") or {}).get("uid") or (response.get("details") or {}).get("uid")
        deleted.append((target, uid or ""))
        return Result("deleted")

    with CommandSession.from_options(options) as session:
        if not visit_objects(
            select_objects(session, options, options.what), options, delete_object, ResultPrinter(options)
        ):
            report_no_match(session)
        for target, uid in deleted if options.wait == "true" and options.dry_run == "none" else ():
            if not wait_for_deletion(target, uid, options.timeout or WEEK_SECONDS):
                raise CommandError(f"{target.title} still exists after {options.timeout:.0f} s; it may have finalizers")
    return session.exit_code


def build_delete_options(options: argparse.Namespace) -> Object:
    """Only ``--force`` gives a grace period of 0, which removes a pod while its containers may still run."""
    if options.now and options.grace_period != -1:
        raise CommandError("give --now or --grace-period, not both", code=2)
    grace = 1 if options.now else options.grace_period
    if options.force and grace > 0:
        raise CommandError("--force means a grace period of 0; leave out --force, or --now and --grace-period", code=2)
    body: Object = {
        "apiVersion": "v1",
        "kind": "DeleteOptions",
        "propagationPolicy": POLICY_BY_CASCADE[options.cascade],
    }
    if options.force or grace >= 0:
        body["gracePeriodSeconds"] = 0 if options.force else max(grace, 1)
    if options.dry_run == "server":
        body["dryRun"] = ["All"]
    return body


def wait_for_deletion(target: SelectedObject, uid: str, seconds: float) -> bool:
    """Whether the object has gone or been replaced in time. A user who may not watch the object does not wait."""
    with show_progress(f"waiting until {target.title} is gone"):
        try:
            return None in target.watch(seconds, uid)
        except ApiError as error:
            if error.code not in (403, 404, 405):
                raise
            return True
