"""Random operations on a log until the power fails, and the check that it has everything acknowledged afterwards.

The operation during which the power failed must be complete or absent.
"""

from __future__ import annotations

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
class Content:
    """The content of a log as a reader sees it."""

    state: HardState = field(default_factory=HardState)
    mark: LogPosition = field(default_factory=LogPosition)
    chunks: list[bytes] = field(default_factory=list)
    entries: list[LogEntry] = field(default_factory=list)
    """The entries after ``mark``."""


class Workload:
    """``sure`` is the acknowledged content, ``perhaps`` the content if the current operation succeeds."""

    def __init__(self, random: random.Random) -> None:
        self._random = random
        self.sure = Content()
        self.perhaps = Content()
        self.acknowledged = 0

    def begin_older(self, path: str) -> None:
        """Create a log in an older format."""
        dice = self._random
        entries = [LogEntry(n, 1, dice.randbytes(dice.choice((0, 40, 5_000)))) for n in range(1, dice.randint(2, 40))]
        cuts = sorted(dice.randrange(len(entries)) for _ in range(dice.randint(0, 3)))
        ends = [*cuts, len(entries)]
        appends = [(HardState(1, 1, 0), entries[start:end]) for start, end in zip([0, *cuts], ends, strict=True)]
        chunk = dice.randbytes(3_000)
        snapshot = (1, 1, [chunk]) if dice.random() < 0.5 else None
        write_log(Path(path), dice.choice((1, 2)), appends, snapshot)
        kept = entries if snapshot is None else entries[1:]
        mark, chunks = (LogPosition(), list[bytes]()) if snapshot is None else (LogPosition(1, 1), [chunk])
        self.sure = Content(HardState(1, 1, 0), mark, chunks, kept)
        self.perhaps = deepcopy(self.sure)

    async def run(self, log: SqliteLog) -> None:
        """Perform random operations until the power fails."""
        for _ in range(OPERATIONS):
            self.perhaps = deepcopy(self.sure)
            try:
                await self._step(log)
            except LogFailed:
                return
            self.sure = self.perhaps

    async def verify(self, log: SqliteLog, found: RecoveredLog) -> None:
        """Raises ``Violation`` if the log has neither ``sure`` nor ``perhaps``. Otherwise its content becomes
        ``sure``."""
        chunks = [chunk async for chunk in log.read_snapshot()]
        after = [entry for entry in found.entries if entry.index > found.snapshot.index]
        content = Content(found.state, found.snapshot, chunks, after)
        if content not in (self.sure, self.perhaps):
            raise Violation(
                f"acknowledged {_facts(self.sure)}, under way {_facts(self.perhaps)}, found {_facts(content)}"
            )
        self.sure = content

    async def _step(self, log: SqliteLog) -> None:
        dice = self._random.random()
        if dice < 0.75 or not self.perhaps.entries:
            await self._append(log)
        elif dice < 0.85:
            await self._snapshot(log)
        else:
            await log.checkpoint()

    async def _append(self, log: SqliteLog) -> None:
        content, dice = self.perhaps, self._random
        last = content.entries[-1].index if content.entries else content.mark.index
        term, first = content.state.term or 1, last + 1
        if content.entries and dice.random() < 0.1:
            # As after a change of the leader: replace entries that were not committed.
            term, first = term + 1, dice.randint(content.entries[0].index, last)
        size = dice.choice((0, 40, 900, 5_000, 30_000))
        new = [LogEntry(first + n, term, dice.randbytes(size)) for n in range(dice.randint(0, 3))]
        content.state = HardState(term, dice.randint(0, 3), content.mark.index)
        if new:
            content.entries = [entry for entry in content.entries if entry.index < first] + new
        await log.append(content.state, new)
        self.acknowledged += 1

    async def _snapshot(self, log: SqliteLog) -> None:
        content, dice = self.perhaps, self._random
        at = dice.choice(content.entries)
        content.mark = LogPosition(at.index, at.term)
        content.chunks = [dice.randbytes(dice.choice((10, 3_000, 40_000))) for _ in range(dice.randint(1, 3))]
        content.entries = [entry for entry in content.entries if entry.index > at.index]
        await log.save_snapshot(content.mark, content.chunks)
        # The snapshot is durable now, even if the removal of the entries that it covers fails.
        self.sure = deepcopy(content)
        await log.truncate(content.mark.index)


def _facts(content: Content) -> str:
    entries = [f"{entry.index}@{entry.term}:{len(entry.payload)}" for entry in content.entries]
    return f"[{content.state} after {content.mark}, {len(content.chunks)} chunks, {' '.join(entries)}]"
