"""The state machine behind the log: keys with revisions, determined only by the commands and their order.

Pure: members that apply the same commands hold the same state, so their snapshots are identical byte for byte. It
counts the revisions itself: a ``WriteCommand`` uses one for each change that succeeds, a ``TxnCommand`` and a
``RevokeLeaseCommand`` one in total.
"""

from typing import assert_never

import msgspec

from orchestrator.store.commands import (
    Command,
    CompactCommand,
    GrantLeaseCommand,
    RevokeLeaseCommand,
    SetQuotaCommand,
    SkipRevisionsCommand,
    TxnCommand,
    WriteCommand,
)
from orchestrator.store.mvcc.compare import evaluate_compare
from orchestrator.store.mvcc.directory import KeyTree
from orchestrator.store.mvcc.fields import FieldIndex
from orchestrator.store.mvcc.history import ChangeRecord, History, with_mod_revision
from orchestrator.store.mvcc.leases import LeaseTable
from orchestrator.store.protocol import (
    BatchReply,
    Change,
    ChangeOutcome,
    ChangeResult,
    CompactReply,
    LeaseReply,
    Refusal,
    TxnReply,
    Value,
)
from orchestrator.store.raft.config import Membership
from orchestrator.store.reply_cache import ReplyCache

NO_FIELDS: dict[str, str] = {}
"""The empty dict that all values without fields share. It must never be modified."""

CommandReply = BatchReply | TxnReply | CompactReply | LeaseReply | None


class CommandDenied(msgspec.Struct, frozen=True):
    """A command that the current state does not allow. It changed nothing."""

    code: str
    message: str


class ApplyResult(msgspec.Struct, frozen=True):
    """The result of a command: the reply to its proposer, and the records for the watchers."""

    reply: CommandReply | CommandDenied
    records: list[ChangeRecord]


