"""Saves the state of a stopped store to a file, and creates a store from such a file."""

from __future__ import annotations

import os

import msgspec

from orchestrator.raft.config import Config
from orchestrator.raft.entry import HardState, Mark
from orchestrator.store import snapshot_file
from orchestrator.store.history import History
from orchestrator.store.machine import Machine
from orchestrator.store.protocol import Value
from orchestrator.store.replica import Replica
from orchestrator.store.sealing import Keyring, SealedLog
from orchestrator.store.snapshot import Loading, dump
from orchestrator.store.sqlite_log import SqliteLog

Path = str | os.PathLike[str]


class State(msgspec.Struct, frozen=True):
    """A summary of a snapshot. ``bytes`` is the size of its file."""

    revision: int
    keys: int
    bytes: int


async def save_offline(path: str, target: Path, keys: Keyring | None = None) -> int:
    """Writes the state of the stopped store with the log ``path``. Returns the file's size. Raises ``LogError``."""
    replica = Replica(SealedLog(SqliteLog(path), keys))
    try:
        await replica.open()
        while await replica.perform(lambda ready, done: None, lambda: None):
            pass
        return snapshot_file.write(target, snapshot_file.frame(dump(replica.machine)))
    finally:
        await replica.close()


def describe(source: Path) -> State:
    """Reads the whole snapshot. Raises ``SnapshotDamaged``, ``Unreadable``."""
    machine = _load(source)
    return State(machine.revision, len(machine.live), os.path.getsize(source))


def contents(source: Path) -> tuple[list[Value], float]:
    """The values in a snapshot, and the Unix time of the last change; 0: unknown. Errors as in ``describe``."""
    machine = _load(source)
    last = machine.history.record(machine.revision)
    return list(machine.live.values()), last.at / 1000 if last is not None else 0.0


async def restore(path: str, source: Path, bump_revision: int = 0) -> State:
    """Creates a log at ``path``, where there must be none, with the state of the snapshot, as a group of one.

    With ``bump_revision`` its revisions begin that much later, and the skipped ones are compacted. So a watch that
    began after the snapshot was taken is told to list again, instead of waiting for revisions that occur a second time.
    """
    state, machine = describe(source), _load(source)
    machine.config = Config()
    if bump_revision:
        machine.revision += bump_revision
        machine.history = _compacted(machine)
    log = SqliteLog(path)
    try:
        await log.open()
        await log.save_snapshot(Mark(1, 1), dump(machine))
        await log.append(HardState(1, 0, 1), [])
    finally:
        await log.close()
    return State(machine.revision, state.keys, state.bytes)


def _load(source: Path) -> Machine:
    snapshot_file.verify(source)
    loading = Loading()
    for chunk in snapshot_file.read(source):
        loading.add(chunk)
    return loading.finish()


def _compacted(machine: Machine) -> History:
    """A history that begins at the current revision."""
    history = History(machine.live, machine.revision)
    for value in machine.live.values():
        history.count(value)
    return history
