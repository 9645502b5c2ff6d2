"""The folder with the recorded history: adds to the newest segment, removes the oldest, and finds the one to read.

Each segment begins with the whole state, so any number of old ones can be removed. Blocking; the caller provides a
thread, one at a time.
"""

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import islice, pairwise
from pathlib import Path

from msgspec.structs import replace

from orchestrator.apimachinery.timestamps import is_clock_unset, rfc3339
from orchestrator.private_files import create_private_directory
from orchestrator.store.archive.blocks import BlockCodec, decode_changes
from orchestrator.store.archive.protocol import HistoryGap, HistoryPoint
from orchestrator.store.archive.retention import ArchiveRetention
from orchestrator.store.archive.segment import ArchiveSegment
from orchestrator.store.errors import UnknownFormat
from orchestrator.store.free_space import format_mebibytes, measure_free_bytes
from orchestrator.store.mvcc.fields import fields_match
from orchestrator.store.mvcc.recent_changes import take_key_changes
from orchestrator.store.protocol import CommittedChange, Range, RangeReply, Value, take_page

TARGET_SEGMENTS = 16
"""The intended number of segments. More would take more space, because each begins with a copy of the state."""
STATE_SHARE = 3
"""A segment is at least this many times as large as its state, so that the changes get most of the room."""
SPARE_BYTES = 6 << 20
"""The disk space reserved for the next changes: a transaction, its copy in SQLite's write-ahead log, and the index."""
MIN_FREE_BYTES = 12 << 20
"""The free space that the history leaves on the disk. It exceeds the reserve that the store gives up on a full disk."""
LOOKUP_BATCH_KEYS = 512
"""The number of keys that are looked up together, so that each block is read once for all of them."""
DISK_ERROR_CODES = (sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR, sqlite3.SQLITE_CANTOPEN)
"""SQLite's errors on a full disk. They do not mean that the file is damaged."""
MIN_STATE_COPIES = 4
"""One copy of the state may take at most ``ArchiveRetention.bytes / MIN_STATE_COPIES``."""


class NotRecorded(Exception):
    """The requested revision or time is not in the recorded history."""


class ArchiveTooSmall(Exception):
    """The size limit of the recorded history is too small for a copy of the store's state."""


