"""How much of the log another member has, as its leader knows it, and how many appends may be in flight to it."""

from enum import Enum

MAX_IN_FLIGHT = 64
"""The most appends that may be in flight to one member. Each holds at most ``RaftSettings.append_bytes``."""
MAX_APPEND_ENTRIES = 1024

NEVER = -1

SNAPSHOT_TIMEOUTS = 10
"""The number of election timeouts after which an unconfirmed snapshot counts as lost and is offered again."""


class ReplicationState(Enum):
    PROBE = "probe"
    """One append at a time, until a reply shows where the logs agree."""
    STREAM = "stream"
    """Appends are sent without waiting for replies."""
    SNAPSHOT = "snapshot"
    """The member needs entries that the leader has compacted. Nothing is sent until it has the snapshot."""


class PeerProgress:
    """The leader's view of one peer's log.

    Invariant: ``match < next``. In STREAM ``next`` runs ahead of the acknowledged entries.
    """

    __slots__ = (
        "_in_flight",
        "_match_at_last_rejection",
        "_window",
        "acked_round",
        "active",
        "match",
        "next",
        "pending_snapshot",
        "probe_sent",
        "protocol",
        "snapshot_timeouts",
        "state",
    )

    def __init__(self, next_index: int) -> None:
        self.match = 0
        self.next = next_index
        self.state = ReplicationState.PROBE
        self.probe_sent = False
        """In PROBE: whether an append is in flight."""
        self.active = True
        """Whether the member was heard from since the last quorum check."""
        self.acked_round = 0
        """The latest heartbeat round that the member answered."""
        self.protocol = 0
        """The ``PROTOCOL`` that the member reported; 0: none yet."""
        self.pending_snapshot = 0
        self.snapshot_timeouts = 0
        """In SNAPSHOT: election timeouts since the snapshot was offered."""
        self._in_flight: list[int] = []
        # How many appends may be in flight: halved by a rejection, one more with each acknowledgement.
        self._window = MAX_IN_FLIGHT
        # The value of ``match`` when a refused append last ended the STREAM state.
        self._match_at_last_rejection = NEVER

    def is_paused(self) -> bool:
        if self.state is ReplicationState.STREAM:
            return len(self._in_flight) >= self._window
        return self.state is ReplicationState.SNAPSHOT or self.probe_sent

    def on_append_sent(self, last: int) -> None:
        """An append whose last entry is ``last`` was sent."""
        if self.state is ReplicationState.STREAM:
            self._in_flight.append(last)
            self.next = last + 1
        else:
            self.probe_sent = True

    def on_append_accepted(self, index: int) -> bool:
        """The member has every entry up to ``index``. Returns whether ``match`` advanced."""
        advanced = index > self.match
        if advanced and self._window < MAX_IN_FLIGHT:
            self._window += 1
        self.match = max(self.match, index)
        self.next = max(self.next, index + 1)
        self._in_flight = [last for last in self._in_flight if last > index]
        if self.state is ReplicationState.PROBE or (
            self.state is ReplicationState.SNAPSHOT and self.match >= self.pending_snapshot
        ):
            self._enter_state(ReplicationState.STREAM)
            self.next = self.match + 1
        return advanced

    def on_append_rejected(self, index: int, hint: int) -> bool:
        """The logs differ at ``index`` and may agree at ``hint``. Returns False if the rejection may be outdated.

        If one append is late, the member rejects all that overtook it. Restarting the stream for each rejection would
        cause as many rejections again. So only the first one counts until ``match`` grows or a heartbeat is answered,
        and the next stream has a smaller window.
        """
        if self.state is ReplicationState.STREAM:
            if index <= self.match or self._match_at_last_rejection == self.match:
                return False
            self._match_at_last_rejection = self.match
            self._window = max(1, self._window // 2)
            self._enter_state(ReplicationState.PROBE)
            self.next = self.match + 1
            return True
        if self.state is ReplicationState.SNAPSHOT or index != self.next - 1:
            return False
        self.next = max(min(index, hint + 1), self.match + 1)
        self.probe_sent = False
        return True

    def start_snapshot(self, index: int) -> None:
        self._enter_state(ReplicationState.SNAPSHOT)
        self.pending_snapshot = index
        self.snapshot_timeouts = 0

    def count_snapshot_timeout(self) -> None:
        """An election timeout passed. After ``SNAPSHOT_TIMEOUTS`` of them the snapshot counts as lost."""
        self.snapshot_timeouts += 1
        if self.snapshot_timeouts >= SNAPSHOT_TIMEOUTS:
            self.on_snapshot_failed()

    def on_snapshot_failed(self) -> None:
        if self.state is ReplicationState.SNAPSHOT:
            self._enter_state(ReplicationState.PROBE)
            self.next = self.match + 1

    def on_snapshot_sent(self, index: int) -> None:
        if self.state is ReplicationState.SNAPSHOT and index >= self.pending_snapshot:
            self._enter_state(ReplicationState.PROBE)
            self.next = max(self.match, index) + 1

    def on_heartbeat_reply(self) -> None:
        """A heartbeat was answered: allows another append, in case one in flight was lost."""
        self.probe_sent, self._match_at_last_rejection = False, NEVER
        if self.state is ReplicationState.STREAM and self.is_paused():
            self._in_flight.pop(0)

    def _enter_state(self, state: ReplicationState) -> None:
        self.state = state
        self.probe_sent = False
        self._in_flight = []
