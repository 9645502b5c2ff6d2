"""Finds the lines that the copy of a log lacks. All lines are in the CRI format, with their newlines.

A followed log can skip lines when the engine rotates its files. So the end of the log is fetched until it overlaps with
the end of the copy, which proves that nothing lies between them. The copy is the only state, and survives restarts.
"""

from collections.abc import Awaitable, Callable, Sequence
from typing import NamedTuple

TAIL_SIZES = (2, 128, 8192, 131_072)
"""The numbers of lines that are fetched in turn, before the whole log is."""


class MissingLines(NamedTuple):
    lines: list[bytes]
    has_gap: bool = False
    """Whether the runtime has already deleted the place where the copy ends."""


async def fetch_missing_lines(
    fetch_tail: Callable[[int | None], Awaitable[list[bytes]]], copied: Sequence[bytes], *, has_ended: bool
) -> MissingLines:
    """The lines after ``copied``, which are the last lines of the copy. ``fetch_tail(None)`` returns the whole log."""
    for size in (*TAIL_SIZES, None) if copied else (None,):
        lines = await fetch_tail(size)
        is_whole_log = size is None or len(lines) < size
        _end_with_full_line(lines, has_ended=has_ended)
        # Equal lines have the same timestamp, and can be counted only if all lines of that time were fetched.
        if copied and lines and (is_whole_log or lines[0].split(b" ", 1)[0] != copied[-1].split(b" ", 1)[0]):
            matches = [index for index, line in enumerate(lines) if line == copied[-1]][: copied.count(copied[-1])]
            if matches:
                return MissingLines(lines[matches[-1] + 1 :])
        if is_whole_log:
            break
    return MissingLines(lines, has_gap=bool(copied and lines))


def _end_with_full_line(lines: list[bytes], *, has_ended: bool) -> None:
    """Hold back the parts of an unfinished line, which can look alike. The end of the container finishes the line."""
    while lines and (fields := lines[-1].split(b" ", 3))[2] == b"P":
        lines[-1:] = [b" ".join((*fields[:2], b"F", fields[3]))] if has_ended else []
