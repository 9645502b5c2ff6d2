"""Converts sets of completion indexes to text such as ``1,3-5,7`` and back. Pure."""

from orchestrator.controllers.framework.sorted_sets import RangeSet


def parse_indexes(text: str | None, limit: int | None = None) -> RangeSet:
    """Parse the indexes, and omit those from ``limit`` on."""
    runs = []
    for segment in text.split(",") if text else ():
        first, _, last = segment.partition("-")
        if first:
            stop = int(last or first) + 1
            runs.append(range(int(first), stop if limit is None else min(stop, limit)))
    return RangeSet(runs)


def format_indexes(indexes: RangeSet) -> str:
    """Format indexes as text. Three or more consecutive indexes become a range."""
    return ",".join(map(_format_run, indexes.iter_ranges()))


def _format_run(run: range) -> str:
    if len(run) < 3:
        return ",".join(map(str, run))
    return f"{run[0]}-{run[-1]}"
