"""Random fractions for all nodes at once, which break ties between equal scores.

SplitMix64 (Steele, Lea and Flood, "Fast splittable pseudorandom number generators", OOPSLA 2014) on whole arrays: as
fast as ``numpy.random``, whose import takes 3 MB of memory.
"""

from __future__ import annotations

from random import Random

import numpy as np
from numpy.typing import NDArray

FloatScores = NDArray[np.float64]

GOLDEN_GAMMA = np.uint64(0x9E3779B97F4A7C15)
FIRST_MULTIPLIER, SECOND_MULTIPLIER = np.uint64(0xBF58476D1CE4E5B9), np.uint64(0x94D049BB133111EB)
MANTISSA_BITS = 53


def random_fractions(source: Random, count: int) -> FloatScores:
    """Return ``count`` random numbers in [0, 1), seeded with the next 64 bits of ``source``."""
    state = np.arange(1, count + 1, dtype=np.uint64) * GOLDEN_GAMMA + np.uint64(source.getrandbits(64))
    state = (state ^ (state >> np.uint64(30))) * FIRST_MULTIPLIER
    state = (state ^ (state >> np.uint64(27))) * SECOND_MULTIPLIER
    state ^= state >> np.uint64(31)
    fractions: FloatScores = (state >> np.uint64(64 - MANTISSA_BITS)) * np.float64(2.0**-MANTISSA_BITS)
    return fractions
