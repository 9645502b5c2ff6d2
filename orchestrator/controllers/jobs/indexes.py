"""Converts sets of completion indexes to text such as ``1,3-5,7`` and back. Pure."""

from __future__ import annotations

from collections.abc import Iterable


def parse_indexes(text: str | None) -> set[int]:
    indexes: set[int] = set()
    for segment in (text or "").split(","):
        first, _, last = segment.partition("-")
        if first:
            indexes.update(range(int(first), int(last or first) + 1))
    return indexes


def format_indexes(indexes: Iterable[int]) -> str:
    """Format indexes as text. Three or more consecutive indexes become a range."""
    segments: list[str] = []
    run: list[int] = []
    for index in sorted(indexes):
        if run and index != run[-1] + 1:
            segments.append(_format_run(run))
            run = []
        run.append(index)
    if run:
        segments.append(_format_run(run))
    return ",".join(segments)


def _format_run(run: list[int]) -> str:
    if len(run) < 3:
        return ",".join(map(str, run))
    return f"{run[0]}-{run[-1]}"
