"""``podium cordon``: mark nodes unschedulable. ``uncordon`` and ``drain`` use these functions too."""

from __future__ import annotations

import argparse

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("nodes", nargs="*", help="node-1 node-2")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        for name in select_node_names(session, options):
            set_unschedulable(session, name, unschedulable=True)
    return 0


def select_node_names(session: CommandSession, options: argparse.Namespace) -> list[str]:
    if options.nodes:
        return [name.removeprefix("node/") for name in options.nodes]
    if not options.selector:
        raise CommandError("which nodes? give names or -l SELECTOR", code=2)
    return [item["metadata"]["name"] for item in session.list(session.find_resource("nodes"), labels=options.selector)]


def set_unschedulable(session: CommandSession, name: str, *, unschedulable: bool) -> None:
    nodes = session.find_resource("nodes")
    verb = "cordoned" if unschedulable else "uncordoned"
    already = bool(session.get(nodes, name)["spec"].get("unschedulable")) == unschedulable
    if not already:
        session.patch(nodes, name, {"spec": {"unschedulable": unschedulable or None}})
    print(f"node/{name} {'already ' if already else ''}{verb}", flush=True)
