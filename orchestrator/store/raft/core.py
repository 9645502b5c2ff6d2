"""One member of a Raft group: every input and every transition between its roles.

Sections cited are those of the Raft paper (extended version) and of Ongaro's thesis. The owner calls ``tick``,
``step``, ``propose`` and ``request_read_index``, takes the resulting work from ``ready``, does it in the order given
there, and confirms it with ``advance``. Pre-vote and check-quorum are always on: a member that was partitioned does not
disrupt the group when it returns, and a leader that no longer reaches a majority steps down.
"""

from enum import Enum
from typing import assert_never

from orchestrator.store.raft.config import Membership, UnsafeMembershipChange, encode_config, validate_membership_change
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.raft.leader_state import LeaderState
from orchestrator.store.raft.messages import (
    PROTOCOL,
    AppendEntries,
    AppendReply,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
    RaftMessage,
    TimeoutNow,
    VoteReply,
    VoteRequest,
)
from orchestrator.store.raft.progress import ReplicationState
from orchestrator.store.raft.quorum import tally_votes
from orchestrator.store.raft.raftlog import RaftLog
from orchestrator.store.raft.ready import ReadIndex, Ready
from orchestrator.store.raft.settings import RaftSettings

NO_MEMBER = 0
VOTE_RETRY_TICKS = 2
"""The delay in ticks before a candidate asks silent voters again. They ignore it while they hear the old leader."""

STAGGER_TICKS = 4
"""Ticks between the campaigns of two voters whose connections to the leader broke. The first wins within that time."""


class Role(Enum):
    FOLLOWER = "follower"
    PRECANDIDATE = "precandidate"
    CANDIDATE = "candidate"
    LEADER = "leader"


class NotLeader(Exception):
    """Only the leader can do this. ``leader`` is the member to ask instead (0: unknown)."""

    def __init__(self, member: int, leader: int) -> None:
        super().__init__(
            f"member {member} does not lead; member {leader} does" if leader else f"{member} knows no leader"
        )
        self.member = member
        self.leader = leader


