"""``podium cordon`` and ``podium uncordon``: mark nodes unschedulable or schedulable. ``drain`` cordons too."""

import argparse
import re
from collections.abc import Sequence

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments, select_all_or_fail
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.results import ResultPrinter, add_dry_run_argument
from orchestrator.cli.verb.visiting import Result, visit_objects


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l", "node-1 node-2")
    add_dry_run_argument(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        visit_objects(select_nodes(session, options), options, set_unschedulable, ResultPrinter(options))
    return session.exit_code


def select_nodes(session: CommandSession, options: argparse.Namespace) -> list[SelectedObject]:
    """As in kubectl, a missing node ends the command before any node has changed."""
    if not options.what and not (options.label_selector or "").strip():
        raise CommandError("which nodes? give names or -l SELECTOR", code=2)
    return select_all_or_fail(session, options, build_node_words(options.what))


def build_node_words(names: Sequence[str]) -> list[str]:
    return ["nodes", *(re.sub("^(no|node|nodes)/", "", name) for name in names)]


def set_unschedulable(node: SelectedObject, options: argparse.Namespace) -> Result:
    unschedulable = options.command != "uncordon"
    operation = "cordoned" if unschedulable else "uncordoned"
    if bool(node.fetch()["spec"].get("unschedulable")) == unschedulable:
        return Result(f"already {operation}")
    return Result(operation, node.patch({"spec": {"unschedulable": unschedulable or None}}))
