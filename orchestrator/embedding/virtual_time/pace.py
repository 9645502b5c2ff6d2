"""Decides from the requests of real-time clients how fast the virtual time of ``podium test --virtual`` passes. Pure.

A client waits while it has a request in flight, such as a watch, or while it repeats a read on a connection that it
keeps. An open connection alone says nothing: every short command has one.
"""

from collections.abc import Collection, Hashable
from dataclasses import dataclass, field

ADVANCE_PATH = "/podium/v1/advance"
"""The route by which a client advances the time itself."""
MIN_STEP_SECONDS = 0.01
MAX_STEP_SECONDS = 36.0
STEP_SHARE = 0.1
"""Each step is this share of the virtual time waited so far, so a short wait overshoots its end only a little."""
LATE_SECONDS = 0.1
"""A client counts as polling until its next read is overdue by one interval and this much."""
MAX_READS = 1024
"""The most reads remembered for a connection. A client that makes more different ones starts anew."""


@dataclass(slots=True)
class ConnectionReads:
    """What one connection has read since its last write."""

    latest: dict[str, float] = field(default_factory=dict)
    """By URL: the real time of the latest read."""
    polls_until: float = 0.0


class TimePacer:
    """Tracks whether clients wait. ``now`` is always real, monotonic time."""

    def __init__(self) -> None:
        self.is_paused = False
        """Whether no request has come since the last ``advance``: the test sees the time that it set."""
        self._reads: dict[Hashable, ConnectionReads] = {}
        self._waited = 0.0
        self._awaited_polls: dict[Hashable, float] = {}
        """For each connection that has not asked since the latest fault: when its poll is overdue."""

    def record_request(self, connection: Hashable, read_url: str, now: float) -> bool:
        """Note a request; ``read_url`` is its URL if it is a read, else "". Returns whether it continues a poll."""
        self.is_paused = False
        self._awaited_polls.pop(connection, None)
        if not read_url:
            self._reads.pop(connection, None)
            return False
        reads = self._reads.setdefault(connection, ConnectionReads())
        if len(reads.latest) >= MAX_READS:
            reads.latest.clear()
        was_polling, previous_read = now < reads.polls_until, reads.latest.get(read_url)
        reads.latest[read_url] = now
        reads.polls_until = 0.0 if previous_read is None else now + 2 * (now - previous_read) + LATE_SECONDS
        return was_polling and previous_read is not None

    def reset_waits(self, *, pause: bool) -> None:
        """The test has injected a fault or, with ``pause``, advanced time. Earlier waits must not carry past that."""
        self.is_paused |= pause
        self._reads.clear()
        self._waited = 0.0

    def await_polls(self, now: float) -> bool:
        """Hold the time until each polling client has asked again or is overdue. Returns whether there is one."""
        self._awaited_polls = {key: reads.polls_until for key, reads in self._reads.items()} | self._awaited_polls
        return self.is_poll_awaited(now)

    def is_poll_awaited(self, now: float) -> bool:
        self._awaited_polls = {key: until for key, until in self._awaited_polls.items() if now < until}
        return bool(self._awaited_polls)

    def is_client_waiting(self, connections: Collection[Hashable], now: float, *, in_flight: int = 0) -> bool:
        """Whether a client waits. ``connections`` are those that are open, ``in_flight`` counts open requests."""
        for closed in self._reads.keys() - set(connections):
            del self._reads[closed]
            self._awaited_polls.pop(closed, None)
        if in_flight or any(now < reads.polls_until for reads in self._reads.values()):
            return True
        self._waited = 0.0
        return False

    def step(self) -> float:
        """The virtual seconds of the next jump of a wait."""
        seconds = min(max(STEP_SHARE * self._waited, MIN_STEP_SECONDS), MAX_STEP_SECONDS)
        self._waited += seconds
        return seconds
