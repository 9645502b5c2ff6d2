"""One member of a group: it serves proposals and reads, and as leader revokes expired leases.

Any member can be asked. It forwards a proposal to the leader and answers when its own copy has applied it. A read waits
until the leader has confirmed the log index that the read must reflect, and is then served here.

A proposal that may be retried has a request id (assigned here if it has none). It is proposed again until it appears in
the log or its reply in the state. Each attempt carries an index up to which the log is known not to contain the
proposal. A leader refuses the attempt if that index is so old that the reply to an earlier attempt may have been
forgotten. Any other proposal is made once. If the leader is lost meanwhile, its outcome is unknown.

This class owns no task and no socket. The owner calls ``process_due_ticks`` about every tick, ``receive`` for each
message, and ``process_ready`` as long as there is work.
"""

from collections import deque
from collections.abc import Callable
from enum import Enum
from zlib import crc32

import msgspec

from orchestrator.store.commands import (
    Command,
    RevokeLeaseCommand,
    TxnCommand,
    WriteCommand,
    decode_command,
    encode_command,
)
from orchestrator.store.mvcc.machine import ApplyResult
from orchestrator.store.mvcc.watch import WatchRegistry
from orchestrator.store.protocol import LeaseReply, Refusal
from orchestrator.store.raft.core import NO_MEMBER, NotLeader, Role
from orchestrator.store.raft.entry import LogEntry
from orchestrator.store.raft.ready import Ready
from orchestrator.store.replication.deadlines import LeaseDeadlines
from orchestrator.store.replication.pending_reads import (
    GIVE_UP_TICKS,
    NEVER,
    RETRY_TICKS,
    LeaseCallback,
    PendingReads,
    ReadCallback,
)
from orchestrator.store.replication.replica import AppliedEntries, Replica
from orchestrator.store.replication.wire import (
    ForwardProposal,
    ForwardReply,
    MemberMessage,
    ReadIndexReply,
    ReadIndexRequest,
)
from orchestrator.store.reply_cache import is_retry_too_old

MAX_COMMIT_PROPOSALS = 1_024
"""The most proposals in one append. Applying them blocks the event loop, so this limits for how long."""
MAX_FORWARDS = 8_192
"""The most forwarded proposals that may wait for an append. Further ones are refused, and their senders retry."""
MAX_UNCOMMITTED = 16_384
"""The most uncommitted log entries, so that the log does not grow endlessly while no majority can be reached."""
MAX_TICKS = 1_000
"""The most ticks processed at once after a pause. After that many, any leadership and any read lease has ended."""
NOT_APPENDED = 0
TOO_LATE = -1
"""Values of ``ForwardReply.index`` for a command that the leader did not append.

After ``NOT_APPENDED`` the sender retries; after ``TOO_LATE`` it gives up.
"""
REQUEST_COUNTER_BITS = 28
"""The number of low bits of a request token that count requests. The higher bits identify this run of the member."""


class ProposalFailure(Enum):
    """Why a proposal has no reply."""

    UNKNOWN = "unknown"
    """The leader was lost while the proposal was pending: it may or may not have been applied."""
    UNAVAILABLE = "unavailable"
    """The proposal was never in a log: it has not been applied and will not be."""
    FULL = "full"
    """The disk had no room for the proposal: it has not been applied and will not be."""
    STALLED = "stalled"
    """The disk became full while the proposal was pending: it may or may not be applied."""


ProposalCallback = Callable[[ApplyResult | ProposalFailure], None]


class _PendingProposal:
    """A pending proposal.

    ``term`` is that of its log entry, ``age_at_forward`` its age when it was last sent to the leader.

    ``only_term`` is the only term in which it may be appended; in another term it is dropped (0: any term).
    """

    __slots__ = (
        "age",
        "age_at_forward",
        "callback",
        "command",
        "forwarded",
        "only_term",
        "retriable",
        "since",
        "term",
        "token",
    )

    def __init__(
        self, token: int, command: Command, callback: ProposalCallback | None, retriable: bool, only_term: int = 0
    ) -> None:
        self.token = token
        self.command = command
        self.callback = callback
        self.retriable = retriable
        self.since = NEVER
        """The highest known commit index at the first attempt: no entry up to there contains the proposal."""
        self.only_term = only_term
        self.term = 0
        self.age_at_forward = NEVER
        self.forwarded = False
        """Whether the proposal was ever forwarded to a leader."""
        self.age = 0


