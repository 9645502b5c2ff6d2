"""A store whose log does not fit on the disk. ``full_disks`` has the same faults on real files."""

import pytest

from actors import Refused, StartFailed, System, child
from orchestrator.store.disk import DiskPolicy
from orchestrator.store.errors import LogFull
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change, Get, MoveLeader
from orchestrator.store.stall import RETRY_SECONDS
from orchestrator.store.store import SNAPSHOT_RETRY_SECONDS, Store
from tests.store.group import StoreGroup
from tests.support.degradations import read_causes

PLENTY = 1 << 30


class SmallLog(MemoryLog):
    """Each append may have ``append_bytes`` of payload (-1: none fits), and a snapshot lacks ``missing_bytes``."""

    append_bytes, missing_bytes, opened, measured = PLENTY, 0, 0, 0

    async def open(self):
        self.opened += 1
        return await super().open()

    async def append(self, state, entries):
        if sum(len(entry.payload) for entry in entries) > self.append_bytes:
            raise LogFull("the log", "append", "the disk is full")
        await super().append(state, entries)

    async def count_missing_bytes(self, size):
        self.measured += 1
        return self.missing_bytes


async def put(store, key, size=1):
    return await store.ask(Batch([Change(key, (bytes(size),))]))


async def list_present(store, *keys):
    return [value.key for value in (await store.ask(Get(list(keys)))).values if value]


async def test_a_write_that_does_not_fit_is_refused_and_smaller_ones_go_on():
    log = SmallLog()
    disk = DiskPolicy(lambda change: change.key == "heartbeat", lambda: True)
    async with System() as system:
        store = await system.spawn(child(lambda: Store(log, disk=disk), name="store"))
        await put(store, "heartbeat")
        log.append_bytes = 1000
        with pytest.raises(Refused, match="the disk is full, and it has not happened"):
            await put(store, "large", 5000)
        await put(store, "small")
        assert log.opened == 1
    async with System() as system:
        store = await system.spawn(child(Store, log, name="store"))
        assert await list_present(store, "heartbeat", "large", "small") == ["heartbeat", "small"]


async def test_the_only_member_serves_reads_until_it_can_append_again():
    log = SmallLog()
    async with System() as system:
        store = await system.spawn(child(Store, log, name="store"))
        await put(store, "old")
        log.append_bytes = -1
        with pytest.raises(Refused, match="the disk is full"):
            await put(store, "first")
        with pytest.raises(Refused, match=r"objects can still be read$"):
            await store.ask(Batch([Change("old", None)]))
        assert await list_present(store, "old", "first") == ["old"]
        assert read_causes(system) == {"store-log": "the disk is full"}
        log.append_bytes = PLENTY
        await system.clock.sleep(2 * RETRY_SECONDS)
        await put(store, "new")
        assert (await list_present(store, "first", "new"), read_causes(system), log.opened) == (["new"], {}, 1)


async def test_a_start_fails_instead_of_waiting_for_room():
    log = SmallLog()
    log.append_bytes = -1
    async with System() as system:
        with pytest.raises(StartFailed, match="the disk is full"):
            await system.spawn(child(Store, log, name="store"))


@pytest.mark.parametrize("is_leader", [True, False], ids=["leader", "follower"])
async def test_a_full_member_refuses_at_once_and_catches_up_later(is_leader):
    logs = {number: SmallLog() for number in (1, 2, 3)}
    async with System() as system:
        group = StoreGroup(system, logs=logs)
        await group.start_all()
        leader = await group.leader()
        full = leader if is_leader else leader % 3 + 1
        other = full % 3 + 1
        await put(group.ref(full), "before")
        logs[full].append_bytes = -1
        await put(group.ref(other), "meanwhile")
        await system.clock.sleep(1)
        began = system.clock.monotonic()
        for request in (Get(["before"]), Batch([Change("refused", (b"",))]), MoveLeader(other)):
            with pytest.raises(Refused, match=r"the disk is full.*use another member"):
                await group.ref(full).ask(request)
        assert (system.clock.monotonic(), (await group.status(full)).stalled) == (began, True)
        logs[full].append_bytes = PLENTY
        await system.clock.sleep(2 * RETRY_SECONDS)
        assert await list_present(group.ref(full), "meanwhile", "refused") == ["meanwhile"]
        assert logs[full].opened == 1


async def test_a_snapshot_waits_until_it_fits_while_writes_go_on(monkeypatch):
    monkeypatch.setattr("orchestrator.store.replication.replica.SNAPSHOT_ENTRIES", 3)
    log = SmallLog()
    log.missing_bytes = 5 << 20
    async with System() as system:
        store = await system.spawn(child(Store, log, name="store"))
        for key in "abcd":
            await put(store, key)
        await system.clock.sleep(SNAPSHOT_RETRY_SECONDS)
        assert read_causes(system) == {"store-snapshot": "the disk is full: it lacks 5 MiB"}
        attempts = log.measured
        for _ in range(10):
            await put(store, "a")
            await system.clock.sleep(SNAPSHOT_RETRY_SECONDS / 10)
        assert log.measured - attempts <= 2
        log.missing_bytes = 0
        await system.clock.sleep(SNAPSHOT_RETRY_SECONDS)
        await put(store, "e")
        await system.clock.sleep(1)
        assert (log.statistics().entries, read_causes(system), log.opened) == (0, {}, 1)
