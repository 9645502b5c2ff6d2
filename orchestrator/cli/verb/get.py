"""``podium get``: print objects as tables formatted by the server, or as complete objects."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator, Sequence
from typing import Any

from orchestrator.apimachinery.field_selectors import escape_field_value
from orchestrator.apimachinery.status_error import needs_new_list
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.arguments import Selection
from orchestrator.cli.remote.connection import TABLE, ApiError
from orchestrator.cli.remote.session import PAGE_SIZE, CommandSession
from orchestrator.cli.show import output, rows
from orchestrator.cli.show.rows import TableLayout
from orchestrator.client.watch_timeouts import WATCH_SECONDS
from orchestrator.terminal.table import compute_column_widths, format_row

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="*", help="pods · pods,svc · pod web-1 web-2 · deploy/web svc/web · all")
    sessions.add_manifest_arguments(parser, "get the objects of this manifest")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS", help="app=web,tier!=cache")
    parser.add_argument("--field-selector", default="", metavar="FIELDS", help="status.phase=Running")
    parser.add_argument("-w", "--watch", action="store_true", help="also print every change")
    parser.add_argument("--watch-only", action="store_true", help="print changes only")
    parser.add_argument("--ignore-not-found", action="store_true", help="do not report missing objects as errors")
    parser.add_argument("--no-headers", action="store_true")
    parser.add_argument("--show-labels", action="store_true")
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
    with CommandSession.from_options(options) as session:
        if options.raw:
            print(session.connection.get_text(options.raw))
            return 0
        selections = select_requested_objects(session, options)
        full_objects = output.needs_full_objects(options.output)
        if options.watch or options.watch_only:
            if options.at:
                raise CommandError("what was does not change: give --watch or --at", code=2)
            return watch_and_print(session, selections, options, full_objects=full_objects)
        return (
            print_full_objects(session, selections, options)
            if full_objects
            else print_tables(session, selections, options)
        )


def select_requested_objects(session: CommandSession, options: argparse.Namespace) -> list[Selection]:
    if not options.filename and not options.kustomize:
        return words.parse_selections(session, options.what)
    from orchestrator.cli.remote import manifests

    selections = []
    for manifest in manifests.read_selected_manifests(options):
        obj = manifest.object
        resource = session.discovery.find_kind(obj["apiVersion"], obj["kind"])
        session.own_namespace = session.resolve_namespace(resource, obj) or session.own_namespace
        selections.append(Selection(resource, (obj["metadata"]["name"],)))
    return selections


def build_selector_query(options: argparse.Namespace) -> dict[str, str | int | bool | None]:
    return {"labelSelector": options.selector, "fieldSelector": options.field_selector}


def fetch_documents(
    session: CommandSession, selection: Selection, options: argparse.Namespace, accept: str, include: str = ""
) -> Iterator[Object]:
    """One response per name, or one per page of the list."""
    resource = selection.resource
    if selection.names:
        if not session.namespace and resource.namespaced:
            raise CommandError("names cannot be combined with -A; give -n NAMESPACE instead", code=2)
        for name in selection.names:
            try:
                path = resource.build_path(session.resolve_namespace(resource), name)
                yield session.connection.get(path, {"includeObject": include}, accept=accept)
            except ApiError as error:
                if error.code != 404:
                    raise
                report_not_found(error, options)
        return
    token = ""
    while True:
        page_query = {**build_selector_query(options), "limit": PAGE_SIZE, "continue": token, "includeObject": include}
        page = session.connection.get(resource.build_path(session.namespace), page_query, accept=accept)
        yield page
        token = (page.get("metadata") or {}).get("continue") or ""
        if not token:
            return


def report_not_found(error: ApiError, options: argparse.Namespace) -> None:
    """Report a missing object and continue with the others; the exit code becomes 1."""
    if not options.ignore_not_found:
        print(error, file=sys.stderr)
        options.failed = True


def print_full_objects(session: CommandSession, selections: Sequence[Selection], options: argparse.Namespace) -> int:
    objects = []
    for selection in selections:
        resource = selection.resource
        type_meta = {"apiVersion": resource.api_version, "kind": resource.kind}
        for document in fetch_documents(session, selection, options, "application/json"):
            items = [document] if selection.names else document.get("items") or []
            objects += [(resource, {**type_meta, **item}) for item in items]
    single = len(selections) == 1 and len(selections[0].names) == 1
    if objects or not single:
        sort_objects(objects, options.sort_by)
        for text in output.format_objects(
            objects, options.output, single=single, managed=options.show_managed_fields, headings=not options.no_headers
        ):
            print(text)
    return 1 if getattr(options, "failed", False) else 0


def sort_objects(objects: list[Any], path: str) -> None:
    if path:
        from orchestrator.cli.show.sorting import build_sort_key

        objects.sort(key=lambda entry: build_sort_key(path, entry[1]))


def build_layout(selection: Selection, options: argparse.Namespace, several: bool) -> TableLayout:
    resource = selection.resource
    show_kind = several or options.show_kind
    return TableLayout(
        wide=options.output == "wide",
        namespaces=options.all_namespaces and resource.namespaced,
        labels=options.show_labels,
        label_columns=tuple(key for argument in options.label_columns for key in argument.split(",")),
        prefix=resource.format_name("") if show_kind else "",
    )


def print_tables(session: CommandSession, selections: Sequence[Selection], options: argparse.Namespace) -> int:
    several = len(selections) > 1
    printed = False
    for selection in selections:
        table_layout = build_layout(selection, options, several)
        lines = fetch_table_lines(session, selection, options, table_layout)
        if lines and printed and several:
            print()
        for text in lines:
            print(text)
        printed = printed or bool(lines)
    failed = getattr(options, "failed", False)
    if not printed and not failed and not options.ignore_not_found:
        report_no_resources(session, selections)
    return 1 if failed else 0


def fetch_table_lines(
    session: CommandSession, selection: Selection, options: argparse.Namespace, table_layout: TableLayout
) -> list[str]:
    definitions: list[Object] = []
    table_rows: list[Object] = []
    include = "Object" if options.sort_by else ""
    for document in fetch_documents(session, selection, options, TABLE, include):
        page = rows.convert_to_table(document, session.now)
        definitions = definitions or page.get("columnDefinitions") or []
        table_rows += page.get("rows") or []
    if options.sort_by:
        from orchestrator.cli.show.sorting import build_sort_key

        table_rows.sort(key=lambda row: build_sort_key(options.sort_by, row["object"]))
    cells = [rows.build_row_cells(row, definitions, table_layout) for row in table_rows]
    if cells and not options.no_headers:
        cells.insert(0, rows.build_header(definitions, table_layout))
    columns = compute_column_widths(cells)
    return [format_row(row, columns) for row in cells]


def report_no_resources(session: CommandSession, selections: Sequence[Selection]) -> None:
    everywhere = not session.namespace or not any(selection.resource.namespaced for selection in selections)
    location = "" if everywhere else f" in {session.namespace} namespace"
    print(f"No resources found{location}", file=sys.stderr)


def watch_and_print(
    session: CommandSession, selections: Sequence[Selection], options: argparse.Namespace, *, full_objects: bool
) -> int:
    """Print the current objects, then each change, until interrupted."""
    if len(selections) != 1 or len(selections[0].names) > 1:
        raise CommandError("watch one type or one object at a time", code=2)
    selection = selections[0]
    resource = selection.resource
    namespace = session.resolve_namespace(resource) if selection.names else session.namespace
    watch_query = build_selector_query(options)
    if selection.names:
        watch_query["fieldSelector"] = f"metadata.name={escape_field_value(selection.names[0])}"
    accept = "application/json" if full_objects else TABLE
    path = resource.build_path(namespace)
    listing = session.connection.get(path, watch_query, accept=accept)
    printer = WatchPrinter(session, selection, options, full_objects=full_objects)
    if not options.watch_only:
        printer.print_listing(listing)
    revision = listing["metadata"]["resourceVersion"]
    renewal = {"timeoutSeconds": WATCH_SECONDS, "allowWatchBookmarks": True}
    while True:
        try:
            for event in session.connection.watch_events(
                path, {**watch_query, **renewal, "resourceVersion": revision}, accept=accept
            ):
                revision = printer.print_event(event) or revision
        except ApiError as error:
            if not needs_new_list(error.status):
                raise
            revision = session.connection.get(path, {**watch_query, "limit": 1})["metadata"]["resourceVersion"]


class WatchPrinter:
    """Prints the rows or objects of a watch. Column widths only grow, so later rows stay aligned."""

    def __init__(
        self, session: CommandSession, selection: Selection, options: argparse.Namespace, *, full_objects: bool
    ) -> None:
        self._session = session
        self._resource = selection.resource
        self._layout = build_layout(selection, options, several=False)
        self._options = options
        self._full_objects = full_objects
        self._definitions: list[Object] = []
        self._column_widths: list[int] = []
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
        cells = [rows.build_row_cells(row, self._definitions, self._layout) for row in table.get("rows") or ()]
        if cells and not self._header_printed:
            cells.insert(0, rows.build_header(self._definitions, self._layout))
            self._header_printed = True
        self._column_widths = compute_column_widths(cells, self._column_widths)
        for row in cells:
            print(format_row(row, self._column_widths), flush=True)
