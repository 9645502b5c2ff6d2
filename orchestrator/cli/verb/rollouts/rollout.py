"""``podium rollout``: manage the rollout of Deployments, StatefulSets and DaemonSets."""

from __future__ import annotations

import argparse
import time
from typing import Any

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import JSON_PATCH, STRATEGIC
from orchestrator.cli.remote.durations import parse_duration_argument
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.remote.watching import watch_object
from orchestrator.cli.show.progress import show_progress
from orchestrator.cli.verb.rollouts import rollout_history as past
from orchestrator.cli.verb.rollouts.rollout_state import get_rollout_state
from orchestrator.terminal.table import format_table

Object = dict[str, Any]
KINDS = ("deployments", "statefulsets", "daemonsets")
NO_TIMEOUT_SECONDS = 7 * 86400.0
RESTARTED_AT_ANNOTATION = "kubectl.kubernetes.io/restartedAt"


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("action", choices=tuple(ACTIONS))
    parser.add_argument("what", nargs="*", help="deploy/web · statefulset db")
    parser.add_argument(
        "--revision", type=int, default=0, help="history: show this revision in detail · status: fail at any other"
    )
    parser.add_argument("--to-revision", type=int, default=0, help="undo: target revision (default: the previous one)")
    parser.add_argument(
        "-w",
        "--watch",
        nargs="?",
        const="true",
        default="true",
        choices=("true", "false"),
        help="status: wait until the rollout is complete (default)",
    )
    parser.add_argument(
        "--timeout",
        type=parse_duration_argument,
        default=0.0,
        metavar="DURATION",
        help="status: maximum wait (default: no limit)",
    )
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        code = 0
        for resource, namespace, name in words.select_objects(session, options.what, options.selector):
            if resource.resource not in KINDS:
                raise CommandError(f"{resource.format_name(name)} has no rollout; only {', '.join(KINDS)} have one")
            code = max(code, ACTIONS[options.action](session, resource, namespace, name, options))
        return code


def watch_rollout_status(
    session: CommandSession, resource: DiscoveredResource, namespace: str, name: str, options: argparse.Namespace
) -> int:
    """Print each step until the rollout is complete. Raises ``CommandError`` if it fails or the time is up."""
    last_message = ""
    with show_progress(f"watching the rollout of {resource.format_name(name)}") as spinner:
        for obj in watch_object(session, resource, namespace, name, options.timeout or NO_TIMEOUT_SECONDS):
            if obj is None:
                raise CommandError(f"{resource.format_name(name)} does not exist")
            if options.revision and get_revision(obj) not in (0, options.revision):
                raise CommandError(
                    f"{resource.format_name(name)} is at revision {get_revision(obj)}, not {options.revision}"
                )
            rollout = get_rollout_state(obj)
            if rollout.failed:
                raise CommandError(rollout.text)
            if rollout.text != last_message:
                last_message = rollout.text
                spinner.set_text(last_message)
                print(last_message, flush=True)
            if rollout.done or options.watch == "false":
                return 0
    raise CommandError(f"the rollout of {resource.format_name(name)} did not finish before the timeout: {last_message}")


def get_revision(obj: Object) -> int:
    text = (obj["metadata"].get("annotations") or {}).get(past.REVISION_ANNOTATION, "0")
    return int(text) if text.isdigit() else 0


def print_rollout_history(
    session: CommandSession, resource: DiscoveredResource, namespace: str, name: str, options: argparse.Namespace
) -> int:
    revisions = past.list_revisions(session, resource, session.get(resource, name, namespace))
    if options.revision:
        from orchestrator.cli.describe.template import format_pod_template

        selected = past.find_revision(revisions, options.revision, resource.format_name(name))
        print(f"{resource.format_name(name)} with revision #{selected.number}")
        print("\n".join(format_pod_template(selected.template)))
        return 0
    rows = [["REVISION", "CHANGE-CAUSE"], *([str(entry.number), entry.cause or "<none>"] for entry in revisions)]
    print(resource.format_name(name))
    print("\n".join(format_table(rows, gap=2)))
    return 0


def undo_rollout(
    session: CommandSession, resource: DiscoveredResource, namespace: str, name: str, options: argparse.Namespace
) -> int:
    obj = session.get(resource, name, namespace)
    if (obj.get("spec") or {}).get("paused"):
        raise CommandError(f"{resource.format_name(name)} is paused; `podium rollout resume` first")
    target = past.find_rollback_target(
        past.list_revisions(session, resource, obj), options.to_revision, resource.format_name(name)
    )
    if past.are_templates_equal(obj["spec"]["template"], target.template):
        print(f"{resource.format_name(name)} is at revision {target.number} already: nothing to roll back")
        return 0
    body = [  # The resourceVersion is no precondition, because the controller keeps writing during a rollout.
        {"op": "test", "path": "/spec/template", "value": obj["spec"]["template"]},
        {"op": "replace", "path": "/spec/template", "value": target.template},
    ]
    session.patch(resource, name, body, kind=JSON_PATCH, namespace=namespace)
    print(f"{resource.format_name(name)} rolled back to revision {target.number}")
    return 0


def restart_rollout(
    session: CommandSession, resource: DiscoveredResource, namespace: str, name: str, options: argparse.Namespace
) -> int:
    if (session.get(resource, name, namespace).get("spec") or {}).get("paused"):
        raise CommandError(f"{resource.format_name(name)} is paused; `podium rollout resume` first")
    annotations = {RESTARTED_AT_ANNOTATION: rfc3339(time.time())}
    body = {"spec": {"template": {"metadata": {"annotations": annotations}}}}
    session.patch(resource, name, body, kind=STRATEGIC, namespace=namespace)
    print(f"{resource.format_name(name)} restarted")
    return 0


def pause_rollout(
    session: CommandSession, resource: DiscoveredResource, namespace: str, name: str, options: argparse.Namespace
) -> int:
    return set_paused(session, resource, namespace, name, paused=True)


def resume_rollout(
    session: CommandSession, resource: DiscoveredResource, namespace: str, name: str, options: argparse.Namespace
) -> int:
    return set_paused(session, resource, namespace, name, paused=False)


def set_paused(
    session: CommandSession, resource: DiscoveredResource, namespace: str, name: str, *, paused: bool
) -> int:
    verb = "paused" if paused else "resumed"
    if resource.resource != "deployments":
        raise CommandError(f"{resource.format_name(name)} cannot be {verb}; only Deployments can")
    if bool(session.get(resource, name, namespace)["spec"].get("paused")) == paused:
        raise CommandError(f"{resource.format_name(name)} is {'already paused' if paused else 'not paused'}")
    session.patch(resource, name, {"spec": {"paused": paused or None}}, namespace=namespace)
    print(f"{resource.format_name(name)} {verb}")
    return 0


ACTIONS = {
    "status": watch_rollout_status,
    "history": print_rollout_history,
    "undo": undo_rollout,
    "restart": restart_rollout,
    "pause": pause_rollout,
    "resume": resume_rollout,
}
