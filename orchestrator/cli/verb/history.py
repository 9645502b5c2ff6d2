"""``podium history``: who changed an object, when, and which fields. ``podium undelete`` uses it too."""

import argparse
import json
import shlex
from collections.abc import Iterator, Sequence
from typing import Any

from orchestrator.apimachinery.differences import describe_differences
from orchestrator.apimachinery.display.secret_masking import mask_secret, mask_secret_versions
from orchestrator.apimachinery.timestamps import format_short_duration, parse_time, rfc3339
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import point_in_time
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError, Query
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.output import format_yaml, strip_managed_fields

Object = dict[str, Any]
HISTORY_PATH = "/podium/v1/history"
MAX_FIELDS_PER_CHANGE = 10
"""The maximum number of fields that are printed for one change."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="+", help="deployment/web · configmap settings")
    parser.add_argument("--limit", type=int, default=200, metavar="N", help="print the newest N changes (default 200)")
    parser.add_argument("--status", action="store_true", help="show changes of the status too")
    parser.add_argument("--show-secrets", action="store_true", help="print the values of Secrets instead of ***")
    parser.add_argument("--revision", type=int, metavar="R", help="print the whole object as it was at this revision")
    parser.add_argument("-o", "--output", choices=("json",), help="all versions as JSON")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        resource, name = words.select_one_object(session, options.what)
        if options.revision:
            point_in_time.pin_connection_to_time(session.connection, str(options.revision))
            document = {"apiVersion": resource.api_version, "kind": resource.kind, **session.get(resource, name)}
            document = document if options.show_secrets else mask_secret(document)
            print(
                json.dumps(document, indent=2) if options.output else format_yaml(strip_managed_fields(document)),
                end="",
            )
            return 0
        document = fetch_history(
            session, resource, name, options.limit, status=options.status, needs_values=options.show_secrets
        )
        versions = document["versions"]
        if options.output:
            print(json.dumps(document if options.show_secrets else mask_history(document), indent=2))
            return 0
        title = resource.format_name(name)
        if not versions:
            raise CommandError(explain_unknown_object(title, document))
        gaps = document.get("gaps", ())
        lines = format_history(
            versions, session.now, status=options.status, show_secrets=options.show_secrets, gaps=gaps
        )
        print("\n".join(lines))
        if not document["exists"]:
            command = f"podium undelete {shlex.quote(title)}"
            if find_later_gap(document):
                revision = versions[-1]["revision"]
                print(f"{title} was deleted since; `{command} --revision {revision}` creates its last recorded version")
            else:
                print(f"{title} was deleted since; `{command}` creates it again")
    return 0


def fetch_history(
    session: CommandSession,
    resource: DiscoveredResource,
    name: str,
    limit: int,
    *,
    status: bool = True,
    needs_values: bool = False,
    before: int = 0,
) -> Object:
    """The newest ``limit`` versions, oldest first. ``status=False`` omits versions that changed only the status.

    ``before`` is a revision (0: none). With ``needs_values``, a Secret whose values are masked raises ``CommandError``.
    """
    path = resource.build_path(session.resolve_namespace(resource), name)
    versions: list[Object] = []
    while True:
        query: Query = {"path": path, "limit": limit - len(versions), "status": str(status).lower(), "before": before}
        try:
            page = session.connection.get(HISTORY_PATH, query)
        except ApiError as error:
            if error.code == 404:
                server = session.connection.access.server
                raise CommandError(f"{server} keeps no history that clients can read: it is not Podium") from error
            raise
        if needs_values and "withheld" in page:
            raise CommandError(page["withheld"])
        versions = page["versions"] + versions
        before = page["next"]
        if not before or len(versions) >= limit:
            gaps = {"gaps": page["gaps"]} if "gaps" in page else {}
            return {"exists": page["exists"], "versions": versions} | gaps


def find_later_gap(history: Object) -> Object | None:
    """The first gap that may hide a version after the newest one in ``history``."""
    newest = history["versions"][-1]["revision"]
    return next((gap for gap in history.get("gaps", ()) if gap["after"] >= newest), None)


def describe_gap(gap: Object) -> str:
    began, ended = (rfc3339(parse_time(gap[end])) for end in ("began", "ended"))
    return f"the changes between revision {gap['after']} ({began}) and {gap['until']} ({ended}) were not recorded"


def explain_unknown_object(title: str, history: Object) -> str:
    gaps = "".join(f", or existed only in a gap: {describe_gap(gap)}" for gap in history.get("gaps", ())[-1:])
    return f"{title} is unknown, or was deleted before the recorded history{gaps}"


def mask_history(history: Object) -> Object:
    versions = history["versions"]
    objects = mask_secret_versions({f"revision {version['revision']}": version["object"] for version in versions})
    return history | {"versions": [version | {"object": obj} for version, obj in zip(versions, objects, strict=True)]}


def format_history(
    versions: list[Object], now: float, *, status: bool = False, show_secrets: bool = False, gaps: Sequence[Object] = ()
) -> Iterator[str]:
    """Lines for each version and its changed fields. The oldest version has no predecessor, so it shows no fields.

    Changes of the object's status are shown only if ``status`` is true. Each gap after the oldest version has a line.
    """
    before: Object | None = None
    pending_gaps = [gap for gap in gaps if gap["until"] >= versions[0]["revision"]]
    for version in versions:
        while pending_gaps and pending_gaps[0]["after"] < version["revision"]:
            gap = pending_gaps.pop(0)
            yield f"gap: {describe_gap(gap)}"
            if version["revision"] > gap["until"]:  # The object was deleted in the gap.
                before = None
        obj = {name: value for name, value in version["object"].items() if status or name != "status"}
        deleted = version.get("deleted")
        changed = (
            [] if before is None or deleted else list(describe_differences(before, obj, show_secrets=show_secrets))
        )
        first = before is None
        before = None if deleted else obj
        if not changed and not first and not deleted:
            continue
        timestamp = version.get("time") or get_write_time(obj)
        age_text = f"{format_short_duration(now - parse_time(timestamp))} ago" if timestamp else ""
        author = version["by"].rpartition("/")[2] or "unknown"
        yield f"revision {version['revision']}  {age_text}  {'deleted ' if deleted else ''}by {author}"
        yield from (f"  {line}" for line in changed[:MAX_FIELDS_PER_CHANGE])
        if len(changed) > MAX_FIELDS_PER_CHANGE:
            yield f"  and {len(changed) - MAX_FIELDS_PER_CHANGE} more fields"
    yield from (f"gap: {describe_gap(gap)}" for gap in pending_gaps)


def get_write_time(obj: Object) -> str:
    """When this version was written, from the records of server-side apply."""
    meta = obj["metadata"]
    times: list[str] = [entry["time"] for entry in meta.get("managedFields") or () if entry.get("time")]
    return max([*times, meta.get("creationTimestamp") or ""])
