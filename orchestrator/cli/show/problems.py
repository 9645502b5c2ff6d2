"""Formats the list of everything that needs attention, for ``podium why`` and ``podium status``. Pure."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from orchestrator.cli.hints import format_remedies
from orchestrator.cli.status_view import format_count
from orchestrator.cluster.degradation import Degradation

Object = dict[str, Any]
PROBLEMS_PATH = "/podium/v1/problems"
MAX_NAMED = 3


def format_problems(
    survey: Object, degradations: Sequence[Degradation], scope: str, adapt_commands: Callable[[str], str]
) -> Iterator[str]:
    """``scope`` is such as "in the cluster". ``adapt_commands`` makes the commands in a text fit for pasting."""
    count = len(survey["problems"]) + len(degradations)
    yield f"{format_count(count, 'problem')} {scope}" if count else f"no problem found {scope}"
    for degradation in degradations:
        yield from ("", "the cluster is degraded", f"  {degradation.problem}")
        yield format_remedies(adapt_commands(degradation.remedy))
    for entry in survey["problems"]:
        affected = f" (also affects {_format_objects(entry['affected'])})" if entry["affected"] else ""
        yield from ("", _format_objects([entry]) + affected, f"  {entry['sentence']}")
        if entry["next"]:
            yield format_remedies(adapt_commands(entry["next"]))
    remarks = [
        *(f"in progress: {entry['sentence']}" for entry in survey["inProgress"]),
        *(f"note: {note}" for note in survey["notes"]),
        *(f"not checked: {adapt_commands(gap)}" for gap in survey["unchecked"]),
    ]
    yield from [""] * bool(count and remarks) + remarks


def summarize_problems(survey: Object, why_command: str) -> str:
    """The line of ``podium status``, without its name and symbol."""
    problems, in_progress = survey["problems"], survey["inProgress"]
    found = format_count(len(problems), "problem") if problems else "no problem found"
    found += f": {_format_objects(problems)}" * (len(problems) == 1)
    parts = [
        found,
        f"{len(in_progress)} in progress" * bool(in_progress),
        "not all checked" * bool(survey["unchecked"]),
    ]
    return " · ".join(filter(None, (*parts, why_command * bool(problems or in_progress or survey["unchecked"]))))


def _format_objects(entries: Sequence[Object]) -> str:
    titles = [
        entry["object"] + f" in {entry['namespace']}" * (entry["namespace"] not in ("", "default")) for entry in entries
    ]
    return ", ".join(titles[:MAX_NAMED]) + f" and {len(titles) - MAX_NAMED} more" * (len(titles) > MAX_NAMED)
