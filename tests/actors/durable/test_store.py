"""What every store does, and the files of SQLite."""

from __future__ import annotations

import sqlite3
import subprocess
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from actors import StoreFailed, System
from actors.durable.sqlite import VERSION, SqliteStore
from actors.durable.store import Change, Store
from actors.testing import MemoryStore
from tests.actors.durable.accounts import Account, Deposit, Document, Notes
from tests.actors.durable.conformance import CONFORMANCE_CHECKS, ConformanceCheck

HERE = Path(__file__).parent


@pytest.fixture(params=["sqlite", "memory"])
async def store(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Store]:
    opened_store: Store = SqliteStore(tmp_path / "states.db") if request.param == "sqlite" else MemoryStore()
    await opened_store.open()
    yield opened_store
    await opened_store.close()


@pytest.mark.parametrize("promise", CONFORMANCE_CHECKS, ids=lambda promise: promise.__name__)
async def test_a_store_keeps_its_promises(promise: ConformanceCheck, store: Store) -> None:
    await promise(store)


def test_changes_of_one_key_add_up() -> None:
    change = Change("a", None, [b"1"], 7)
    change.add(Change("a", None, [b"2"], 8))
    assert change == Change("a", None, [b"1", b"2"], 7)
    change.add(Change("a", b"A"))
    change.add(Change("a", None, [b"3"]))
    assert change == Change("a", b"A", [b"3"])


async def test_a_file_of_layout_1_opens(tmp_path: Path) -> None:
    """SEMANTICS 22.9"""
    path = tmp_path / "old.db"
    with sqlite3.connect(path) as connection:
        connection.executescript((HERE / "layout_1.sql").read_text())
    connection.close()
    async with System(store=path) as system:
        ann = await system.spawn(Account, name="ann")
        assert await ann.ask(Notes()) == ["hi"]
        assert await ann.ask(Deposit(1)) == 8
        paper = await system.spawn(Document, name="paper")
        assert await paper.ask(Notes()) == ["a", "b"]


async def test_the_layout_of_a_new_file_is_known(tmp_path: Path) -> None:
    """Whoever changes the layout adds a version with its migration, and a file of it to this folder."""
    store = SqliteStore(tmp_path / "new.db")
    await store.open()
    await store.close()
    old = sqlite3.connect(":memory:")
    old.executescript((HERE / f"layout_{VERSION}.sql").read_text())
    new = sqlite3.connect(tmp_path / "new.db")

    def layout(connection: sqlite3.Connection) -> list[Any]:
        pragmas = [connection.execute(f"PRAGMA {name}").fetchone() for name in ("application_id", "user_version")]
        return pragmas + connection.execute("SELECT name, sql FROM sqlite_schema ORDER BY name").fetchall()

    try:
        assert layout(new) == layout(old)
    finally:
        old.close()
        new.close()


async def test_other_files_are_refused(tmp_path: Path) -> None:
    """SEMANTICS 22.9"""
    for name, script, message in (
        ("other.db", "CREATE TABLE users (name TEXT)", "it is the database of another program"),
        ("newer.db", "PRAGMA application_id = 1094931538; PRAGMA user_version = 99", "its layout 99 is newer"),
    ):
        connection = sqlite3.connect(tmp_path / name)
        connection.executescript(script)
        connection.close()
        before = (tmp_path / name).read_bytes()
        with pytest.raises(StoreFailed, match=message):
            async with System(store=tmp_path / name):
                pass
        assert (tmp_path / name).read_bytes() == before
    (tmp_path / "text").write_text("no database, but long enough to be read as one " * 100)
    for path, message in ((tmp_path / "text", "not a database"), (tmp_path / "no/folder.db", "unable to open")):
        with pytest.raises(StoreFailed, match=message):
            async with System(store=path):
                pass


async def test_one_process_has_the_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """SEMANTICS 22.9"""
    monkeypatch.setattr("actors.durable.sqlite.LOCK_SECONDS", 0.0)
    async with System(store=tmp_path / "bank.db"):
        with pytest.raises(StoreFailed, match="another process or system uses it"):
            async with System(store=tmp_path / "bank.db"):
                pass
    async with System(store=tmp_path / "bank.db"):
        pass


@pytest.mark.real_loop
async def test_a_thread_waits_for_the_disk(tmp_path: Path) -> None:
    for run in range(2):
        async with System(store=tmp_path / "bank.db") as system:
            ann = await system.spawn(Account, name="ann")
            assert await ann.ask(Deposit(1)) == run + 1


def test_programs_without_a_store_do_not_import_sqlite() -> None:
    code = "import sys, actors; print([name for name in sys.modules if name in ('sqlite3', 'actors.durable.saver')])"
    process = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert process.stdout.strip() == "[]"


def test_a_store_in_memory_keeps_nothing_of_an_erased_key() -> None:
    store = MemoryStore()
    store.apply([Change("a", b"state", [b"event"]), Change("a", b"")])
    assert vars(store) == vars(MemoryStore())


async def test_an_old_sqlite_is_refused_by_name_before_a_file_is_made(tmp_path, monkeypatch):
    monkeypatch.setattr("sqlite3.sqlite_version_info", (3, 31, 1))
    with pytest.raises(StoreFailed, match=r"expected SQLite 3\.33\.0 or newer, found SQLite 3\.31\.1"):
        await SqliteStore(tmp_path / "state.db").open()
    assert list(tmp_path.iterdir()) == []
