"""The stored jobs of one ``Jobs`` actor, and the mark that starts its key when the next job is due."""

import msgspec

from actors._core.cell import Cell
from actors.durable.journal import Journal, JournalEntry
from actors.durable.key import state_key
from actors.durable.schedule import Schedule
from actors.durable.store import RATE_PREFIX, Change
from actors.durable.stranded import (
    belongs_to_one_system,
    record_left_jobs,
    refuse_unstable_queue,
    warn_about_left_jobs,
)
from actors.durable.wakeups import Wakeup, WakeupMark
from actors.errors import StoreFailed
from actors.exit import CRASHED, Exit
from actors.jobs.job import JobRecord


class JobStore:
    """Stores each job of the current instance of ``cell`` under a key of its own."""

    def __init__(self, cell: Cell, journal: Journal) -> None:
        self._cell = cell
        self._actor = cell.actor
        self._journal = journal
        self._lease = journal.lease
        self._prefix = f"{state_key(cell)}//"
        self._mark = WakeupMark(cell, journal, self._prefix)
        self._unfinished = Schedule()
        self._last_write: JournalEntry | None = None
        self._rate_key = RATE_PREFIX + state_key(cell)
        self._belongs_to_one_system = belongs_to_one_system(cell)

    async def load(self) -> list[JobRecord]:
        """All stored jobs in the order of their submission. Raises ``StoreFailed``."""
        decode = self._cell.system.codec.decode_as
        records = [decode(JobRecord, state) for _, state in await self._journal.scan(self._prefix)]
        if not records:
            refuse_unstable_queue(self._cell)
        for record in records:
            self._unfinished.set(record.id, None if record.state.ended else record.due)
        self._move_mark()
        if self._belongs_to_one_system:
            await warn_about_left_jobs(self._cell, self._journal)
        return sorted(records, key=lambda record: record.number)

    def close(self) -> None:
        """Called when the instance stops."""
        if self._belongs_to_one_system and self._unfinished.find_first() is not None:
            record_left_jobs(self._cell, self._journal)

    async def load_last_start(self) -> float | None:
        """The Unix time at which the last job began, if it is stored. Raises ``StoreFailed``."""
        state = (await self._journal.load(self._rate_key)).state
        return msgspec.msgpack.decode(state, type=float) if state else None

    def write_last_start(self, time: float | None) -> None:
        """Store when the last job began, or delete that time."""
        self._write_change(Change(self._rate_key, b"" if time is None else msgspec.msgpack.encode(time)))

    def write(self, record: JobRecord) -> JournalEntry:
        """Store ``record`` with the next commit."""
        state = self._cell.system.codec.encode_value(record)
        first = self._unfinished.find_first()
        self._unfinished.set(record.id, None if record.state.ended else record.due)
        if not record.state.ended and (first is None or record.due < first[0]):
            self._move_mark()  # The mark is advanced before a job is stored, and postponed after a job is stored.
        entry = self._write_change(Change(self._prefix + record.id, state))
        self._move_mark()
        return entry

    def delete(self, id: str) -> None:
        """Delete a job that has ended."""
        self._write_change(Change(self._prefix + id, b""))

    def find_pending(self, id: str) -> JournalEntry | None:
        """The latest change of a job that is not stored yet."""
        return self._journal.find_pending_entry(self._prefix + id)

    def find_last_write(self) -> JournalEntry | None:
        """The change after which all changes so far are stored, unless they are stored already."""
        entry = self._last_write
        return entry if entry is not None and self._journal.find_pending_entry(entry.change.key) is entry else None

    def _move_mark(self) -> None:
        first = self._unfinished.find_first()
        for mark in self._mark.move(None if first is None else Wakeup(first[0])):
            self._write_change(mark)

    def _write_change(self, change: Change) -> JournalEntry:
        previous = self._journal.find_pending_entry(change.key)
        entry = self._journal.write(change)
        if self._journal.lease != self._lease:
            entry.refusal = StoreFailed(self._prefix, "the lease under which the jobs were loaded is over")
        if entry is not previous:  # A change that joins an earlier change keeps that position in the commit.
            self._last_write = entry
        entry.callbacks.append(self._crash_on_store_failure)
        return entry

    def _crash_on_store_failure(self, failure: StoreFailed | None) -> None:
        """End the instance if a write has failed, so that the next instance starts from the stored jobs."""
        if failure is not None and self._cell.actor is self._actor:
            self._cell.end(Exit(CRASHED, f"its jobs were not stored: {failure}"))