class ArchiveFiles:
    """The segments in one folder. ``last_revision`` is the last recorded revision; 0: nothing is recorded."""

    def __init__(self, folder: Path, retention: ArchiveRetention, codec: BlockCodec | None = None) -> None:
        self._folder = folder
        self._retention = retention
        self._codec = codec or BlockCodec()
        self._segments: list[ArchiveSegment] = []
        self._incomplete: ArchiveSegment | None = None
        """The segment whose state is not complete yet."""
        self._abandoned_bytes = 0
        """The disk space that the last segment needed when it was abandoned."""
        self.damaged: list[str] = []
        """The files that were set aside when the folder was opened, with the reasons."""

    def open(self) -> None:
        """Loads the segments in the folder, encrypts their Secrets if there is a key, and sets damaged files aside.

        Raises ``UnknownFormat``, or ``sqlite3.Error`` if the disk fails.
        """
        create_private_directory(self._folder)
        for path in sorted(self._folder.glob("*.sqlite")):
            segment = ArchiveSegment(path, self._codec)
            try:
                if segment.load():
                    segment.encrypt_plain_secrets()
                    self._segments.append(segment)
                else:
                    segment.delete()
            except UnknownFormat:
                segment.close()
                self.close()
                raise
            except sqlite3.DatabaseError as error:
                segment.close()
                if error.sqlite_errorcode & 0xFF in DISK_ERROR_CODES:
                    self.close()
                    self._segments.clear()
                    raise
                path.rename(path.with_suffix(".damaged"))
                self.damaged.append(f"{path}: {error}")
        for segment in self._segments[:-1]:
            segment.close()

    def close(self) -> None:
        for segment in (*self._segments, *((self._incomplete,) if self._incomplete else ())):
            segment.close()

    @property
    def last_revision(self) -> int:
        return self._segments[-1].through if self._segments else 0

    @property
    def size(self) -> int:
        """The bytes on disk."""
        return sum(file.stat().st_size for file in self._folder.iterdir())

    # Writing

    def begin_segment(self, revision: int, timestamp: int) -> None:
        """Begins a segment with the state at ``revision``. It counts as the newest only after ``complete_segment``."""
        self.abandon_segment()
        self._require_room(self._abandoned_bytes)
        timestamp = self._replace_unset_time(timestamp)
        path = self._folder / f"{revision:020}.sqlite"
        if self._segments and self._segments[-1].path == path:
            self._segments.pop().delete()
        self._incomplete = ArchiveSegment.create(path, self._codec, revision, timestamp)

    def add_state(self, values: Sequence[Value]) -> None:
        """Adds the next values of the state, in order of their keys. Raises ``ArchiveTooSmall``."""
        assert self._incomplete is not None, "a segment was begun"
        self.enforce_retention(self._incomplete.timestamp)
        size = sum(len(part) for value in values for part in value.parts)
        self._abandoned_bytes = self._incomplete.size + 2 * size
        self._require_room(2 * size)
        self._incomplete.add_state(values)
        if self._incomplete.state_bytes > self._retention.bytes // MIN_STATE_COPIES:
            self.abandon_segment()
            raise ArchiveTooSmall(
                f"expected room for {MIN_STATE_COPIES} copies of the state, "
                f"found {self._retention.bytes >> 20} MiB: allow more"
            )

    def complete_segment(self) -> None:
        assert self._incomplete is not None, "a segment was begun"
        self._incomplete.complete()
        if self._segments:
            self._segments[-1].finish()
        self._segments.append(self._incomplete)
        self._incomplete, self._abandoned_bytes = None, 0

    def abandon_segment(self) -> None:
        """Deletes the segment that was begun and not completed, if there is one."""
        incomplete, self._incomplete = self._incomplete, None
        if incomplete is not None:
            incomplete.delete()

    def _require_room(self, size: int) -> None:
        if (missing := size + MIN_FREE_BYTES - measure_free_bytes(self._folder)) > 0:
            raise OSError(f"the disk is full: it lacks {format_mebibytes(missing)}")

    def append(self, encoded: bytes, through: int, now: int) -> None:
        """Adds the changes of a ``ChangesSinceReply``. ``now``: Unix milliseconds."""
        self.enforce_retention(now)
        self._require_room(2 * len(encoded))  # SQLite's write-ahead log has a copy.
        changes = decode_changes(encoded)
        if any(is_clock_unset(change.at / 1000) for change in changes):
            last_time = self._replace_unset_time(0)
            changes = [replace(change, at=max(change.at, last_time)) for change in changes]
        self._segments[-1].append(changes, through)

    def _replace_unset_time(self, timestamp: int) -> int:
        """While the clock is unset, the time of the history stands still.

        A segment from 1970 would make all segments before it look old enough to be deleted.
        """
        if not is_clock_unset(timestamp / 1000) or not self._segments:
            return timestamp
        newest = self._segments[-1]
        if is_clock_unset(newest.timestamp / 1000):
            return timestamp
        return newest.find_last_change(revision=newest.through)[1]

    def needs_new_segment(self, now: int) -> bool:
        """Whether the newest segment is so large or so old that the next one has to begin."""
        newest, retention = self._segments[-1], self._retention
        if newest.through == newest.revision:
            return False
        size = newest.size
        large = size >= max(retention.bytes // TARGET_SEGMENTS, STATE_SHARE * newest.state_bytes)
        old = abs(self._replace_unset_time(now) - newest.timestamp) >= retention.seconds * 1000 / TARGET_SEGMENTS
        return large or old or size + SPARE_BYTES > retention.bytes // 2

    def enforce_retention(self, now: int) -> None:
        """Removes what is older or larger than the settings allow. The newest segment always stays."""
        retention, size = self._retention, self.size
        damaged = sorted(self._folder.glob("*.damaged"))
        while damaged and size + SPARE_BYTES > retention.bytes:
            size -= damaged[0].stat().st_size
            damaged.pop(0).unlink()
        while len(self._segments) > 1 and (
            size + SPARE_BYTES > retention.bytes or self._segments[1].timestamp <= now - retention.seconds * 1000
        ):
            oldest = self._segments.pop(0)
            size -= oldest.size
            oldest.delete()

    def truncate_after(self, through: int) -> None:
        """Removes everything after the revision ``through``."""
        while self._segments and self._segments[-1].revision > through:
            self._segments.pop().delete()
        if self._segments and self._segments[-1].through > through:
            self._segments[-1].truncate_after(through)

    # Reading

    def get(self, keys: Sequence[str], revision: int) -> list[Value | None]:
        """The values of ``keys`` at ``revision``. Raises ``NotRecorded``."""
        with self._open_segment_at(revision) as segment:
            values = segment.values_at(keys, revision)
        return [values.get(key) for key in keys]

    def read_range(self, query: Range) -> RangeReply:
        """Answers like the store, except that ``count`` is 0 on all pages but the last. Raises ``NotRecorded``."""
        with self._open_segment_at(query.revision) as segment:
            values, more = take_page(_iter_range_values(segment, query), query)
        if more:
            return RangeReply(query.revision, values, more=True)
        return RangeReply(query.revision, [] if query.count_only else values, count=len(values))

    def list_key_changes(self, key: str, before: int, limit: int, max_bytes: int = 0) -> list[CommittedChange]:
        """See ``protocol.GetKeyChanges``."""
        return take_key_changes(self._iter_key_changes(key, before), limit, max_bytes)

    def list_gaps(self) -> list[HistoryGap]:
        return [
            HistoryGap(segment.through, following.revision, self.find_time(segment.through).at, following.timestamp)
            for segment, following in pairwise(self._segments)
            if segment.through < following.revision
        ]

    def find_time(self, revision: int) -> HistoryPoint:
        """``revision`` with its time. Raises ``NotRecorded``."""
        with self._open_segment_at(revision) as segment:
            return HistoryPoint(revision, segment.find_last_change(revision=revision)[1])

    def list_changes_until(self, revision: int, after: int) -> list[CommittedChange]:
        """See ``protocol.GetChangesUntil``."""
        for segment in reversed(self._segments):
            if segment.revision < revision:
                with _close_after_use(segment, keep=segment is self._segments[-1]):
                    changes = segment.list_changes_until(revision)
                if changes:
                    return [change for change in changes if change.revision > after]
        return []

    def _iter_key_changes(self, key: str, before: int) -> Iterator[CommittedChange]:
        """The changes of ``key`` before the revision ``before`` (0: all), the newest first."""
        initial_value: Value | None = None
        """The key's value at the start of the segment just read. An older segment may hold the change that wrote it."""
        segments = [segment for segment in self._segments if not before or segment.revision < before]
        later = next(iter(self._segments[len(segments) :]), None)
        if later is not None and (not segments or segments[-1].through < before - 1):
            # The value that was written last in a gap is only in the state after that gap.
            with _close_after_use(later, keep=later is self._segments[-1]):
                first = later.initial_value(key)
            initial_value = first if first is not None and first.mod_revision < before else None
        for segment in reversed(segments):
            with _close_after_use(segment, keep=segment is self._segments[-1]):
                for change in segment.iter_key_changes(key, before or segment.through + 1):
                    if initial_value is not None and initial_value.mod_revision > change.revision:
                        yield _change_without_cause(initial_value)
                    initial_value = None
                    yield change
                first = segment.initial_value(key)
            if initial_value is not None and (first is None or first.mod_revision < initial_value.mod_revision):
                yield _change_without_cause(initial_value)
            initial_value = first
        if initial_value is not None:
            yield _change_without_cause(initial_value)

    def find_history_point(self, *, revision: int = 0, timestamp: int = 0) -> HistoryPoint:
        """The last revision up to the time ``timestamp``, or the time of ``revision``. Raises ``NotRecorded``."""
        if revision:
            return self.find_time(revision)
        for gap in self.list_gaps():
            if gap.began < timestamp < gap.ended:
                raise NotRecorded(f"that is in a gap of the history: {describe_gap(gap)}")
        for segment in reversed(self._segments):
            if segment.timestamp <= timestamp:
                with _close_after_use(segment, keep=segment is self._segments[-1]):
                    return HistoryPoint(segment.find_last_change(timestamp=timestamp)[0], timestamp)
        raise NotRecorded(f"that is before the recorded history, which {self._describe_start()}")

    @contextmanager
    def _open_segment_at(self, revision: int) -> Iterator[ArchiveSegment]:
        """The newest segment that has ``revision``."""
        for segment in reversed(self._segments):
            if segment.revision <= revision:
                if revision > segment.through:
                    break
                with _close_after_use(segment, keep=segment is self._segments[-1]):
                    yield segment
                return
        else:
            raise NotRecorded(f"revision {revision} is before the recorded history, which {self._describe_start()}")
        following = [candidate.revision for candidate in self._segments if candidate.revision > revision]
        if not following:
            raise NotRecorded(f"revision {revision} does not exist yet: the last one is {self.last_revision}")
        raise NotRecorded(f"revisions {segment.through + 1} to {following[0] - 1} were not recorded")

    def _describe_start(self) -> str:
        if not self._segments:
            return "has not begun"
        first = self._segments[0]
        return f"begins at revision {first.revision}, {rfc3339(first.timestamp / 1000)}"


def describe_gap(gap: HistoryGap) -> str:
    began, ended = rfc3339(gap.began / 1000), rfc3339(gap.ended / 1000)
    return f"the changes between revision {gap.after} ({began}) and {gap.until} ({ended}) were not recorded"


@contextmanager
def _close_after_use(segment: ArchiveSegment, *, keep: bool) -> Iterator[None]:
    """Closes a segment after its use, unless it is the newest: there can be many, and each would hold memory."""
    try:
        yield
    finally:
        if not keep:
            segment.close()


def _iter_range_values(segment: ArchiveSegment, query: Range) -> Iterator[Value]:
    """The values that match ``query`` at ``query.revision``, in order of their keys."""
    keys = segment.iter_keys(query.prefix, query.after, query.before)
    while page := list(islice(keys, LOOKUP_BATCH_KEYS)):
        values = segment.values_at(page, query.revision)
        yield from (values[key] for key in page if key in values and fields_match(query.fields, values[key]))


def _change_without_cause(value: Value) -> CommittedChange:
    """A change without time and cause, for a value whose write was not recorded."""
    return CommittedChange(value.mod_revision, 0, False, b"", value)
