"""The retention limits of the recorded history."""

import msgspec

MIN_BYTES = 64 << 20
"""The smallest permitted size. Each file begins with a copy of the state, and with a smaller limit these copies could
use most of the space."""
MIN_SECONDS = 600.0
"""The shortest permitted retention time. The store itself keeps nearly as much history."""


class ArchiveRetention(msgspec.Struct, frozen=True):
    """Old changes are removed, a file at a time, after ``seconds`` or when all files together exceed ``bytes``."""

    seconds: float = 86_400.0
    bytes: int = 1 << 30
