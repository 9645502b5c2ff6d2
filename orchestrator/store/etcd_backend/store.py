"""The actor: writes go to etcd, reads are served from the mirror once it is up to date.

Guarantees: those of the store's protocol, with these differences. The changes of a batch may run in parallel, those
of one key in order. A transaction cannot compare the store's own revision, and the quota is a flag of etcd. A write
whose connection is lost is refused with code "unknown"; with a ``request_id`` it may be retried for 30 s. If etcd is
put back to an earlier state, the actor ends its watches with ``Refusal.FUTURE`` and crashes, to fill a new mirror.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from pathlib import Path
from typing import Any, assert_never

from msgspec.structs import replace

from actors import Actor, Down, Exit, Refused, Tell
from orchestrator.health import BackgroundWork, report_missed_events
from orchestrator.store.etcd_backend.batches import EtcdBatchWriter
from orchestrator.store.etcd_backend.client import (
    ALL_KEYS,
    CALL_SECONDS,
    COMPACTED,
    LEASE_EXISTS,
    NO_LEASE,
    PERMISSION_DENIED,
    TOO_LARGE,
    EtcdClient,
    EtcdOutcomeUnknown,
    EtcdRefused,
    EtcdUnavailable,
    explain_refusal,
    sleep_with_backoff,
)
from orchestrator.store.etcd_backend.compaction import EtcdCompactor
from orchestrator.store.etcd_backend.encoding import DEFAULT_PREFIX, FIRST_REVISION, to_store_revision
from orchestrator.store.etcd_backend.encryption import GetKeysInUse
from orchestrator.store.etcd_backend.leases import REQUEST_LEASE_SECONDS, EtcdLeases
from orchestrator.store.etcd_backend.loading import MirrorLoader
from orchestrator.store.etcd_backend.messages import RANGE, STATUS, WatchResponse
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.etcd_backend.moving import adopt_move
from orchestrator.store.etcd_backend.rollback import (
    EtcdRolledBack,
    RollbackRecord,
    find_restored_revision,
    verify_history,
)
from orchestrator.store.etcd_backend.settings import EtcdSettings
from orchestrator.store.etcd_backend.transactions import EtcdTxnRunner
from orchestrator.store.etcd_backend.wire import Message
from orchestrator.store.mvcc.causes import list_recent_values, trace_causes
from orchestrator.store.mvcc.changes_since import ChangeNotifier, read_changes_since
from orchestrator.store.mvcc.history import ChangeRecord
from orchestrator.store.mvcc.machine import error_code_for
from orchestrator.store.mvcc.reading import (
    RevisionUnavailable,
    check_revision,
    read_keys,
    read_range,
    select_empty_prefixes,
)
from orchestrator.store.mvcc.recent_changes import read_recent_changes
from orchestrator.store.mvcc.retention import COMPACT_MAX_SECONDS, DEFAULT_RETENTION, Retention
from orchestrator.store.mvcc.snapshot import dump_snapshot
from orchestrator.store.mvcc.watch import WatchRegistry, send_to_mailbox
from orchestrator.store.proposals import to_command
from orchestrator.store.protocol import (
    Batch,
    ChangesSinceReply,
    Compact,
    CompactReply,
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
    Range,
    RangeReply,
    Refusal,
    SaveSnapshot,
    SetQuota,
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
from orchestrator.store.snapshot_file import frame_chunks, write_snapshot_file
from orchestrator.store.store import PROGRESS_SECONDS
from orchestrator.store.watch_stamps import WatchStamps

START_SECONDS = 10.0
"""How long to wait for the first response of etcd before the start fails, besides the time of hung endpoints."""
FIRST_LEASE_SECONDS = 2.0
"""How long the start waits for a lease. A full etcd grants none, but can be read."""
RETRY_SECONDS = 0.2
MAX_STALLED_CHECKS = 3
"""After this many checks in a row at which the mirror has stayed behind etcd, the requests that wait for it fail."""
MAX_DEFERRED_EVENTS = 1_024
"""The most watch events that may be held back until the writes that caused them are answered."""
FOREIGN_CHANGE_SECONDS = 3600.0
"""For this long after a change to one of its keys, another program counts as a user of etcd."""

WaitingGet = tuple[Get, asyncio.Future[GetReply]]
ETCD_WATCH = BackgroundWork(
    "etcd-watch",
    "the changes in etcd cannot be read",
    "check that etcd runs and has a leader, and the settings in `etcd`",
    min_seconds=10,
)


class _ResendFrames(Tell, wire_name="orchestrator.store.etcd.store._Again"):
    """A timer message: resend the frames that the mailboxes of watchers did not accept."""


class _SendProgress(Tell, wire_name="orchestrator.store.etcd.store._Progress"):
    """A timer message: send progress frames to the watchers."""


class _CheckCompaction(Tell, wire_name="orchestrator.store.etcd.store._CompactNow"):
    """A timer message: compact the history."""


class _RenewLease(Tell, wire_name="orchestrator.store.etcd.store._RenewLease"):
    """A timer message: take a new etcd lease for the stored replies to requests that may be retried."""


EtcdStoreMessage = StoreRequest | GetKeysInUse | Down | _ResendFrames | _SendProgress | _CheckCompaction | _RenewLease


class EtcdStore(Actor):
    """The actor that serves the store's protocol from an etcd cluster.

    ``endpoints`` are ``host:port`` pairs or URLs of the members of one etcd cluster. ``rollback`` outlives the actor.
    ``report_progress`` gets lines for the user while the actor starts. ``key_file`` has the keys of the Secrets.
    """

    def __init__(
        self,
        endpoints: list[str],
        prefix: str = DEFAULT_PREFIX,
        retention: Retention = DEFAULT_RETENTION,
        settings: EtcdSettings | None = None,
        rollback: RollbackRecord | None = None,
        report_progress: Callable[[str], None] = lambda text: None,
        key_file: Path | None = None,
        stamps: WatchStamps | None = None,
    ) -> None:
        self._max_deferred_events = MAX_DEFERRED_EVENTS if stamps is None else 0  # A read must not precede its stamp.
        self._report_progress = report_progress
        self._settings = settings or EtcdSettings()
        self._client = EtcdClient(endpoints, self._settings)
        self._compactor = EtcdCompactor(
            self._client,
            is_enabled=self._settings.compact,
            prefix=prefix,
            has_foreign_changes=self._has_foreign_changes,
        )
        self._start_seconds = START_SECONDS + CALL_SECONDS * (len(endpoints) - 1)
        self._prefix = prefix
        self._retention = retention
        # The revision of the last periodic compaction. The mirror compacts itself earlier if it has too many bytes.
        self._compacted = 0
        self._mirror = EtcdMirror(prefix, key_file, retention)
        self._change_notifier = ChangeNotifier()
        self._watches = WatchRegistry(send_to_mailbox, self._schedule_stalled_watch_retry, stamps)
        self._barriers: list[asyncio.Future[int]] = []
        self._waiting_gets: list[WaitingGet] = []
        self._barrier_due = asyncio.Event()
        self._rollback = rollback or RollbackRecord()
        self._writes_in_flight = 0
        self._deferred_records: list[ChangeRecord] = []
        self._changes = 0

    async def start(self) -> None:
        # A rollback of etcd restarts this actor, and goes unnoticed while this actor is down.
        self._epoch, self._rollback.next_epoch = self._rollback.next_epoch, self.context.random.getrandbits(62)
        self._leases = leases = EtcdLeases(self._client, self._mirror, self._await_read_barrier)
        self._batches = EtcdBatchWriter(self._client, self._mirror, self._prefix, lambda: leases.request_lease)
        self._transactions = EtcdTxnRunner(self._client, self._mirror, self._prefix, lambda: leases.request_lease)
        await self._start_mirror()
        self._mirror.cipher.check_write_key()
        await leases.renew_request_lease(FIRST_LEASE_SECONDS)
        await self._compactor.check_permission()
        await self._await_read_barrier()
        self._rollback.restored_before = find_restored_revision(await self._read_etcd_status())
        if self._rollback.is_pending:
            self._rollback.is_pending, self._rollback.first_revision = False, self._mirror.machine.revision
            self._rollback.needs_incarnation = True
        self.context.send_every(PROGRESS_SECONDS, _SendProgress())
        self.context.send_every(COMPACT_MAX_SECONDS, _CheckCompaction())
        self.context.send_every(REQUEST_LEASE_SECONDS / 2, _RenewLease())

    async def receive(self, message: EtcdStoreMessage) -> Any:
        match message:
            case Batch():
                to_command(message, 0)
                return self._reply_later(self._await_write(self._batches.write_batch(message)))
            case Txn():
                to_command(message, 0)
                return self._reply_later(self._await_write(self._transactions.run_txn(message)))
            case Get(revision=0):
                return self.context.later(self._enqueue_get(message))
            case Get() | Range() | GetChangesSince():
                return self._reply_later(self._handle_read(message))
            case Watch():
                return self._reply_later(self._handle_watch(message))
            case WatchCredit(watch=watch_id, frames=frames):
                self._watches.add_credit(watch_id, frames, self._published_revision)
            case Unwatch(watch=watch_id):
                self._watches.close(watch_id)
            case GetCauses(revision=revision):
                return trace_causes(self._mirror.machine, revision)
            case GetRecentValues(key=key, limit=limit):
                return list_recent_values(self._mirror.machine, key, limit)
            case GetKeyChanges() | GetChangesUntil():
                return read_recent_changes(self._mirror.machine, message)
            case Compact(revision=revision):
                return self._reply_later(self._compact_to(revision))
            case LeaseGrant():
                to_command(message, 0)
                return self._reply_later(self._leases.grant_lease(message))
            case LeaseKeepAlive(lease=lease):
                return self._reply_later(self._leases.keep_lease_alive(lease))
            case LeaseRevoke(lease=lease):
                return self._reply_later(self._leases.revoke_lease(lease))
            case LeaseStatus(lease=lease):
                return self._reply_later(self._leases.get_lease_status(lease))
            case LeaseList():
                return self._reply_later(self._leases.list_leases())
            case SetQuota():
                raise Refused("invalid", "the quota of an etcd is its own flag, --quota-backend-bytes")
            case SaveSnapshot(path=path):
                return self._reply_later(self._save_snapshot(path))
            case StoreStatus():
                return self._reply_later(self._get_status())
            case GetKeysInUse():
                return {self._mirror.cipher.write_key, *self._mirror.encrypted_with.values()}
            case Down(ref=ref):
                self._watches.close_subscriber(ref)
            case _ResendFrames():
                self._watches.retry_stalled()
            case _SendProgress():
                self._watches.send_progress(self._published_revision)
            case _CheckCompaction():
                self.context.task(self._compact_by_retention(), "compact")
            case _RenewLease():
                self.context.task(self._leases.renew_request_lease(REQUEST_LEASE_SECONDS / 2), "lease")
            case _:
                assert_never(message)
        return None

    async def stop(self, exit: Exit) -> None:
        reason = Refusal.FUTURE if self._rollback.is_pending else Refusal.STOPPED
        self._watches.end_all(reason, f"the store stops at revision {self._mirror.machine.revision}")
        await self._client.close()

    def _reply_later(self, work: Awaitable[Any]) -> Any:
        return self.context.later(_translate_errors(work))

    def _schedule_stalled_watch_retry(self, seconds: float) -> None:
        self.context.signal_after(seconds, _ResendFrames())

    # The mirror

    async def _start_mirror(self) -> None:
        """Begins to follow etcd. Raises ``EtcdUnavailable`` with the reason if etcd cannot be used."""
        try:
            async with asyncio.timeout(self._start_seconds):
                current = await self._await_first_response()
            moved_at = await adopt_move(self._client, self._prefix)
            current += self._client.revision_offset
            loader = MirrorLoader(self._client, self._mirror, self._prefix, self.context.clock, self._report_progress)
            # An etcd that nobody compacts may have far more history than the mirror keeps.
            await loader.load_mirror(max(FIRST_REVISION, moved_at, current - self._retention.records - 1), current)
        except TimeoutError:
            reason = self._client.last_failure or "is it up?"
            raise EtcdUnavailable(f"no etcd answers at {self._client.endpoints}: {reason}") from None
        except EtcdRefused as error:
            reason = explain_refusal(error)
            raise EtcdUnavailable(f"the etcd at {self._client.endpoints} refuses Podium: {reason}") from None
        self._compacted = self._mirror.machine.history.compacted
        self.context.task(self._follow_etcd(), "follow")
        self.context.task(self._run_barrier_loop(), "barriers")
        self.context.task(self._restart_silent_watches(), "silent watches")

    async def _await_first_response(self) -> int:
        """Returns etcd's revision as soon as an endpoint answers, which also proves that all keys may be read."""
        while True:
            try:
                response = await self._client.call(RANGE, {**ALL_KEYS, "count_only": True}, safe=True)
                return int(response["header"]["revision"])
            except EtcdUnavailable:
                await self.context.clock.sleep(RETRY_SECONDS)

    async def _restart_silent_watches(self) -> None:
        """Opens a new watch if the mirror stays behind etcd, as after a firewall has dropped the connection."""
        mirror, stalled_checks = self._mirror, 0
        while True:
            revision, was_behind, fragments = mirror.machine.revision, mirror.is_behind, self._client.watch_fragments
            await self.context.clock.sleep(CALL_SECONDS)
            is_silent = (mirror.machine.revision, self._client.watch_fragments) == (revision, fragments)
            stalled_checks = stalled_checks + 1 if was_behind and is_silent else 0
            difference = f"etcd is at revision {mirror.etcd_revision}, and its watch at revision {revision}"
            if stalled_checks and self._client.is_watching:
                report_missed_events("etcd", difference)
                self._client.close_watch()
            if stalled_checks >= MAX_STALLED_CHECKS:
                ETCD_WATCH.report_failure(difference)
                mirror.fail_waiters(EtcdOutcomeUnknown(difference))
            self._barrier_due.set()  # This finds missed changes and a rollback even if nobody reads.

    async def _follow_etcd(self) -> None:
        """Watches etcd from the mirror's revision on. If that was compacted, the actor crashes and begins anew."""
        attempt = 0
        while True:
            try:
                start = self._mirror.machine.revision + FIRST_REVISION + 1
                async with aclosing(self._client.watch(start)) as responses:
                    async for response in responses:
                        if response.created:
                            # etcd cannot be replaced without ending this watch, so one check holds for all its events.
                            await verify_history(self._client, self._mirror, self._prefix)
                        attempt = 0
                        ETCD_WATCH.report_success()
                        self._on_watch_response(response)
            except EtcdRolledBack:
                self._rollback.is_pending = True
                raise
            except (EtcdUnavailable, EtcdRefused) as error:
                self.context.log.warning("etcd is not there", error=str(error))
                ETCD_WATCH.report_failure(error)
                await sleep_with_backoff(attempt)
                attempt += 1

    def _on_watch_response(self, response: WatchResponse) -> None:
        records = self._mirror.apply(response.events, self._now_milliseconds())
        self._changes += len(records)
        self._deferred_records += records
        if not self._writes_in_flight or len(self._deferred_records) > self._max_deferred_events:
            self._publish_deferred()

    @property
    def _published_revision(self) -> int:
        """The revision up to which the watches have all changes. A progress frame must not name a later revision."""
        return self._deferred_records[0].revision - 1 if self._deferred_records else self._mirror.machine.revision

    def _publish_deferred(self) -> None:
        records, self._deferred_records = self._deferred_records, []
        if records:
            self._watches.publish(records, self._mirror.machine.revision)
            self._change_notifier.notify_if_due(self._mirror.machine)

    async def _await_read_barrier(self) -> None:
        """Returns when the mirror contains every write that etcd acknowledged before this call."""
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._barriers.append(future)
        self._barrier_due.set()
        try:
            await self._mirror.wait_for_revision(await future)
        except EtcdOutcomeUnknown as error:
            raise EtcdUnavailable(str(error)) from None

    async def _run_barrier_loop(self) -> None:
        """Asks etcd for its revision, once for all callers of ``_await_read_barrier`` that wait.

        Later callers share the next request.
        """
        while True:
            await self._barrier_due.wait()
            self._barrier_due.clear()
            waiters, self._barriers = self._barriers, []
            known_revision = self._mirror.machine.revision
            try:
                revision = to_store_revision(await self._client.read_revision(self._prefix))
            except (EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown) as error:
                for future in waiters:
                    if not future.done():
                        future.set_exception(EtcdUnavailable(str(error)))
                continue
            if revision < known_revision:
                self._rollback.is_pending = True
                raise EtcdRolledBack(known_revision)
            self._mirror.etcd_revision = max(self._mirror.etcd_revision, revision)
            for future in waiters:
                if not future.done():
                    future.set_result(revision)

    # Keys

    async def _await_write[T](self, work: Awaitable[T]) -> T:
        """Returns the reply after all watchers have been sent the change."""
        self._writes_in_flight += 1
        try:
            reply = await work
            await self._mirror.wait_for_revision(getattr(reply, "revision", 0))
            return reply
        finally:
            self._writes_in_flight -= 1
            self._publish_deferred()

    def _enqueue_get(self, query: Get) -> asyncio.Future[GetReply]:
        """The most frequent read shares a task with those that arrive in the same turn of the event loop."""
        if not self._waiting_gets:
            self.context.task(self._answer_gets(), "gets")
        reply: asyncio.Future[GetReply] = asyncio.get_running_loop().create_future()
        self._waiting_gets.append((query, reply))
        return reply

    async def _answer_gets(self) -> None:
        gets, self._waiting_gets = self._waiting_gets, []
        try:
            await self._await_read_barrier()
        except EtcdUnavailable as error:
            for _, reply in gets:
                reply.set_exception(Refused("unavailable", str(error)))
        else:
            for query, reply in gets:
                reply.set_result(read_keys(self._mirror.machine, query))

    async def _handle_read(self, query: Get | Range | GetChangesSince) -> GetReply | RangeReply | ChangesSinceReply:
        if not 0 < query.revision <= self._mirror.machine.revision:
            await self._await_read_barrier()
        machine = self._mirror.machine
        if isinstance(query, GetChangesSince):
            self._change_notifier.remember_query(query)
            return read_changes_since(machine, query)
        if isinstance(query, Get):
            return read_keys(machine, query)
        return replace(read_range(machine, query), epoch=self._epoch)

    async def _handle_watch(self, watch: Watch) -> WatchReply:
        if not 0 < watch.revision <= self._mirror.machine.revision:
            await self._await_read_barrier()
        machine, after = self._mirror.machine, max(0, watch.revision)
        if watch.revision:
            check_revision(machine, after)
            if 0 < after < self._rollback.first_revision:
                raise RevisionUnavailable(Refusal.COMPACTED, after, self._rollback.first_revision)
        missed = machine.history.records_after(after) if watch.revision else []
        self._publish_deferred()
        self.context.watch(watch.subscriber)
        empty_prefixes = select_empty_prefixes(machine, watch.first_of)
        number = self._watches.open(watch, machine.revision, missed, empty_prefixes)
        return WatchReply(number, machine.revision, empty_prefixes)

    async def _compact_to(self, revision: int) -> CompactReply:
        await self._await_read_barrier()
        check_revision(self._mirror.machine, revision)
        await self._compactor.compact(revision + FIRST_REVISION)
        self._mirror.machine.history.compact(revision)
        return CompactReply(self._mirror.machine.history.compacted)

    async def _compact_by_retention(self) -> None:
        history = self._mirror.machine.history
        by_age = history.revision_before(self._now_milliseconds() - round(self._retention.seconds * 1000))
        revision = max(by_age, history.revision_keeping_last(self._retention.records))
        if revision <= self._compacted:
            if self._compactor.has_failed:
                await self._compactor.check_permission()
            return
        self._compacted = revision
        try:
            await self._await_read_barrier()
            await self._compactor.compact(revision + FIRST_REVISION)
        except (EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown) as error:
            self.context.log.warning("etcd was not compacted", error=str(error))
        history.compact(revision)  # The mirror must not grow because etcd does.

    def _has_foreign_changes(self) -> bool:
        changed_at = self._mirror.foreign_change_at
        return changed_at is not None and self._now_milliseconds() - changed_at < FOREIGN_CHANGE_SECONDS * 1000

    # The rest

    async def _save_snapshot(self, path: str) -> SnapshotReply:
        await self._await_read_barrier()
        revision, chunks = self._mirror.machine.revision, dump_snapshot(self._mirror.machine)
        try:
            return SnapshotReply(revision, await self.context.blocking(write_snapshot_file, path, frame_chunks(chunks)))
        except OSError as error:
            raise Refused("snapshot", f"cannot write {path}: {error.strerror}") from error

    async def _read_etcd_status(self) -> Message:
        try:
            return await self._client.call(STATUS, {}, safe=True)
        except EtcdRefused as error:
            if error.message != PERMISSION_DENIED:
                raise
            return {"header": {}}  # etcd 3.6.0 to 3.6.11 report their status only to the role root.

    async def _get_status(self) -> StatusReply:
        await self._await_read_barrier()
        response = await self._read_etcd_status()
        machine = self._mirror.machine
        return StatusReply(
            revision=machine.revision,
            compacted=machine.history.compacted,
            keys=len(machine.live),
            log_entries=0,
            log_bytes=response.get("dbSize", 0),
            raft_term=response.get("raftTerm", 0),
            raft_index=response.get("raftIndex", 0),
            leader=str(response.get("leader", "")),
            member=str(response["header"].get("member_id", "")),
            watches=len(self._watches),
            commits=self._changes,
            changes=self._changes,
            used_bytes=response.get("dbSizeInUse", 0),
            full=any("NOSPACE" in text for text in response.get("errors", [])),
        )

    def _now_milliseconds(self) -> int:
        return round(self.context.clock.time() * 1000)


async def _translate_errors[T](work: Awaitable[T]) -> T:
    """Converts errors of etcd and of the connection to those of the store's protocol."""
    try:
        return await work
    except RevisionUnavailable as error:
        raise Refused(error_code_for(error.refusal), str(error), (error.requested, error.limit)) from None
    except EtcdRefused as error:
        codes = {COMPACTED: "compacted", NO_LEASE: "lease", LEASE_EXISTS: "lease exists"}
        is_too_large = error.message == TOO_LARGE or "message larger than max" in error.message  # gRPC's own limit
        raise Refused(
            codes.get(error.message, "invalid"), error.message, "too large" if is_too_large else None
        ) from None
    except EtcdUnavailable as error:
        raise Refused("unavailable", str(error)) from None
    except EtcdOutcomeUnknown as error:
        raise Refused("unknown", str(error)) from None