class StateMachine:
    """The store's state: keys, history and leases. Values and records are immutable, so readers can share them."""

    def __init__(self) -> None:
        self.revision = 0
        self.quota_bytes = 0
        self.config = Membership()
        """The membership, according to the applied part of the log."""
        self.leases = LeaseTable()
        self.requests = ReplyCache()
        self.live: dict[str, Value] = {}
        self.history = History(self.live)
        self.tree = KeyTree()
        self.fields = FieldIndex(self.live, self.tree)

    def apply(self, command: Command) -> ApplyResult:
        match command:
            case WriteCommand():
                return self._apply_write(command)
            case TxnCommand():
                return self._apply_transaction(command)
            case CompactCommand():
                return self._apply_compaction(command)
            case GrantLeaseCommand():
                return self._apply_lease_grant(command)
            case RevokeLeaseCommand():
                return self._apply_lease_revoke(command)
            case SetQuotaCommand():
                self.quota_bytes = command.quota_bytes
                return ApplyResult(None, [])
            case SkipRevisionsCommand():
                return self._apply_revision_skip(command)
            case _:
                assert_never(command)

    @property
    def is_over_quota(self) -> bool:
        """Whether the size quota is used up."""
        return bool(self.quota_bytes) and self.history.bytes >= self.quota_bytes

    def restore(self, values: list[Value]) -> None:
        """Adds values of a snapshot that were current at its compacted revision. The machine must be new."""
        for value in values:
            self.tree.add(value.key)
            self._set_live_value(value.key, None, value)
            self.history.add_to_quota(value)

    def replay(self, revision: int, timestamp: int, change: Change) -> None:
        """Repeats a change from a snapshot's history, which succeeded at this revision."""
        self.revision = revision
        self._apply_change(change, timestamp)

    def skip_to_revision(self, revision: int) -> None:
        """Continues after ``revision``, and compacts all earlier revisions."""
        self.revision = max(self.revision, revision)
        self.history = History(self.live, self.revision)
        for value in self.live.values():
            self.history.add_to_quota(value)

    def _apply_revision_skip(self, command: SkipRevisionsCommand) -> ApplyResult:
        rejection = self._check_change(command.change)
        if rejection is not None and rejection.outcome is not ChangeOutcome.NO_SPACE:
            return ApplyResult(None, [])
        self.skip_to_revision(command.revision)
        self.revision += 1
        return ApplyResult(None, [self._apply_change(command.change, command.at)])

    def _apply_write(self, command: WriteCommand) -> ApplyResult:
        cached_reply = self.requests.get(command.request_id)
        if cached_reply is not None:
            return ApplyResult(cached_reply, [])
        results: list[ChangeResult] = []
        records: list[ChangeRecord] = []
        for change in command.changes:
            rejection = self._check_change(change)
            if rejection is not None:
                results.append(rejection)
                continue
            self.revision += 1
            record = self._apply_change(change, command.at)
            records.append(record)
            results.append(_success_result(record))
        reply = BatchReply(self.revision, results)
        self.requests.remember(command.request_id, reply)
        return ApplyResult(reply, records)

    def _apply_transaction(self, command: TxnCommand) -> ApplyResult:
        cached_reply = self.requests.get(command.request_id)
        if cached_reply is not None:
            return ApplyResult(cached_reply, [])
        succeeded = all(
            evaluate_compare(compare, self.live.get(compare.key), self.revision) for compare in command.compares
        )
        changes = command.success if succeeded else command.failure
        rejections = [self._check_change(change) for change in changes]
        records: list[ChangeRecord] = []
        if any(rejections):
            results = [rejection or ChangeResult(ChangeOutcome.DONE, 0) for rejection in rejections]
            reply = TxnReply(False, self.revision, results)
        else:
            if changes:
                self.revision += 1
            records = [self._apply_change(change, command.at) for change in changes]
            reply = TxnReply(succeeded, self.revision, [_success_result(record) for record in records])
        self.requests.remember(command.request_id, reply)
        return ApplyResult(reply, records)

    def _apply_compaction(self, command: CompactCommand) -> ApplyResult:
        if command.revision > self.revision:
            return ApplyResult(
                CommandDenied(
                    error_code_for(Refusal.FUTURE), _future_revision_message(command.revision, self.revision)
                ),
                [],
            )
        if command.revision < self.history.compacted:
            return ApplyResult(
                CommandDenied(
                    error_code_for(Refusal.COMPACTED),
                    _compacted_revision_message(command.revision, self.history.compacted),
                ),
                [],
            )
        self.history.compact(command.revision)
        return ApplyResult(CompactReply(self.history.compacted), [])

    def _apply_lease_grant(self, command: GrantLeaseCommand) -> ApplyResult:
        lease = self.leases.grant(command.ttl_milliseconds, command.lease)
        if lease is None:
            return ApplyResult(CommandDenied("lease exists", f"there is a lease {command.lease} already"), [])
        return ApplyResult(LeaseReply(lease.lease, command.ttl_milliseconds / 1000), [])

    def _apply_lease_revoke(self, command: RevokeLeaseCommand) -> ApplyResult:
        if command.lease not in self.leases:
            return ApplyResult(
                CommandDenied("lease", f"there is no lease {command.lease}: it expired or was revoked"), []
            )
        keys = self.leases.revoke(command.lease)
        if keys:
            self.revision += 1
        return ApplyResult(None, [self._apply_change(Change(key, None), command.at) for key in keys])

    def _check_change(self, change: Change) -> ChangeResult | None:
        """Why ``change`` cannot be applied now; None if it can."""
        current = self.live.get(change.key)
        revision = current.mod_revision if current is not None else 0
        if change.expect is not None and change.expect != revision:
            return ChangeResult(ChangeOutcome.CONFLICT, revision)
        parts = change.parts
        if parts is None:
            return ChangeResult(ChangeOutcome.MISSING, 0) if current is None else None
        if None in parts and (current is None or len(current.parts) < len(parts)):
            return ChangeResult(ChangeOutcome.MISSING, revision)
        if change.lease and change.lease not in self.leases:
            return ChangeResult(ChangeOutcome.NO_LEASE, revision)
        if self.is_over_quota:
            return ChangeResult(ChangeOutcome.NO_SPACE, revision)
        return None

    def _apply_change(self, change: Change, timestamp: int) -> ChangeRecord:
        """Applies a change that ``_check_change`` allows, at the current revision."""
        if change.parts is None:
            return self._delete_key(change, timestamp)
        return self._put_key(change, change.parts, timestamp)

    def _put_key(self, change: Change, parts: tuple[bytes | None, ...], timestamp: int) -> ChangeRecord:
        key, revision = change.key, self.revision
        previous = self.live.get(key)
        new_fields = self.fields.intern_fields(change.fields) if change.fields else NO_FIELDS
        if previous is None:
            fields = new_fields
            value = Value(key, parts, revision, revision, 1, fields, change.lease)  # type: ignore[arg-type]
            self.tree.add(key)
        else:
            key = previous.key  # all revisions of a key share one key string
            fields = previous.fields if change.fields is None else new_fields
            shared = tuple([previous.parts[i] if part is None else part for i, part in enumerate(parts)])
            version = previous.version + 1
            value = Value(key, shared, revision, previous.create_revision, version, fields, change.lease)
        self._set_live_value(key, previous, value)
        record = ChangeRecord(revision, timestamp, False, value, previous, change.cause)
        self.history.add(record)
        return record

    def _delete_key(self, change: Change, timestamp: int) -> ChangeRecord:
        previous = self.live[change.key]
        self._set_live_value(change.key, previous, None)
        self.tree.drop(change.key)
        deleted_value = with_mod_revision(previous, self.revision)
        record = ChangeRecord(self.revision, timestamp, True, deleted_value, previous, change.cause)
        self.history.add(record)
        return record

    def _set_live_value(self, key: str, previous: Value | None, value: Value | None) -> None:
        old_lease = previous.lease if previous is not None else 0
        new_lease = value.lease if value is not None else 0
        if old_lease != new_lease:
            self.leases.move_key(key, old_lease, new_lease)
        self.fields.update_key(key, previous, value)
        if value is None:
            del self.live[key]
        else:
            self.live[key] = value


def error_code_for(refusal: Refusal) -> str:
    """The code of the ``Refused`` error that a client gets: "compacted", "future", "slow", "stopped"."""
    return refusal.name.lower()


def _success_result(record: ChangeRecord) -> ChangeResult:
    return ChangeResult(ChangeOutcome.DONE, record.revision, record.previous if record.deleted else None)


def _future_revision_message(revision: int, current: int) -> str:
    return f"revision {revision} is in the future: the current one is {current}"


def _compacted_revision_message(revision: int, compacted: int) -> str:
    return f"revision {revision} is compacted: the oldest that is kept is {compacted}"
