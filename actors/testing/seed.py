"""Parses seeds given on a command line."""

import random

MAX_RANDOM_SEED = 1_000_000
"""Random seeds are below this number, so that they are easy to read out."""


def parse_seed(text: str) -> int:
    """The number in ``text``, or a random one for "random". Raises ``ValueError``."""
    return random.SystemRandom().randrange(MAX_RANDOM_SEED) if text == "random" else int(text)
