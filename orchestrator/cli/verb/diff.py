"""``podium diff``: what changed in objects since an earlier time, or what applying a manifest would change."""

import argparse
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any

from orchestrator.apimachinery.differences import describe_differences
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.selection import add_selection_arguments, has_manifests, select_objects
from orchestrator.cli.remote.session import FIELD_MANAGER, CommandSession
from orchestrator.cli.verb.apply import apply_object

Object = dict[str, Any]
ObjectsByTitle = dict[str, Object]
"""Objects by the title that is printed: ``shop deployment.apps/web``, with the namespace only where needed."""
MAX_FIELDS_PER_OBJECT = 20
"""The maximum number of fields that are printed for one object with ``--at``. A manifest gets all of them."""


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l -f", "with --at: deploy/web · pods · deploy,svc -l app=web")
    sessions.add_point_in_time_argument(parser, text="compare with then")
    sessions.add_point_in_time_argument(parser, "--to", "a later point in time (default: now)")
    parser.add_argument("--status", action="store_true", help="show changes of the status too")
    parser.add_argument("--show-secrets", action="store_true", help="print the values of Secrets instead of ***")
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    """Print the differences. As with kubectl, exit code 1 means that something differs, and 2 means an error."""
    if has_manifests(options) == bool(options.at) or (options.to and not options.at):
        raise CommandError("expected --at REVISION|TIME with objects, or -f FILE", code=2)
    try:
        if options.at:
            before, after = read_objects_at(options, options.at), read_objects_at(options, options.to)
        else:
            before, after = read_current_and_dry_run_objects(options)
    except CommandError as error:
        raise CommandError(str(error), code=2) from error
    diff_lines = list(
        format_diff(before, after, status=options.status, show_secrets=options.show_secrets, complete=not options.at)
    )
    print(*diff_lines, sep="\n", end="\n" if diff_lines else "")
    return 1 if diff_lines else 0


def read_objects_at(options: argparse.Namespace, at: str | None) -> ObjectsByTitle:
    with CommandSession.from_options(argparse.Namespace(**{**vars(options), "at": at})) as session:
        session.stops_at_failure = True
        return {
            f"{'' if session.namespace else target.namespace} {target.title}".strip(): obj
            for target in select_objects(session, options, options.what, bare_type=True)
            if (obj := target.listed or target.find())
        }


def read_current_and_dry_run_objects(options: argparse.Namespace) -> tuple[ObjectsByTitle, ObjectsByTitle]:
    """The objects of the manifests as they are, and as they would be."""
    before: ObjectsByTitle = {}
    after: ObjectsByTitle = {}
    apply_options = argparse.Namespace(dry_run="server", field_manager=FIELD_MANAGER, force_conflicts=True)
    with CommandSession.from_options(options) as session:
        session.stops_at_failure = True
        targets = list(select_objects(session, options, options.what))
        namesakes = Counter(target.title for target in targets)
        for target in targets:
            title = f"{target.namespace if namesakes[target.title] > 1 else ''} {target.title}".strip()
            after[title] = apply_object(target, apply_options).object or {}
            if current := target.find():
                before[title] = current
    return before, after


def format_diff(
    before: Mapping[str, Object],
    after: Mapping[str, Object],
    *,
    status: bool = False,
    show_secrets: bool = False,
    complete: bool = False,
) -> Iterator[str]:
    for title in sorted({*before, *after}):
        old, new = before.get(title), after.get(title)
        if old is None or new is None:
            yield f"{title} {'created' if old is None else 'deleted'}"
            continue
        replaced = old["metadata"].get("uid") != new["metadata"].get("uid")
        old, new = _select_compared_fields(old, status), _select_compared_fields(new, status)
        changed = list(describe_differences(old, new, leaves=complete, show_secrets=show_secrets))
        if replaced or changed:
            yield f"{title} {'deleted and created again' if replaced else 'changed'}"
        shown = changed if complete else changed[:MAX_FIELDS_PER_OBJECT]
        yield from (f"  {line}" for line in shown)
        if len(changed) > len(shown):
            yield f"  and {len(changed) - len(shown)} more fields"


def _select_compared_fields(obj: Object, status: bool) -> Object:
    return {name: value for name, value in obj.items() if status or name != "status"}
