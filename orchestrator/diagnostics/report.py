"""The response of ``/podium/v1/chain`` as lines of text. Pure."""

from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import format_short_duration, parse_time


def format_chain(response: Object, now: float) -> Iterator[str]:
    """Each step with its revision, age and changed fields; then why the pod got its node."""
    steps = response["steps"]
    if not steps:
        return
    ages = [
        f"{format_short_duration(max(now - parse_time(step['time']), 0))} ago" if step["time"] else "" for step in steps
    ]
    revision_width, age_width = len(str(steps[-1]["revision"])), max(map(len, ages))
    yield ""
    yield "How it came to this (revision, time, who did what):"
    before = 0
    known = {step["revision"] for step in steps}
    for step, age in zip(steps, ages, strict=True):
        because = f", because of {step['cause']}" if step["cause"] in known and step["cause"] != before else ""
        head = f"  {step['revision']:>{revision_width}}  {age:>{age_width}}  "
        yield f"{head}{step['by'] or 'somebody'} {step['did']}{because}"
        yield from (f"{' ' * len(head)}  {_escape_control_characters(line)}" for line in step["fields"])
        before = step["revision"]
    if response["placement"] is not None:
        yield ""
        yield from _format_placement(response["placement"])


def _escape_control_characters(text: str) -> str:
    """Values are written by users: their line ends and escape sequences must not reach a terminal."""
    return "".join(char if char.isprintable() else repr(char)[1:-1] for char in text)


def _format_placement(placement: Object) -> Iterator[str]:
    yield f"Why {placement['node']}: {placement['sentence']}"
    yield from (f"  refused: {reason}" for reason in placement["refused"])
    width = max((len(ranked_node["node"]) for ranked_node in placement["ranked"]), default=0)
    for ranked_node in placement["ranked"]:
        scores = ", ".join(f"{plugin} {score}" for plugin, score in ranked_node["scores"].items())
        yield f"  {ranked_node['node']:<{width}}  {ranked_node['total']}{f' ({scores})' if scores else ''}"
