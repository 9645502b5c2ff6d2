"""Exponential back-off: 10 s, doubling up to 5 min, reset after 10 min without a failure. Pure."""

import msgspec

from actors.delays import compute_delay

INITIAL_SECONDS = 10.0
MAX_SECONDS = 300.0
RESET_SECONDS = 600.0


class Backoff(msgspec.Struct, frozen=True, gc=False):
    """The state of a back-off.

    ``seconds`` is the delay after the latest failure, 0 if there was none. ``updated`` is when it last increased.
    """

    seconds: float = 0.0
    updated: float = 0.0


def increase_backoff(backoff: Backoff, now: float, max_seconds: float = MAX_SECONDS) -> Backoff:
    """The back-off after one more failure or restart."""
    if backoff.seconds == 0.0 or now - backoff.updated > RESET_SECONDS:
        return Backoff(min(INITIAL_SECONDS, max_seconds), now)
    return Backoff(compute_delay(backoff.seconds, max_seconds, 1), now)


def next_attempt_time(backoff: Backoff, failed_at: float) -> float:
    """When the next attempt may begin after a failure at ``failed_at``; 0.0: at once."""
    if backoff.seconds == 0.0 or failed_at - backoff.updated > RESET_SECONDS:
        return 0.0
    return failed_at + backoff.seconds


def format_go_duration(seconds: float) -> str:
    """A duration in Go's format: ``10s``, ``2m40s``, ``5m0s``."""
    whole_seconds = int(seconds)
    return f"{whole_seconds}s" if whole_seconds < 60 else f"{whole_seconds // 60}m{whole_seconds % 60}s"
