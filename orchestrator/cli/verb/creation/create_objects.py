"""Creates objects and prints the result, for ``create``, ``run``, ``expose`` and ``autoscale``."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from typing import Any

from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show import output

Object = dict[str, Any]


def add_creation_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--dry-run",
        choices=("none", "server", "client"),
        default="none",
        help="create nothing; with -o yaml, print the manifest",
    )
    output.add_output_arguments(parser)


def create_and_print(
    session: CommandSession, objects: Sequence[Object], options: argparse.Namespace, verb: str = "created"
) -> int:
    output.needs_full_objects(options.output)
    created = []
    dry = options.dry_run
    for obj in objects:
        resource = session.discovery.find_kind(obj["apiVersion"], obj["kind"])
        result = obj if dry == "client" else session.create(resource, obj, dry_run=dry == "server")
        created.append((resource, result))
        if not options.output:
            suffix = f" ({dry} dry run)" if dry != "none" else ""
            print(f"{resource.format_name(result['metadata']['name'])} {verb}{suffix}")
    if options.output:
        for line in output.format_objects(
            created, options.output, single=len(created) == 1, managed=options.show_managed_fields
        ):
            print(line)
    return 0
