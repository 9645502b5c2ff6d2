"""A store with a ``DiskPolicy``: deferred heartbeats, crashes, and a full disk."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from copy import deepcopy
from typing import Any

import pytest

from actors import Ref, Refused, System, child
from orchestrator.store.commands import CompactCommand, encode_command
from orchestrator.store.disk import DiskPolicy, adds_data
from orchestrator.store.log.deferring_log import MAX_DEFERRED_CHANGES, DeferringLog
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.mvcc.retention import COMPACT_MAX_SECONDS, DEFAULT_RETENTION
from orchestrator.store.protocol import Batch, Change, Compact, Get, MemberAdd, Range, SetQuota, StoreStatus, Txn, Value
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.store import Store
from tests.support.degradations import read_causes


@asynccontextmanager
async def start_store(log: MemoryLog, has_room=lambda: True) -> AsyncIterator[Ref[Any]]:
    disk = DiskPolicy(lambda change: change.key == "heartbeat", has_room)
    async with System() as system:
        yield await system.spawn(child(lambda: Store(log, DEFAULT_RETENTION, disk=disk), name="store"))


async def put(store: Ref[Any], key: str, value: bytes = b"value") -> int:
    return (await store.ask(Batch([Change(key, (value,))]))).revision


async def read_values(store: Ref[Any]) -> dict[str, bytes]:
    return {value.key: value.parts[0] for value in (await store.ask(Range(""))).values}


async def test_heartbeats_are_visible_at_once_but_written_together() -> None:
    log = MemoryLog()
    async with start_store(log) as store:
        appends = log.statistics().appends
        for number in range(2 * (MAX_DEFERRED_CHANGES + 1)):
            await put(store, "heartbeat", b"%d" % number)
            assert await read_values(store) == {"heartbeat": b"%d" % number}
        assert log.statistics().appends == appends + 2


async def test_a_crash_loses_only_the_heartbeats_after_the_last_other_write() -> None:
    log = MemoryLog()
    async with start_store(log) as store:
        await put(store, "heartbeat", b"early")
        await store.ask(Batch([Change("heartbeat", (b"beside",)), Change("user", (b"kept",))]))
        await put(store, "heartbeat", b"late")
        crashed_log = deepcopy(log)
    async with start_store(crashed_log) as store:
        assert await read_values(store) == {"heartbeat": b"beside", "user": b"kept"}


async def test_no_revision_is_used_twice_after_crashes() -> None:
    log, last_revision = MemoryLog(), 0
    for _ in range(3):
        async with start_store(log) as store:
            for _ in range(MAX_DEFERRED_CHANGES):
                revision = await put(store, "heartbeat")
                assert revision > last_revision
                last_revision = revision
            log = deepcopy(log)


async def test_an_orderly_stop_loses_nothing_and_skips_no_revision() -> None:
    log = MemoryLog()
    async with start_store(log) as store:
        revision = await put(store, "heartbeat", b"last")
    async with start_store(log) as store:
        assert await read_values(store) == {"heartbeat": b"last"}
        assert (await store.ask(Get([]))).revision == revision


async def test_a_compaction_that_a_client_requested_survives_a_crash() -> None:
    log = MemoryLog()
    async with start_store(log) as store:
        revision = await put(store, "user")
        await store.ask(Compact(revision))
        crashed_log = deepcopy(log)
    async with start_store(crashed_log) as store:
        assert (await store.ask(StoreStatus())).compacted == revision


@pytest.mark.parametrize("message", [SetQuota(1 << 30), MemberAdd(2, "tcp://127.0.0.1:1")], ids=["quota", "member"])
async def test_nothing_is_deferred_with_a_quota_or_a_second_member(message: Any) -> None:
    log = MemoryLog()
    async with start_store(log) as store:
        await put(store, "heartbeat")
        await store.ask(message)
        appends = log.statistics().appends
        await put(store, "heartbeat")
        assert log.statistics().appends == appends + 1


async def test_a_snapshot_is_never_ahead_of_the_log() -> None:
    inner_log, command = MemoryLog(), CompactCommand(0, 1)
    log = DeferringLog(inner_log, lambda: True)
    await log.open()
    await log.append(HardState(1, 1, 0), [LogEntry(1, 1, b"")])
    log.allow_deferral(command)
    await log.append(HardState(1, 1, 1), [LogEntry(2, 1, encode_command(command))])
    assert inner_log.statistics().entries == 1
    await log.save_snapshot(LogPosition(2, 1), [b"state"])
    assert inner_log.statistics().entries == 2


async def test_a_full_disk_refuses_only_what_adds_data() -> None:
    has_room = True
    async with start_store(MemoryLog(), lambda: has_room) as store:
        await put(store, "old")
        has_room = False
        for request in (
            Batch([Change("new", (b"",))]),
            Batch([Change("old", (bytes(5000),))]),
            Txn([], [Change("new", (b"",))]),
        ):
            with pytest.raises(Refused, match="the disk is full"):
                await store.ask(request)
        await put(store, "old", b"marked for deletion")
        await store.ask(Batch([Change("old", None)]))
        has_room = True
        await put(store, "new")
        assert await read_values(store) == {"new": b"value"}


async def test_a_full_disk_and_a_reached_quota_are_degradations_until_there_is_room() -> None:
    has_room = False
    disk = DiskPolicy(lambda change: False, lambda: has_room)
    async with System() as system:
        store = await system.spawn(child(lambda: Store(MemoryLog(), disk=disk), name="store"))
        assert read_causes(system) == {"store-disk": "the disk is full"}
        has_room = True
        await put(store, "large", bytes(1000))
        await store.ask(SetQuota(100))
        await system.clock.sleep(2 * COMPACT_MAX_SECONDS)
        assert list(read_causes(system)) == ["store-quota"]
        await store.ask(SetQuota(0))
        await system.clock.sleep(2 * COMPACT_MAX_SECONDS)
        assert read_causes(system) == {}


def test_a_kept_part_adds_no_data() -> None:
    assert not adds_data(Batch([Change("a", (None, b"new"))]), {"a": Value("a", (bytes(5000), b""), 1, 1, 1)})


@pytest.mark.parametrize(("commit", "is_still_alone"), [(1, True), (0, False)], ids=["looks complete", "second member"])
async def test_no_entry_is_deferred_if_its_loss_would_be_unsafe(commit, is_still_alone) -> None:
    inner_log, command, is_alone = MemoryLog(), CompactCommand(0, 1), True
    log = DeferringLog(inner_log, lambda: is_alone)
    await log.append(HardState(1, 1, commit), [LogEntry(1, 1)])
    log.allow_deferral(command)
    is_alone = is_still_alone
    await log.append(HardState(1, 1, 1), [LogEntry(2, 1, encode_command(command))])
    assert inner_log.statistics().entries == 2


@pytest.mark.parametrize(
    ("commit", "is_alone"), [(0, True), (1, False)], ids=["revisions not skipped", "second member"]
)
async def test_closing_commits_nothing_after_a_crash_or_in_a_group(commit, is_alone) -> None:
    inner_log = MemoryLog()
    await inner_log.append(HardState(1, 1, commit), [LogEntry(1, 1)])
    log = DeferringLog(inner_log, lambda: is_alone)
    await log.open()
    await log.append(HardState(2, 1, 1), [LogEntry(2, 2)])
    await log.close()
    assert (await log.open()).state.commit == 1


async def test_a_store_with_a_second_member_skips_no_revisions() -> None:
    log = MemoryLog()
    async with start_store(log) as store:
        await store.ask(MemberAdd(2, "tcp://127.0.0.1:1"))
    async with start_store(log) as store:
        assert await put(store, "first") == 1


async def test_a_write_that_shares_its_commit_with_a_heartbeat_survives_a_crash() -> None:
    log = MemoryLog()
    async with start_store(log) as store:
        await asyncio.gather(put(store, "heartbeat"), put(store, "user"))
        crashed_log = deepcopy(log)
    async with start_store(crashed_log) as store:
        assert "user" in await read_values(store)


@pytest.mark.parametrize(("has_room", "snapshot_index"), [(True, 2), (False, 0)])
async def test_a_snapshot_is_written_only_if_the_disk_has_room(monkeypatch, has_room, snapshot_index) -> None:
    monkeypatch.setattr("orchestrator.store.replication.replica.SNAPSHOT_ENTRIES", 2)
    log = MemoryLog()
    async with start_store(log, lambda: has_room) as store:
        await store.ask(Batch([Change("missing", None)]))
    assert (await log.open()).snapshot.index == snapshot_index
