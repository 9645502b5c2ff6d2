"""``podium taint``: ``key=value:NoSchedule`` sets a taint, ``key:NoSchedule-`` and ``key-`` remove it."""

import argparse
from collections.abc import Sequence
from itertools import combinations
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb.nodes.cordon import build_node_words
from orchestrator.cli.verb.visiting import Result, retry_on_conflict, visit_selection

Object = dict[str, Any]
EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l --all", "node-1 key=value:NoSchedule other-")
    parser.add_argument("--overwrite", action="store_true", help="allow changing the value of an existing taint")
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    node_names, changes = split_nodes_and_taints(options.what)
    operation = "untainted" if all(remove for _, remove in changes) else "tainted"

    def write_taints(node: SelectedObject) -> Object:
        obj = node.fetch()
        taints = apply_taint_changes(node.title, obj["spec"].get("taints") or [], changes, overwrite=options.overwrite)
        revision = obj["metadata"]["resourceVersion"]
        return node.patch({"metadata": {"resourceVersion": revision}, "spec": {"taints": taints or None}})

    def taint_node(node: SelectedObject, options: argparse.Namespace) -> Result:
        return Result(operation, retry_on_conflict(lambda: write_taints(node)))

    return visit_selection(options, build_node_words(node_names), taint_node)


def split_nodes_and_taints(args: Sequence[str]) -> tuple[list[str], list[tuple[Object, bool]]]:
    """Split the arguments into node names and changes. A change is a taint and whether to remove it."""
    node_names: list[str] = []
    changes: list[tuple[Object, bool]] = []
    for arg in args:
        if arg in ("node", "nodes", "no") and not node_names:
            continue
        if ":" not in arg and not arg.endswith("-"):
            node_names.append(arg.removeprefix("node/"))
            continue
        changes.append((parse_taint(arg.removesuffix("-")), arg.endswith("-")))
    if not changes:
        raise CommandError("no taint given; key=value:NoSchedule sets, key:NoSchedule- removes", code=2)
    for (first, removes_first), (second, removes_second) in combinations(changes, 2):
        effects = {first.get("effect"), second.get("effect")} - {None}
        if first["key"] == second["key"] and len(effects) < 2 and not (removes_first and removes_second):
            raise CommandError(f"the taint {first['key']} is changed twice", code=2)
    return node_names, changes


def parse_taint(text: str) -> Object:
    label, colon, effect = text.partition(":")
    key, _, value = label.partition("=")
    if colon and effect not in EFFECTS:
        raise CommandError(f"taint {text!r}: expected one of {', '.join(EFFECTS)}, found {effect!r}", code=2)
    return {"key": key, **({"value": value} if value else {}), **({"effect": effect} if effect else {})}


def apply_taint_changes(
    title: str, current: Sequence[Object], changes: Sequence[tuple[Object, bool]], *, overwrite: bool
) -> list[Object]:
    """The resulting taints. As with kubectl, new ones come first.

    Raises ``CommandError`` if a taint exists with another value, or if a taint to remove does not exist.
    """
    taints = list(current)
    for taint, remove in changes:
        effect = taint.get("effect")
        matching = [
            existing
            for existing in taints
            if existing["key"] == taint["key"] and effect in (None, existing.get("effect"))
        ]
        if remove:
            if not matching:
                raise CommandError(f"{title} has no taint {taint['key']}" + (f":{effect}" if effect else ""))
        elif not effect:
            raise CommandError(f"taint {taint['key']!r} has no effect; write {taint['key']}:NoSchedule", code=2)
        elif matching and matching[0].get("value") != taint.get("value") and not overwrite:
            raise CommandError(f"{title} has taint {taint['key']}:{effect} already; --overwrite changes it")
        taints = [existing for existing in taints if existing not in matching]
    return [*(taint for taint, remove in changes if not remove), *taints]
