"""``podium rollout``: manage the rollout of Deployments, StatefulSets and DaemonSets."""

import argparse
import time
from typing import Any

from orchestrator.api.rollout_state import get_rollout_state
from orchestrator.apimachinery.timestamps import rfc3339, rfc3339_micro
from orchestrator.cli.errors import CommandError, NeedsKubectl
from orchestrator.cli.parsing import add_enabled_switch, refuse_flags_of_other_actions
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import JSON_PATCH, STRATEGIC
from orchestrator.cli.remote.durations import WEEK_SECONDS, add_timeout_argument
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments
from orchestrator.cli.show.progress import show_progress
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb.rollouts import rollout_history as past
from orchestrator.cli.verb.visiting import Action, Result, visit_selection
from orchestrator.terminal.table import format_table

Object = dict[str, Any]
KINDS = ("deployments", "statefulsets", "daemonsets")
RESTARTED_AT_ANNOTATION = "kubectl.kubernetes.io/restartedAt"
ACTIONS_BY_FLAG = {
    "--revision": ("history", "status"),
    "--to-revision": ("undo",),
    "--dry-run": ("undo",),
    "--watch": ("status",),
    "--timeout": ("status",),
    "--output": ("history", "undo", "restart", "pause", "resume"),
}


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("action", choices=tuple(ACTIONS), help="what to do")
    add_selection_arguments(parser, "-l -f", "deploy/web · statefulset db")
    parser.add_argument(
        "--revision", type=int, default=0, help="history: show this revision in detail · status: fail at any other"
    )
    parser.add_argument("--to-revision", type=int, default=0, help="undo: target revision (default: the previous one)")
    add_enabled_switch(parser, "-w", "--watch", text="status: wait until the rollout is complete")
    add_timeout_argument(parser)
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    refuse_flags_of_other_actions(options, options.action, ACTIONS_BY_FLAG)
    if options.action == "history" and options.output:
        raise NeedsKubectl("podium rollout history does not take --output")

    def run_action(target: SelectedObject, options: argparse.Namespace) -> Result | None:
        if target.resource.resource not in KINDS:
            raise CommandError(f"{target.title} has no rollout; only {', '.join(KINDS)} have one")
        return ACTIONS[options.action](target, options)

    # `-l "$UNSET"` must not restart everything, and `undo deploy $UNSET` must not roll everything back.
    bare_type = options.label_selector is None and options.action in ("history", "restart", "status")
    return visit_selection(options, options.what, run_action, bare_type=bare_type)


def watch_rollout_status(target: SelectedObject, options: argparse.Namespace) -> None:
    """Print each step until the rollout is complete. Raises ``CommandError`` if it fails or the time is up."""
    last_message = ""
    with show_progress(f"watching the rollout of {target.title}") as spinner:
        for obj in target.watch(options.timeout or WEEK_SECONDS):
            if obj is None:
                raise CommandError(f"{target.title} does not exist")
            if options.revision and get_revision(obj) not in (0, options.revision):
                raise CommandError(f"{target.title} is at revision {get_revision(obj)}, not {options.revision}")
            rollout = get_rollout_state(obj)
            if rollout.failed:
                raise CommandError(rollout.text)
            if rollout.text != last_message:
                last_message = rollout.text
                spinner.set_text(last_message)
                print(last_message, flush=True)
            if rollout.done or options.watch == "false":
                return
    raise CommandError(f"the rollout of {target.title} did not finish before the timeout: {last_message}")


def get_revision(obj: Object) -> int:
    text = (obj["metadata"].get("annotations") or {}).get(past.REVISION_ANNOTATION, "0")
    return int(text) if text.isdigit() else 0


def print_rollout_history(target: SelectedObject, options: argparse.Namespace) -> None:
    revisions = past.list_revisions(target.session, target.resource, target.fetch())
    if options.revision:
        from orchestrator.cli.describe.template import format_pod_template

        selected = past.find_revision(revisions, options.revision, target.title)
        print(f"{target.title} with revision #{selected.number}", *format_pod_template(selected.template), sep="\n")
        return
    rows = [["REVISION", "CHANGE-CAUSE"], *([str(entry.number), entry.cause or "<none>"] for entry in revisions)]
    print(target.title, *format_table(rows, gap=2), sep="\n")


def fetch_unpaused(target: SelectedObject) -> Object:
    obj = target.fetch()
    if obj["spec"].get("paused"):
        raise CommandError(f"{target.title} is paused; `podium rollout resume` first")
    return obj


def undo_rollout(target: SelectedObject, options: argparse.Namespace) -> Result:
    obj = fetch_unpaused(target)
    revisions = past.list_revisions(target.session, target.resource, obj)
    revision = past.find_rollback_target(revisions, options.to_revision, target.title)
    if past.are_templates_equal(obj["spec"]["template"], revision.template):
        return Result(f"is at revision {revision.number} already: nothing to roll back", obj)
    body = [  # The resourceVersion is no precondition, because the controller keeps writing during a rollout.
        {"op": "test", "path": "/spec/template", "value": obj["spec"]["template"]},
        {"op": "replace", "path": "/spec/template", "value": revision.template},
    ]
    if target.resource.resource == "deployments":
        body.append({"op": "add", "path": "/metadata/annotations", "value": past.restore_annotations(obj, revision)})
    return Result(f"rolled back to revision {revision.number}", target.patch(body, JSON_PATCH))


def restart_rollout(target: SelectedObject, options: argparse.Namespace) -> Result:
    annotations = fetch_unpaused(target)["spec"]["template"].get("metadata", {}).get("annotations") or {}
    stamp = rfc3339(now := time.time())
    if annotations.get(RESTARTED_AT_ANNOTATION, "").startswith(stamp[:-1]):  # The same value would restart nothing.
        stamp = rfc3339_micro(now)
    body = {"spec": {"template": {"metadata": {"annotations": {RESTARTED_AT_ANNOTATION: stamp}}}}}
    return Result("restarted", target.patch(body, STRATEGIC))


def pause_or_resume(target: SelectedObject, options: argparse.Namespace) -> Result:
    paused = options.action == "pause"
    if target.resource.resource != "deployments":
        raise CommandError(f"{target.title} cannot be {options.action}d; only Deployments can")
    if bool(target.fetch()["spec"].get("paused")) == paused:
        raise CommandError(f"{target.title} is {'already paused' if paused else 'not paused'}")
    return Result(f"{options.action}d", target.patch({"spec": {"paused": paused or None}}))


ACTIONS: dict[str, Action] = {
    "status": watch_rollout_status,
    "history": print_rollout_history,
    "undo": undo_rollout,
    "restart": restart_rollout,
    "pause": pause_or_resume,
    "resume": pause_or_resume,
}
