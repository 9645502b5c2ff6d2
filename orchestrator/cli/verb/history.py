"""``podium history``: who changed an object, when, and which fields. ``podium undelete`` uses it too."""

from __future__ import annotations

import argparse
import json
from collections.abc import Iterator
from typing import Any

from orchestrator.apimachinery.differences import differences
from orchestrator.apimachinery.timestamps import parse_time, short_duration
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import moments
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError, Query
from orchestrator.cli.remote.resource import Resource
from orchestrator.cli.remote.session import Session
from orchestrator.cli.show.output import without_managed, yaml_text
from orchestrator.cli.terminal import CommandError

Object = dict[str, Any]
PATH = "/podium/v1/history"
MAX_LINES = 10
"""The maximum number of fields that are printed for one change."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="+", help="deployment/web · configmap settings")
    parser.add_argument("--limit", type=int, default=200, metavar="N", help="print the newest N changes (default 200)")
    parser.add_argument("--status", action="store_true", help="show changes of the status too")
    parser.add_argument("--revision", type=int, metavar="R", help="print the whole object as it was at this revision")
    parser.add_argument("-o", "--output", choices=("json",), help="all versions as JSON")
    sessions.arguments(parser)


def run(options: argparse.Namespace) -> int:
    with Session.begin(options) as session:
        resource, name = words.one(session, options.what)
        if options.revision:
            moments.enter(session.connection, str(options.revision))
            found = {"apiVersion": resource.api_version, "kind": resource.kind, **session.get(resource, name)}
            print(json.dumps(found, indent=2) if options.output else yaml_text(without_managed(found)), end="")
            return 0
        found = read(session, resource, name, options.limit, status=options.status)
        versions = found["versions"]
        if options.output:
            print(json.dumps(found, indent=2))
            return 0
        title = resource.title(name)
        if not versions:
            raise CommandError(f"{title} is unknown, or was deleted before the recorded history")
        print("\n".join(lines(versions, session.now, status=options.status)))
        if not found["exists"]:
            print(f"{title} was deleted since; `podium undelete {name and title}` creates it again")
    return 0


def read(session: Session, resource: Resource, name: str, limit: int, *, status: bool = True) -> Object:
    """The newest ``limit`` versions, oldest first. ``status=False`` omits versions that changed only the status."""
    path = resource.path(session.place(resource), name)
    versions: list[Object] = []
    before = 0
    while True:
        query: Query = {"path": path, "limit": limit - len(versions), "status": str(status).lower(), "before": before}
        try:
            page = session.connection.get(PATH, query)
        except ApiError as error:
            if error.code == 404:
                server = session.connection.access.server
                raise CommandError(f"{server} keeps no history that clients can read: it is not Podium") from error
            raise
        versions = page["versions"] + versions
        before = page["next"]
        if not before or len(versions) >= limit:
            return {"exists": page["exists"], "versions": versions}


def lines(versions: list[Object], now: float, *, status: bool = False) -> Iterator[str]:
    """Lines for each version and its changed fields. The oldest version has no predecessor, so it shows no fields.

    Changes of the object's status are shown only if ``status`` is true.
    """
    before: Object | None = None
    for version in versions:
        obj = {name: value for name, value in version["object"].items() if status or name != "status"}
        deleted = version.get("deleted")
        changed = [] if before is None or deleted else list(differences(before, obj))
        first = before is None
        before = None if deleted else obj
        if not changed and not first and not deleted:
            continue
        moment = version.get("time") or written_at(obj)
        when = f"{short_duration(now - parse_time(moment))} ago" if moment else ""
        author = version["by"].rpartition("/")[2] or "unknown"
        yield f"revision {version['revision']}  {when}  {'deleted ' if deleted else ''}by {author}"
        yield from (f"  {line}" for line in changed[:MAX_LINES])
        if len(changed) > MAX_LINES:
            yield f"  and {len(changed) - MAX_LINES} more fields"


def written_at(obj: Object) -> str:
    """When this version was written, from the records of server-side apply."""
    meta = obj["metadata"]
    times: list[str] = [entry["time"] for entry in meta.get("managedFields") or () if entry.get("time")]
    return max([*times, meta.get("creationTimestamp") or ""])
