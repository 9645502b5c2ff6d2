"""Lower and upper bounds of sizes and costs. They saturate at the largest unsigned 64-bit integer."""

from __future__ import annotations

import math

Range = tuple[int, int]

MOST = 2**64 - 1
ANY: Range = (0, MOST)
ONE: Range = (1, 1)
NONE: Range = (0, 0)


def plus(*ranges: Range) -> Range:
    return min(sum(each[0] for each in ranges), MOST), min(sum(each[1] for each in ranges), MOST)


def times(one: Range, other: Range) -> Range:
    return min(one[0] * other[0], MOST), min(one[1] * other[1], MOST)


def scaled(range: Range, factor: float) -> Range:
    return _scaled(range[0], factor), _scaled(range[1], factor)


def _scaled(size: int, factor: float) -> int:
    return min(math.ceil(float(size) * factor), MOST)


def united(one: Range, other: Range) -> Range:
    return min(one[0], other[0]), max(one[1], other[1])
