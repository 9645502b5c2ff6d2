"""The folder with the recorded history: adds to the newest segment, removes the oldest, and finds the one to read.

Each segment begins with the whole state, so any number of old ones can be removed. Blocking; the caller provides a
thread, one at a time.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import islice
from pathlib import Path

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.store.archive.blocks import Blocks, decode
from orchestrator.store.archive.keeping import Keeping
from orchestrator.store.archive.protocol import Moment
from orchestrator.store.archive.segment import Segment
from orchestrator.store.fields import match
from orchestrator.store.protocol import Committed, Range, RangeReply, Value

PARTS = 16
"""The intended number of segments. More would take more space, because each begins with a copy of the state."""
STATE_SHARE = 3
"""A segment is at least this many times as large as its state, so that the changes get most of the room."""
SPARE_BYTES = 6 << 20
"""The disk space reserved for the next changes: a transaction, its copy in SQLite's write-ahead log, and the index."""
PAGE = 512
"""The number of keys that are looked up together, so that each block is read once for all of them."""


STATE_PART = 4
"""One copy of the state may take at most ``Keeping.bytes / STATE_PART``."""


class NotKept(Exception):
    """The requested revision or time is not in the recorded history."""


class TooSmall(Exception):
    """The size limit of the recorded history is too small for a copy of the store's state."""


