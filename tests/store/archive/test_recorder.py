"""The recorded history against a recount of the store's log, through restarts, compactions and lost changes."""

import os
import random
import sqlite3
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from structlog.testing import capture_logs

from actors import Mailbox, Ref, Refused, StartFailed, System, child
from orchestrator.store.archive import files
from orchestrator.store.archive import recorder as recorder_module
from orchestrator.store.archive.protocol import NOT_KEPT, FindHistoryPoint
from orchestrator.store.archive.recorder import HistoryRecorder
from orchestrator.store.archive.retention import ArchiveRetention
from orchestrator.store.commands import Command, decode_command
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import (
    Batch,
    Change,
    Compact,
    Get,
    GetKeyChanges,
    Range,
    SetQuota,
    StoreStatus,
    Txn,
    Value,
)
from orchestrator.store.raft.config import decode_config
from orchestrator.store.raft.entry import HardState, LogEntry
from orchestrator.store.store import Store
from tests.support.degradations import read_causes
from tests.support.polling import wait_until

pytestmark = pytest.mark.real_loop

COMPARED_REVISIONS = int(os.environ.get("PODIUM_MOMENTS", "60"))
"""Revisions that the property test compares. ``make test-full ARGS=history`` compares 300."""
SEED = int(os.environ.get("PODIUM_SEED", "1"))
FAR_FUTURE = 1 << 50


@asynccontextmanager
async def start_recorded_store(log: MemoryLog, folder: Path) -> AsyncIterator[tuple[Ref[Any], Ref[Any]]]:
    """A store and its recorder."""
    async with System() as system:
        store = await system.spawn(child(Store, log, name="store", mailbox=Mailbox(8192), later=8192))
        recorder = await system.spawn(child(HistoryRecorder, store, folder, ArchiveRetention(), name="recorder"))
        with suppress(Refused):
            await recorder.ask(FindHistoryPoint(at=FAR_FUTURE))  # it has begun
        yield store, recorder


def list_segment_files(folder: Path, pattern: str = "*.sqlite") -> list[Path]:
    return sorted(folder.glob(pattern))


def random_change(rng: random.Random, live: set[str]) -> Change:
    key = f"core/{rng.choice(['pods', 'secrets', 'nodes'])}/{rng.randint(1, 40):03}"
    if key in live and rng.random() < 0.2:
        live.discard(key)
        return Change(key, None, cause=b"gone")
    live.add(key)
    parts = rng.randbytes(8), rng.randbytes(rng.randint(0, 30)), b"spec" * 10
    return Change(key, parts, fields={"node": str(rng.randint(1, 3))}, cause=b"change")


class RecordingLog(MemoryLog):
    """Remembers every entry that was ever appended."""

    def __init__(self) -> None:
        super().__init__()
        self.commands: list[Command] = []

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        payloads = [entry.payload for entry in entries if entry.payload and decode_config(entry.payload) is None]
        self.commands += map(decode_command, payloads)
        await super().append(state, entries)


def replay_states(log: RecordingLog, revisions: list[int]) -> Iterator[tuple[int, list[Value]]]:
    """The whole state at each revision, from the commands in the log."""
    machine, wanted = StateMachine(), sorted(revisions)
    state: dict[str, Value] = {}
    for record in (record for command in log.commands for record in machine.apply(command).records):
        while wanted and wanted[0] < record.revision:
            yield wanted.pop(0), [state[key] for key in sorted(state)]
        state[record.value.key] = record.value
        if record.deleted:
            del state[record.value.key]
    yield from ((revision, [state[key] for key in sorted(state)]) for revision in wanted)


async def write_random_batches(store: Ref[Any], rng: random.Random, live: set[str], batches: int) -> int:
    """Writes at random. Returns the revision at the end."""
    revision = 0
    for _ in range(batches):
        changes = {change.key: change for change in (random_change(rng, live) for _ in range(rng.randint(1, 30)))}
        message = Txn([], list(changes.values())) if rng.random() < 0.3 else Batch(list(changes.values()))
        revision = (await store.ask(message)).revision
    return revision


