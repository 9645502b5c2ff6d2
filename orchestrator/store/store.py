"""The store's actor: writes wait for the next group commit, reads are served from memory.

Owns the log, the state machine and the watches. Guarantees: a write is answered after it is durable and applied, in the
order of arrival; a read sees every write that was answered before it; a watcher is sent the changes of a commit before
any client can see a later one. If the log fails, the actor crashes without acknowledging the waiting writes, and its
next incarnation reads the log again. A full disk is no such failure (see ``stall``). A ``DiskPolicy`` exempts
heartbeats from durability.
"""

import asyncio
from collections.abc import Sequence
from functools import partial
from typing import Any, assert_never

import msgspec

from actors import Actor, Down, Exit, Refused, Tell
from actors.timer import Alarm
from orchestrator.health import BackgroundWork
from orchestrator.keepalive import KeepAliveTimer
from orchestrator.store.commands import CompactCommand
from orchestrator.store.disk import DiskPolicy, adds_data, build_revision_skip
from orchestrator.store.errors import LogFull
from orchestrator.store.local_access import KeyReader, LocalAccess
from orchestrator.store.log.deferring_log import DeferringLog
from orchestrator.store.log.interface import StoreLog
from orchestrator.store.mvcc.causes import list_recent_values, trace_causes
from orchestrator.store.mvcc.changes_since import ChangeNotifier, read_changes_since
from orchestrator.store.mvcc.interned import intern_changes
from orchestrator.store.mvcc.machine import ApplyResult, StateMachine, error_code_for
from orchestrator.store.mvcc.reading import (
    RevisionUnavailable,
    check_revision,
    read_keys,
    read_range,
    select_empty_prefixes,
)
from orchestrator.store.mvcc.recent_changes import read_recent_changes
from orchestrator.store.mvcc.retention import DEFAULT_RETENTION, CompactionPlanner, Retention
from orchestrator.store.mvcc.snapshot import dump_snapshot
from orchestrator.store.mvcc.watch import WatchRegistry, send_to_mailbox
from orchestrator.store.proposals import Proposal, to_command
from orchestrator.store.protocol import (
    Batch,
    ChangesSinceReply,
    Compact,
    Get,
    GetCauses,
    GetChangesSince,
    GetChangesUntil,
    GetKeyChanges,
    GetRecentValues,
    GetReply,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseList,
    LeaseRevoke,
    LeaseStatus,
    LeaseStatusReply,
    MemberAdd,
    MemberList,
    MemberPromote,
    MemberRemove,
    MembershipRequest,
    MoveLeader,
    Range,
    RangeReply,
    Refusal,
    RemovedMemberList,
    SaveSnapshot,
    SetQuota,
    SkipRevisions,
    SnapshotReply,
    StatusReply,
    StoreRequest,
    StoreStatus,
    Txn,
    Unwatch,
    Watch,
    WatchCredit,
    WatchReply,
)
from orchestrator.store.replication.commit_notifications import CommitNotificationBuffer
from orchestrator.store.replication.group import FromMember, MemberLost, RaftGroup
from orchestrator.store.replication.member import ProposalFailure, StoreMember
from orchestrator.store.replication.membership import list_members
from orchestrator.store.replication.reconfiguring import MembershipChanger
from orchestrator.store.replication.replica import SINGLE_MEMBER, Replica
from orchestrator.store.replication.wire import MemberMessage, decode_wire, encode_wire
from orchestrator.store.replies import await_keep_alive_reply, future_callback, resolve_proposal
from orchestrator.store.snapshot_file import frame_chunks, write_snapshot_file
from orchestrator.store.stall import Stall
from orchestrator.store.watch_stamps import WatchStamps

