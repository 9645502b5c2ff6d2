"""``podium diff``: what changed in objects since an earlier moment, or what applying a manifest would change."""

from __future__ import annotations

import argparse
from collections.abc import Iterator, Mapping
from typing import Any

from orchestrator.apimachinery.differences import differences
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import manifests
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.session import MANAGER, Session
from orchestrator.cli.terminal import CommandError

Object = dict[str, Any]
Found = dict[str, Object]
"""Objects by the title that is printed: ``shop deployment.apps/web``, with the namespace only for all namespaces."""
MAX_LINES = 20
"""The maximum number of fields that are printed for one object."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="*", help="deploy/web · pods · deploy,svc -l app=web")
    sessions.moment(parser, text="compare with then")
    sessions.moment(parser, "--to", "a later moment (default: now)")
    parser.add_argument(
        "-f", "--filename", action="append", metavar="FILE", help="show what `podium apply -f FILE` would change"
    )
    parser.add_argument("-R", "--recursive", action="store_true", help="include subfolders")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
    parser.add_argument("--status", action="store_true", help="show changes of the status too")
    sessions.arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    """As with kubectl, exit code 1 means that something differs."""
    if bool(options.filename) == bool(options.at):
        raise CommandError("expected --at REVISION|TIME with objects, or -f FILE", code=2)
    before, after = planned(options) if options.filename else compared(options)
    found = list(lines(before, after, status=options.status))
    print(*found, sep="\n", end="\n" if found else "")
    return 1 if found else 0


def compared(options: argparse.Namespace) -> tuple[Found, Found]:
    """The selected objects as they were at ``--at``, and at ``--to``."""
    return read(options, options.at), read(options, options.to)


def read(options: argparse.Namespace, at: str | None) -> Found:
    found: Found = {}
    with Session.begin(argparse.Namespace(**{**vars(options), "at": at})) as session:
        for selection in words.select(session, options.what):
            resource = selection.resource
            if not selection.names:
                for item in session.list(resource, labels=options.selector):
                    space = "" if session.namespace else item["metadata"].get("namespace", "")
                    found[f"{space} {resource.title(item['metadata']['name'])}".strip()] = item
            for name in selection.names:
                try:
                    found[resource.title(name)] = session.get(resource, name)
                except ApiError as error:
                    if error.code != 404:
                        raise
    return found


def planned(options: argparse.Namespace) -> tuple[Found, Found]:
    """The objects of the manifests as they are, and as they would be."""
    from orchestrator.cli.verb.apply import apply_one

    before: Found = {}
    after: Found = {}
    trial = argparse.Namespace(dry_run="server", field_manager=MANAGER, force_conflicts=True)
    with Session.begin(options) as session:
        for manifest in manifests.read(options.filename, recursive=options.recursive):
            resource, obj, _ = apply_one(session, manifest, trial)
            title = resource.title(obj["metadata"]["name"])
            after[title] = obj
            try:
                before[title] = session.get(resource, obj["metadata"]["name"], session.place(resource, obj))
            except ApiError as error:
                if error.code != 404:
                    raise
    return before, after


def lines(before: Mapping[str, Object], after: Mapping[str, Object], *, status: bool = False) -> Iterator[str]:
    for title in sorted({*before, *after}):
        old, new = before.get(title), after.get(title)
        if old is None or new is None:
            yield f"{title} {'created' if old is None else 'deleted'}"
            continue
        replaced = old["metadata"].get("uid") != new["metadata"].get("uid")
        changed = list(differences(_shown(old, status), _shown(new, status)))
        if replaced or changed:
            yield f"{title} {'deleted and created again' if replaced else 'changed'}"
        yield from (f"  {line}" for line in changed[:MAX_LINES])
        if len(changed) > MAX_LINES:
            yield f"  and {len(changed) - MAX_LINES} more fields"


def _shown(obj: Object, status: bool) -> Object:
    return {name: value for name, value in obj.items() if status or name != "status"}
