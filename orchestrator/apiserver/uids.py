"""UIDs of objects."""

import random

_VERSION_BITS = 4 << 76 | 2 << 62
_RANDOM_BITS = ~(0xF << 76 | 3 << 62)


def new_uid(source: random.Random) -> str:
    """A version 4 UUID. The source is injected, so that a seeded cluster gives the same ones again."""
    text = (source.getrandbits(128) & _RANDOM_BITS | _VERSION_BITS).to_bytes(16, "big").hex()
    return f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:]}"