class StoreMember:
    def __init__(
        self,
        replica: Replica,
        *,
        send: Callable[[MemberMessage], None],
        now: Callable[[], float],
        name: str,
        watches: WatchRegistry,
        tick_seconds: float = 0.0,
    ) -> None:
        """Creates a member around its replica.

        ``now`` returns monotonic seconds. ``name`` must differ from that of other members and earlier runs.
        ``tick_seconds`` is the unit of the core's ``RaftSettings``; 0 for a single member, which needs no ticks.
        """
        self.replica = replica
        self.deadlines = LeaseDeadlines()
        self._member_id = replica.settings.member
        self._send = send
        self._now = now
        self._name = name
        self._watches = watches
        self._tick_seconds = tick_seconds
        self._last_tick_time = now()
        # The revision up to which the watchers have been notified.
        self._published_revision = 0
        self.changes = 0
        """Changes applied since this object was created."""
        # Tokens begin with a hash of the name: a reply to an earlier run of this member must not match a request of
        # this one.
        self._last_token = crc32(name.encode()) << REQUEST_COUNTER_BITS
        # The proposals that the next ``process_ready`` appends here or forwards to the leader.
        self._waiting: deque[_PendingProposal] = deque()
        # The revocations of leases that expired while this member leads.
        self._lease_revocations: list[_PendingProposal] = []
        # Forwarded proposals by token, for which the leader has not replied yet.
        self._forwarded: dict[int, _PendingProposal] = {}
        # Proposals in a log, by index. An index may have several: a truncated entry can come back with another leader.
        self._appended: dict[int, list[_PendingProposal]] = {}
        self._forwards: deque[tuple[ForwardProposal, Command]] = deque()
        self._reads = PendingReads(replica, send=send, token=self._next_token, extend=self._renew_lease)
        # The leader at the last ``process_ready``.
        self._leader = NO_MEMBER
        # The last term in which this member, as leader, restarted the leases.
        self._last_led_term = 0

    @property
    def queued_proposal_count(self) -> int:
        """Proposals that are not in a log yet."""
        return len(self._waiting) + len(self._forwarded)

    @property
    def is_leader(self) -> bool:
        return self.replica.raft.role is Role.LEADER

    async def open(self) -> None:
        """Opens the replica and applies the committed entries. Raises the ``LogError`` of the log."""
        await self.replica.open()
        self._published_revision = self.replica.machine.revision
        while await self.process_ready():
            pass

    # Inputs

    def propose(self, command: Command, callback: ProposalCallback | None) -> None:
        token, retriable = self._next_token(), False
        if not self.replica.is_sole_voter and isinstance(command, WriteCommand | TxnCommand):
            retriable = True
            if not command.request_id:
                command = msgspec.structs.replace(command, request_id=f"{self._name}.{token}")
        self._waiting.append(_PendingProposal(token, command, callback, retriable))

    def read(self, callback: ReadCallback) -> None:
        """Asks whether this member has applied enough for a linearizable read."""
        self._reads.read(callback)

    def keep_alive(self, lease: int, callback: LeaseCallback) -> None:
        self._reads.keep_alive(lease, callback)

    def process_due_ticks(self) -> None:
        """Processes the ticks that are due. To be called often, and before a read or the renewal of a lease.

        A process that was paused must not act as if no time had passed.
        """
        if not self._tick_seconds:
            return
        due = int((self._now() - self._last_tick_time) / self._tick_seconds)
        if due > MAX_TICKS:
            due, self._last_tick_time = MAX_TICKS, self._now()
        else:
            self._last_tick_time += due * self._tick_seconds
        for _ in range(due):
            self._process_tick()

    def _process_tick(self) -> None:
        self.replica.tick()
        for operations in (self._waiting, self._forwarded.values(), *self._appended.values()):
            for operation in operations:
                operation.age += 1
        for operations in self._appended.values():
            for operation in operations:
                if operation.age > GIVE_UP_TICKS:
                    self._fail_proposal(operation)
        for operation in list(self._forwarded.values()):
            if operation.age - operation.age_at_forward >= RETRY_TICKS:
                del self._forwarded[operation.token]
                self._retry_proposal(operation)
        while self._waiting and self._waiting[0].age > GIVE_UP_TICKS:
            self._fail_proposal(self._waiting.popleft())
        self._reads.tick()

    def receive(self, message: MemberMessage) -> None:
        match message:
            case ForwardProposal():
                self._on_forward(message)
            case ForwardReply():
                self._on_forward_reply(message)
            case ReadIndexRequest():
                self._reads.on_read_index_request(message)
            case ReadIndexReply():
                self._reads.on_read_index_reply(message)
            case _:
                self.replica.step(message)

    def on_connection_lost(self, member: int) -> None:
        """The connection to ``member`` broke: its process has died or cannot be reached."""
        self.replica.raft.on_connection_lost(member)

    def expire_leases(self, timestamp: int) -> None:
        """Revokes the leases that expired on the leader's clock. ``timestamp``: Unix milliseconds, for the history."""
        self._restart_leases()  # a new leadership must not use the deadlines of an earlier one
        if self.is_leader:
            for lease in self.deadlines.pop_expired(self._now()):
                if self.replica.machine.leases.get(lease) is not None:
                    # The next leader renews the lease, so this revocation is valid in the current term only.
                    command = RevokeLeaseCommand(timestamp, lease, expired=True)
                    self._lease_revocations.append(
                        _PendingProposal(self._next_token(), command, None, False, self.replica.raft.term)
                    )

    def withdraw_proposals(self) -> None:
        """Takes the requests of clients out of an append that did not fit, so that a large one blocks no later one."""
        appended = self._appended.items()
        self.replica.erase_unwritten({index for index, operations in appended if operations[-1].callback is not None})

    def abandon_requests(self) -> None:
        """Answers all pending requests, because the disk is full."""
        for operations in (self._waiting, self._forwarded.values(), *self._appended.values()):
            for operation in operations:
                callback, operation.callback = operation.callback, None
                if callback is not None:
                    callback(ProposalFailure.STALLED if operation.forwarded or operation.term else ProposalFailure.FULL)
        self._waiting.clear()
        self._forwarded.clear()
        self._refuse_forwards()
        self._reads.abandon_reads()

    def _next_token(self) -> int:
        self._last_token += 1
        return self._last_token

    # Outputs

    async def process_ready(self) -> bool:
        """Does the work that is due now. Returns whether there was any. Raises ``LogFailed``."""
        raft = self.replica.raft
        if self._last_led_term != raft.term:
            self._restart_leases()
        if self._leader != raft.leader:
            self._on_leader_changed()
        if self._waiting or self._forwards or self._lease_revocations or self._reads.has_batched_reads:
            self._dispatch_proposals()
        return await self.replica.process_ready(self._on_entries_applied, self._on_restored)

    def _on_entries_applied(self, ready: Ready, done: AppliedEntries) -> None:
        """Notifies the watchers first, so that no reply reveals a change that a watcher has not been sent."""
        records = [record for _, applied in done if applied is not None for record in applied.records]
        if records:
            self.changes += len(records)
            self._published_revision = self.replica.machine.revision
            self._watches.publish(records, self._published_revision)
        for entry, applied in done:
            self._resolve_proposals(entry, applied)
        self._reads.on_read_indexes(ready.reads, ready.lost_reads)

    def _resolve_proposals(self, entry: LogEntry, applied: ApplyResult | None) -> None:
        """Answers the proposer of the entry. A proposal placed at its index in another term can never be committed."""
        operations = self._appended.pop(entry.index, None)
        for operation in operations or ():
            if operation.term != entry.term:
                self._retry_proposal(operation, entry_lost=True)
            elif operation.callback is not None:  # An entry without a result was emptied on a full disk.
                operation.callback(ProposalFailure.FULL if applied is None else applied)
        if applied is not None:
            if self.is_leader and isinstance(applied.reply, LeaseReply):
                self.deadlines.set(applied.reply.lease, self._now() + applied.reply.ttl_seconds)
        elif not entry.payload:
            self._retry_stale_proposals(entry.term)

    def _retry_stale_proposals(self, term: int) -> None:
        """Retries the pending proposals whose log entries are of terms before ``term``: they can no longer commit."""
        for index in list(self._appended):
            dead = [operation for operation in self._appended[index] if operation.term < term]
            alive = [operation for operation in self._appended[index] if operation.term >= term]
            if dead:
                if alive:
                    self._appended[index] = alive
                else:
                    del self._appended[index]
                for operation in dead:
                    self._retry_proposal(operation, entry_lost=True)

    def _on_restored(self) -> None:
        """A snapshot replaced log entries. The outcome of proposals among them is known only by their request ids.

        Before any reply, watchers are sent what changed meanwhile, or are told that it is no longer known.
        """
        machine = self.replica.machine
        published, self._published_revision = self._published_revision, machine.revision
        if published < machine.history.compacted:
            self._watches.end_all(
                Refusal.COMPACTED, f"this member got a snapshot: the oldest revision is {machine.history.compacted}"
            )
        elif records := machine.history.records_after(published):
            self._watches.publish(records, machine.revision)
        for index in [index for index in self._appended if index <= self.replica.applied]:
            for operation in self._appended.pop(index):
                self._retry_proposal(operation)

    # Leases

    def _restart_leases(self) -> None:
        """Restarts every lease with its full duration: a new leader does not know when each was last renewed."""
        raft = self.replica.raft
        if self._last_led_term != raft.term and self.is_leader:
            self._last_led_term = raft.term
            self.deadlines = LeaseDeadlines()
            for lease in self.replica.machine.leases.all():
                self.deadlines.set(lease.lease, self._now() + lease.ttl_milliseconds / 1000)

    def _renew_lease(self, lease_id: int) -> int:
        lease = self.replica.machine.leases.get(lease_id)
        if lease is None or not self.deadlines.extend(lease_id, self._now(), lease.ttl_milliseconds / 1000):
            return 0
        return lease.ttl_milliseconds

    # Proposals

    def _on_leader_changed(self) -> None:
        """Repeats open requests to a new leader, where that is safe."""
        leader = self.replica.raft.leader
        if leader in (NO_MEMBER, self._leader):
            return
        self._leader = leader
        for operation in [operation for operation in self._forwarded.values() if operation.retriable]:
            del self._forwarded[operation.token]
            operation.age_at_forward = NEVER
            self._waiting.append(operation)
        self._reads.resend_requests()

    def _dispatch_proposals(self) -> None:
        """Appends waiting proposals to the log if this member leads; otherwise forwards them to the leader."""
        self._reads.send_batched_reads()
        if self.is_leader:
            if self._waiting or self._lease_revocations or self._forwards:
                self._append_proposals()
            return
        if self._forwards:
            self._refuse_forwards()
        if leader := self.replica.raft.leader:
            while self._waiting and self._waiting[0].age_at_forward < self._waiting[0].age:
                self._forward_to_leader(self._waiting.popleft(), leader)

    def _append_proposals(self) -> None:
        log = self.replica.raft.log
        room = min(MAX_COMMIT_PROPOSALS, MAX_UNCOMMITTED - (log.last_index - log.commit))
        own = [operation for operation in self._lease_revocations if operation.only_term == self.replica.raft.term]
        self._lease_revocations.clear()
        next_index = log.last_index + 1
        own += self._take_local_proposals(room, next_index + len(own))
        others = self._take_forwarded_proposals(room - len(own), next_index + len(own))
        if not own and not others:
            return
        commands = [operation.command for operation in own] + [command for _, command in others]
        try:
            first = self.replica.propose(commands)
        except NotLeader:  # the leadership is being transferred
            self._lease_revocations += [operation for operation in own if operation.only_term]
            self._waiting.extendleft(reversed([operation for operation in own if not operation.only_term]))
            self._forwards.extendleft(reversed(others))
            self._refuse_forwards()
            return
        term = self.replica.raft.term
        for index, operation in enumerate(own, first):
            operation.term = term
            self._appended.setdefault(index, []).append(operation)
        for index, (other, _) in enumerate(others, first + len(own)):
            self._send(ForwardReply(self._member_id, other.sender, other.token, index, term))

    def _take_local_proposals(self, count: int, first: int) -> list[_PendingProposal]:
        """Dequeues at most ``count`` of this member's own proposals, to be appended from log index ``first`` on."""
        taken: list[_PendingProposal] = []
        while self._waiting and len(taken) < count:
            operation = self._waiting.popleft()
            self._record_first_attempt(operation)
            if operation.forwarded and operation.retriable and is_retry_too_old(operation.since, first + len(taken)):
                self._fail_proposal(operation)
            else:
                taken.append(operation)
        return taken

    def _take_forwarded_proposals(self, count: int, first: int) -> list[tuple[ForwardProposal, Command]]:
        taken: list[tuple[ForwardProposal, Command]] = []
        while self._forwards and len(taken) < count:
            forward, command = self._forwards.popleft()
            if forward.since != NEVER and is_retry_too_old(forward.since, first + len(taken)):
                self._send(ForwardReply(self._member_id, forward.sender, forward.token, TOO_LATE, 0))
            else:
                taken.append((forward, command))
        return taken

    def _record_first_attempt(self, operation: _PendingProposal) -> None:
        if operation.since == NEVER:
            operation.since = self.replica.raft.committed

    def _forward_to_leader(self, operation: _PendingProposal, leader: int) -> None:
        self._record_first_attempt(operation)
        operation.age_at_forward, operation.forwarded = operation.age, True
        self._forwarded[operation.token] = operation
        since = operation.since if operation.retriable else NEVER
        self._send(ForwardProposal(self._member_id, leader, operation.token, encode_command(operation.command), since))

    def _on_forward(self, forward: ForwardProposal) -> None:
        command = _decode_known_command(forward) if self.is_leader and len(self._forwards) < MAX_FORWARDS else None
        if command is not None:
            self._forwards.append((forward, command))
        else:
            self._send(ForwardReply(self._member_id, forward.sender, forward.token, NOT_APPENDED, 0))

    def _refuse_forwards(self) -> None:
        for forward, _ in self._forwards:
            self._send(ForwardReply(self._member_id, forward.sender, forward.token, NOT_APPENDED, 0))
        self._forwards.clear()

    def _on_forward_reply(self, reply: ForwardReply) -> None:
        operation = self._forwarded.pop(reply.token, None)
        if operation is None:
            return
        if reply.index == NOT_APPENDED:
            self._waiting.append(operation)
        elif reply.index == TOO_LATE:
            self._fail_proposal(operation)
        elif reply.index > self.replica.applied:
            operation.term = reply.term
            self._appended.setdefault(reply.index, []).append(operation)
        else:
            self._retry_proposal(operation)  # the entry was applied before this message arrived

    def _retry_proposal(self, operation: _PendingProposal, *, entry_lost: bool = False) -> None:
        """Proposes the operation again if that is safe and needed. ``entry_lost``: its earlier entry can never be
        committed.

        No retry is needed if the reply is stored. Without that check, a member that received a snapshot would propose
        everything again, fall behind because of that, and need the next snapshot. After too many entries a missing
        reply proves nothing.
        """
        if operation.only_term or operation.callback is None:
            return
        command = operation.command
        reply = (
            self.replica.machine.requests.get(command.request_id)
            if isinstance(command, WriteCommand | TxnCommand)
            else None
        )
        if reply is not None:
            callback, operation.callback = operation.callback, None
            callback(ApplyResult(reply, []))
        elif entry_lost and not operation.forwarded:
            operation.since = NEVER  # The proposal is in no member's log.
            self._waiting.append(operation)
        elif entry_lost or (operation.retriable and not is_retry_too_old(operation.since, self.replica.applied)):
            self._waiting.append(operation)
        else:
            self._fail_proposal(operation)

    def _fail_proposal(self, operation: _PendingProposal) -> None:
        callback, operation.callback = operation.callback, None
        if callback is not None:
            callback(ProposalFailure.UNKNOWN if operation.forwarded or operation.term else ProposalFailure.UNAVAILABLE)


def _decode_known_command(forward: ForwardProposal) -> Command | None:
    """The command, or None if only a newer version knows it: a leader of this version must not log it."""
    try:
        return decode_command(forward.payload)
    except msgspec.MsgspecError:
        return None
