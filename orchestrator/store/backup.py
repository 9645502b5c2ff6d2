"""Saves the state of a stopped store to a file, and creates a store from such a file."""

from __future__ import annotations

import os

import msgspec

from orchestrator.store import snapshot_file
from orchestrator.store.log.encryption import EncryptedLog, Keyring
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.mvcc.history import History
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.snapshot import SnapshotLoader, dump_snapshot
from orchestrator.store.protocol import Value
from orchestrator.store.raft.config import Membership
from orchestrator.store.raft.entry import HardState, LogPosition
from orchestrator.store.replication.replica import Replica

Path = str | os.PathLike[str]


class SnapshotSummary(msgspec.Struct, frozen=True):
    """A summary of a snapshot. ``bytes`` is the size of its file."""

    revision: int
    keys: int
    bytes: int


async def save_offline(path: str, target: Path, keys: Keyring | None = None) -> int:
    """Writes the state of the stopped store with the log ``path``. Returns the file's size. Raises ``LogError``."""
    replica = Replica(EncryptedLog(SqliteLog(path), keys))
    try:
        await replica.open()
        while await replica.process_ready(lambda ready, done: None, lambda: None):
            pass
        return snapshot_file.write_snapshot_file(target, snapshot_file.frame_chunks(dump_snapshot(replica.machine)))
    finally:
        await replica.close()


def describe_snapshot(source: Path) -> SnapshotSummary:
    """Reads the whole snapshot and returns its summary. Raises ``SnapshotDamaged`` or ``UnreadableSnapshot``."""
    machine = _load_snapshot(source)
    return SnapshotSummary(machine.revision, len(machine.live), os.path.getsize(source))


def read_snapshot_values(source: Path) -> tuple[list[Value], float]:
    """The values in a snapshot, and the Unix time of the last change; 0: unknown. Errors as in
    ``describe_snapshot``."""
    machine = _load_snapshot(source)
    last = machine.history.get_record(machine.revision)
    return list(machine.live.values()), last.at / 1000 if last is not None else 0.0


async def restore_snapshot(path: str, source: Path, bump_revision: int = 0) -> SnapshotSummary:
    """Creates a log at ``path``, where there must be none, with the state of the snapshot, as a group of one.

    With ``bump_revision`` its revisions begin that much later, and the skipped ones are compacted. So a watch that
    began after the snapshot was taken is told to list again, instead of waiting for revisions that occur a second time.
    """
    summary, machine = describe_snapshot(source), _load_snapshot(source)
    machine.config = Membership(addresses=machine.config.reduce_to(1).addresses)
    if bump_revision:
        machine.revision += bump_revision
        machine.history = _build_compacted_history(machine)
    log = SqliteLog(path)
    try:
        await log.open()
        await log.save_snapshot(LogPosition(1, 1), dump_snapshot(machine))
        await log.append(HardState(1, 0, 1), [])
    finally:
        await log.close()
    return SnapshotSummary(machine.revision, summary.keys, summary.bytes)


def _load_snapshot(source: Path) -> StateMachine:
    snapshot_file.verify_snapshot_file(source)
    loader = SnapshotLoader()
    for chunk in snapshot_file.read_snapshot_file(source):
        loader.add_chunk(chunk)
    return loader.finish()


def _build_compacted_history(machine: StateMachine) -> History:
    """A history that begins at the current revision."""
    history = History(machine.live, machine.revision)
    for value in machine.live.values():
        history.add_to_quota(value)
    return history
