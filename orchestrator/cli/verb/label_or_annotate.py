"""``podium label`` and ``podium annotate``: ``key=value`` sets a value, ``key-`` removes it."""

import argparse
from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.display.secret_masking import mask_secret
from orchestrator.apimachinery.names import check_label_value
from orchestrator.cli.errors import CommandError
from orchestrator.cli.parsing import refuse_flags
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments, has_manifests
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb.visiting import Result, visit_selection

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l --field-selector --all -f", "pod web-1 key=value other- · deploy/web key=value")
    parser.add_argument("--overwrite", action="store_true", help="allow replacing an existing value")
    parser.add_argument("--list", action="store_true", help="print the labels or annotations")
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser, every_namespace=True)


def split_targets_and_changes(
    arguments: Sequence[str], *, has_manifests: bool = False
) -> tuple[list[str], dict[str, str | None]]:
    """Split the arguments into objects and changes; a value of None removes the key. Raises ``CommandError``."""
    targets: list[str] = []
    changes: dict[str, str | None] = {}
    for argument in arguments:
        key, equals, value = argument.partition("=")
        # The first argument selects objects, and the name of a role may contain "=".
        if (equals or argument.endswith("-")) and (targets or has_manifests):
            key = key if equals else key[:-1]
            if not key:
                raise CommandError(f"{argument!r} has no key", code=2)
            if key in changes and (changes[key] is None) == bool(equals):
                raise CommandError(f"{key} is both set and removed", code=2)
            changes[key] = value if equals else None
        elif changes:
            raise CommandError(f"expected key=value or key-, found {argument!r}", code=2)
        else:
            targets.append(argument)
    return targets, changes


def find_conflicting_keys(current: dict[str, str], changes: dict[str, str | None]) -> list[str]:
    """Keys that already have a different value."""
    return [key for key, value in changes.items() if value is not None and current.get(key, value) != value]


def run(options: argparse.Namespace) -> int:
    field, operation = ("labels", "labeled") if options.command == "label" else ("annotations", "annotated")
    targets, changes = split_targets_and_changes(options.what, has_manifests=has_manifests(options))
    if not changes and not options.list:
        raise CommandError("no change given; key=value sets, key- removes", code=2)
    if changes and options.list:
        raise CommandError("--list changes nothing; --dry-run=client -o yaml shows the result of a change", code=2)
    if options.list:
        refuse_flags(options, "--list", "--output")
    for value in changes.values() if field == "labels" else ():
        if problems := check_label_value(value or ""):
            raise CommandError(f"invalid label value {value!r}: {'; '.join(problems)}")

    def update_object(target: SelectedObject, options: argparse.Namespace) -> Result | None:
        obj = target.fetch()
        current = obj["metadata"].get(field) or {}
        if not options.overwrite and (keys := find_conflicting_keys(current, changes)):
            existing = ", ".join(f"{key}={current[key]}" for key in keys)
            raise CommandError(f"{target.title} has {existing} already; --overwrite changes it")
        obj = target.patch({"metadata": {field: changes}}) if changes else obj
        result = obj["metadata"].get(field) or {}
        if not options.list:
            return Result(operation if result != current else "not changed", obj)
        masked = mask_secret({"kind": target.resource.kind, "metadata": {field: result}})
        for key, value in sorted(masked["metadata"][field].items()):
            print(f"{key}={value}")
        return None

    return visit_selection(options, targets, update_object)
