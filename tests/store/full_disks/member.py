"""A store and its recorder on a small disk, without threads."""

import asyncio
import random
import sqlite3
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from unittest import mock

from actors import Mailbox, StartFailed, System, child
from actors.testing.loop import DeterministicLoop
from orchestrator.cluster.host import disk_reserve
from orchestrator.cluster.host.disk_reserve import FULL_BYTES, DiskReserve
from orchestrator.store.archive import files, recorder
from orchestrator.store.archive.recorder import HistoryRecorder
from orchestrator.store.archive.retention import ArchiveRetention
from orchestrator.store.archive.segment import ArchiveSegment
from orchestrator.store.disk import DiskPolicy
from orchestrator.store.errors import LogFailed
from orchestrator.store.log import connection, sqlite_log
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.mvcc.retention import Retention
from orchestrator.store.raft.settings import RaftSettings
from orchestrator.store.replication import replica
from orchestrator.store.replication.group import ELECTION_TICKS, HEARTBEAT_TICKS, RaftGroup
from orchestrator.store.store import Store
from tests.store.full_disks.disk import SmallDisk
from tests.store.group import PartitionableTransport

SCALE = 16
"""The reserve and all margins of free space are this many times smaller than in a daemon, as are the values."""
TICK_SECONDS = 0.1
HEARTBEAT_KEY = "heartbeat"
STORE_RETENTION = Retention(check_seconds=2.0, memory_bytes=400_000)
HISTORY_RETENTION = ArchiveRetention(bytes=8 << 20)
"""Files of 512 KiB. No run records enough for one to be removed."""
MARGINS = (
    (disk_reserve, "RESERVE_BYTES"),
    (disk_reserve, "FULL_BYTES"),
    (sqlite_log, "SPARE_BYTES"),
    (files, "SPARE_BYTES"),
    (files, "MIN_FREE_BYTES"),
    (recorder, "MIN_FREE_BYTES"),
)
WRITE_BY_STATEMENT = {
    "INSERT INTO batches": "append",
    "INSERT INTO chunks": "snapshot",
    "DELETE FROM batches": "truncation",
    "PRAGMA wal_checkpoint": "checkpoint",
}
WRITE_BY_SEGMENT_METHOD = {"append": "history", "add_state": "history file", "complete": "history file"}


class ThreadlessLoop(DeterministicLoop):
    def run_in_executor(self, executor, function, *args):
        future = self.create_future()
        try:
            future.set_result(function(*args))
        except Exception as error:
            future.set_exception(error)
        return future


class ThreadlessSystem(System):
    async def blocking(self, function, *args):
        await asyncio.sleep(0)
        return function(*args)


class AnnouncingConnection:
    """Tells the disk about each statement. Half of the connections end without a checkpoint, as after a kill."""

    def __init__(self, path: str, disk: SmallDisk, rng: random.Random) -> None:
        self._connection = sqlite3.connect(path, isolation_level=None)
        self._connection.setconfig(sqlite3.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, rng.random() < 0.5)
        self._disk = disk

    async def execute_fetchall(self, sql, parameters=()):
        await asyncio.sleep(0.002)
        self._disk.announce(next((write for start, write in WRITE_BY_STATEMENT.items() if sql.startswith(start)), "-"))
        return self._connection.execute(sql, parameters).fetchall()

    async def close(self):
        self._connection.close()


@contextmanager
def shrink_and_announce(disks: list[SmallDisk], rng: random.Random) -> Iterator[None]:
    """Makes snapshots frequent, and tells the disks about each write."""

    async def connect_without_thread(path):
        disk = next(disk for disk in disks if disk.data_dir in Path(path).parents)
        return AnnouncingConnection(path, disk, rng)

    def announce_before(method, write):
        def run(segment, *args):
            next(disk for disk in disks if disk.data_dir in segment.path.parents).announce(write)
            return method(segment, *args)

        return run

    with ExitStack() as patches:
        patches.enter_context(mock.patch.object(connection, "_create_connection", connect_without_thread))
        patches.enter_context(mock.patch.multiple(replica, SNAPSHOT_BYTES=300_000, RETAINED_BYTES=100_000))
        patches.enter_context(mock.patch.object(disk_reserve.is_disk_full, "__defaults__", (FULL_BYTES // SCALE,)))
        for module, name in MARGINS:
            patches.enter_context(mock.patch.object(module, name, getattr(module, name) // SCALE))
        for name, write in WRITE_BY_SEGMENT_METHOD.items():
            method = announce_before(getattr(ArchiveSegment, name), write)
            patches.enter_context(mock.patch.object(ArchiveSegment, name, method))
        yield


class Member:
    def __init__(self, system: System, number: int, voters: tuple[int, ...], disk: SmallDisk, rng: random.Random):
        self.disk = disk
        self.log_path = disk.data_dir / "store" / "log.sqlite"
        self.store, self.recorder = system.ref(f"store-{number}"), system.ref(f"recorder-{number}")
        self.is_running = False
        self.stops = 0
        self._system, self._number = system, number
        settings = RaftSettings(number, voters, rng.randrange, ELECTION_TICKS, HEARTBEAT_TICKS)
        transport = PartitionableTransport(system, number, set())
        self._group = RaftGroup(settings, transport, TICK_SECONDS) if len(voters) > 1 else None
        self._room_bytes = rng.choice([0, 100_000, 400_000])

    async def start(self) -> bool:
        """Starts as a daemon does. Returns False if the log cannot be opened."""
        reserve, number = DiskReserve(self.disk.data_dir), self._number
        reserve.release_if_full()
        self.disk.announce("reopening")
        log = SqliteLog(self.log_path, checkpoint_idle_bytes=200_000, room_bytes=self._room_bytes)
        policy = DiskPolicy(lambda change: change.key == HEARTBEAT_KEY, reserve.check_room)

        def create_store():
            return Store(log, STORE_RETENTION, f"member-{number}", self._group, disk=policy)

        try:
            await self._system.spawn(child(create_store, name=f"store-{number}", mailbox=Mailbox(8192)))
        except StartFailed as error:
            if not isinstance(error.__cause__, LogFailed):
                raise
            return False
        folder = self.disk.data_dir / "history"
        await self._system.spawn(
            child(HistoryRecorder, self.store, folder, HISTORY_RETENTION, name=f"recorder-{number}")
        )
        self.is_running = True
        return True

    async def stop(self) -> None:
        self.is_running = False
        self.stops += 1
        await self._system.stop_actor(self.recorder)
        await self._system.stop_actor(self.store)
