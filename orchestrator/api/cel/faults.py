"""Compile errors of an expression with their positions, formatted as by Kubernetes."""

from __future__ import annotations

from typing import NamedTuple

MAX_SHOWN = 100
NOWHERE = -1
"""The position of errors that concern the whole expression."""


class Fault(NamedTuple):
    at: int
    message: str


def shown(text: str, faults: list[Fault]) -> str:
    """Each fault with its line of the expression, and a mark below the place."""
    lines = [_shown(text, fault) for fault in sorted(faults, key=lambda fault: fault.at)[:MAX_SHOWN]]
    if len(faults) > MAX_SHOWN:
        lines.append(f"{len(faults) - MAX_SHOWN} more errors were truncated")
    return "\n".join(lines)


def _shown(text: str, fault: Fault) -> str:
    if fault.at == NOWHERE:
        return f"ERROR: <input>:-1:0: {fault.message}"
    before = text[: fault.at]
    start = before.rfind("\n") + 1
    line = text[start:].partition("\n")[0].replace("\t", " ")
    column = fault.at - start
    mark = "".join("．" if ord(each) > 127 else "." for each in line[:column])
    sign = "＾" if line[column : column + 1] > "\x7f" else "^"
    place = f"{before.count(chr(10)) + 1}:{column + 1}"
    return f"ERROR: <input>:{place}: {fault.message}\n | {line}\n | {mark}{sign}"
