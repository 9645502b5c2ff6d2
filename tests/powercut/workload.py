"""Random operations on a log until the power fails, and the check that it has everything acknowledged afterwards.

The operation during which the power failed must be complete or absent.
"""

import random
from copy import deepcopy
from dataclasses import dataclass, field
from pathlib import Path

from orchestrator.store.errors import LogFailed
from orchestrator.store.log.interface import RecoveredLog
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from tests.store.older import write_log

OPERATIONS = 14
"""Operations between two starts of the log. Some consist of several SQL statements."""


class Violation(Exception):
    """An acknowledged write is lost or damaged."""


@dataclass
class LogContent:
    """The content of a log as a reader sees it."""

    state: HardState = field(default_factory=HardState)
    mark: LogPosition = field(default_factory=LogPosition)
    chunks: list[bytes] = field(default_factory=list)
    entries: list[LogEntry] = field(default_factory=list)
    """The entries after ``mark``."""


class Workload:
    """Random operations on a log. ``acknowledged_content`` is the content that the log must have, ``pending_content``
    the content if the current operation succeeds."""

    def __init__(self, random: random.Random) -> None:
        self._random = random
        self.acknowledged_content = LogContent()
        self.pending_content = LogContent()
        self.acknowledged = 0

    def create_older_log(self, path: str) -> None:
        """Create a log in an older format."""
        rng = self._random
        entries = [LogEntry(n, 1, rng.randbytes(rng.choice((0, 40, 5_000)))) for n in range(1, rng.randint(2, 40))]
        cuts = sorted(rng.randrange(len(entries)) for _ in range(rng.randint(0, 3)))
        ends = [*cuts, len(entries)]
        appends = [(HardState(1, 1, 0), entries[start:end]) for start, end in zip([0, *cuts], ends, strict=True)]
        chunk = rng.randbytes(3_000)
        snapshot = (1, 1, [chunk]) if rng.random() < 0.5 else None
        write_log(Path(path), rng.choice((1, 2)), appends, snapshot)
        remaining = entries if snapshot is None else entries[1:]
        position, chunks = (LogPosition(), list[bytes]()) if snapshot is None else (LogPosition(1, 1), [chunk])
        self.acknowledged_content = LogContent(HardState(1, 1, 0), position, chunks, remaining)
        self.pending_content = deepcopy(self.acknowledged_content)

    async def run(self, log: SqliteLog) -> None:
        """Perform random operations until the power fails."""
        for _ in range(OPERATIONS):
            self.pending_content = deepcopy(self.acknowledged_content)
            try:
                await self._run_random_operation(log)
            except LogFailed:
                return
            self.acknowledged_content = self.pending_content

    async def verify(self, log: SqliteLog, recovered: RecoveredLog) -> None:
        """Check that the log has the acknowledged or the pending content, which then counts as acknowledged. Raises
        ``Violation`` otherwise."""
        chunks = [chunk async for chunk in log.read_snapshot()]
        after = [entry for entry in recovered.entries if entry.index > recovered.snapshot.index]
        content = LogContent(recovered.state, recovered.snapshot, chunks, after)
        if content not in (self.acknowledged_content, self.pending_content):
            raise Violation(
                f"acknowledged {_describe_content(self.acknowledged_content)}, "
                f"under way {_describe_content(self.pending_content)}, found {_describe_content(content)}"
            )
        self.acknowledged_content = content

    async def _run_random_operation(self, log: SqliteLog) -> None:
        draw = self._random.random()
        if draw < 0.75 or not self.pending_content.entries:
            await self._append_entries(log)
        elif draw < 0.85:
            await self._save_snapshot(log)
        else:
            await log.checkpoint()

    async def _append_entries(self, log: SqliteLog) -> None:
        content, rng = self.pending_content, self._random
        last = content.entries[-1].index if content.entries else content.mark.index
        term, first = content.state.term or 1, last + 1
        if content.entries and rng.random() < 0.1:
            # As after a change of the leader: replace entries that were not committed.
            term, first = term + 1, rng.randint(content.entries[0].index, last)
        size = rng.choice((0, 40, 900, 5_000, 30_000))
        new = [LogEntry(first + n, term, rng.randbytes(size)) for n in range(rng.randint(0, 3))]
        content.state = HardState(term, rng.randint(0, 3), content.mark.index)
        if new:
            content.entries = [entry for entry in content.entries if entry.index < first] + new
        await log.append(content.state, new)
        self.acknowledged += 1

    async def _save_snapshot(self, log: SqliteLog) -> None:
        content, rng = self.pending_content, self._random
        last_entry = rng.choice(content.entries)
        content.mark = LogPosition(last_entry.index, last_entry.term)
        content.chunks = [rng.randbytes(rng.choice((10, 3_000, 40_000))) for _ in range(rng.randint(1, 3))]
        content.entries = [entry for entry in content.entries if entry.index > last_entry.index]
        await log.save_snapshot(content.mark, content.chunks)
        # The snapshot is durable now, even if the removal of the entries that it covers fails.
        self.acknowledged_content = deepcopy(content)
        await log.truncate(content.mark.index)


def _describe_content(content: LogContent) -> str:
    entries = [f"{entry.index}@{entry.term}:{len(entry.payload)}" for entry in content.entries]
    return f"[{content.state} after {content.mark}, {len(content.chunks)} chunks, {' '.join(entries)}]"
