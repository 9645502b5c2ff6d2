from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator.store.snapshot_file import (
    SnapshotDamaged,
    frame_chunks,
    read_snapshot_file,
    verify_snapshot_file,
    write_snapshot_file,
)

CHUNKS = [b"first", b"", b"x" * 100_000]


def test_what_was_written_is_read(tmp_path: Path) -> None:
    size = write_snapshot_file(tmp_path / "file", frame_chunks(CHUNKS))
    assert size == (tmp_path / "file").stat().st_size
    assert list(read_snapshot_file(tmp_path / "file")) == CHUNKS
    assert verify_snapshot_file(tmp_path / "file") == 3


def test_a_cut_file_is_refused(tmp_path: Path) -> None:
    write_snapshot_file(tmp_path / "file", frame_chunks(CHUNKS))
    whole = (tmp_path / "file").read_bytes()
    for size in (0, 10, 16, 20, 60, len(whole) - 1):
        (tmp_path / "file").write_bytes(whole[:size])
        with pytest.raises(SnapshotDamaged, match="no whole snapshot"):
            verify_snapshot_file(tmp_path / "file")


def test_an_unfinished_file_does_not_take_the_name(tmp_path: Path) -> None:
    def failing_chunks() -> Iterator[bytes]:
        yield b"half"
        raise RuntimeError("the disk is gone")

    with pytest.raises(RuntimeError):
        write_snapshot_file(tmp_path / "file", failing_chunks())
    assert not (tmp_path / "file").exists()


@pytest.mark.parametrize(
    ("damage", "expected"),
    [
        (lambda data: b"P" + data[1:], "b'podium-snapshot"),
        (lambda data: data[:19] + b"\x7f" + data[20:], "a chunk of at most"),
        (lambda data: data.replace(b"first", b"First"), "checksum"),
        (lambda data: data[:16] + data[29:], "SHA-256"),  # The first chunk is missing.
        (lambda data: data + b"x", "the end of the file"),
    ],
)
def test_a_changed_file_is_refused(tmp_path: Path, damage, expected) -> None:
    (tmp_path / "file").write_bytes(damage(b"".join(frame_chunks(CHUNKS))))
    with pytest.raises(SnapshotDamaged, match=f"expected {expected}"):
        verify_snapshot_file(tmp_path / "file")
