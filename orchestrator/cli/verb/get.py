"""``podium get``: print objects as tables formatted by the server, or as complete objects."""

import argparse
import math
import sys
import time
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any

from orchestrator.apimachinery.field_selectors import escape_field_value
from orchestrator.apimachinery.status_error import needs_new_list
from orchestrator.cli.errors import CommandError
from orchestrator.cli.parsing import refuse_flags
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import JSON, TABLE, ApiError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.selection import Collection, SelectedObject, add_selection_arguments, iter_requested
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show import output, rows
from orchestrator.cli.show.rows import TableLayout
from orchestrator.client.watch_timeouts import WATCH_SECONDS
from orchestrator.terminal.table import TableFormatter, format_table

Object = dict[str, Any]
Requested = Collection | SelectedObject


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(
        parser, "-l --field-selector -f", "pods · pods,svc · pod web-1 web-2 · deploy/web svc/web · all"
    )
    parser.add_argument("-w", "--watch", action="store_true", help="also print every change")
    parser.add_argument("--watch-only", action="store_true", help="print changes only")
    parser.add_argument("--ignore-not-found", action="store_true", help="do not report missing objects as errors")
    parser.add_argument("--no-headers", action="store_true", help="omit the header row")
    parser.add_argument("--show-labels", action="store_true", help="add a column with all labels")
    parser.add_argument("--show-kind", action="store_true", help="print type/name instead of name")
    parser.add_argument(
        "-L", "--label-columns", action="append", default=[], metavar="LABEL", help="add a column for this label"
    )
    parser.add_argument("--sort-by", default="", metavar="PATH", help=".metadata.creationTimestamp")
    parser.add_argument("--raw", metavar="PATH", help="print the response to a GET of this path")
    output.add_output_arguments(parser)
    sessions.add_point_in_time_argument(parser)
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    if options.at:
        refuse_flags(options, "--at", "--watch", "--watch-only")
    with CommandSession.from_options(options) as session:
        if options.raw:
            refuse_flags(options, "--raw", "--selector", "--field-selector", "--filename", "--watch", "--watch-only")
            if options.what or options.output not in ("", "json"):
                raise CommandError("--raw prints the server's response, and takes no names or -o", code=2)
            print(session.connection.get_text(options.raw))
            return 0
        if (full_objects := output.needs_full_objects(options.output)) and options.output not in ("json", "yaml"):
            refuse_flags(options, f"-o {options.output}", "--show-labels")
        requested = list(iter_requested(session, options, options.what, bare_type=True))
        if options.watch or options.watch_only:
            watch_and_print(session, requested, options, full_objects=full_objects)
        else:
            (print_full_objects if full_objects else print_tables)(session, requested, options)
    return session.exit_code


def fetch_documents(
    session: CommandSession, entry: Requested, options: argparse.Namespace, accept: str, include: str = ""
) -> Iterator[Object]:
    """The response for a name, or each page of a list."""
    with session.continue_after_failure():
        try:
            if isinstance(entry, Collection):
                query = {"labelSelector": entry.labels, "fieldSelector": entry.fields, "includeObject": include}
                yield from session.iter_pages(entry.resource.build_path(session.namespace), query, accept)
            else:
                yield session.connection.get(entry.build_path(), {"includeObject": include}, accept=accept)
        except ApiError as error:
            if error.code != 404 or not options.ignore_not_found:
                raise


def print_full_objects(session: CommandSession, requested: Sequence[Requested], options: argparse.Namespace) -> None:
    objects = []
    for entry in requested:
        type_meta = {"apiVersion": entry.resource.api_version, "kind": entry.resource.kind}
        for document in fetch_documents(session, entry, options, JSON):
            items = document.get("items") or [] if isinstance(entry, Collection) else [document]
            objects += [(entry.resource, {**type_meta, **item}) for item in items]
    single = len(requested) == 1 and isinstance(requested[0], SelectedObject)
    has_names = isinstance(requested[0], SelectedObject) if requested else True
    if objects or not (single or (session.exit_code and not has_names)):  # A failed list must not look empty.
        sort_by_path(objects, options.sort_by, 1)
        for text in output.format_objects(
            objects, options.output, single=single, managed=options.show_managed_fields, headings=not options.no_headers
        ):
            print(text)


def sort_by_path(entries: list[Any], path: str, object_key: str | int) -> None:
    if path:
        from orchestrator.cli.show.sorting import build_sort_key

        entries.sort(key=lambda entry: build_sort_key(path, entry[object_key]))


def build_layout(resource: DiscoveredResource, options: argparse.Namespace, several: bool) -> TableLayout:
    return TableLayout(
        wide=options.output == "wide",
        namespaces=options.all_namespaces and resource.namespaced,
        labels=options.show_labels,
        label_columns=tuple(key for argument in options.label_columns for key in argument.split(",")),
        prefix=resource.format_name("") if several or options.show_kind else "",
    )


