"""``podium api-resources``: list the resources that the server serves."""

import argparse
from collections.abc import Iterable

from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession
from orchestrator.terminal.table import format_table

HEADER = ["NAME", "SHORTNAMES", "APIVERSION", "NAMESPACED", "KIND"]


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--api-group", default=None, metavar="GROUP", help='"" is the core group')
    parser.add_argument(
        "--namespaced",
        nargs="?",
        const="true",
        choices=("true", "false"),
        help="only namespaced resources, or only the others",
    )
    parser.add_argument("--verbs", default="", metavar="VERB,...", help="only resources that support all these verbs")
    parser.add_argument("--categories", default="", metavar="NAME,...", help="only resources of these categories")
    parser.add_argument("--no-headers", action="store_true", help="omit the header row")
    parser.add_argument(
        "-o", "--output", choices=("wide", "name"), default="", help="add the verbs and categories, or print only names"
    )
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        resources = filter_resources(session.discovery.list_resources(fresh=True), options)
    if options.output == "name":
        print("".join(f"{entry.plural_name}\n" for entry in resources), end="")
        return 0
    rows = [build_row(entry, wide=options.output == "wide") for entry in resources]
    if not options.no_headers:
        rows.insert(0, [*HEADER, "VERBS", "CATEGORIES"] if options.output == "wide" else HEADER)
    print("\n".join(format_table(rows)))
    return 0


def filter_resources(resources: Iterable[DiscoveredResource], options: argparse.Namespace) -> list[DiscoveredResource]:
    verbs = {part for part in options.verbs.split(",") if part}
    categories = {part for part in options.categories.split(",") if part}
    matches = [
        entry
        for entry in resources
        if entry.preferred
        and verbs <= set(entry.verbs)
        and categories <= set(entry.categories)
        and options.api_group in (None, entry.group)
        and options.namespaced in (None, "true" if entry.namespaced else "false")
    ]
    return sorted(matches, key=lambda entry: (entry.group, entry.resource))


def build_row(entry: DiscoveredResource, *, wide: bool) -> list[str]:
    cells = [
        entry.resource,
        ",".join(entry.short_names),
        entry.api_version,
        "true" if entry.namespaced else "false",
        entry.kind,
    ]
    return [*cells, ",".join(entry.verbs), ",".join(entry.categories)] if wide else cells
