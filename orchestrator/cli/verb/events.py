"""``podium events``: list events, newest last."""

from __future__ import annotations

import argparse
import math
import sys
from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.field_selectors import escape_field_value
from orchestrator.cli.errors import CommandError, NeedsKubectl
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show import output
from orchestrator.cli.show.event_rows import build_event_rows, event_sort_key, get_last_timestamp
from orchestrator.terminal.table import compute_column_widths, format_row, format_table

Object = dict[str, Any]
HEADER = ["LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE"]


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--for", dest="about", default="", metavar="TYPE/NAME", help="only events of this object")
    parser.add_argument("--types", default="", metavar="TYPE,...", help="Warning, Normal")
    parser.add_argument("-w", "--watch", action="store_true", help="also print new events as they occur")
    parser.add_argument("--no-headers", action="store_true", help="omit the header row")
    output.add_output_arguments(parser)
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    event_types = {part.strip().lower() for part in options.types.split(",") if part}
    if not event_types <= {"normal", "warning"}:
        raise CommandError(f"--types: expected Normal or Warning, found {options.types!r}", code=2)
    with CommandSession.from_options(options) as session:
        events = session.find_resource("events")
        selector, group = build_object_selector(session, options.about)
        path, query = events.build_path(session.namespace), {"fieldSelector": selector}
        listing = session.connection.get(path, query)
        selected = sorted(listing.get("items") or (), key=event_sort_key)
        selected = [event for event in selected if is_selected(event, event_types, group)]
        if output.needs_full_objects(options.output):
            if options.watch:
                raise NeedsKubectl("podium events --watch prints only a table")
            objects = [(events, {"apiVersion": "v1", "kind": "Event", **event}) for event in selected]
            print(
                *output.format_objects(objects, options.output, single=False, managed=options.show_managed_fields),
                sep="\n",
            )
            return 0
        column_widths = print_event_table(selected, session, options)
        start = {
            "resourceVersion": listing["metadata"]["resourceVersion"],
            "timeoutSeconds": math.ceil(options.request_timeout or 0) or None,
        }
        for change in session.connection.watch_events(path, query | start) if options.watch else ():
            if change["type"] != "DELETED" and is_selected(event := change["object"], event_types, group):
                [row] = build_event_rows(
                    [event], get_reference_time(event, session.now), namespaces=not session.namespace
                )
                column_widths = compute_column_widths([row], column_widths)
                print(format_row(row, column_widths), flush=True)
    return 0


def get_reference_time(event: Object, now: float) -> float:
    """The reference time for an event's age: never before the event, in case the cluster's clock is ahead."""
    return max(now, get_last_timestamp(event) or now)


def build_object_selector(session: CommandSession, reference: str) -> tuple[str, str | None]:
    """The field selector for the object of ``--for``, and the object's API group, which no selector can express."""
    if not reference:
        return "", None
    resource, name = words.select_one_object(session, [reference])
    return f"involvedObject.kind={resource.kind},involvedObject.name={escape_field_value(name)}", resource.group


def is_selected(event: Object, types: set[str], group: str | None) -> bool:
    """Kinds of different groups can have one name. An Event that names no API version may belong to any of them."""
    api_version = (event.get("involvedObject") or {}).get("apiVersion")
    if group is not None and api_version and api_version.rpartition("/")[0] != group:
        return False
    return not types or str(event.get("type", "")).lower() in types


def print_event_table(events: Sequence[Object], session: CommandSession, options: argparse.Namespace) -> list[int]:
    """Print the table and return its column widths."""
    cells = build_event_rows(events, session.now, namespaces=not session.namespace)
    if not cells and not options.watch:
        print(f"No events found{f' in {session.namespace} namespace' if session.namespace else ''}", file=sys.stderr)
        return []
    if not options.no_headers:
        cells.insert(0, [*(["NAMESPACE"] if not session.namespace else []), *HEADER])
    for text in format_table(cells):
        print(text, flush=True)
    return compute_column_widths(cells)
