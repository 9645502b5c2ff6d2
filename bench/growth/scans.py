"""Finds quadratic work at small sizes, by counting how often each line runs.

At such sizes, a scan of all objects is too small a part of the total to change the total's ratio. The ratio is
therefore taken for each line. A returned list counts once for each item, because copying a list runs no line.
"""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import Any

import orchestrator
from actors.testing import run
from bench.growth.axis import Axis

SMALL_SIZE, LARGE_SIZE = 5, 20
MAX_RATIO = 2.5
"""The limit for a line's count for each unit, large size over small size. Linear work has 1, and a scan has 3 to 5."""
MIN_COUNT = LARGE_SIZE / 3
"""A line that runs less often for each unit is no scan. A scan of the objects created so far visits half of them."""
SOURCE = Path(orchestrator.__file__).parent
TRACED = ("controllers", "scheduler", "client/cache.py")

Line = tuple[str, int, str]
"""A file, a line number, and the qualified name of the function."""


def find_scans(axis: Axis) -> list[str]:
    """Describe each function in which the work for one unit grows with the size."""
    small, large = count_lines(axis, SMALL_SIZE), count_lines(axis, LARGE_SIZE)
    scans: dict[tuple[str, str], str] = {}
    for line, count in large.items():
        path, number, function = line
        function = function.partition(".<locals>")[0]
        small_count = small.get(line, 0.0)
        if count >= MIN_COUNT and count > MAX_RATIO * small_count and function not in axis.known_scans:
            counts = f"{small_count:.1f} for each unit at size {SMALL_SIZE}, and {count:.1f} at size {LARGE_SIZE}"
            scans.setdefault((path, function), f"{Path(path).relative_to(SOURCE.parent)}:{number} {function}: {counts}")
    return list(scans.values())


def count_lines(axis: Axis, size: int) -> dict[Line, float]:
    """Count how often each traced line runs for each unit of the workload."""
    prefixes = tuple(str(SOURCE / path) for path in (*TRACED, *axis.traced))
    totals: defaultdict[Line, int] = defaultdict(int)
    results: list[dict[Line, float]] = []

    def trace_call(frame: FrameType, event: str, argument: object) -> Any:
        return trace_line if frame.f_code.co_filename.startswith(prefixes) else None

    def trace_line(frame: FrameType, event: str, argument: object) -> Any:
        code = frame.f_code
        if event == "line":
            totals[code.co_filename, frame.f_lineno, code.co_qualname] += 1
        elif type(argument) is list and frame.f_back and frame.f_back.f_trace:
            caller = frame.f_back
            totals[caller.f_code.co_filename, caller.f_lineno, caller.f_code.co_qualname] += len(argument)
        return trace_line

    @contextmanager
    def trace_lines(*, units: int | None = None, pid: int | None = None) -> Iterator[None]:
        previous_tracer = sys.gettrace()
        sys.settrace(trace_call)
        try:
            yield
        finally:
            sys.settrace(previous_tracer)
        results.append({line: total / (units or size) for line, total in totals.items()})

    run(axis.workload(size, trace_lines), seed=1, shuffle=False)
    [counts] = results
    assert counts, "the workload ran no traced line"
    return counts
