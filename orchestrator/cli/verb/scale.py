"""``podium scale``: set the number of replicas."""

import argparse

from orchestrator.apimachinery.patch import merge_patch
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb.visiting import Result, retry_on_conflict, visit_selection


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l --all -f", "deploy/web · statefulset db · deploy --all")
    parser.add_argument("--replicas", type=int, required=True, help="the new number of replicas")
    parser.add_argument("--current-replicas", type=int, default=-1, help="scale only if this is the current number")
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if options.replicas < 0 or options.current_replicas < -1:
        raise CommandError("--replicas and --current-replicas must be 0 or more", code=2)
    return visit_selection(options, options.what, scale_object, needs_match=True)


def scale_object(target: SelectedObject, options: argparse.Namespace) -> Result:
    if "scale" not in target.resource.subresources:
        raise CommandError(f"{target.title} has no replicas to scale")
    body = {"spec": {"replicas": options.replicas}}
    retry_on_conflict(
        lambda: target.patch(body | check_replicas(target, options.current_replicas), subresource="scale")
    )
    if not options.output:  # A user who may scale an object need not be allowed to read it.
        return Result("scaled")
    return Result("scaled", target.fetch() if options.dry_run == "none" else merge_patch.apply(target.fetch(), body))


def check_replicas(target: SelectedObject, expected: int) -> dict[str, dict[str, str]]:
    """The part of a patch that makes the server refuse the write if the object has changed since this check."""
    if expected < 0:
        return {}
    scale = target.fetch("scale")
    if (current := scale["spec"].get("replicas", 0)) != expected:
        raise CommandError(f"{target.title}: expected {expected} replicas, found {current}; nothing was changed")
    return {"metadata": {"resourceVersion": scale["metadata"]["resourceVersion"]}}
