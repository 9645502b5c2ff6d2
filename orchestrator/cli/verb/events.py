"""``podium events``: list events, newest last."""

import argparse
import math
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

import msgspec

from orchestrator.apimachinery.field_selectors import escape_field_value
from orchestrator.cli.errors import CommandError, NeedsKubectl
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show import output
from orchestrator.cli.show.event_rows import (
    Event,
    EventMetadata,
    build_event_rows,
    event_sort_key,
    get_last_timestamp,
    read_event,
)
from orchestrator.terminal.table import TableFormatter

Object = dict[str, Any]
HEADER = ("LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE")


class EventList(msgspec.Struct):
    metadata: EventMetadata
    items: list[Event] | None = None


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
        is_wanted = partial(is_selected, event_types, group)
        if not output.needs_full_objects(options.output):
            print_table(session, events.build_path(session.namespace), {"fieldSelector": selector}, is_wanted, options)
            return 0
        if options.watch:
            raise NeedsKubectl("podium events --watch prints only a table")
        pairs = [(read_event(obj), obj) for obj in session.list(events, fields=selector)]
        pairs.sort(key=lambda pair: event_sort_key(pair[0]))
        objects = [(events, obj) for event, obj in pairs if is_wanted(event)]
        print(
            *output.format_objects(objects, options.output, single=False, managed=options.show_managed_fields), sep="\n"
        )
    return 0


def print_table(
    session: CommandSession, path: str, query: Object, is_wanted: Callable[[Event], bool], options: argparse.Namespace
) -> None:
    listing, namespaces = session.connection.get_fields(path, query, EventList), not session.namespace
    cells = build_event_rows(
        sorted(filter(is_wanted, listing.items or ()), key=event_sort_key), session.now, namespaces=namespaces
    )
    if not cells and not options.watch:
        print(f"No events found{f' in {session.namespace} namespace' if session.namespace else ''}", file=sys.stderr)
        return
    if not options.no_headers:
        cells.insert(0, ("NAMESPACE", *HEADER) if namespaces else HEADER)
    table = TableFormatter()
    if cells:
        print("\n".join(table.format_rows(cells)), flush=True)
    start = {
        "resourceVersion": listing.metadata.resourceVersion,
        "timeoutSeconds": math.ceil(options.request_timeout or 0) or None,
    }
    for change in session.connection.watch_events(path, query | start) if options.watch else ():
        if change["type"] != "DELETED" and is_wanted(event := read_event(change["object"])):
            cells = build_event_rows([event], get_reference_time(event, session.now), namespaces=namespaces)
            print(*table.format_rows(cells), flush=True)


def get_reference_time(event: Event, now: float) -> float:
    """The reference time for an event's age: never before the event, in case the cluster's clock is ahead."""
    return max(now, get_last_timestamp(event) or now)


def build_object_selector(session: CommandSession, reference: str) -> tuple[str, str | None]:
    """The field selector for the object of ``--for``, and the object's API group, which no selector can express."""
    if not reference:
        return "", None
    resource, name = words.select_one_object(session, [reference])
    return f"involvedObject.kind={resource.kind},involvedObject.name={escape_field_value(name)}", resource.group


def is_selected(types: set[str], group: str | None, event: Event) -> bool:
    """Kinds of different groups can have one name. An Event that names no API version may belong to any of them."""
    if group is not None and (version := event.involvedObject.apiVersion) and version.rpartition("/")[0] != group:
        return False
    return not types or event.type.lower() in types