MAX_WAITING = 8_192
"""The most proposals that may wait for a commit. Further ones are refused with code "busy"."""
PROGRESS_SECONDS = 30.0
"""The interval of progress frames. A watcher can request one earlier with a credit of 0."""
MIN_TIMER_SECONDS = 0.01
"""The shortest timer for the end of a lease. A timer that fired slightly early could otherwise fire endlessly."""
SNAPSHOT_RETRY_SECONDS = 10.0
"""The delay before a snapshot that did not fit is considered again."""
QUOTA = BackgroundWork(
    "store-quota",
    "objects cannot be created or enlarged",
    "delete objects, or raise the quota with `podium store quota`",
    min_failures=1,
    min_seconds=0,
)
DISK_SPACE = BackgroundWork(
    "store-disk",
    "objects cannot be created or enlarged",
    "free space on the disk of the data directory",
    min_failures=1,
    min_seconds=0,
)
APPENDS = BackgroundWork(
    "store-log",
    "the store of this machine accepts no writes",
    "free space on the disk of the data directory",
    min_failures=1,
    min_seconds=0,
)
SNAPSHOTS = BackgroundWork(
    "store-snapshot",
    "the store's log keeps growing, because a snapshot is postponed",
    "free space on the disk of the data directory",
    min_failures=1,
    min_seconds=0,
)


class _ResendFrames(Tell, wire_name="orchestrator.store.store._Again"):
    """A timer message: resend the frames that the mailboxes of watchers did not accept."""


class _SendProgress(Tell, wire_name="orchestrator.store.store._Progress"):
    """A timer message: send progress frames to the watchers."""


class _RaftTick(Tell, wire_name="orchestrator.store.store._Tick"):
    """A timer message: the next Raft tick is due."""


class _ExpireLeases(Tell, wire_name="orchestrator.store.store._Expire"):
    """A lease may have expired."""


class _CheckCompaction(Tell, wire_name="orchestrator.store.store._CompactNow"):
    """A timer message: check whether old history must be compacted."""


_Timer = _ResendFrames | _SendProgress | _RaftTick | _ExpireLeases | _CheckCompaction
StoreMessage = StoreRequest | MembershipRequest | SkipRevisions | FromMember | MemberLost | Down | _Timer


