"""How much room the recorded history takes."""

from __future__ import annotations

import os
import random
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
