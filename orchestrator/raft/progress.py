"""How much of the log another member has, as its leader knows it, and how many appends may be in flight to it."""

from __future__ import annotations

from enum import Enum

MAX_IN_FLIGHT = 64
"""The most appends that may be in flight to one member. Each holds at most ``Settings.append_bytes``."""
MAX_APPEND_ENTRIES = 1024

NEVER = -1

SNAPSHOT_TIMEOUTS = 10
"""The number of election timeouts after which an unconfirmed snapshot counts as lost and is offered again."""


class Pace(Enum):
    PROBE = "probe"
    """One append at a time, until a reply shows where the logs agree."""
    STREAM = "stream"
    """Appends are sent without waiting for replies."""
    SNAPSHOT = "snapshot"
    """The member needs entries that the leader has compacted. Nothing is sent until it has the snapshot."""


class Progress:
    """Invariant: ``match < next``. In STREAM ``next`` runs ahead of the acknowledged entries."""

    __slots__ = (
        "_in_flight",
        "_stepped_back",
        "_window",
        "active",
        "asked",
        "awaited",
        "match",
        "next",
        "pace",
        "protocol",
        "read",
        "snapshot",
    )

    def __init__(self, next_index: int) -> None:
        self.match = 0
        self.next = next_index
        self.pace = Pace.PROBE
        self.asked = False
        """In PROBE: whether an append is in flight."""
        self.active = True
        """Whether the member was heard from since the last quorum check."""
        self.read = 0
        """The latest heartbeat round that the member answered."""
        self.protocol = 0
        """The ``PROTOCOL`` that the member reported; 0: none yet."""
        self.snapshot = 0
        self.awaited = 0
        """In SNAPSHOT: election timeouts since the snapshot was offered."""
        self._in_flight: list[int] = []
        # How many appends may be in flight: halved by a refusal, one more with each acknowledgement.
        self._window = MAX_IN_FLIGHT
        # The value of ``match`` when a refused append last ended the STREAM state.
        self._stepped_back = NEVER

    def paused(self) -> bool:
        if self.pace is Pace.STREAM:
            return len(self._in_flight) >= self._window
        return self.pace is Pace.SNAPSHOT or self.asked

    def sent(self, last: int) -> None:
        """An append whose last entry is ``last`` was sent."""
        if self.pace is Pace.STREAM:
            self._in_flight.append(last)
            self.next = last + 1
        else:
            self.asked = True

    def agreed(self, index: int) -> bool:
        """The member has every entry up to ``index``. Returns whether ``match`` advanced."""
        news = index > self.match
        if news and self._window < MAX_IN_FLIGHT:
            self._window += 1
        self.match = max(self.match, index)
        self.next = max(self.next, index + 1)
        self._in_flight = [last for last in self._in_flight if last > index]
        if self.pace is Pace.PROBE or (self.pace is Pace.SNAPSHOT and self.match >= self.snapshot):
            self._become(Pace.STREAM)
            self.next = self.match + 1
        return news

    def refused(self, index: int, hint: int) -> bool:
        """The logs differ at ``index`` and may agree at ``hint``. Returns False if the refusal may be outdated.

        If one append is late, the member refuses all that overtook it. Restarting the stream for each refusal would
        cause as many refusals again. So only the first one counts until ``match`` grows or a heartbeat is answered, and
        the next stream has a smaller window.
        """
        if self.pace is Pace.STREAM:
            if index <= self.match or self._stepped_back == self.match:
                return False
            self._stepped_back = self.match
            self._window = max(1, self._window // 2)
            self._become(Pace.PROBE)
            self.next = self.match + 1
            return True
        if self.pace is Pace.SNAPSHOT or index != self.next - 1:
            return False
        self.next = max(min(index, hint + 1), self.match + 1)
        self.asked = False
        return True

    def needs_snapshot(self, index: int) -> None:
        self._become(Pace.SNAPSHOT)
        self.snapshot = index
        self.awaited = 0

    def await_snapshot(self) -> None:
        """An election timeout passed. After ``SNAPSHOT_TIMEOUTS`` of them the snapshot counts as lost."""
        self.awaited += 1
        if self.awaited >= SNAPSHOT_TIMEOUTS:
            self.snapshot_failed()

    def snapshot_failed(self) -> None:
        if self.pace is Pace.SNAPSHOT:
            self._become(Pace.PROBE)
            self.next = self.match + 1

    def snapshot_sent(self, index: int) -> None:
        if self.pace is Pace.SNAPSHOT and index >= self.snapshot:
            self._become(Pace.PROBE)
            self.next = max(self.match, index) + 1

    def unanswered(self) -> None:
        """A heartbeat was answered: allows another append, in case one in flight was lost."""
        self.asked, self._stepped_back = False, NEVER
        if self.pace is Pace.STREAM and self.paused():
            self._in_flight.pop(0)

    def _become(self, pace: Pace) -> None:
        self.pace = pace
        self.asked = False
        self._in_flight = []
