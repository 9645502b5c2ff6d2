"""The conformance suite on the built-in stores, and tests of the store's actor."""

import asyncio
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from actors import Refused, System, child
from orchestrator.store.etcd_api.leases import LeaseHandlers
from orchestrator.store.etcd_api.messages import LeaseRequest
from orchestrator.store.etcd_api.responses import ResponseHeader
from orchestrator.store.log.interface import StoreLog
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.mvcc.retention import Retention
from orchestrator.store.proposals import to_command
from orchestrator.store.protocol import (
    Batch,
    Change,
    ChangeOutcome,
    Compact,
    Compare,
    CompareRelation,
    CompareTarget,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseList,
    SetQuota,
    StoreStatus,
    Txn,
)
from orchestrator.store.replication.group import FromMember
from orchestrator.store.store import Store
from tests.store.conformance import RunningStore, error_code
from tests.store.group import StoreGroup
from tests.store.guarantees import Guarantee, every_promise


async def check_guarantee(guarantee: Guarantee, log: StoreLog) -> None:
    async with System() as system:
        running = RunningStore(system, await system.spawn(child(Store, log, name="store")), restart=lambda: restart())

        async def restart() -> None:
            await system.stop_actor(running.store)
            running.store = await system.spawn(child(Store, log, name="store"))

        await guarantee(running)


@every_promise
async def test_a_store_in_memory_keeps_its_promise(promise: Guarantee) -> None:
    await check_guarantee(promise, MemoryLog())


@pytest.mark.real_loop
@every_promise
async def test_a_store_of_one_member_keeps_its_promise(promise: Guarantee, tmp_path: Path) -> None:
    await check_guarantee(promise, SqliteLog(tmp_path / "store.db"))


@pytest.mark.parametrize("frame", [b"", b"\xc1", b"\x92\xcc\xff\x01", b"\x92\xa1\xff\x01"])
async def test_undecodable_member_frames_are_ignored(frame: bytes) -> None:
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        await store.tell(FromMember(frame))
        reply = await store.ask(Batch([Change("a/1", (b"m",))]))
        assert reply.results[0].outcome is ChangeOutcome.DONE
        statistics = system.statistics_of(store)
        assert statistics is not None
        assert statistics.restarts == 0


@pytest.mark.parametrize(
    ("proposal", "reason"),
    [
        (Batch([Change("", None)]), "without a key"),
        (Batch([Change("k" * 1025, None)]), "a key of 1025 characters"),
        (Batch([Change("k", (b"",) * 17)]), "17 parts"),
        (Batch([Change("k", None)] * 4097), "the limit of 4096"),
        (Txn([], [], [Change("k", None)] * 2), "changes a key twice"),
        (Txn([Compare("k", CompareTarget.VALUE, CompareRelation.LESS, 1)], []), "no operand for VALUE"),
        (LeaseGrant(0), "ttl_seconds is 0"),
        (SetQuota(-1), "quota_bytes is -1"),
    ],
)
def test_a_request_that_can_never_succeed_is_refused(proposal, reason) -> None:
    with pytest.raises(Refused, match=reason):
        to_command(proposal, 0)


async def test_a_short_lease_expires_before_an_earlier_long_lease() -> None:
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        for seconds in (60, 1):
            await store.ask(LeaseGrant(seconds, lease=seconds))
        await system.clock.sleep(2)
        assert await store.ask(LeaseList()) == [60]


async def test_a_member_without_a_leader_limits_its_waiting_writes_and_renews_no_lease(monkeypatch) -> None:
    monkeypatch.setattr("orchestrator.store.store.MAX_WAITING", 1)
    async with System() as system:
        group = StoreGroup(system)
        await group.start(1)
        requests = [error_code(group.ref(1).ask(request, 60)) for request in (Batch([]), Batch([]), LeaseKeepAlive(1))]
        assert await asyncio.gather(*requests) == ["unavailable", "busy", "unavailable"]
        gateway = LeaseHandlers(group.ref(1), ResponseHeader(1, 1))
        assert await error_code(gateway.keep_alive(LeaseRequest(1))) == "unavailable"


async def test_old_history_is_compacted_by_one_entry() -> None:
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), Retention(seconds=1), name="store"))
        await store.ask(Batch([Change("a", (b"",))] * 2))
        await system.clock.sleep(70)
        status = await store.ask(StoreStatus())
        assert (status.compacted, status.raft_index) == (2, 3)
        assert await error_code(store.ask(Compact(1))) == "compacted"


async def test_undecodable_member_frames_are_logged_less_and_less_often() -> None:
    with capture_logs() as logs:
        async with System() as system:
            store = await system.spawn(child(Store, MemoryLog(), name="store"))
            for _ in range(5):
                await store.tell(FromMember(b""))
            await store.ask(StoreStatus())
    assert [line["times"] for line in logs if line["event"] == "a member is not understood"] == [1, 2, 4]


async def test_a_deletion_makes_room_in_the_quota_for_the_next_write() -> None:
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        await store.ask(SetQuota(10_000))
        changes = [Change("a", (bytes(10_000),)), Change("b", (b"1",)), Change("a", None), Change("b", (b"1",))]
        outcomes = [(await store.ask(Batch([change]))).results[0].outcome.name for change in changes]
        assert outcomes == ["DONE", "NO_SPACE", "DONE", "DONE"]