class Store(Actor):
    """The store's actor. It opens ``log`` each time it starts, and closes it each time it stops.

    Through ``local``, components of the same process read keys without a message.
    """

    def __init__(
        self,
        log: StoreLog,
        retention: Retention = DEFAULT_RETENTION,
        member: str = "local",
        group: RaftGroup | None = None,
        *,
        disk: DiskPolicy | None = None,
        local: LocalAccess[KeyReader] | None = None,
        stamps: WatchStamps | None = None,
    ) -> None:
        self._local = local
        self._group = group
        self._disk = disk
        self._has_room = True
        self._deferring_log = DeferringLog(log, self._may_defer_entries)
        log = self._deferring_log if disk else log
        self._stall = Stall(self._make_room, self._on_stall_changed)
        settings = group.settings if group else SINGLE_MEMBER
        self._replica = Replica(log, settings, self._send_to_member, run_write=self._stall.run_write)
        self._check_seconds = retention.check_seconds
        self._compaction_planner = CompactionPlanner(retention)
        # The number of compactions that were proposed and not answered yet, and the revision of the last one.
        self._compactions = self._compaction_revision = 0
        self._name = member
        self._watches = WatchRegistry(send_to_mailbox, self._schedule_resend, stamps)
        self._change_notifier = ChangeNotifier()
        self._wake = asyncio.Event()
        self._undecodable_count = 0
        self._snapshot: asyncio.Task[None] | None = None
        self._next_snapshot_time = float("-inf")
        # The time at which the next lease may expire, and the alarm for it.
        self._expiry: tuple[float, Alarm] | None = None
        self._timers: list[KeepAliveTimer] = []

    async def start(self) -> None:
        clock = self.context.clock
        self._notifications = CommitNotificationBuffer(self._transmit_message, clock)
        self._member = StoreMember(
            self._replica,
            send=self._send_to_member,
            now=clock.monotonic,
            name=f"{self._replica.settings.member}-{self._now_milliseconds():x}-{self.context.random.getrandbits(32):x}",
            watches=self._watches,
            tick_seconds=self._group.tick_seconds if self._group else 0.0,
        )
        await self._open_member()
        self._stall.allow_waiting(clock)
        APPENDS.report_success()  # The previous instance of this actor may have been stalled.
        self._membership_changer = MembershipChanger(
            self._replica.raft, clock, self._wake.set, self._group.links if self._group else None
        )
        if self._replica.torn_tail:
            self.context.log.warning("log tail cut", found=self._replica.torn_tail)
        self.context.task(self._run_commit_loop(), "commit")
        if self._local is not None:
            self.context.task(self._local.offer(self._read_keys_nowait), "local reads")
        if self._group is not None:
            self.context.send_every(self._group.tick_seconds, _RaftTick())
        self._progress_timer = KeepAliveTimer(self.context, PROGRESS_SECONDS, _SendProgress())
        self._compaction_timer = KeepAliveTimer(self.context, self._check_seconds, _CheckCompaction())
        self._timers = [self._progress_timer, self._compaction_timer]

    async def _open_member(self) -> None:
        """Opens the log. After a crash, skips the revisions that clients may have seen on deferred entries."""
        self._check_room()
        await self._member.open()
        if self._deferring_log.may_have_lost_entries and self._may_defer_entries():
            self._member.propose(build_revision_skip(self._now_milliseconds()), None)
            while await self._member.process_ready():
                pass
        self._deferring_log.may_have_lost_entries = False

    def _may_defer_entries(self) -> bool:
        """Whether a crash may lose heartbeats. A quota could refuse the changes that skip their revisions."""
        is_only_member = self._replica.raft.config.members == (self._replica.settings.member,)
        return self._disk is not None and is_only_member and not self._state_machine.quota_bytes

    def _check_room(self) -> bool:
        """Returns whether the disk has room, and logs when that changes."""
        had_room, self._has_room = self._has_room, self._disk is None or self._disk.has_room()
        if had_room != self._has_room:
            self.context.log.warning("the disk is full" if had_room else "the disk has room again")
            self._report_disk_space()
        return self._has_room

    def _report_disk_space(self) -> None:
        if self._has_room:
            DISK_SPACE.report_success()
        else:
            DISK_SPACE.report_failure("the disk is full")

    async def _make_room(self) -> None:
        self._check_room()
        self._member.withdraw_proposals()
        await self._replica.log.checkpoint()

    def _on_stall_changed(self) -> None:
        if self._stall.reason:
            APPENDS.report_failure(self._stall.reason)
            self._member.abandon_requests()
        else:
            APPENDS.report_success()
            self._process_due_ticks()

    def _refuse_if_stalled(self) -> None:
        if reason := self._stall.reason:
            advice = "objects can still be read" if self._replica.is_sole_voter else "until then, use another member"
            raise Refused("full", f"{reason}: free some space; {advice}")

    def _handle_member_frame(self, frame: bytes) -> None:
        """Handles a message of another member. Ignores an undecodable one: it is damaged or of a newer version."""
        if self._stall.reason:
            return
        try:
            message = decode_wire(frame)
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            self._undecodable_count += 1
            if self._undecodable_count.bit_count() == 1:  # log only the 1st, 2nd, 4th, 8th, ... failure
                self.context.log.warning("a member is not understood", times=self._undecodable_count, reason=str(error))
            return
        if self._state_machine.config.was_removed(message.sender):
            return  # After a recovery from a lost majority, the log of a former member may contradict this log.
        self._member.receive(message)
        self._wake.set()

    async def receive(self, message: StoreMessage) -> Any:
        match message:
            case Batch() | Txn() | Compact() | LeaseGrant() | LeaseRevoke() | SetQuota() | SkipRevisions():
                return self._handle_proposal(message)
            case Get() | Range():
                return self._handle_read(message)
            case FromMember(frame=frame):
                self._handle_member_frame(frame)
            case _RaftTick():
                self._process_due_ticks()
            case MemberLost(member=member):
                self._member.on_connection_lost(member)
                self._wake.set()
            case Watch():
                return self._handle_watch(message)
            case WatchCredit(watch=watch_id, frames=frames):
                self._watches.add_credit(watch_id, frames, self._state_machine.revision)
            case Unwatch(watch=watch_id):
                self._watches.close(watch_id)
            case LeaseKeepAlive(lease=lease):
                return self._handle_keep_alive(lease)
            case LeaseStatus(lease=lease):
                return self._get_lease_status(lease)
            case LeaseList():
                return [lease.lease for lease in self._replica.machine.leases.all()]
            case StoreStatus():
                return self._build_status()
            case MemberList():
                return list_members(self._replica.raft)
            case RemovedMemberList():
                return sorted(filter(self._state_machine.config.was_removed, self._state_machine.config.addresses))
            case MemberAdd() | MemberPromote() | MemberRemove():
                self._refuse_if_stalled()
                return self.context.later(self._membership_changer.change_membership(message))
            case MoveLeader(member=member):
                self._refuse_if_stalled()
                return self.context.later(self._membership_changer.move_leader(member))
            case SaveSnapshot(path=path):
                return self.context.later(self._save_snapshot(path))
            case GetCauses(revision=revision):
                return trace_causes(self._replica.machine, revision)
            case GetRecentValues(key=key, limit=limit):
                return list_recent_values(self._replica.machine, key, limit)
            case GetKeyChanges() | GetChangesUntil():
                return read_recent_changes(self._replica.machine, message)
            case GetChangesSince():
                self._change_notifier.remember_query(message)
                return self._handle_read(message)
            case Down(ref=ref):
                self._watches.close_subscriber(ref)
            case _ResendFrames():
                self._watches.retry_stalled()
            case _SendProgress():
                self._watches.send_progress(self._state_machine.revision)
                self._progress_timer.stop_if_paused()
            case _ExpireLeases():
                self._expire_leases()
            case _CheckCompaction():
                self._check_compaction()
            case _:
                assert_never(message)
        return None

    async def stop(self, exit: Exit) -> None:
        for timer in self._timers:  # There are none if the log could not be opened.
            timer.close()
        self._watches.end_all(Refusal.STOPPED, f"the store stops at revision {self._state_machine.revision}")
        await self._replica.close()

    @property
    def _state_machine(self) -> StateMachine:
        return self._replica.machine

    def _handle_proposal(self, proposal: Proposal) -> Any:
        """Queues the proposal for the next group commit, which produces its reply."""
        if self._member.queued_proposal_count >= MAX_WAITING:
            raise Refused("busy", f"{MAX_WAITING} proposals wait for the disk: try again")
        self._refuse_if_stalled()
        if not self._check_room() and adds_data(proposal, self._state_machine.live):
            raise Refused("full", "the disk is full: free some space; objects can still be read and deleted")
        if isinstance(proposal, Batch):
            proposal = Batch(intern_changes(proposal.changes), proposal.request_id)
        reply: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        command = to_command(proposal, self._now_milliseconds())
        if self._disk and isinstance(proposal, Batch) and all(map(self._disk.is_heartbeat, proposal.changes)):
            self._deferring_log.allow_deferral(command)
        if self._state_machine.quota_bytes:
            self._propose_compaction_step()
        self._member.propose(command, partial(resolve_proposal, reply))
        self._wake.set()
        return self.context.later(reply)

    async def _run_commit_loop(self) -> None:
        """The group commit: proposals that arrive during one append go into the next."""
        while True:
            await self._wake.wait()
            self._wake.clear()
            busy = True
            while busy:
                if self._replica.is_restoring and self._snapshot is not None:
                    await asyncio.wait([self._snapshot])
                applied = self._replica.applied
                busy = await self._member.process_ready()
                if not busy or self._replica.applied != applied:
                    self._change_notifier.notify_if_due(self._state_machine)
                    self._schedule_lease_expiry()
                    await self._run_maintenance()

    async def _run_maintenance(self) -> None:
        """Keeps the log short, its appends fast and the history bounded, in small steps."""
        self._compaction_timer.restart()
        self._propose_compaction_step()
        if not self._has_room:
            return  # Checkpoints and snapshots would use up the space that is left for deletions.
        log = self._replica.log
        if log.needs_checkpoint or not self._member.queued_proposal_count:
            await log.checkpoint()
        is_idle = self._snapshot is None or self._snapshot.done()
        if is_idle and self._replica.snapshot_due and self.context.clock.monotonic() >= self._next_snapshot_time:
            self._snapshot = self.context.task(self._take_snapshot(), "snapshot")

    async def _take_snapshot(self) -> None:
        try:
            await self._replica.take_snapshot()
        except LogFull as error:
            SNAPSHOTS.report_failure(error.reason)
            self._next_snapshot_time = self.context.clock.monotonic() + SNAPSHOT_RETRY_SECONDS
        else:
            SNAPSHOTS.report_success()

    def _handle_read(self, query: Get | Range | GetChangesSince) -> Any:
        if self._replica.is_sole_voter or 0 < query.revision <= self._state_machine.revision:
            return self._read_locally(query)
        return self.context.later(self._read_linearizable(query))

    def _read_keys_nowait(self, keys: Sequence[str]) -> GetReply | None:
        """The current values of the keys. Returns None if only a majority of the members can confirm them."""
        machine = self._state_machine
        return GetReply(machine.revision, list(map(machine.live.get, keys))) if self._replica.is_sole_voter else None

    def _read_locally(self, query: Get | Range | GetChangesSince) -> GetReply | RangeReply | ChangesSinceReply:
        try:
            if isinstance(query, Get):
                return read_keys(self._state_machine, query)
            return (
                read_range(self._state_machine, query)
                if isinstance(query, Range)
                else read_changes_since(self._state_machine, query)
            )
        except RevisionUnavailable as error:
            raise Refused(error_code_for(error.refusal), str(error), (error.requested, error.limit)) from None

    async def _read_linearizable(
        self, query: Get | Range | GetChangesSince
    ) -> GetReply | RangeReply | ChangesSinceReply:
        await self._await_read_index()
        return self._read_locally(query)

    async def _await_read_index(self) -> None:
        """Returns when this member has applied every write acknowledged before the call. Raises ``Refused``."""
        self._refuse_if_stalled()
        self._process_due_ticks()
        future: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._member.read(future_callback(future))
        self._wake.set()
        if not await future:
            self._refuse_if_stalled()
            raise Refused("unavailable", "no leader of the store can be reached: try again")

    def _handle_watch(self, watch: Watch) -> Any:
        if self._replica.is_sole_voter or 0 < watch.revision <= self._state_machine.revision:
            return self._open_watch(watch)
        return self.context.later(self._open_watch_linearizable(watch))

    async def _open_watch_linearizable(self, watch: Watch) -> WatchReply:
        await self._await_read_index()
        return self._open_watch(watch)

    def _open_watch(self, watch: Watch) -> WatchReply:
        current = self._state_machine.revision
        after = max(0, watch.revision)
        try:
            if watch.revision:
                check_revision(self._state_machine, after)
        except RevisionUnavailable as error:
            raise Refused(error_code_for(error.refusal), str(error), (error.requested, error.limit)) from None
        missed = self._state_machine.history.records_after(after) if watch.revision else []
        self.context.watch(watch.subscriber)
        empty_prefixes = select_empty_prefixes(self._state_machine, watch.first_of)
        return WatchReply(self._watches.open(watch, current, missed, empty_prefixes), current, empty_prefixes)

    def _handle_keep_alive(self, lease_id: int) -> Any:
        self._refuse_if_stalled()
        self._process_due_ticks()
        future: asyncio.Future[int | None] = asyncio.get_running_loop().create_future()
        self._member.keep_alive(lease_id, future_callback(future))
        self._wake.set()
        return self.context.later(await_keep_alive_reply(lease_id, future))

    def _get_lease_status(self, lease_id: int) -> LeaseStatusReply:
        lease = self._state_machine.leases.get(lease_id)
        if lease is None:
            raise Refused("lease", f"there is no lease {lease_id}: it expired or was revoked")
        # Only the leader knows when the lease expires.
        end = self._member.deadlines.get_expiry(lease_id)
        remaining = end - self.context.clock.monotonic() if end else lease.ttl_milliseconds / 1000
        return LeaseStatusReply(lease_id, lease.ttl_milliseconds / 1000, max(0.0, remaining), sorted(lease.keys))

    async def _save_snapshot(self, path: str) -> SnapshotReply:
        """Captures the current state at once. A thread encodes and writes it."""
        revision, chunks = self._state_machine.revision, dump_snapshot(self._state_machine)
        try:
            return SnapshotReply(revision, await self.context.blocking(write_snapshot_file, path, frame_chunks(chunks)))
        except OSError as error:
            raise Refused("snapshot", f"cannot write {path}: {error.strerror}") from error

    def _schedule_resend(self, seconds: float) -> None:
        self.context.signal_after(seconds, _ResendFrames())

    def _schedule_lease_expiry(self) -> None:
        """Sets an alarm for the next lease that may expire. Without leases there is no timer."""
        first = self._member.deadlines.next_expiry() if self._member.is_leader else None
        if first is not None and (self._expiry is None or first < self._expiry[0]):
            if self._expiry is not None:
                self._expiry[1].cancel()
            wait = max(MIN_TIMER_SECONDS, first - self.context.clock.monotonic())
            self._expiry = first, self.context.signal_after(wait, _ExpireLeases())

    def _expire_leases(self) -> None:
        self._expiry = None
        self._member.expire_leases(self._now_milliseconds())
        self._wake.set()

    def _check_compaction(self) -> None:
        self._check_room()
        self._report_disk_space()  # The disk may have been full for the previous instance of this actor.
        if self._state_machine.is_over_quota:
            QUOTA.report_failure("the store has reached its quota")
        else:
            QUOTA.report_success()
        if self._member.is_leader:
            self._compaction_planner.update_target(self._state_machine.history, self._now_milliseconds())
            self._propose_compaction_step()
        if self._state_machine.history.compacted >= self._state_machine.revision:
            self._compaction_timer.stop_if_paused()  # The next commit restarts the timer.

    def _propose_compaction_step(self) -> None:
        """At the quota, a step does not wait for the previous one, so that it precedes the next write in the log."""
        machine = self._state_machine
        if (self._compactions and not machine.is_over_quota) or not self._member.is_leader or self._stall.reason:
            return
        revision = self._compaction_planner.next_compaction_revision(machine.history, machine.quota_bytes)
        if revision > (self._compaction_revision if self._compactions else 0):
            self._compactions += 1
            self._compaction_revision = revision
            command = CompactCommand(self._now_milliseconds(), revision)
            self._deferring_log.allow_deferral(command)
            self._member.propose(command, self._on_compacted)
            self._wake.set()

    def _on_compacted(self, _: ApplyResult | ProposalFailure) -> None:
        self._compactions -= 1

    # The group

    def _process_due_ticks(self) -> None:
        if not self._stall.reason:
            self._member.process_due_ticks()
            self._wake.set()

    def _send_to_member(self, message: MemberMessage) -> None:
        self._notifications.send(message)

    def _transmit_message(self, message: MemberMessage) -> None:
        if self._group is not None:
            self._group.transport.send(message.to, encode_wire(message))

    def _build_status(self) -> StatusReply:
        log = self._replica.log.statistics()
        return StatusReply(
            revision=self._state_machine.revision,
            compacted=self._state_machine.history.compacted,
            keys=len(self._state_machine.live),
            log_entries=log.entries,
            log_bytes=log.bytes,
            raft_term=self._replica.raft.term,
            raft_index=self._replica.raft.log.last_index,
            leader=self._leader_name(),
            member=self._name,
            watches=len(self._watches),
            commits=log.appends,
            changes=self._member.changes,
            used_bytes=self._state_machine.history.bytes,
            quota_bytes=self._state_machine.quota_bytes,
            full=self._state_machine.is_over_quota,
            stalled=bool(self._stall.reason),
        )

    def _leader_name(self) -> str:
        leader = 0 if self._stall.reason and not self._replica.is_sole_voter else self._replica.raft.leader
        return self._name if self._group is None else self._group.member_name(leader) if leader else ""

    def _now_milliseconds(self) -> int:
        return round(self.context.clock.time() * 1000)
