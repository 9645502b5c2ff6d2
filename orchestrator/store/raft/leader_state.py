"""What only a leader keeps: the progress of other members, and reads that wait until its leadership is confirmed."""

from collections import deque
from collections.abc import Callable

import msgspec

from orchestrator.store.raft.entry import LogEntry, LogPosition
from orchestrator.store.raft.messages import AppendEntries, Heartbeat, InstallSnapshot, RaftMessage
from orchestrator.store.raft.progress import MAX_APPEND_ENTRIES, PeerProgress, ReplicationState
from orchestrator.store.raft.quorum import quorum_value
from orchestrator.store.raft.raftlog import RaftLog
from orchestrator.store.raft.ready import ReadIndex
from orchestrator.store.raft.settings import RaftSettings

MAX_WAITING_READS = 65_536
"""The most reads that may wait for a heartbeat round. Further ones are returned as lost."""

MAX_ROUNDS = 1024
"""The most heartbeat rounds that may wait for a majority.

Beyond this the oldest is dropped; a later one replaces it.
"""


class _PendingRead(msgspec.Struct, frozen=True):
    round: int
    token: int
    index: int


class LeaderState:
    """The state of a leader during one term. It is dropped when the term or the quorum is lost."""

    def __init__(self, settings: RaftSettings, term: int, log: RaftLog) -> None:
        self._member = member = settings.member
        self._append_bytes = settings.append_bytes
        self._term = term
        self._log = log
        self._voters = log.config.voters
        self.peers = {peer: PeerProgress(log.last_index + 1) for peer in log.config.members if peer != member}
        self.transferee = 0
        """The member to which the leadership is being transferred (0: none)."""
        self._reads: deque[_PendingRead] = deque()
        # Tokens of reads that arrived before this term's first commit: until then the leader does not know what is
        # committed (§8).
        self._early_reads: list[int] = []
        self._round = 0
        # Whether a read waits for a round that has not begun.
        self._round_requested = False
        # The unconfirmed rounds: the number and the first tick of each.
        self._rounds: deque[tuple[int, int]] = deque()
        self._current_tick = 0
        self._lease_ticks = settings.lease_ticks
        self._lease_end = 0

    def apply_membership(self) -> None:
        """Applies a new configuration: starts replicating to new members and stops for removed ones."""
        config = self._log.config
        self._voters = config.voters
        for peer in config.members:
            if peer != self._member and peer not in self.peers:
                self.peers[peer] = PeerProgress(self._log.last_index + 1)
        for peer in [peer for peer in self.peers if peer not in config.members]:
            del self.peers[peer]
        if self.transferee not in self.peers:
            self.transferee = 0

    def tick(self) -> None:
        self._current_tick += 1

    def commit_index(self) -> int:
        """The highest index that a majority has on disk."""
        matches = {peer: progress.match for peer, progress in self.peers.items()}
        matches[self._member] = self._log.saved
        return quorum_value(self._voters, matches)

    def send_appends(self, peer: int, send: Callable[[RaftMessage], None], *, empty: bool = False) -> None:
        """Sends ``peer`` the entries (or the snapshot) that it lacks, as far as flow control allows.

        ``empty``: sends an append even if no entry is missing.
        """
        progress = self.peers[peer]
        while not progress.is_paused():
            previous = progress.next - 1
            term = self._log.term_at(previous)
            if term is None:
                progress.start_snapshot(self._log.base.index)
                position = self._log.base
                send(InstallSnapshot(self._member, peer, self._term, position, self._log.config_at(position.index)))
                return
            entries = _take_append_batch(self._log, progress.next, self._append_bytes)
            if not entries and not empty:
                return
            position = LogPosition(previous, term)
            send(AppendEntries(self._member, peer, self._term, position, entries, self._log.commit))
            if not entries and progress.state is ReplicationState.STREAM:
                return
            progress.on_append_sent(entries[-1].index if entries else previous)
            empty = False

    def broadcast_appends(self, send: Callable[[RaftMessage], None], *, empty: bool = False) -> None:
        for peer in self.peers:
            self.send_appends(peer, send, empty=empty)

    def broadcast_heartbeat(self, send: Callable[[RaftMessage], None]) -> None:
        """Begins a heartbeat round. Each peer is told to commit only entries that it is known to have."""
        self._round += 1
        self._round_requested = False
        if len(self._rounds) >= MAX_ROUNDS:
            self._rounds.popleft()
        self._rounds.append((self._round, self._current_tick))
        for peer, progress in self.peers.items():
            commit = min(progress.match, self._log.commit)
            send(Heartbeat(self._member, peer, self._term, commit, self._round, self._log.commit))

    def check_quorum(self) -> bool:
        """Whether a majority was heard from since the last call."""
        active = {peer: int(progress.active) for peer, progress in self.peers.items()}
        active[self._member] = 1
        for progress in self.peers.values():
            progress.active = False
            progress.count_snapshot_timeout()
        return quorum_value(self._voters, active) == 1

    def request_read_index(self, token: int) -> int | None:
        """The index at which to serve the read if the lease allows it now. Otherwise None, and the read waits."""
        if self._log.term_at(self._log.commit) != self._term:
            self._early_reads.append(token)
        elif self.has_lease():
            return self._log.commit
        else:
            self._reads.append(_PendingRead(self._round + 1, token, self._log.commit))
            self._round_requested = True
        return None

    def has_lease(self) -> bool:
        """Whether the lease still rules out another leader. It does not after a transfer: see ``give_up_lease``."""
        return self._current_tick < self._lease_end and self._lease_ticks > 0

    def give_up_lease(self) -> None:
        """Ends the lease for the rest of this term, because another member was told to stand for election at once."""
        self._lease_ticks = 0

    def is_read_queue_full(self) -> bool:
        return len(self._reads) + len(self._early_reads) >= MAX_WAITING_READS

    def start_deferred_reads(self) -> list[ReadIndex]:
        """This term's first entry is committed: starts the reads that waited for it. Returns those served at once."""
        tokens, self._early_reads = self._early_reads, []
        indices = [(token, self.request_read_index(token)) for token in tokens]
        return [ReadIndex(token, index) for token, index in indices if index is not None]

    def begin_read_round(self, send: Callable[[RaftMessage], None]) -> bool:
        """Begins one heartbeat round for all reads since the last round. Returns whether there were such reads."""
        requested = self._round_requested
        if requested:
            self.broadcast_heartbeat(send)
        return requested

    def pop_confirmed_reads(self) -> list[ReadIndex]:
        """Removes and returns the reads that a majority has confirmed."""
        rounds = {peer: progress.acked_round for peer, progress in self.peers.items()}
        rounds[self._member] = self._round
        confirmed = quorum_value(self._voters, rounds)
        while self._rounds and self._rounds[0][0] <= confirmed:
            self._lease_end = self._rounds.popleft()[1] + self._lease_ticks
        served = []
        while self._reads and self._reads[0].round <= confirmed:
            read = self._reads.popleft()
            served.append(ReadIndex(read.token, read.index))
        return served

    def abandon_reads(self) -> list[int]:
        """The tokens of all waiting reads. They fail because the leadership is lost."""
        return [*self._early_reads, *(read.token for read in self._reads)]


def _take_append_batch(log: RaftLog, start: int, limit: int) -> list[LogEntry]:
    """As many entries from ``start`` on as fit into one append, at least one if there is any."""
    entries = log.slice(start, min(log.last_index, start + MAX_APPEND_ENTRIES - 1))
    size = 0
    for position, entry in enumerate(entries):
        size += len(entry.payload)
        if size > limit and position:
            return entries[:position]
    return entries
