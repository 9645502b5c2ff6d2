"""How much room the recorded history takes."""

import os
import random
import sqlite3
from pathlib import Path

import msgspec
import pytest

from orchestrator.store.archive.files import ArchiveFiles, ArchiveTooSmall, NotRecorded
from orchestrator.store.archive.retention import ArchiveRetention
from orchestrator.store.protocol import CommittedChange, Range, Value

SECONDS = int(os.environ.get("PODIUM_SECONDS", "50"))
"""``make test-full ARGS=history`` tests an hour, in the same room."""
STATUS_BYTES = max(150, 75_000 // SECONDS)
"""Enough to fill the room several times in an hour, and once in the short test."""
RATE = 200
PODS = 500
MAX_BYTES = 16 << 20

encode = msgspec.msgpack.Encoder().encode


class ChangingPods:
    """Pods whose status changes at random."""

    def __init__(self, status_bytes: int) -> None:
        self.status_bytes = status_bytes
        self.rng = random.Random(1)
        self.revision = 0
        self.live: dict[str, Value] = {}

    def change(self, timestamp: int) -> CommittedChange:
        self.revision += 1
        key = f"core/pods/default/web-{self.rng.randrange(PODS):05}"
        before = self.live.get(key)
        status = self.rng.randbytes(self.status_bytes)
        created = before.create_revision if before else self.revision
        value = Value(key, (key.encode() * 20, status, b"the same spec " * 80), self.revision, created, 1)
        self.live[key] = value
        return CommittedChange(self.revision, timestamp, False, b"kubelet", value)


def begin_segment(files: ArchiveFiles, pods: ChangingPods, timestamp: int) -> None:
    files.begin_segment(pods.revision, timestamp)
    if pods.live:
        files.add_state([pods.live[key] for key in sorted(pods.live)])
    files.complete_segment()


def test_the_history_never_takes_more_room_than_it_may(tmp_path: Path) -> None:
    pods, retention = ChangingPods(STATUS_BYTES), ArchiveRetention(86_400, MAX_BYTES)
    files = ArchiveFiles(tmp_path, retention)
    files.open()
    begin_segment(files, pods, 0)
    largest = 0
    for second in range(SECONDS):
        timestamp = second * 1000
        files.append(encode([pods.change(timestamp) for _ in range(RATE)]), pods.revision, timestamp)
        largest = max(largest, files.size)
        if files.needs_new_segment(timestamp):
            begin_segment(files, pods, timestamp)
    assert files.read_range(Range("", revision=pods.revision)).values == [pods.live[key] for key in sorted(pods.live)]
    files.close()
    assert MAX_BYTES / 2 < largest <= MAX_BYTES, largest


def test_what_is_older_than_a_day_goes_and_the_rest_can_be_read(tmp_path: Path) -> None:
    pods, hour = ChangingPods(20), 3_600_000
    files = ArchiveFiles(tmp_path, ArchiveRetention())
    files.open()
    begin_segment(files, pods, 0)
    for hours in range(50):
        files.append(encode([pods.change(hours * hour)]), pods.revision, hours * hour)
        if files.needs_new_segment(hours * hour):
            begin_segment(files, pods, hours * hour)
    assert files.find_history_point(timestamp=25 * hour).revision == 26
    with pytest.raises(NotRecorded, match="which begins at revision"):
        files.find_history_point(timestamp=22 * hour)
    files.close()


def test_a_state_without_room_is_refused(tmp_path: Path) -> None:
    files = ArchiveFiles(tmp_path, ArchiveRetention(86_400, 1 << 20))
    files.open()
    files.begin_segment(1, 0)
    with pytest.raises(ArchiveTooSmall, match="expected room for 4 copies of the state, found 1 MiB"):
        files.add_state([Value("a/x", (random.Random(1).randbytes(300_000),), 1, 1, 1)])
    assert not list(tmp_path.iterdir())


def test_a_start_with_an_unset_clock_loses_no_history(tmp_path: Path) -> None:
    pods, hour, today = ChangingPods(20), 3_600_000, 1_800_000_000_000
    files = ArchiveFiles(tmp_path, ArchiveRetention())
    files.open()
    begin_segment(files, pods, today)
    for timestamp in (today + hour, 5000, 6000, today + 2 * hour, today + 3 * hour):
        files.append(encode([pods.change(timestamp)]), pods.revision, timestamp)
        begin_segment(files, pods, timestamp)
    times = (today, today + hour, today + 2 * hour)
    assert [files.find_history_point(timestamp=timestamp).revision for timestamp in times] == [0, 3, 4]
    files.close()


@pytest.fixture
def files(tmp_path):
    """Revisions 1 to 3 and 10 to 12 are recorded. The key "a" changed at 1, 2, 3, 8, 11 and 12, the key "b" at 7."""
    files = ArchiveFiles(tmp_path, ArchiveRetention())
    for start, state in ((1, {"a": 1}), (10, {"a": 8, "b": 7})):
        files.begin_segment(start, 0)
        files.add_state([Value(key, (), revision, 1, 1) for key, revision in state.items()])
        files.complete_segment()
        for revision in (start + 1, start + 2):
            files.append(
                encode([CommittedChange(revision, 0, False, b"", Value("a", (), revision, 1, 1))]), revision, 0
            )
    yield files
    files.close()


def list_revisions(files, key, before=0):
    return [change.revision for change in files.list_key_changes(key, before, 100)]


def test_the_changes_of_a_key_include_values_whose_writes_were_not_recorded(files) -> None:
    files.begin_segment(12, 0)
    files.add_state([Value("a", (), 12, 1, 1), Value("b", (), 7, 1, 1)])
    files.complete_segment()
    assert list_revisions(files, "a") == [12, 11, 8, 3, 2, 1]
    assert list_revisions(files, "a", before=3) == [2, 1]
    assert list_revisions(files, "b") == [7]
    assert [change.revision for change in files.list_changes_until(12, after=11)] == [12]


def test_a_truncated_history_hides_later_changes(files) -> None:
    for through, revisions in ((11, [11, 8, 3, 2, 1]), (9, [3, 2, 1]), (0, [])):
        files.truncate_after(through)
        assert (list_revisions(files, "a", before=99), files.last_revision) == (revisions, max(revisions, default=0))
    with pytest.raises(NotRecorded, match="has not begun"):
        files.get(["a"], 1)


def test_a_new_segment_replaces_an_incomplete_segment_and_a_segment_of_the_same_revision(files, tmp_path) -> None:
    for revision in (12, 10):
        files.begin_segment(revision, 0)
    files.complete_segment()
    assert sorted(int(path.stem) for path in tmp_path.glob("*.sqlite")) == [1, 10]
    assert not files.needs_new_segment(86_400_000), "the segment is old, but has no changes"


def test_a_file_that_cannot_be_opened_is_not_set_aside_as_damaged(tmp_path) -> None:
    (tmp_path / "1.sqlite").mkdir()
    with pytest.raises(sqlite3.OperationalError):
        ArchiveFiles(tmp_path, ArchiveRetention()).open()


def test_a_revision_within_a_block_has_its_own_time_and_changes(files) -> None:
    changes = [
        CommittedChange(number, number * 10**12, False, b"", Value("a", (), number, 1, 1)) for number in (13, 14)
    ]
    files.append(encode(changes), 14, 0)
    assert files.find_history_point(revision=13) == files.find_history_point(timestamp=13 * 10**12)
    assert files.list_changes_until(13, after=12) == changes[:1]


def test_recording_continues_after_a_failed_append(files) -> None:
    change = CommittedChange(13, 0, False, b"", Value("a", (), 13, 1, 1))
    with pytest.raises(OverflowError):
        files.append(encode([change]), 2**63, 0)
    files.append(encode([change]), 13, 0)
    assert files.list_changes_until(13, after=12) == [change]
