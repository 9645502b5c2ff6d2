"""Saves the state of a stopped store to a file, and creates a store from such a file."""

import os
from collections.abc import Collection, Sequence

import msgspec

from orchestrator.store import snapshot_file
from orchestrator.store.commands import decode_command
from orchestrator.store.errors import LogError, UnknownCommand
from orchestrator.store.log.encryption import EncryptedLog, Keyring
from orchestrator.store.log.interface import RecoveredLog
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.snapshot import SnapshotLoader, dump_snapshot
from orchestrator.store.protocol import Value
from orchestrator.store.raft.config import Membership, decode_config
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.replication.replica import has_stale_entries

Path = str | os.PathLike[str]


class SnapshotSummary(msgspec.Struct, frozen=True):
    """A summary of a snapshot. ``bytes`` is the size of its file."""

    revision: int
    keys: int
    bytes: int


async def save_offline(path: str, target: Path, keys: Keyring | None = None) -> int:
    """Writes the state of the stopped store with the log ``path``. Returns the file's size. Raises ``LogError``.

    All entries of the log are applied, because a member may crash before it learns that an acknowledged entry is
    committed. No entry is added to the log: an election held here would conflict with the terms of the member's group.
    """
    machine = await load_log_state(path, keys)
    return snapshot_file.write_snapshot_file(target, snapshot_file.frame_chunks(dump_snapshot(machine)))


async def load_log_state(path: str, keys: Keyring | None = None, *, only_committed: bool = False) -> StateMachine:
    """The state of the stopped store with the log ``path``. Raises ``LogError``."""
    log = EncryptedLog(SqliteLog(path, read_only=True), keys)
    try:
        recovered = await log.open()
        loader = SnapshotLoader()
        async for chunk in log.read_snapshot():
            loader.add_chunk(chunk)
        machine = loader.finish() if recovered.snapshot.index else StateMachine()
    finally:
        await log.close()
    for entry in _list_entries_after_snapshot(recovered):
        if not only_committed or entry.index <= recovered.state.commit:
            _apply_entry(machine, entry)
    return machine


def find_last_change_time(machine: StateMachine) -> float:
    """The Unix time of the last change; 0 if the history no longer has it."""
    last = machine.history.get_record(machine.revision)
    return last.at / 1000 if last is not None else 0.0


async def find_latest_log(paths: Sequence[str]) -> tuple[str, list[LogError]]:
    """The most up-to-date log of a stopped group by Raft's rule, and the errors of the logs that cannot be read.

    The log of a majority that ends latest has every committed entry. Raises ``LogError`` if no log can be read.
    """
    if len(paths) == 1:
        return paths[0], []
    ends, errors = {}, []
    for path in paths:
        try:
            ends[path] = await read_log_end(path)
        except LogError as error:
            errors.append(error)
    if not ends:
        raise errors[0]
    return max(ends, key=ends.__getitem__), errors


async def read_log_end(path: str) -> tuple[int, int]:
    """The term and the index of the last entry in the log of a stopped store. Raises ``LogError``."""
    log = SqliteLog(path, read_only=True)
    try:
        recovered = await log.open()
    finally:
        await log.close()
    last = next(reversed(_list_entries_after_snapshot(recovered)), recovered.snapshot)
    return last.term, last.index


def _list_entries_after_snapshot(recovered: RecoveredLog) -> list[LogEntry]:
    if has_stale_entries(recovered):
        return []
    return [entry for entry in recovered.entries if entry.index > recovered.snapshot.index]


def _apply_entry(machine: StateMachine, entry: LogEntry) -> None:
    if not entry.payload:
        return
    if (config := decode_config(entry.payload)) is not None:
        machine.config = config
        return
    try:
        machine.apply(decode_command(entry.payload))
    except msgspec.MsgspecError as error:
        raise UnknownCommand(entry.index, str(error)) from error


def describe_snapshot(source: Path) -> SnapshotSummary:
    """Reads the whole snapshot and returns its summary. Raises ``SnapshotDamaged`` or ``UnreadableSnapshot``."""
    machine = _load_snapshot(source)
    return SnapshotSummary(machine.revision, len(machine.live), os.path.getsize(source))


def read_snapshot_values(source: Path) -> tuple[list[Value], float]:
    """The values in a snapshot, and the Unix time of the last change; 0: unknown. Errors as in
    ``describe_snapshot``."""
    machine = _load_snapshot(source)
    return list(machine.live.values()), find_last_change_time(machine)


async def restore_snapshot(
    path: str, source: Path, bump_revision: int = 0, keys: Keyring | None = None, *, members: Collection[int] = ()
) -> SnapshotSummary:
    """Creates a log at ``path``, where there must be none, with the state of the snapshot, as a group of one.

    With ``bump_revision`` its revisions begin that much later, and the skipped ones are compacted. So a watch that
    began after the snapshot was taken is told to list again, instead of waiting for revisions that occur a second time.
    The numbers in ``members`` are not used again. A snapshot itself names neither founders nor members on etcd.
    """
    machine = _load_snapshot(source)
    machine.config = Membership(addresses=machine.config.reduce_to(1).addresses | dict.fromkeys(members, ""))
    if bump_revision:
        machine.skip_to_revision(machine.revision + bump_revision)
    log = EncryptedLog(SqliteLog(path), keys)
    try:
        await log.open()
        await log.save_snapshot(LogPosition(1, 1), dump_snapshot(machine))
        await log.append(HardState(1, 0, 1), [])
    finally:
        await log.close()
    return SnapshotSummary(machine.revision, len(machine.live), os.path.getsize(source))  # noqa: ASYNC240


def _load_snapshot(source: Path) -> StateMachine:
    snapshot_file.verify_snapshot_file(source)
    loader = SnapshotLoader()
    for chunk in snapshot_file.read_snapshot_file(source):
        loader.add_chunk(chunk)
    return loader.finish()
