"""Shared code of ``label`` and ``annotate``: ``key=value`` sets a value, ``key-`` removes it."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.display.secret_masking import mask_secret
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("words", nargs="+", help="pod web-1 key=value other- · deploy/web key=value")
    parser.add_argument("--overwrite", action="store_true", help="allow replacing an existing value")
    parser.add_argument("--list", action="store_true", help="print the resulting labels or annotations")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
    parser.add_argument("--all", action="store_true", help="every object of the type in the namespace")
    parser.add_argument("--dry-run", choices=("none", "server"), default="none")
    sessions.add_cluster_arguments(parser)


def split_targets_and_changes(arguments: Sequence[str]) -> tuple[list[str], dict[str, str | None]]:
    """Split the arguments into objects and changes; a value of None removes the key. Raises ``CommandError``."""
    targets: list[str] = []
    changes: dict[str, str | None] = {}
    for argument in arguments:
        key, equals, value = argument.partition("=")
        if equals and targets:  # The first argument selects objects, and the name of a role may contain "=".
            changes[key] = value
        elif argument.endswith("-") and targets:
            changes[argument[:-1]] = None
        elif changes:
            raise CommandError(f"expected key=value or key-, found {argument!r}", code=2)
        else:
            targets.append(argument)
    return targets, changes


def find_conflicting_keys(current: dict[str, str], changes: dict[str, str | None]) -> list[str]:
    """Keys that already have a different value."""
    return [key for key, value in changes.items() if value is not None and current.get(key, value) != value]


def update_metadata_map(options: argparse.Namespace, field: str, verb: str) -> int:
    targets, changes = split_targets_and_changes(options.words)
    if not changes and not options.list:
        raise CommandError("no change given; key=value sets, key- removes", code=2)
    with CommandSession.from_options(options) as session:
        for resource, namespace, name in words.select_objects(session, targets, options.selector, options.all):
            title = resource.format_name(name)
            current = session.get(resource, name, namespace)["metadata"].get(field) or {}
            if not options.overwrite and (keys := find_conflicting_keys(current, changes)):
                existing = ", ".join(f"{key}={current[key]}" for key in keys)
                raise CommandError(f"{title} has {existing} already; --overwrite changes it")
            result = current
            if changes:
                dry = options.dry_run == "server"
                patched = session.patch(
                    resource, name, {"metadata": {field: changes}}, namespace=namespace, dry_run=dry
                )
                result = patched["metadata"].get(field) or {}
                if not options.list:
                    print(f"{title} {verb}" if result != current else f"{title} not changed")
            if options.list:
                masked = mask_secret({"kind": resource.kind, "metadata": {field: result}})
                for key, value in sorted(masked["metadata"][field].items()):
                    print(f"{key}={value}")
    return 0
