"""The lock of an SQLite store, and its backup."""

import asyncio
import os
import shutil
import signal
import subprocess
import sys

import pytest

from actors import StoreFailed, System
from actors.testing import MemoryStore
from tests.actors.durable.accounts import Account, Deposit
from tests.e2e.releases import CURRENT_TREE, extract_release, run_python

OPEN = """
import os, sys, time
from actors import StoreFailed, System
from actors.durable import sqlite
sqlite.LOCK_SECONDS = 0.0
try:
    System.start(store=sys.argv[1])
except StoreFailed as error:
    print(error)
"""


@pytest.mark.slow
def test_a_store_excludes_this_and_the_previous_release_after_its_folder_was_copied(tmp_path):
    """SEMANTICS 22.19"""
    release, path = extract_release("5d350f43", tmp_path), tmp_path / "data" / "a ?#%20.db"
    path.parent.mkdir()
    with System.start(store=path):
        shutil.copytree(path.parent, tmp_path / "copy")
        for tree in (CURRENT_TREE, release):
            assert "another process or system uses it" in run_python(tree, "-c", OPEN, path)
    assert os.listdir(path.parent) == [path.name]
    command = [sys.executable, "-uc", f"{OPEN}print(sqlite.__file__); sys.stdin.read()", path]
    with subprocess.Popen(command, cwd=release, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        assert holder.stdout.readline().startswith(str(release))
        assert "another process or system uses it" in run_python(CURRENT_TREE, "-c", OPEN, path)


@pytest.mark.slow
def test_a_fork_neither_releases_the_lock_nor_keeps_it_after_a_kill(tmp_path):
    """SEMANTICS 22.19"""
    command = [sys.executable, "-uc", f"{OPEN}os.fork() or print(); sys.stdin.read(); os._exit(0)", tmp_path / "a.db"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        holder.stdout.readline()
        assert "uses it" in run_python(CURRENT_TREE, "-c", OPEN, tmp_path / "a.db")
        holder.send_signal(signal.SIGKILL)
        holder.wait()
        assert run_python(CURRENT_TREE, "-c", OPEN, tmp_path / "a.db") == ""


@pytest.mark.real_loop
async def test_a_backup_of_a_running_store_is_one_private_file_with_all_acknowledged_changes(tmp_path):
    """SEMANTICS 22.19"""
    async with System(store=tmp_path / "bank.db") as system:
        ann = await system.spawn(Account, name="ann")
        for _ in range(2):
            await ann.ask(Deposit(10))
            await asyncio.gather(system.back_up(tmp_path / "backup.db"), ann.ask(Deposit(1)))
        await ann.ask(Deposit(100))
        for name, cause in (("bank.db", "would replace"), ("missing/backup.db", "No such file")):
            with pytest.raises(StoreFailed, match=cause):
                await system.back_up(tmp_path / name)
    assert sorted(os.listdir(tmp_path)) == ["backup.db", "bank.db"]
    assert (tmp_path / "backup.db").stat().st_mode & 0o777 == 0o600
    shutil.copy(tmp_path / "backup.db", tmp_path / "bank.db")
    async with System(store=tmp_path / "bank.db") as system:
        assert await (await system.spawn(Account, name="ann")).ask(Deposit(1)) in (22, 23)


@pytest.mark.parametrize("name", ["copy.db", "link.db", "copy.db-wal"])
async def test_a_backup_does_not_replace_an_open_store_that_was_not_used_yet(tmp_path, name):
    """SEMANTICS 22.19"""
    (tmp_path / "link.db").symlink_to("copy.db")
    async with System(store=tmp_path / "bank.db") as system:
        await system.back_up(tmp_path / "copy.db")
        async with System(store=tmp_path / "copy.db"):
            with pytest.raises(StoreFailed, match="has not been closed"):
                await system.back_up(tmp_path / name)


async def test_only_an_sqlite_store_is_backed_up(tmp_path):
    async with System(store=MemoryStore()) as system:
        with pytest.raises(StoreFailed, match="its own tools"):
            await system.back_up(tmp_path / "backup.db")
