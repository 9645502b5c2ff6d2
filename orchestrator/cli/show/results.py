"""Prints what a verb has done to each object, or would do in a dry run."""

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.show import output

Object = dict[str, Any]


def add_dry_run_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--dry-run",
        nargs="?",
        const="client",
        choices=("none", "server", "client"),
        default="none",
        help="change nothing; with `server`, the server still checks each request",
    )


def add_result_arguments(parser: argparse.ArgumentParser) -> None:
    add_dry_run_argument(parser)
    output.add_output_arguments(parser)


def mark_dry_run(text: str, options: argparse.Namespace) -> str:
    dry_run = getattr(options, "dry_run", "none")
    return text if dry_run == "none" else f"{text} ({dry_run} dry run)"


class ResultPrinter:
    """Prints one line for each object, or the object in the form of ``-o``.

    With ``as_list``, several objects are printed together by ``finish``, as one List.
    """

    def __init__(self, options: argparse.Namespace, *, as_list: bool = False) -> None:
        self._options = options
        self._form: str = getattr(options, "output", "")
        self._as_list = as_list
        self._pending: list[tuple[DiscoveredResource, Object]] = []
        self._has_printed = False
        if self._form and not output.needs_full_objects(self._form):
            raise CommandError(f"-o {self._form} is only for tables; use yaml, json or name", code=2)

    def print(self, resource: DiscoveredResource, obj: Object, operation: str) -> None:
        if not self._form:
            name = obj["metadata"].get("name") or "<unknown>"  # Only the server turns a generateName into a name.
            print(mark_dry_run(f"{resource.format_name(name)} {operation}", self._options), flush=True)
            return
        self._pending.append((resource, obj))
        if not self._as_list:
            self.finish()

    def finish(self) -> None:
        results, self._pending = self._pending, []
        if not results:
            return
        if self._has_printed and self._form == "yaml":
            print("---")
        managed = getattr(self._options, "show_managed_fields", False)
        single, headings = len(results) == 1, not self._has_printed
        for line in output.format_objects(results, self._form, single=single, managed=managed, headings=headings):
            print(line, flush=True)
        self._has_printed = True
