"""The answer of ``/podium/v1/chain`` as lines of text. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time, short_duration


def lines(told: Object, now: float) -> Iterator[str]:
    """Each step with its revision, age and changed fields; then why the pod got its node."""
    steps = told["steps"]
    if not steps:
        return
    ages = [f"{short_duration(max(now - parse_time(step['time']), 0))} ago" if step["time"] else "" for step in steps]
    numbers, times = len(str(steps[-1]["revision"])), max(map(len, ages))
    yield ""
    yield "How it came to this (revision, time, who did what):"
    before = 0
    known = {step["revision"] for step in steps}
    for step, age in zip(steps, ages, strict=True):
        because = f", because of {step['cause']}" if step["cause"] in known and step["cause"] != before else ""
        head = f"  {step['revision']:>{numbers}}  {age:>{times}}  "
        yield f"{head}{step['by'] or 'somebody'} {step['did']}{because}"
        yield from (f"{' ' * len(head)}  {_one_line(line)}" for line in step["fields"])
        before = step["revision"]
    if told["placement"] is not None:
        yield ""
        yield from _placement(told["placement"])


def _one_line(text: str) -> str:
    """Values are written by users: their line ends and escape sequences must not reach a terminal."""
    return "".join(char if char.isprintable() else repr(char)[1:-1] for char in text)


def _placement(found: Object) -> Iterator[str]:
    yield f"Why {found['node']}: {found['sentence']}"
    yield from (f"  refused: {reason}" for reason in found["refused"])
    width = max((len(one["node"]) for one in found["ranked"]), default=0)
    for one in found["ranked"]:
        scores = ", ".join(f"{plugin} {score}" for plugin, score in one["scores"].items())
        yield f"  {one['node']:<{width}}  {one['total']}{f' ({scores})' if scores else ''}"