def print_tables(session: CommandSession, requested: Sequence[Requested], options: argparse.Namespace) -> None:
    resources = {entry.resource for entry in requested}
    printed = False
    for resource, entries in groupby(requested, key=lambda entry: entry.resource):
        if lines := fetch_table_lines(
            session, list(entries), options, build_layout(resource, options, len(resources) > 1)
        ):
            print("\n".join(["", *lines] if printed and not options.no_headers else lines))
            printed = True
    if not (printed or session.exit_code or options.ignore_not_found):
        has_namespace = session.namespace and any(resource.namespaced for resource in resources)
        print(f"No resources found{f' in {session.namespace} namespace' if has_namespace else ''}", file=sys.stderr)


def fetch_table_lines(
    session: CommandSession, entries: Sequence[Requested], options: argparse.Namespace, table_layout: TableLayout
) -> list[str]:
    definitions: list[Object] = []
    table_rows: list[Object] = []
    include = "Object" if options.sort_by else "" if table_layout.shows_metadata else "None"
    for entry in entries:
        for document in fetch_documents(session, entry, options, TABLE, include):
            page = rows.convert_to_table(document, session.now)
            definitions = definitions or page.get("columnDefinitions") or []
            table_rows += page.get("rows") or []
    sort_by_path(table_rows, options.sort_by, "object")
    cells = rows.build_rows(table_rows, definitions, table_layout)
    if cells and not options.no_headers:
        cells.insert(0, rows.build_header(definitions, table_layout))
    return format_table(cells)


def watch_and_print(
    session: CommandSession, requested: Sequence[Requested], options: argparse.Namespace, *, full_objects: bool
) -> None:
    """Print the current objects, then each change, until interrupted or until ``--request-timeout`` has passed."""
    if len(requested) != 1:
        raise CommandError("watch one type or one object at a time", code=2)
    entry = requested[0]
    if isinstance(entry, Collection):
        namespace, labels, fields = session.namespace, entry.labels, entry.fields
    else:
        entry.build_path()  # No event would ever match an invalid name.
        namespace, labels, fields = entry.namespace, "", f"metadata.name={escape_field_value(entry.name)}"
    path, query = entry.resource.build_path(namespace), {"labelSelector": labels, "fieldSelector": fields}
    accept = JSON if full_objects else TABLE
    listing = session.connection.get(path, query, accept=accept)
    printer = WatchPrinter(session, entry.resource, options, full_objects=full_objects)
    if not options.watch_only:
        printer.print_listing(listing)
    revision = listing["metadata"]["resourceVersion"]
    deadline = time.monotonic() + (options.request_timeout or math.inf)
    while (seconds := min(deadline - time.monotonic(), WATCH_SECONDS)) > 0:
        renewal = {"timeoutSeconds": math.ceil(seconds), "allowWatchBookmarks": True, "resourceVersion": revision}
        try:
            for event in session.connection.watch_events(path, {**query, **renewal}, accept=accept):
                revision = printer.print_event(event) or revision
        except ApiError as error:
            if not needs_new_list(error.status):
                raise
            revision = session.connection.get(path, {**query, "limit": 1})["metadata"]["resourceVersion"]


class WatchPrinter:
    """Prints the rows or objects of a watch."""

    def __init__(
        self, session: CommandSession, resource: DiscoveredResource, options: argparse.Namespace, *, full_objects: bool
    ) -> None:
        self._session = session
        self._resource = resource
        self._layout = build_layout(resource, options, several=False)
        self._options = options
        self._full_objects = full_objects
        self._definitions: list[Object] = []
        self._table = TableFormatter()
        self._header_printed = options.no_headers

    def print_listing(self, document: Object) -> None:
        if self._full_objects:
            for item in document.get("items") or ():
                self._print_object(item)
        else:
            self._print_rows(rows.convert_to_table(document, self._session.now))

    def print_event(self, event: Object) -> str | None:
        """Print one event and return its resourceVersion."""
        obj = event["object"]
        metadata = obj.get("metadata") or {}
        revision: str | None = metadata.get("resourceVersion")
        if event["type"] == "BOOKMARK":
            return revision
        if self._full_objects:
            self._print_object(obj)
            return revision
        table = rows.convert_to_table(obj, self._session.now)
        self._print_rows(table)
        for row in table.get("rows") or ():
            revision = ((row.get("object") or {}).get("metadata") or {}).get("resourceVersion") or revision
        return revision

    def _print_object(self, obj: Object) -> None:
        type_meta = {"apiVersion": self._resource.api_version, "kind": self._resource.kind}
        objects = [(self._resource, {**type_meta, **obj})]
        managed = self._options.show_managed_fields
        form = self._options.output
        if form == "yaml":
            print("---")
        for text in output.format_objects(
            objects, form, single=True, managed=managed, headings=not self._header_printed
        ):
            print(text, flush=True)
        self._header_printed = True

    def _print_rows(self, table: Object) -> None:
        self._definitions = table.get("columnDefinitions") or self._definitions
        cells = rows.build_rows(table.get("rows") or (), self._definitions, self._layout)
        if cells and not self._header_printed:
            cells.insert(0, rows.build_header(self._definitions, self._layout))
            self._header_printed = True
        for line in self._table.format_rows(cells):
            print(line, flush=True)