async def test_every_revision_is_as_the_log_says(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """With compactions, restarts and many small segments."""
    monkeypatch.setattr(files, "LOOKUP_BATCH_KEYS", 7)
    monkeypatch.setattr(files.ArchiveFiles, "needs_new_segment", lambda self, now: self._segments[-1].size > 60_000)
    rng, live, log = random.Random(SEED), set(), RecordingLog()
    for _ in range(3):
        async with start_recorded_store(log, tmp_path) as (store, recorder):
            for _ in range(3):
                revision = await write_random_batches(store, rng, live, batches=12)
                await recorder.ask(FindHistoryPoint(revision))
                await store.ask(Compact(revision - rng.randint(0, 20)))
            await write_random_batches(store, rng, live, batches=5)  # the recorder has not seen these when it stops
    assert len(list_segment_files(tmp_path)) > 3
    async with start_recorded_store(log, tmp_path) as (store, recorder):
        last = (await store.ask(Get([]))).revision
        for revision, values in replay_states(log, rng.choices(range(1, last + 1), k=COMPARED_REVISIONS)):
            assert (await recorder.ask(Range("", revision=revision))).values == values, f"seed {SEED}, {revision}"
            key = f"core/pods/{rng.randint(1, 40):03}"
            expected = next((value for value in values if value.key == key), None)
            assert (await recorder.ask(Get([key], revision))).values == [expected], f"seed {SEED}, {revision}, {key}"
            page = await recorder.ask(Range("core/pods/", after=key, limit=5, revision=revision, fields={"node": "2"}))
            nodes = [v for v in values if v.key.startswith("core/pods/") and v.key > key and v.fields == {"node": "2"}]
            assert (page.values, page.more) == (nodes[:5], len(nodes) > 5), f"seed {SEED}, {revision}"


async def put(store: Ref[Any], key: str, text: str) -> int:
    return (await store.ask(Batch([Change(key, (text.encode(),), cause=text.encode())]))).revision


async def test_a_key_has_all_its_versions_beyond_the_segments_and_the_store(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(files.ArchiveFiles, "needs_new_segment", lambda self, now: True)
    async with start_recorded_store(MemoryLog(), tmp_path) as (store, recorder):
        written = []
        for number in range(6):
            written.append((await put(store, "a/x", f"x{number}"), f"x{number}".encode()))
            await recorder.ask(FindHistoryPoint(await put(store, "a/y", f"y{number}")))
        deleted_at = (await store.ask(Batch([Change("a/x", None, cause=b"end")]))).revision
        await recorder.ask(FindHistoryPoint(deleted_at))
        await store.ask(Compact(deleted_at))
        changes = await recorder.ask(GetKeyChanges("a/x"))
        assert [(change.revision, change.cause) for change in changes] == [(deleted_at, b"end"), *reversed(written)]
        assert changes[0].deleted
        assert await recorder.ask(GetKeyChanges("a/x", before=changes[2].revision, limit=2)) == changes[3:5]
        assert await recorder.ask(GetKeyChanges("a/z")) == []


async def test_a_time_means_the_last_change_before_it(tmp_path: Path) -> None:
    async with start_recorded_store(MemoryLog(), tmp_path) as (store, recorder):
        revisions = [await put(store, "a/x", str(number)) for number in range(3)]
        times = [(await recorder.ask(FindHistoryPoint(revision))).at for revision in revisions]
        assert times == sorted(times)
        assert (await recorder.ask(FindHistoryPoint(at=times[-1]))).revision == revisions[-1]
        assert (await recorder.ask(FindHistoryPoint(at=times[-1] + 60_000))).revision == revisions[-1]
        with pytest.raises(Refused, match="before the recorded history"):
            await recorder.ask(FindHistoryPoint(at=times[0] - 60_000))
        with pytest.raises(Refused, match="does not exist yet"):
            await recorder.ask(Get(["a/x"], revisions[-1] + 1))


async def test_changes_that_the_store_forgot_meanwhile_are_said_to_be_missing(tmp_path: Path) -> None:
    log = MemoryLog()
    async with start_recorded_store(log, tmp_path) as (store, recorder):
        first = await put(store, "a/x", "1")
        await recorder.ask(FindHistoryPoint(first))
    async with System() as system:
        store = await system.spawn(child(Store, log, name="store"))
        lost = [await put(store, "a/x", text) for text in "23"]
        await store.ask(Compact(lost[-1]))
    async with start_recorded_store(log, tmp_path) as (store, recorder):
        last = await put(store, "a/x", "4")
        assert [change.value.parts[0] for change in await recorder.ask(GetKeyChanges("a/x"))] == [b"4", b"3", b"1"]
        assert (await recorder.ask(Get(["a/x"], last))).values[0].parts == (b"4",)
        assert (await recorder.ask(Get(["a/x"], first))).values[0].parts == (b"1",)
        with pytest.raises(Refused, match=f"revisions {lost[0]} to {lost[0]} were not recorded") as refused:
            await recorder.ask(Get(["a/x"], lost[0]))
        assert refused.value.code == NOT_KEPT


async def test_large_changes_are_recorded_without_waiting_for_the_next_poll(tmp_path: Path, monkeypatch) -> None:
    recorded, append = [], files.ArchiveFiles.append

    def record_append(self, encoded, through, now):
        append(self, encoded, through, now)
        recorded.append(through)

    monkeypatch.setattr(files.ArchiveFiles, "append", record_append)
    monkeypatch.setattr(recorder_module, "POLL_SECONDS", 3600.0)
    async with start_recorded_store(MemoryLog(), tmp_path) as (store, recorder):
        await store.ask(SetQuota(1 << 20))
        revisions = [await put(store, "a/x", "a" * 50_000)]
        for letter in "bcdefghijklmnopqrstuvwxyz":
            revisions.append(await put(store, "a/x", letter * 50_000))
            await wait_until(lambda: revisions[-1] in recorded)
        assert (await store.ask(StoreStatus())).compacted > revisions[0]
        assert len(await recorder.ask(GetKeyChanges("a/x"))) == len(revisions)


async def test_after_a_restore_the_history_continues_from_the_restored_state(tmp_path: Path) -> None:
    """Also if the store has become longer than before."""
    log = MemoryLog()
    async with start_recorded_store(log, tmp_path) as (store, recorder):
        shared = [await put(store, "a/x", text) for text in "12"]
        await recorder.ask(FindHistoryPoint(shared[-1]))
    restored = MemoryLog()
    restored._entries, restored._state = list(log._entries), log._state
    async with start_recorded_store(log, tmp_path) as (store, recorder):
        await recorder.ask(FindHistoryPoint(await put(store, "a/x", "undone")))
    async with System() as system:
        store = await system.spawn(child(Store, restored, name="store"))
        others = [await put(store, "a/x", text) for text in "345"]
    async with start_recorded_store(restored, tmp_path) as (store, recorder):
        changes = await recorder.ask(GetKeyChanges("a/x"))
        assert [change.value.parts[0] for change in changes] == [b"5", b"4", b"3", b"2", b"1"]
        assert [change.revision for change in changes] == [*reversed(others), *reversed(shared)]
    assert [int(path.stem) for path in list_segment_files(tmp_path)] == [0, 2], "the shared changes were kept"


async def test_secrets_are_encrypted_with_the_keys_of_the_store(tmp_path: Path) -> None:
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        folder, keys = tmp_path / "history", tmp_path / "keys"
        await put(store, "core/secrets/default/first", "password-one")
        recorder = await system.spawn(child(HistoryRecorder, store, folder, ArchiveRetention(), keys, name="recorder"))
        revision = await put(store, "core/secrets/default/second", "password-two")
        assert (await recorder.ask(Get(["core/secrets/default/second"], revision))).values[0].parts == (
            b"password-two",
        )
        stored = b"".join(file.read_bytes() for file in folder.iterdir())
        assert b"password" not in stored
        assert {file.stat().st_mode & 0o777 for file in folder.iterdir()} == {0o600}


@pytest.mark.parametrize("is_in_state", [False, True])
async def test_secrets_that_were_recorded_without_a_key_are_encrypted_at_the_next_start(tmp_path, is_in_state):
    folder, key, password = tmp_path / "history", "core/secrets/default/db", "q7Zp3xKv9LmT2wRb"
    log = MemoryLog()
    for key_file in (None, tmp_path / "keys"):
        async with System() as system:
            store = await system.spawn(child(Store, log, name="store"))
            if key_file is None:
                revision = await put(store, key, password)
                if is_in_state:
                    await store.ask(Compact(revision))
            recorder = await system.spawn(child(HistoryRecorder, store, folder, ArchiveRetention(), key_file))
            await recorder.ask(FindHistoryPoint(revision))
            for number in range(3):  # Each write replaces the last block, whose pages become free.
                filler = random.Random(number).randbytes(5000).hex()
                await recorder.ask(FindHistoryPoint(await put(store, "a/x", filler)))
            assert (await recorder.ask(Get([key], revision))).values[0].parts == (password.encode(),)
            stored = b"".join(file.read_bytes() for file in folder.iterdir())
            assert (password.encode() in stored) == (key_file is None)


async def test_unusable_keys_are_the_only_error_of_a_failed_start(tmp_path: Path) -> None:
    (tmp_path / "keys").touch()
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        with capture_logs() as entries, pytest.raises(StartFailed, match="an empty file"):
            await system.spawn(child(HistoryRecorder, store, tmp_path, ArchiveRetention(), tmp_path / "keys"))
    assert [entry["event"] for entry in entries if entry["log_level"] == "error"] == []


async def test_a_damaged_file_is_set_aside_and_a_newer_format_is_left_alone(tmp_path: Path) -> None:
    log = MemoryLog()
    async with start_recorded_store(log, tmp_path) as (store, recorder):
        await recorder.ask(FindHistoryPoint(await put(store, "a/x", "1")))
    (file,) = list_segment_files(tmp_path)
    whole = file.read_bytes()
    file.write_bytes(b"no database" * 1000)
    async with start_recorded_store(log, tmp_path) as (store, recorder):
        assert (await recorder.ask(Get(["a/x"], await put(store, "a/x", "2")))).values[0].parts == (b"2",)
    assert len(list_segment_files(tmp_path, "*.damaged")) == 1
    (file,) = list_segment_files(tmp_path)
    file.write_bytes(whole)
    with closing(sqlite3.connect(file)) as connection:
        connection.execute("PRAGMA user_version = 9")
    async with start_recorded_store(log, tmp_path) as (store, recorder):
        revision = await put(store, "a/x", "3")
        with pytest.raises(Refused, match="has format 9, this version knows up to 1"):
            await recorder.ask(Get(["a/x"], revision))


async def test_a_history_that_cannot_be_opened_is_a_degradation(tmp_path: Path) -> None:
    (tmp_path / "history").write_text("not a folder")
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        await system.spawn(child(HistoryRecorder, store, tmp_path / "history", ArchiveRetention()))
        assert str(tmp_path / "history") in read_causes(system)["history-disabled"]


async def test_changes_that_cannot_be_recorded_are_a_degradation_until_they_are(tmp_path: Path, monkeypatch) -> None:
    def refuse(*args: object) -> None:
        raise OSError("No space left on device")

    monkeypatch.setattr(recorder_module, "RECORDING", replace(recorder_module.RECORDING, min_seconds=0))
    monkeypatch.setattr(recorder_module, "RETRY_SECONDS", 0.01)
    monkeypatch.setattr(recorder_module, "MIN_CHANGES", 1)
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        await system.spawn(child(HistoryRecorder, store, tmp_path, ArchiveRetention()))
        with monkeypatch.context() as full_disk:
            full_disk.setattr(files.ArchiveFiles, "append", refuse)
            await store.ask(Batch([Change("key", (b"value",))]))
            assert await wait_until(lambda: read_causes(system)) == {"history": "No space left on device"}
        await wait_until(lambda: not read_causes(system))


async def test_the_history_begins_again_if_the_store_goes_back_to_before_its_start(tmp_path: Path) -> None:
    later, earlier = MemoryLog(), MemoryLog()
    async with System() as system:
        await put(await system.spawn(child(Store, earlier, name="earlier")), "a/x", "kept")
        store = await system.spawn(child(Store, later, name="later"))
        await store.ask(Compact([await put(store, "a/x", text) for text in "123"][-1]))
    for log, values in (later, [b"3"]), (earlier, [b"kept"]):
        async with start_recorded_store(log, tmp_path) as (_, recorder):
            assert [change.value.parts[0] for change in await recorder.ask(GetKeyChanges("a/x"))] == values