class Files:
    """The segments in one folder. ``through`` is the last recorded revision; 0: nothing is recorded."""

    def __init__(self, folder: Path, keeping: Keeping, blocks: Blocks | None = None) -> None:
        self._folder = folder
        self._keeping = keeping
        self._blocks = blocks or Blocks()
        self._segments: list[Segment] = []
        self._begun: Segment | None = None
        """The segment whose state is not complete yet."""
        self.damaged: list[str] = []
        """The files that were set aside when the folder was opened, with the reasons."""

    def open(self) -> None:
        """Raises ``UnknownFormat``."""
        self._folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        for path in sorted(self._folder.glob("*.sqlite")):
            segment = Segment(path, self._blocks)
            try:
                if segment.load():
                    self._segments.append(segment)
                else:
                    segment.delete()
            except sqlite3.DatabaseError as error:
                segment.close()
                path.rename(path.with_suffix(".damaged"))
                self.damaged.append(f"{path}: {error}")
        for segment in self._segments[:-1]:
            segment.close()

    def close(self) -> None:
        for segment in (*self._segments, *((self._begun,) if self._begun else ())):
            segment.close()

    @property
    def through(self) -> int:
        return self._segments[-1].through if self._segments else 0

    @property
    def size(self) -> int:
        """The bytes on disk."""
        return sum(file.stat().st_size for file in self._folder.iterdir())

    # Writing

    def begin(self, revision: int, at: int) -> None:
        """Begins a segment with the state at ``revision``. It counts as the newest only after ``complete``."""
        if self._begun is not None:
            self._begun.delete()
        path = self._folder / f"{revision:020}.sqlite"
        if self._segments and self._segments[-1].path == path:
            self._segments.pop().delete()
        self._begun = Segment.create(path, self._blocks, revision, at)

    def add_state(self, values: Sequence[Value]) -> None:
        """Adds the next values of the state, in order of their keys. Raises ``TooSmall``."""
        assert self._begun is not None, "a segment was begun"
        self.make_room(self._begun.at)
        self._begun.add_state(values)
        if self._begun.state_bytes > self._keeping.bytes // STATE_PART:
            self._begun.delete()
            self._begun = None
            raise TooSmall(
                f"expected room for {STATE_PART} copies of the state, found {self._keeping.bytes >> 20} MiB: allow more"
            )

    def complete(self) -> None:
        assert self._begun is not None, "a segment was begun"
        self._begun.complete()
        if self._segments:
            self._segments[-1].finish()
        self._segments.append(self._begun)
        self._begun = None

    def append(self, encoded: bytes, through: int, now: int) -> None:
        """Adds the changes of a ``SinceReply``. ``now``: Unix milliseconds."""
        self.make_room(now)
        self._segments[-1].append(decode(encoded), through)

    def full(self, now: int) -> bool:
        """Whether the newest segment is so large or so old that the next one has to begin."""
        newest, keeping = self._segments[-1], self._keeping
        if newest.through == newest.revision:
            return False
        size = newest.size
        large = size >= max(keeping.bytes // PARTS, STATE_SHARE * newest.state_bytes)
        old = now - newest.at >= keeping.seconds * 1000 / PARTS
        return large or old or size + SPARE_BYTES > keeping.bytes // 2

    def make_room(self, now: int) -> None:
        """Removes what is older or larger than the settings allow. The newest segment always stays."""
        keeping, size = self._keeping, self.size
        damaged = sorted(self._folder.glob("*.damaged"))
        while damaged and size + SPARE_BYTES > keeping.bytes:
            size -= damaged[0].stat().st_size
            damaged.pop(0).unlink()
        while len(self._segments) > 1 and (
            size + SPARE_BYTES > keeping.bytes or self._segments[1].at <= now - keeping.seconds * 1000
        ):
            oldest = self._segments.pop(0)
            size -= oldest.size
            oldest.delete()

    def cut(self, through: int) -> None:
        """Removes everything after the revision ``through``. The next changes need a new segment."""
        while self._segments and self._segments[-1].revision > through:
            self._segments.pop().delete()
        if self._segments and self._segments[-1].through > through:
            self._segments[-1].cut(through)

    # Reading

    def get(self, keys: Sequence[str], revision: int) -> list[Value | None]:
        """The values of ``keys`` at ``revision``. Raises ``NotKept``."""
        with self._reading(revision) as segment:
            found = segment.values(keys, revision)
        return [found.get(key) for key in keys]

    def range(self, query: Range) -> RangeReply:
        """Answers like the store, except that ``count`` is 0 on all pages but the last. Raises ``NotKept``."""
        with self._reading(query.revision) as segment:
            found: list[Value] = []
            for value in _standing(segment, query):
                if query.limit and len(found) == query.limit:
                    return RangeReply(query.revision, found, more=True)
                found.append(value)
        return RangeReply(query.revision, [] if query.count_only else found, count=len(found))

    def versions(self, key: str, before: int, limit: int) -> list[Committed]:
        """See ``protocol.Versions``."""
        return list(islice(self._changes(key, before), limit))

    def until(self, revision: int, after: int) -> list[Committed]:
        """See ``protocol.Until``."""
        for segment in reversed(self._segments):
            if segment.revision < revision:
                with _closing(segment, keep=segment is self._segments[-1]):
                    found = segment.until(revision)
                if found:
                    return [change for change in found if change.revision > after]
        return []

    def _changes(self, key: str, before: int) -> Iterator[Committed]:
        """The changes of ``key`` before the revision ``before`` (0: all), the newest first."""
        standing: Value | None = None
        """The key's value at the start of the segment just read. An older segment may hold the change that wrote it."""
        for segment in reversed(self._segments):
            if before and segment.revision >= before:
                continue
            with _closing(segment, keep=segment is self._segments[-1]):
                for change in segment.changes(key, before or segment.through + 1):
                    if standing is not None and standing.mod_revision > change.revision:
                        yield _unexplained(standing)
                    standing = None
                    yield change
                first = segment.first_value(key)
            if standing is not None and (first is None or first.mod_revision < standing.mod_revision):
                yield _unexplained(standing)
            standing = first
        if standing is not None:
            yield _unexplained(standing)

    def moment(self, *, revision: int = 0, at: int = 0) -> Moment:
        """The last revision up to the time ``at``, or the time of ``revision``. Raises ``NotKept``."""
        if revision:
            with self._reading(revision) as segment:
                return Moment(revision, segment.moment(revision=revision)[1])
        for segment in reversed(self._segments):
            if segment.at <= at:
                with _closing(segment, keep=segment is self._segments[-1]):
                    return Moment(segment.moment(at=at)[0], at)
        raise NotKept(f"that is before the recorded history, which {self._begins()}")

    @contextmanager
    def _reading(self, revision: int) -> Iterator[Segment]:
        """The newest segment that has ``revision``."""
        for segment in reversed(self._segments):
            if segment.revision <= revision:
                if revision > segment.through:
                    break
                with _closing(segment, keep=segment is self._segments[-1]):
                    yield segment
                return
        else:
            raise NotKept(f"revision {revision} is before the recorded history, which {self._begins()}")
        following = [each.revision for each in self._segments if each.revision > revision]
        if not following:
            raise NotKept(f"revision {revision} does not exist yet: the last one is {self.through}")
        raise NotKept(f"revisions {segment.through + 1} to {following[0] - 1} were not recorded")

    def _begins(self) -> str:
        if not self._segments:
            return "has not begun"
        first = self._segments[0]
        return f"begins at revision {first.revision}, {rfc3339(first.at / 1000)}"


@contextmanager
def _closing(segment: Segment, *, keep: bool) -> Iterator[None]:
    """Closes a segment after its use, unless it is the newest: there can be many, and each would hold memory."""
    try:
        yield
    finally:
        if not keep:
            segment.close()


def _standing(segment: Segment, query: Range) -> Iterator[Value]:
    """The values that match ``query`` at ``query.revision``, in order of their keys."""
    keys = segment.keys(query.prefix, query.after, query.before)
    while page := list(islice(keys, PAGE)):
        found = segment.values(page, query.revision)
        yield from (found[key] for key in page if key in found and match(query.fields, found[key].fields))


def _unexplained(value: Value) -> Committed:
    """A change without time and cause, for a value whose write was not recorded."""
    return Committed(value.mod_revision, 0, False, b"", value)