class Raft:
    def __init__(
        self,
        settings: RaftSettings,
        state: HardState,
        snapshot_position: LogPosition,
        entries: list[LogEntry],
        config: Membership | None = None,
    ) -> None:
        """Restore a member from the state read from disk.

        ``config`` is the membership at ``snapshot_position``, None for the founding membership.
        """
        self.settings = settings
        self.member = settings.member
        self.log = RaftLog(snapshot_position, entries, state.commit, config or Membership(settings.voters))
        self.term = state.term
        self.vote = state.vote
        self.role = Role.FOLLOWER
        self.leader = NO_MEMBER
        self._leader_state: LeaderState | None = None
        self._votes: dict[int, bool] = {}
        self._vote_request = VoteRequest(self.member, NO_MEMBER, 0, LogPosition())
        self._election_elapsed = 0
        self._heartbeat_elapsed = 0
        self._election_timeout = 0
        # Ticks since a leader was heard. With read leases, a restarted member assumes that it heard one just before the
        # restart: that leader's lease may rely on it.
        self._ticks_since_leader = 0 if state.term and settings.lease_ticks else settings.election_ticks
        # The highest commit index that a leader has reported.
        self._leader_commit = 0
        self._persisted_state = state
        self._early_messages: list[RaftMessage] = []
        self._messages: list[RaftMessage] = []
        self._reads: list[ReadIndex] = []
        self._lost_reads: list[int] = []
        self._snapshot_to_restore: LogPosition | None = None
        self._reset_election_timeout()

    @property
    def config(self) -> Membership:
        """The membership in effect."""
        return self.log.config

    @property
    def committed(self) -> int:
        """The highest index that this member knows to be committed; its own log may still end before it."""
        return max(self._leader_commit, self.log.commit)

    # Inputs

    def tick(self) -> None:
        """Advances the clock by one tick."""
        self._election_elapsed += 1
        self._ticks_since_leader += 1
        if self._leader_state is not None:
            self._tick_leader(self._leader_state)
        elif self._election_elapsed >= self._election_timeout:
            self.campaign()
        elif self.role is not Role.FOLLOWER and self._election_elapsed % VOTE_RETRY_TICKS == 0:
            self._send_pending_vote_requests()

    def campaign(self) -> None:
        """Stands for election now, beginning with a pre-vote (thesis §9.6). Does nothing while another member leads."""
        if self._can_campaign() and not (self._has_active_leader() and len(self.config.voters) > 1):
            self._become_precandidate()

    def propose(self, payloads: list[bytes]) -> int:
        """Appends entries; returns the first index. Raises ``NotLeader``, also during a leadership transfer."""
        leader_state = self._leader_state
        if leader_state is None or leader_state.transferee:
            raise NotLeader(self.member, self.leader if leader_state is None else leader_state.transferee)
        first = self.log.last_index + 1
        term = self.term
        self.log.append([LogEntry(first + offset, term, payload) for offset, payload in enumerate(payloads)])
        leader_state.broadcast_appends(self._early_messages.append)
        return first

    def reconfigure(self, config: Membership) -> int:
        """Changes the membership and returns the index of its entry.

        Raises ``NotLeader``, or ``UnsafeMembershipChange`` if the change is refused.

        The previous change must be committed, and so must an entry of this leader's term. Otherwise two leaders could
        make different changes whose majorities share no member (erratum to thesis §4.1, raft-dev, July 2015).
        """
        leader_state = self._leader_state
        if leader_state is None or leader_state.transferee:
            raise NotLeader(self.member, self.leader if leader_state is None else leader_state.transferee)
        validate_membership_change(self.config, config)
        if self.log.config_index > self.log.commit:
            raise UnsafeMembershipChange(
                f"the change of the membership at {self.log.config_index} is not committed yet: try again"
            )
        if self.log.term_at(self.log.commit) != self.term:
            raise UnsafeMembershipChange(f"the leader of term {self.term} has not committed an entry yet: try again")
        index = self.log.last_index + 1
        self.log.append_config(LogEntry(index, self.term, encode_config(config)), config)
        leader_state.apply_membership()
        leader_state.broadcast_appends(self._early_messages.append)
        return index

    def request_read_index(self, token: int) -> None:
        """Requests a linearizable read (§8). ``Ready`` returns the token in ``reads`` or ``lost_reads``."""
        leader_state = self._leader_state
        if leader_state is None or leader_state.is_read_queue_full():
            self._lost_reads.append(token)
            return
        index = leader_state.request_read_index(token)
        if index is not None:
            self._reads.append(ReadIndex(token, index))

    def replication_lag(self, member: int) -> int | None:
        """How many committed entries ``member`` may still lack. None if this member does not lead or know it."""
        progress = self._leader_state.peers.get(member) if self._leader_state is not None else None
        return None if progress is None else max(0, self.log.commit - progress.match)

    def member_protocol(self, member: int) -> int:
        """The ``PROTOCOL`` that ``member`` speaks; 0 if unknown. Only a leader knows that of other members."""
        if member == self.member:
            return PROTOCOL
        progress = self._leader_state.peers.get(member) if self._leader_state is not None else None
        return 0 if progress is None else progress.protocol

    def transfer_leadership(self, to: int) -> None:
        """Transfers the leadership to the voter ``to`` (thesis §3.10), or gives up after an election timeout.

        Raises ``NotLeader``.
        """
        leader_state = self._leader_state
        if leader_state is None:
            raise NotLeader(self.member, self.leader)
        if to == self.member or to not in self.config.voters:
            return
        leader_state.transferee = to
        self._election_elapsed = 0
        self._maybe_send_timeout_now(leader_state)

    def on_snapshot_failed(self, peer: int) -> None:
        """The snapshot did not reach ``peer``: offers it again without waiting for the timeout."""
        if self._leader_state is not None and peer in self._leader_state.peers:
            self._leader_state.peers[peer].on_snapshot_failed()

    def on_snapshot_sent(self, peer: int, index: int) -> None:
        """Records that ``peer`` received the whole snapshot at ``index``. The peer's next reply to an append shows
        whether it kept the snapshot."""
        if self._leader_state is not None and peer in self._leader_state.peers:
            self._leader_state.peers[peer].on_snapshot_sent(index)

    def on_connection_lost(self, member: int) -> None:
        """The connection to ``member`` broke. If it was the leader, this member soon stands for election.

        Voters wait for different times, to avoid a split vote. Those that still hear the leader ignore the request, so
        a single broken connection deposes nobody. With read leases the full election timeout applies, because the lease
        relies on it.
        """
        if member != self.leader or self._leader_state is not None or self.settings.lease_ticks:
            return
        self.leader = NO_MEMBER
        self._ticks_since_leader = self.settings.election_ticks
        others = [voter for voter in self.config.voters if voter != member]
        self._election_elapsed = 0
        self._election_timeout = 1 + STAGGER_TICKS * (
            others.index(self.member) if self.member in others else len(others)
        )

    def step(self, message: RaftMessage) -> None:
        """Handles a message from another member, even one that is not in this member's configuration (thesis §4.1)."""
        if message.to != self.member:
            return
        if isinstance(message, VoteRequest) and self._should_ignore_vote(message):
            return
        if message.term > self.term:
            self._on_higher_term(message)
        elif message.term < self.term:
            self._reject_stale_term(message)
            return
        match message:
            case VoteRequest():
                self._on_vote(message)
            case VoteReply():
                self._on_vote_reply(message)
            case AppendEntries():
                self._on_append(message)
            case AppendReply():
                self._on_append_reply(message)
            case Heartbeat():
                self._on_heartbeat(message)
            case HeartbeatReply():
                self._on_heartbeat_reply(message)
            case InstallSnapshot():
                self._on_install_snapshot(message)
            case TimeoutNow():
                if self.role is not Role.LEADER and self._can_campaign():
                    self._become_candidate(transfer=True)
            case _:
                assert_never(message)

    def _can_campaign(self) -> bool:
        """Whether this member may stand for election: as a voter of the latest configuration or of the committed one.

        A voter whose removal is not committed may be the only one that has the entry which removes it (thesis §4.2.2).
        """
        log = self.log
        return self.member in log.config.voters or self.member in log.config_at(log.commit).voters

    # Outputs

    def ready(self) -> Ready | None:
        """The work to do now, None if there is none. Entries to write or apply are repeated until ``advance``."""
        if self._leader_state is not None and self._leader_state.begin_read_round(self._messages.append):
            self._reads += self._leader_state.pop_confirmed_reads()
        log, written = self.log, self._persisted_state
        changed = self.term != written.term or self.vote != written.vote
        must_write = changed or log.saved < log.last_index or self._snapshot_to_restore is not None
        committed = log.entries_to_apply()
        if not (must_write or committed or self._early_messages or self._messages or self._reads or self._lost_reads):
            return None
        ready = Ready(
            HardState(self.term, self.vote, log.commit),
            log.unsaved_entries(),
            must_write,
            self._early_messages,
            self._messages,
            self._snapshot_to_restore,
            committed,
            self._reads,
            self._lost_reads,
        )
        self._early_messages, self._messages, self._reads, self._lost_reads, self._snapshot_to_restore = (
            [],
            [],
            [],
            [],
            None,
        )
        return ready

    def advance(self, ready: Ready) -> None:
        """Confirms that all work in ``ready`` is done."""
        if ready.must_write:
            self._persisted_state = ready.state
        for entry in reversed(ready.entries):
            if self.log.term_at(entry.index) == entry.term:
                self.log.saved = max(self.log.saved, entry.index)
                break
        if ready.committed:
            self.log.applied = max(self.log.applied, ready.committed[-1].index)
        if self._leader_state is not None and ready.entries:
            self._advance_commit(self._leader_state)

    # Roles

    def _become_follower(self, term: int, leader: int) -> None:
        if self._leader_state is not None:
            self._lost_reads += self._leader_state.abandon_reads()
            self._leader_state = None
        if term > self.term:
            self.term, self.vote = term, NO_MEMBER
        self.role, self.leader = Role.FOLLOWER, leader
        self._votes = {}
        self._reset_election_timeout()

    def _become_precandidate(self) -> None:
        self.role, self.leader = Role.PRECANDIDATE, NO_MEMBER
        self._reset_election_timeout()
        self._request_votes(self.term + 1, pre=True, transfer=False)

    def _become_candidate(self, *, transfer: bool = False) -> None:
        self.role, self.leader = Role.CANDIDATE, NO_MEMBER
        self.term, self.vote = self.term + 1, self.member
        self._reset_election_timeout()
        self._request_votes(self.term, pre=False, transfer=transfer)

    def _become_leader(self) -> None:
        assert self.role is Role.CANDIDATE, f"a {self.role.value} cannot become the leader"
        self.role, self.leader = Role.LEADER, self.member
        self._election_elapsed = self._heartbeat_elapsed = 0
        self._leader_state = LeaderState(self.settings, self.term, self.log)
        self.log.append([LogEntry(self.log.last_index + 1, self.term)])
        self._leader_state.broadcast_appends(self._early_messages.append)

    def _request_votes(self, term: int, *, pre: bool, transfer: bool) -> None:
        self._votes = {self.member: True}
        self._vote_request = VoteRequest(self.member, NO_MEMBER, term, self.log.last_position(), pre, transfer)
        self._send_pending_vote_requests()
        self._count_votes()

    def _send_pending_vote_requests(self) -> None:
        request = self._vote_request
        for voter in self.config.voters:
            if voter not in self._votes:
                self._messages.append(
                    VoteRequest(self.member, voter, request.term, request.last, request.pre, request.transfer)
                )

    def _count_votes(self) -> None:
        result = tally_votes(self.config.voters, self._votes)
        if result is False:
            self._become_follower(self.term, NO_MEMBER)
            self._election_timeout = (
                self._short_election_timeout()
            )  # There is no leader, so this member stands for election again soon.
        elif result and self.role is Role.PRECANDIDATE:
            self._become_candidate()
        elif result:
            self._become_leader()

    def _reset_election_timeout(self) -> None:
        self._election_elapsed = 0
        self._election_timeout = self.settings.election_ticks + self.settings.jitter(self.settings.election_ticks)

    def _short_election_timeout(self) -> int:
        return 1 + self.settings.jitter(self.settings.election_ticks)

    # Time

    def _tick_leader(self, leader_state: LeaderState) -> None:
        self._heartbeat_elapsed += 1
        leader_state.tick()
        if self._election_elapsed >= self.settings.election_ticks:
            self._election_elapsed = 0
            leader_state.transferee = 0
            if not leader_state.check_quorum():
                self._become_follower(self.term, NO_MEMBER)
                return
        if self._heartbeat_elapsed >= self.settings.heartbeat_ticks:
            self._heartbeat_elapsed = 0
            leader_state.broadcast_heartbeat(self._messages.append)
            # A sole voter is a majority, so it confirms its heartbeat rounds itself.
            self._reads += leader_state.pop_confirmed_reads()

    # Terms

    def _has_active_leader(self) -> bool:
        return self._leader_state is not None or self._ticks_since_leader < self.settings.election_ticks

    def _should_ignore_vote(self, vote: VoteRequest) -> bool:
        """Whether to ignore a vote request because this member still hears a leader (§6, thesis §4.2.3).

        A leader with a read lease relies on this rule, so it also holds after a restart and after a newer term was
        seen.
        """
        return (vote.term > self.term or self.leader == NO_MEMBER) and self._has_active_leader() and not vote.transfer

    def _on_higher_term(self, message: RaftMessage) -> None:
        if isinstance(message, VoteRequest) and message.pre:
            return
        if isinstance(message, VoteReply) and message.pre and message.granted:
            return
        from_leader = isinstance(message, AppendEntries | Heartbeat | InstallSnapshot)
        self._become_follower(message.term, message.sender if from_leader else NO_MEMBER)

    def _reject_stale_term(self, message: RaftMessage) -> None:
        """Sends the current term to a member with an old one, so that it stops leading or campaigning."""
        if isinstance(message, AppendEntries | Heartbeat | InstallSnapshot):
            self._messages.append(AppendReply(self.member, message.sender, self.term, 0))
        elif isinstance(message, VoteRequest):
            self._messages.append(VoteReply(self.member, message.sender, self.term, False, message.pre))

    # Votes

    def _on_vote(self, vote: VoteRequest) -> None:
        vote_available = self.vote == vote.sender or (self.vote == NO_MEMBER and self.leader == NO_MEMBER)
        can_vote = vote_available or (vote.pre and vote.term > self.term)
        granted = can_vote and self.log.is_up_to_date(vote.last)
        term = vote.term if granted else self.term
        self._messages.append(VoteReply(self.member, vote.sender, term, granted, vote.pre))
        if granted and not vote.pre:
            self.vote = vote.sender
            self._election_elapsed = 0

    def _on_vote_reply(self, reply: VoteReply) -> None:
        expected_role = Role.PRECANDIDATE if reply.pre else Role.CANDIDATE
        if self.role is expected_role:
            self._votes.setdefault(reply.sender, reply.granted)
            self._count_votes()
        if self.role is Role.CANDIDATE and not reply.granted:
            # The vote may be split, and voters that have not answered may be down: stand again soon, not after a whole
            # election timeout.
            self._election_timeout = min(
                self._election_timeout, self._election_elapsed + self._short_election_timeout()
            )

    # Followers

    def _follow_leader(self, leader: int) -> None:
        assert self.role is not Role.LEADER, f"two leaders in term {self.term}: {self.member} and {leader}"
        if self.role is not Role.FOLLOWER:
            self._become_follower(self.term, leader)
        self.leader = leader
        self._election_elapsed = self._ticks_since_leader = 0

    def _on_append(self, append: AppendEntries) -> None:
        self._follow_leader(append.sender)
        self._leader_commit = max(self._leader_commit, append.commit)
        log, previous = self.log, append.previous
        if previous.index < log.commit:
            self._messages.append(AppendReply(self.member, append.sender, self.term, log.commit))
        elif log.term_at(previous.index) != previous.term:
            hint = log.find_match_hint(previous.index, previous.term)
            self._messages.append(AppendReply(self.member, append.sender, self.term, previous.index, True, hint))
        else:
            log.merge_leader_entries(append.entries)
            last = append.entries[-1].index if append.entries else previous.index
            log.commit_to(min(append.commit, last))
            self._messages.append(AppendReply(self.member, append.sender, self.term, last))

    def _on_heartbeat(self, heartbeat: Heartbeat) -> None:
        self._follow_leader(heartbeat.sender)
        self._leader_commit = max(self._leader_commit, heartbeat.committed)
        self.log.commit_to(heartbeat.commit)
        self._messages.append(HeartbeatReply(self.member, heartbeat.sender, self.term, heartbeat.read, PROTOCOL))

    def _on_install_snapshot(self, install: InstallSnapshot) -> None:
        self._follow_leader(install.sender)
        position = install.mark
        if position.index > self.log.commit:
            if self.log.term_at(position.index) == position.term:
                self.log.commit_to(position.index)  # the log has these entries: no need for the snapshot (§7)
            else:
                self.log.restore(position, install.config)
                self._snapshot_to_restore = position
        self._messages.append(AppendReply(self.member, install.sender, self.term, self.log.commit))

    # Leaders

    def _on_append_reply(self, reply: AppendReply) -> None:
        leader_state = self._leader_state
        if leader_state is None:
            return
        progress = leader_state.peers.get(reply.sender)
        if progress is None:
            return
        progress.active = True
        if reply.refused:
            hint = self.log.find_match_hint(reply.hint.index, reply.hint.term)
            if progress.on_append_rejected(reply.index, hint.index):
                leader_state.send_appends(reply.sender, self._early_messages.append, empty=True)
            return
        if progress.on_append_accepted(reply.index):
            self._advance_commit(leader_state)
        leader_state.send_appends(reply.sender, self._early_messages.append)
        self._maybe_send_timeout_now(leader_state)

    def _on_heartbeat_reply(self, reply: HeartbeatReply) -> None:
        leader_state = self._leader_state
        if leader_state is None:
            return
        progress = leader_state.peers.get(reply.sender)
        if progress is None:
            return
        progress.active = True
        progress.on_heartbeat_reply()
        progress.protocol = reply.protocol
        progress.acked_round = max(progress.acked_round, reply.read)
        if progress.match < self.log.last_index or progress.state is ReplicationState.PROBE:
            leader_state.send_appends(reply.sender, self._early_messages.append, empty=True)
        self._reads += leader_state.pop_confirmed_reads()

    def _advance_commit(self, leader_state: LeaderState) -> None:
        """Counting replicas commits only entries of the current term, and with them all earlier ones (§5.4.2)."""
        index = leader_state.commit_index()
        if index <= self.log.commit or self.log.term_at(index) != self.term:
            return
        self.log.commit_to(index)
        self._reads += leader_state.start_deferred_reads()
        leader_state.broadcast_appends(self._early_messages.append, empty=True)
        if self.member not in self.config.voters and self.log.config_index <= index:
            self._become_follower(self.term, NO_MEMBER)  # its own removal is committed (thesis §4.2.2)

    def _maybe_send_timeout_now(self, leader_state: LeaderState) -> None:
        transferee = leader_state.transferee
        if transferee and leader_state.peers[transferee].match == self.log.last_index:
            leader_state.give_up_lease()
            self._messages.append(TimeoutNow(self.member, transferee, self.term))
