"""The process that holds the log or the history may copy their files without losing its locks."""

import shutil
import subprocess
import sys
from contextlib import closing

import pytest

from orchestrator.store.archive.segment import ArchiveSegment
from orchestrator.store.errors import LogLocked
from orchestrator.store.log.sqlite_log import SqliteLog

pytestmark = pytest.mark.real_loop

READER = "import sqlite3, sys; c = sqlite3.connect(sys.argv[1]); c.execute('PRAGMA user_version').fetchall(); c.close()"


def assert_wal_survives_copy_and_reader(path):
    shutil.copytree(path.parent, path.parent.with_name("copy"), dirs_exist_ok=True)
    subprocess.run([sys.executable, "-c", READER, path], check=True)
    assert path.with_name(f"{path.name}-wal").exists()


async def test_a_copied_log_keeps_its_lock_and_its_wal(tmp_path):
    path = tmp_path / "store" / "log.sqlite"
    log = SqliteLog(str(path))
    await log.open()
    try:
        assert_wal_survives_copy_and_reader(path)
        with pytest.raises(LogLocked):
            await SqliteLog(str(path)).open()
    finally:
        await log.close()


def test_a_copied_segment_keeps_its_wal(tmp_path):
    path = tmp_path / "history" / "segment.sqlite"
    path.parent.mkdir()
    with closing(ArchiveSegment.create(path, None, 1, 1)):
        assert_wal_survives_copy_and_reader(path)
    with closing(ArchiveSegment(path, None)) as segment:
        segment.load()
        assert_wal_survives_copy_and_reader(path)
