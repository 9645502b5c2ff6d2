"""The loop of the verbs: runs an action on each selected object, prints its result, and goes on after a failure."""

import argparse
import sys
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.selection import SelectedObject, select_objects
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.results import ResultPrinter

Object = dict[str, Any]
CONFLICT_ATTEMPTS = 20
"""Controllers write an object's status several times in a row, and each write changes its resourceVersion."""


class Result(NamedTuple):
    """What an action has done, such as "scaled". ``resource`` is set if ``object`` is not the selected object."""

    operation: str
    object: Object | None = None
    resource: DiscoveredResource | None = None


Action = Callable[[SelectedObject, argparse.Namespace], Result | None]


def visit_selection(
    options: argparse.Namespace,
    words: Sequence[str],
    action: Action,
    *,
    bare_type: bool = False,
    needs_match: bool = False,
    as_list: bool = False,
) -> int:
    """Run a whole verb, and return its exit code."""
    printer = ResultPrinter(options, as_list=as_list)
    with CommandSession.from_options(options) as session:
        targets = select_objects(session, options, words, bare_type=bare_type)
        if not visit_objects(targets, options, action, printer):
            report_no_match(session, is_failure=needs_match)
    return session.exit_code


def visit_objects(
    targets: Iterable[SelectedObject], options: argparse.Namespace, action: Action, printer: ResultPrinter
) -> int:
    """Return the number of targets. A failure is reported to the target's session."""
    count = 0
    try:
        for target in targets:
            count += 1
            with target.session.continue_after_failure():
                if result := action(target, options):
                    obj = result.object or {"metadata": {"name": target.name}}
                    printer.print(result.resource or target.resource, obj, result.operation)
    finally:
        printer.finish()
    return count


def report_no_match(session: CommandSession, *, is_failure: bool = False) -> None:
    """Say that the selection is empty, unless an error has already said why."""
    if session.exit_code:
        return
    if is_failure:
        raise CommandError("no object matches the selection")
    print("No resources found", file=sys.stderr)


def retry_on_conflict[T](read_and_write: Callable[[], T]) -> T:
    """Repeat a write that depends on a read, if another client has written in between."""
    for _ in range(CONFLICT_ATTEMPTS - 1):
        try:
            return read_and_write()
        except ApiError as error:
            if error.reason != "Conflict":
                raise
    return read_and_write()
