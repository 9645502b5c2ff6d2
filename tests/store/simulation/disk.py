"""A log on a simulated disk. After a crash, a write that was not synced may be lost, complete or damaged.

The rows are batches in the real encoding, of the current or the previous format. Only the write in progress can be
damaged, because each call returns after its sync.
"""

import random
from collections.abc import AsyncIterator, Generator, Iterable
from typing import NamedTuple

from orchestrator.store.errors import LogCorrupt, UnknownFormat
from orchestrator.store.log.batch import BatchDamaged, decode_batch, encode_batch
from orchestrator.store.log.interface import LogStatistics, RecoveredLog
from orchestrator.store.log.schema import FORMAT
from orchestrator.store.log.upgrade import convert_legacy_batch, decode_legacy_batch
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from tests.store.older import encode_batch_2
from tests.store.simulation.tally import EventTally


class DiskDelay:
    """Awaited by the log for the duration of a disk operation. The simulation resumes the coroutine after
    ``milliseconds``."""

    __slots__ = ("milliseconds",)

    def __init__(self, milliseconds: float) -> None:
        self.milliseconds = milliseconds

    def __await__(self) -> Generator[DiskDelay]:
        yield self


class _Row(NamedTuple):
    last: int
    """The index of its last entry. For a row without entries, that of the row before it."""
    entries: int
    data: bytes


class SimulatedLog:
    """Implements ``orchestrator.store.log.interface.StoreLog``."""

    def __init__(self, rng: random.Random, tally: EventTally, software: int) -> None:
        """Create an empty log. ``software`` is the log format of the version that will open it."""
        self._rng = rng
        self._tally = tally
        self.software = self.format = software
        self.slow = rng.choice([1.0, 4.0, 15.0])
        """The maximum duration of a usual sync in milliseconds."""
        self._rows: list[_Row] = []
        self._snapshot_position = LogPosition()
        self._chunks: list[bytes] = []
        self._checksum: int | None = None
        self._pending: _Row | None = None
        self._pending_snapshot: tuple[LogPosition, list[bytes]] | None = None
        self._pending_upgrade: list[_Row] | None = None

    async def open(self) -> RecoveredLog:
        if self.format > self.software:
            raise UnknownFormat("the simulated log", self.format, self.software)
        state, entries, cut = HardState(), list[LogEntry](), ""
        self._checksum = None
        for number, row in enumerate(self._rows):
            try:
                state, row_entries = self._decode_row(row.data)
            except BatchDamaged as error:
                if number + 1 < len(self._rows):
                    raise LogCorrupt("the simulated log", error.where, error.expected, error.actual) from error
                cut = str(error)
                del self._rows[number:]
                break
            if row_entries:
                if entries and row_entries[0].index > entries[-1].index + 1:
                    entries.clear()
                if entries:
                    del entries[row_entries[0].index - entries[0].index :]
                entries += row_entries
        if self.format < self.software:
            await self._upgrade_rows()
        return RecoveredLog(state, self._snapshot_position, entries, cut)

    def _decode_row(self, data: bytes) -> tuple[HardState, list[LogEntry]]:
        if self.format < FORMAT:
            return decode_legacy_batch(data)
        batch = decode_batch(data, self._checksum)
        self._checksum = batch.checksum
        return batch.state, batch.entries

    async def _upgrade_rows(self) -> None:
        """Upgrade all rows in one transaction, as the real log does."""
        upgraded, checksum = [], 0
        for last, count, data in self._rows:
            data, checksum = convert_legacy_batch(data, checksum)
            upgraded.append(_Row(last, count, data))
        self._pending_upgrade = upgraded
        await DiskDelay(1.0 + self._rng.random() * 4 * self.slow)
        self._commit_upgrade(upgraded)
        self._checksum = checksum
        self._tally.happened("log upgraded")

    def _commit_upgrade(self, upgraded: list[_Row]) -> None:
        self._rows, self.format, self._pending_upgrade = upgraded, FORMAT, None

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        last = entries[-1].index if entries else (self._rows[-1].last if self._rows else 0)
        if self.format < FORMAT:
            data, checksum = encode_batch_2(state, entries), None
        else:
            data, checksum = encode_batch(state, entries, self._checksum or 0)
        row = self._pending = _Row(last, len(entries), data)
        await DiskDelay(0.2 + self._rng.random() * self.slow)
        self._pending, self._checksum = None, checksum
        self._rows.append(row)

    async def save_snapshot(self, position: LogPosition, chunks: Iterable[bytes]) -> None:
        self._pending_snapshot = (position, list(chunks))
        await DiskDelay(1.0 + self._rng.random() * 4 * self.slow)
        self._snapshot_position, self._chunks = self._pending_snapshot
        self._pending_snapshot = None
        self._tally.happened("snapshot written")

    async def read_snapshot(self) -> AsyncIterator[bytes]:
        for chunk in list(self._chunks):
            yield chunk

    async def count_missing_bytes(self, size: int) -> int:
        return 0

    async def truncate(self, through: int) -> None:
        await DiskDelay(0.2 + self._rng.random())
        while len(self._rows) > 1 and self._rows[0].last <= through:
            del self._rows[0]

    async def checkpoint(self) -> None:
        return None

    @property
    def needs_checkpoint(self) -> bool:
        return False

    async def close(self) -> None:
        return None

    def statistics(self) -> LogStatistics:
        return LogStatistics(sum(row.entries for row in self._rows), 0, 0)

    def crash(self) -> None:
        """Simulate a power cut. A row in progress is lost, complete or damaged; a transaction is lost or complete."""
        row, self._pending = self._pending, None
        if row is not None:
            self._interrupt_write(row)
        snapshot, self._pending_snapshot = self._pending_snapshot, None
        if snapshot is not None and self._draw_survival("unsynced snapshot kept", "unsynced snapshot lost"):
            self._snapshot_position, self._chunks = snapshot
        upgraded, self._pending_upgrade = self._pending_upgrade, None
        if upgraded is not None and self._draw_survival(
            "log upgraded when the power went", "log not upgraded when the power went"
        ):
            self._commit_upgrade(upgraded)

    def _draw_survival(self, kept_event: str, lost_event: str) -> bool:
        survives = self._rng.random() < 0.5
        self._tally.happened(kept_event if survives else lost_event)
        return survives

    def _interrupt_write(self, row: _Row) -> None:
        data, fate = row.data, self._rng.random()
        if fate < 0.3:
            self._tally.happened("unsynced write kept")
        elif fate < 0.6:
            data = data[: self._rng.randrange(len(data))]
            self._tally.happened("unsynced write in part")
        elif fate < 0.7:
            torn = bytearray(data)
            torn[self._rng.randrange(len(data))] ^= 1 << self._rng.randrange(8)
            data = bytes(torn)
            self._tally.happened("unsynced write torn")
        else:
            self._tally.happened("unsynced write lost")
            return
        self._rows.append(row._replace(data=data))
