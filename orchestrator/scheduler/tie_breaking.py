"""Random fractions for nodes, which break ties between equal scores.

SplitMix64 (Steele, Lea and Flood, "Fast splittable pseudorandom number generators", OOPSLA 2014) on whole arrays: as
fast as ``numpy.random``, whose import takes 3 MB of memory.
"""

from typing import Any

import numpy as np
from numpy.typing import NDArray

FloatScores = NDArray[np.float64]

GOLDEN_GAMMA = 0x9E3779B97F4A7C15
FIRST_MULTIPLIER, SECOND_MULTIPLIER = 0xBF58476D1CE4E5B9, 0x94D049BB133111EB
MASK = 2**64 - 1
MANTISSA_BITS = 53
MIN_ARRAY_SIZE = 12
"""For fewer columns, Python's integers are faster than an array."""


def compute_fractions(seed: int, columns: NDArray[np.int64]) -> FloatScores:
    """Return a number in [0, 1) for each column, which depends only on the column and the 64 bits of ``seed``."""
    if len(columns) < MIN_ARRAY_SIZE:
        return np.array([_mix_bits(seed, column) for column in columns.tolist()], np.float64)
    fractions: FloatScores = _mix_bits(seed, columns.astype(np.uint64))
    return fractions


def _mix_bits(seed: int, column: Any) -> Any:
    state = ((column + 1) * GOLDEN_GAMMA + seed) & MASK
    state = ((state ^ (state >> 30)) * FIRST_MULTIPLIER) & MASK
    state = ((state ^ (state >> 27)) * SECOND_MULTIPLIER) & MASK
    return ((state ^ (state >> 31)) >> (64 - MANTISSA_BITS)) * 2.0**-MANTISSA_BITS
