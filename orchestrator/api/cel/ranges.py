"""Lower and upper bounds of sizes and costs. They saturate at the largest unsigned 64-bit integer."""

import math

Range = tuple[int, int]

MAX_UINT64 = 2**64 - 1
ANY: Range = (0, MAX_UINT64)
ONE: Range = (1, 1)
NONE: Range = (0, 0)


def add_ranges(*ranges: Range) -> Range:
    return min(sum(bounds[0] for bounds in ranges), MAX_UINT64), min(sum(bounds[1] for bounds in ranges), MAX_UINT64)


def multiply_ranges(first: Range, second: Range) -> Range:
    return min(first[0] * second[0], MAX_UINT64), min(first[1] * second[1], MAX_UINT64)


def scale_range(bounds: Range, factor: float) -> Range:
    return _scale_bound(bounds[0], factor), _scale_bound(bounds[1], factor)


def _scale_bound(size: int, factor: float) -> int:
    return min(math.ceil(float(size) * factor), MAX_UINT64)


def unite_ranges(first: Range, second: Range) -> Range:
    return min(first[0], second[0]), max(first[1], second[1])
