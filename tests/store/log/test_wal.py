import sqlite3
from pathlib import Path

import pytest

from orchestrator.store.log.batch import BatchDamaged
from orchestrator.store.log.wal import WalTail, inspect_wal

ROWS = 20
FRAME_BYTES = 4096 + 24


@pytest.fixture
def wal(tmp_path: Path) -> bytes:
    """The write-ahead log after ``ROWS`` transactions, each of which wrote one row that is larger than a page."""
    connection = sqlite3.connect(tmp_path / "file.db", isolation_level=None)
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("CREATE TABLE rows (data BLOB)")
    for number in range(ROWS):
        connection.execute("INSERT INTO rows VALUES (?)", (bytes([number]) * 9000,))
    data = (tmp_path / "file.db-wal").read_bytes()
    connection.close()
    return data


def flip_bit(data: bytes, position: int) -> bytes:
    return data[:position] + bytes([data[position] ^ 1]) + data[position + 1 :]


def test_a_whole_log_has_no_tail(wal: bytes) -> None:
    assert inspect_wal(wal) == WalTail(ROWS + 1, 0, 0)


def test_a_log_that_was_never_written_has_no_tail() -> None:
    assert inspect_wal(b"") == WalTail(0, 0, 0)


def test_a_log_that_was_reserved_and_never_written_has_no_tail() -> None:
    assert inspect_wal(bytes(1 << 20)) == WalTail(0, 0, 0)


def test_what_is_reserved_behind_a_log_changes_nothing(wal: bytes) -> None:
    reserve = bytes(100 * FRAME_BYTES + 77)
    assert inspect_wal(wal + reserve) == inspect_wal(wal)
    torn = flip_bit(wal, len(wal) - 50)
    assert inspect_wal(torn + reserve) == inspect_wal(torn)
    with pytest.raises(BatchDamaged, match="header"):
        inspect_wal(bytes(32) + wal[32:] + reserve)


def test_an_append_that_was_cut_is_a_tail(wal: bytes) -> None:
    tail = inspect_wal(wal[:-FRAME_BYTES])
    assert tail.transactions == ROWS
    assert 0 < tail.frames < 5


def test_damage_in_the_last_append_is_a_tail(wal: bytes) -> None:
    assert inspect_wal(flip_bit(wal, len(wal) - 50)).transactions == ROWS


@pytest.mark.parametrize("part", [0.1, 0.3, 0.5, 0.7, 0.9])
def test_damage_before_the_last_append_was_acknowledged(wal: bytes, part: float) -> None:
    with pytest.raises(BatchDamaged, match="whole transactions after it"):
        inspect_wal(flip_bit(wal, int(len(wal) * part)))


@pytest.mark.parametrize("position", range(32))
def test_a_damaged_header_is_reported(wal: bytes, position: int) -> None:
    with pytest.raises(BatchDamaged, match="header"):
        inspect_wal(flip_bit(wal, position))


def test_frames_from_before_a_checkpoint_do_not_count(tmp_path: Path) -> None:
    connection = sqlite3.connect(tmp_path / "file.db", isolation_level=None)
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("CREATE TABLE rows (data BLOB)")
    connection.execute("INSERT INTO rows VALUES (zeroblob(50000))")
    connection.execute("PRAGMA wal_checkpoint(PASSIVE)")
    connection.execute("INSERT INTO rows VALUES (1)")
    assert inspect_wal((tmp_path / "file.db-wal").read_bytes()) == WalTail(1, 0, 0)
    connection.close()


def test_a_commit_that_reached_the_disk_before_its_other_frames_is_a_tail(wal: bytes) -> None:
    assert inspect_wal(flip_bit(wal, len(wal) - FRAME_BYTES - 50)).transactions == ROWS
