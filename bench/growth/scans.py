"""Finds quadratic work at small sizes, by counting how often each line runs.

At such sizes, a scan of all objects is too small a part of the total to change the total's ratio. The ratio is
therefore taken for each line. A returned list counts once for each item, because copying a list runs no line.
"""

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

SMALL_SIZE, LARGE_SIZE, CONFIRMING_SIZE = 3, 12, 36
MAX_RATIO = 1.8
"""The limit for a line's count for each unit, large size over small size. Linear work has 1, and a scan has 2 to 4."""
MIN_SLOPE = 0.45
"""The least increase of that count for each added object. A scan of the objects created so far has 0.5."""
SOURCE = Path(orchestrator.__file__).parent
TRACED = ("controllers", "scheduler", "client/cache.py")

Line = tuple[str, int, str]
"""A file, a line number, and the qualified name of the function."""


def find_scans(axis: Axis) -> list[str]:
    """Describe each line whose count for one unit grows with the size."""
    small, large = count_lines(axis, SMALL_SIZE), count_lines(axis, LARGE_SIZE)
    suspects = _select_growing_lines(small, large, LARGE_SIZE - SMALL_SIZE)
    suspects = {line for line in suspects if line[2].partition(".<locals>")[0] not in axis.known_scans}
    if not suspects:
        return []
    # A count can also rise once because the batches of a tiny workload differ. The count of a scan keeps rising.
    largest, scans = count_lines(axis, CONFIRMING_SIZE), []
    for line in sorted(suspects & _select_growing_lines(large, largest, CONFIRMING_SIZE - LARGE_SIZE)):
        path, number, function = line
        counts = (
            f"{large[line]:.0f} for each unit at size {LARGE_SIZE}, and {largest[line]:.0f} at size {CONFIRMING_SIZE}"
        )
        scans.append(f"{Path(path).relative_to(SOURCE.parent)}:{number} {function}: {counts}")
    return scans


def _select_growing_lines(small: dict[Line, float], large: dict[Line, float], added: int) -> set[Line]:
    return {
        line for line, count in small.items() if large.get(line, 0) > max(count + MIN_SLOPE * added, count * MAX_RATIO)
    }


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
