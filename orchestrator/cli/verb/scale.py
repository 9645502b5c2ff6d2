"""``podium scale``: set the number of replicas."""

from __future__ import annotations

import argparse

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="+", help="deploy/web · statefulset db · deploy --all")
    parser.add_argument("--replicas", type=int, required=True)
    parser.add_argument("--current-replicas", type=int, default=-1, help="scale only if this is the current number")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--dry-run", choices=("none", "server"), default="none")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if options.replicas < 0:
        raise CommandError(f"--replicas: expected 0 or more, found {options.replicas}", code=2)
    with CommandSession.from_options(options) as session:
        for resource, namespace, name in words.select_objects(session, options.what, options.selector, options.all):
            if "scale" not in resource.subresources:
                raise CommandError(f"{resource.format_name(name)} has no replicas to scale")
            if options.current_replicas >= 0:
                current = session.connection.get(resource.build_path(namespace, name, "scale"))["spec"].get(
                    "replicas", 0
                )
                if current != options.current_replicas:
                    expected = f"expected {options.current_replicas} replicas, found {current}"
                    raise CommandError(f"{resource.format_name(name)}: {expected}; nothing was changed")
            body = {"spec": {"replicas": options.replicas}}
            session.patch(
                resource, name, body, namespace=namespace, subresource="scale", dry_run=options.dry_run == "server"
            )
            print(f"{resource.format_name(name)} scaled")
    return 0
