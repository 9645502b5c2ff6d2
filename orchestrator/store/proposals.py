"""Converts requests to commands, after the checks that need no state."""

from actors import Refused
from orchestrator.store import commands
from orchestrator.store.commands import (
    Command,
    CompactCommand,
    GrantLeaseCommand,
    RevokeLeaseCommand,
    TxnCommand,
    WriteCommand,
)
from orchestrator.store.mvcc.compare import has_valid_operand
from orchestrator.store.protocol import (
    MAX_BATCH_OPS,
    MAX_TXN_OPS,
    Batch,
    Change,
    Compact,
    LeaseGrant,
    LeaseRevoke,
    SetQuota,
    SkipRevisions,
    Txn,
)

MAX_KEY_BYTES = 1024
"""The maximum length of a key.

It fits the longest Kubernetes names (253 characters each for group, namespace and name).
"""
MAX_PARTS = 16
MAX_TTL_SECONDS = 9_000_000_000.0
"""etcd's limit."""

Proposal = Batch | Txn | Compact | LeaseGrant | LeaseRevoke | SetQuota | SkipRevisions


def to_command(proposal: Proposal, timestamp: int) -> Command:
    """Converts a request to a log command. Raises ``Refused`` with code "invalid" if it can never succeed."""
    match proposal:
        case Batch(changes=changes):
            _check_limit("changes of a batch", len(changes), MAX_BATCH_OPS)
            for change in changes:
                _validate_change(change)
            return WriteCommand(timestamp, changes, proposal.request_id)
        case Txn():
            return _build_txn_command(proposal, timestamp)
        case Compact(revision=revision):
            return CompactCommand(timestamp, revision)
        case LeaseGrant(ttl_seconds=ttl):
            if not 0 < ttl <= MAX_TTL_SECONDS:
                raise Refused(
                    "invalid", f"ttl_seconds is {ttl}: more than 0 and at most {MAX_TTL_SECONDS:.0f} is expected"
                )
            return GrantLeaseCommand(timestamp, max(1, round(ttl * 1000)), proposal.lease)
        case LeaseRevoke(lease=lease):
            return RevokeLeaseCommand(timestamp, lease)
        case SetQuota(quota_bytes=quota):
            if quota < 0:
                raise Refused("invalid", f"quota_bytes is {quota}: 0 (no bound) or more is expected")
            return commands.SetQuotaCommand(timestamp, quota)
        case SkipRevisions(revision=revision, change=change):
            _validate_change(change)
            return commands.SkipRevisionsCommand(timestamp, revision, change)


def _build_txn_command(txn: Txn, timestamp: int) -> TxnCommand:
    for branch, changes in (("success", txn.success), ("failure", txn.failure)):
        _check_limit(f"operations of {branch}", len(changes), MAX_TXN_OPS)
        for change in changes:
            _validate_change(change)
        if len({change.key for change in changes}) < len(changes):
            raise Refused("invalid", f"{branch} changes a key twice: one revision holds one change of a key")
    _check_limit("compares", len(txn.compares), MAX_TXN_OPS)
    for compare in txn.compares:
        if not has_valid_operand(compare):
            raise Refused(
                "invalid", f"compare of {compare.key}: {compare.operand!r} is no operand for {compare.target.name}"
            )
    return TxnCommand(timestamp, txn.compares, txn.success, txn.failure, txn.request_id)


def _validate_change(change: Change) -> None:
    if not change.key:
        raise Refused("invalid", "a change without a key")
    if len(change.key) > MAX_KEY_BYTES:
        raise Refused(
            "invalid", f"a key of {len(change.key)} characters, at most {MAX_KEY_BYTES} may be: {change.key[:64]}..."
        )
    if change.parts is not None and not 0 < len(change.parts) <= MAX_PARTS:
        raise Refused("invalid", f"{change.key}: {len(change.parts)} parts, 1 to {MAX_PARTS} are expected")


def _check_limit(subject: str, count: int, limit: int) -> None:
    if count > limit:
        raise Refused("invalid", f"{count} {subject} exceed the limit of {limit}; send several smaller requests")
