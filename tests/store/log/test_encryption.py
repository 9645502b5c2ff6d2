import itertools
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from actors import Ref, System, child
from orchestrator.store.backup import describe_snapshot, save_offline
from orchestrator.store.errors import LogCorrupt
from orchestrator.store.log.encryption import (
    ENCRYPTED_MARKER,
    KEY_BYTES,
    EncryptedLog,
    KeyMissing,
    Keyring,
    KeysUnusable,
    load_keys,
    rotate_keys,
)
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.log.repair import check_log
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.protocol import Batch, Change, Get
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.store import Store

OLD_KEY, NEW_KEY = b"o" * KEY_BYTES, b"n" * KEY_BYTES
SECRET = LogEntry(1, 1, b"\x93 core/secrets/default/token hunter2")
PLAIN = LogEntry(2, 1, b"\x93 core/pods/default/web")
STATE = HardState(1, 1, 0)


def counting_nonces() -> Any:
    numbers: Iterator[int] = itertools.count()
    return lambda size: next(numbers).to_bytes(size, "big")


def encrypted_log(log: MemoryLog, *keys: bytes) -> EncryptedLog:
    return EncryptedLog(log, Keyring(list(keys)), random_bytes=counting_nonces())


async def test_data_with_the_key_of_a_secret_is_encrypted_and_read_back() -> None:
    inner = MemoryLog()
    log = encrypted_log(inner, NEW_KEY)
    await log.open()
    await log.append(STATE, [SECRET, PLAIN])
    await log.save_snapshot(LogPosition(1, 1), [b"core/secrets/x", b"core/pods/y"])
    on_disk = (await inner.open()).entries
    assert b"hunter2" not in on_disk[0].payload
    assert on_disk[1] == PLAIN
    assert [chunk.startswith(ENCRYPTED_MARKER) async for chunk in inner.read_snapshot()] == [True, False]
    assert (await log.open()).entries == [SECRET, PLAIN]
    assert [chunk async for chunk in log.read_snapshot()] == [b"core/secrets/x", b"core/pods/y"]
    assert not log.statistics().rewrite


async def test_without_the_key_nothing_is_opened_and_the_key_is_named() -> None:
    inner = MemoryLog()
    log = encrypted_log(inner, NEW_KEY)
    await log.open()
    await log.append(STATE, [SECRET])
    for keys in ([], [OLD_KEY]):
        with pytest.raises(KeyMissing, match="entry 1 is encrypted with key"):
            await encrypted_log(inner, *keys).open()


async def test_an_old_key_decrypts_and_a_snapshot_with_the_new_key_is_due() -> None:
    inner = MemoryLog()
    old = encrypted_log(inner, OLD_KEY)
    await old.open()
    await old.append(STATE, [SECRET])
    log = encrypted_log(inner, NEW_KEY, OLD_KEY)
    assert (await log.open()).entries == [SECRET]
    assert log.statistics().rewrite
    await log.save_snapshot(LogPosition(1, 1), [b"core/secrets/x"])
    await log.truncate(1)
    assert not log.statistics().rewrite
    fresh = encrypted_log(inner, NEW_KEY)
    await fresh.open()
    assert [chunk async for chunk in fresh.read_snapshot()] == [b"core/secrets/x"]


async def test_what_was_in_the_clear_makes_a_snapshot_due() -> None:
    inner = MemoryLog()
    await inner.append(STATE, [SECRET])
    log = encrypted_log(inner, NEW_KEY)
    assert (await log.open()).entries == [SECRET]
    assert log.statistics().rewrite


async def test_encrypted_entries_cannot_be_swapped_or_changed() -> None:
    inner = MemoryLog()
    log = encrypted_log(inner, NEW_KEY)
    await log.open()
    await log.append(STATE, [SECRET, LogEntry(2, 1, SECRET.payload)])
    first, second = (await inner.open()).entries
    for damaged in (
        [LogEntry(1, 1, second.payload), LogEntry(2, 1, first.payload)],
        [LogEntry(1, 1, first.payload[:-1] + b"?"), second],
        [LogEntry(1, 1, first.payload[:10]), second],
    ):
        other = MemoryLog()
        await other.append(STATE, damaged)
        with pytest.raises(LogCorrupt, match="encrypted with key"):
            await encrypted_log(other, NEW_KEY).open()


def test_a_key_file_is_made_for_its_owner_and_rotated_in_front(tmp_path: Path) -> None:
    path = tmp_path / "keys" / "file"
    first = load_keys(path).names
    assert path.stat().st_mode & 0o777 == 0o600
    name = rotate_keys(path)
    assert load_keys(path).names == [name, *first]


@pytest.mark.parametrize("text", ["", "no base64 at all!\n", "c2hvcnQ=\n"])
def test_a_file_that_has_no_keys_is_refused(tmp_path: Path, text: str) -> None:
    (tmp_path / "keys").write_text(text)
    with pytest.raises(KeysUnusable):
        load_keys(tmp_path / "keys")


def read_log_files(folder: Path) -> bytes:
    return b"".join(path.read_bytes() for path in folder.glob("log*"))


@pytest.mark.real_loop
async def test_a_secret_is_nowhere_in_the_files_and_survives_a_rotation(tmp_path: Path) -> None:
    path = tmp_path / "log.sqlite"

    async def run_store(keys: list[bytes], work: Any) -> None:
        async with System() as system:
            log = EncryptedLog(SqliteLog(path), Keyring(keys))
            await work(await system.spawn(child(lambda: Store(log), name="store")))

    async def write(store: Ref[Any]) -> None:
        await store.ask(Batch([Change("core/secrets/ns/a", (b"hunter2",)), Change("core/pods/ns/a", (b"visible",))]))
        assert b"hunter2" not in read_log_files(tmp_path)
        assert b"visible" not in read_log_files(tmp_path), "they were in one batch"
        await store.ask(Batch([Change("core/pods/ns/b", (b"visible",))]))
        assert b"visible" in read_log_files(tmp_path)

    async def read(store: Ref[Any]) -> None:
        (value,) = (await store.ask(Get(["core/secrets/ns/a"]))).values
        assert value is not None
        assert value.parts == (b"hunter2",)
        # The next commits trigger a snapshot, which is encrypted with the new key.
        for number in range(20):
            await store.ask(Batch([Change(f"core/pods/ns/{number}", (b"x",))]))

    await run_store([OLD_KEY], write)
    with pytest.raises(KeyMissing):
        await check_log(str(path))
    assert (await check_log(str(path), Keyring([OLD_KEY]))).keys == 3
    await save_offline(str(path), tmp_path / "saved", Keyring([OLD_KEY]))
    assert describe_snapshot(tmp_path / "saved").keys == 3
    await run_store([NEW_KEY, OLD_KEY], read)
    await run_store([NEW_KEY], read)
    assert b"hunter2" not in read_log_files(tmp_path)
