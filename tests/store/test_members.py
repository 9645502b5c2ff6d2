"""The conformance suite on three members, and the additional guarantees of a group, with the real actors in virtual
time."""

import asyncio
from typing import Any

import pytest

from actors import Refused, System
from orchestrator.store import reply_cache
from orchestrator.store.etcd_api.kv import PutBatcher, RangeReader
from orchestrator.store.etcd_api.messages import DeleteRangeRequest
from orchestrator.store.etcd_api.responses import ResponseHeader
from orchestrator.store.etcd_api.txn import TxnHandlers
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import (
    Batch,
    Change,
    ChangeOutcome,
    Changes,
    Get,
    GetReply,
    LeaseGrant,
    LeaseKeepAlive,
    MemberAdd,
    MemberList,
    MemberPromote,
    MemberRemove,
    MoveLeader,
    Range,
    RemovedMemberList,
    Watch,
)
from orchestrator.store.recovery import remove_other_members
from orchestrator.store.replication.group import MemberLost
from tests.store.conformance import RunningStore, list_keys, put, subscribe, write
from tests.store.group import StoreGroup
from tests.store.guarantees import Guarantee, every_promise


@pytest.mark.parametrize("role", ["leader", "follower"])
@every_promise
async def test_a_store_of_three_members_keeps_its_promise(promise: Guarantee, role: str) -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        target = leader if role == "leader" else leader % 3 + 1
        await promise(RunningStore(system, members.ref(target), members.restart))


async def test_a_write_through_one_member_is_read_through_each() -> None:
    async with System() as system:
        members = StoreGroup(system, 5)
        await members.start_all()
        for number in members.numbers:
            await members.ref(number).ask(Batch([put(f"a/{number}")]))
            for other in members.numbers:
                assert (await members.ref(other).ask(Get([f"a/{number}"]))).values[0] is not None


async def test_the_others_go_on_when_the_leader_is_gone() -> None:
    # With this seed there is no split vote, which would take another 0.6 to 1.2 s.
    async with System(seed=1) as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        rest = tuple(number for number in members.numbers if number != leader)
        await members.ref(rest[0]).ask(Batch([put("a/1")]))
        await members.stop(leader)
        began = system.clock.monotonic()
        await members.ref(rest[0]).ask(Batch([put("a/2")]), timeout=10.0)
        assert system.clock.monotonic() - began < 1.5
        await members.start(leader)
        assert await list_keys(RunningStore(system, members.ref(leader), members.restart)) == ["a/1", "a/2"]


@pytest.mark.parametrize("size", [3, 5])
async def test_a_leader_whose_connections_broke_is_replaced_at_once(size: int) -> None:
    async with System() as system:
        members = StoreGroup(system, size)
        await members.start_all()
        leader = await members.leader()
        rest = tuple(number for number in members.numbers if number != leader)
        await members.stop(leader)
        for number in rest:
            members.ref(number).tell_nowait(MemberLost(leader))
        began = system.clock.monotonic()
        await members.ref(rest[0]).ask(Batch([put("a/1")]), timeout=10.0)
        assert system.clock.monotonic() - began < 0.2


async def test_a_broken_connection_does_not_depose_a_leader_whose_heartbeats_arrive() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        term = (await members.status(leader)).raft_term
        for number in members.numbers:
            for _ in range(10):
                members.ref(number).tell_nowait(MemberLost(leader))
                await system.clock.sleep(0.2)
        assert (await members.status(leader)).raft_term == term
        assert await members.leader() == leader


async def test_a_transaction_of_the_gateway_sees_what_another_member_answered() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        follower = leader % 3 + 1
        await members.ref(follower).ask(Batch([put("a/0")]))
        members.isolate(follower)
        await members.ref(leader).ask(Batch([put("a/1")]))
        header = ResponseHeader(1, follower)
        store = members.ref(follower)
        transactions = TxnHandlers(store, header, RangeReader(store, header), PutBatcher(store))
        deleting = asyncio.create_task(transactions.delete_range(DeleteRangeRequest(key=b"a/1")))
        await system.clock.sleep(3.0)
        assert not deleting.done()
        members.cut.clear()
        assert (await deleting)["deleted"] == "1"


async def test_a_leader_that_is_cut_off_neither_writes_nor_reads() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        await members.ref(leader).ask(Batch([put("a/1", b"old")]))
        members.isolate(leader)
        rest = tuple(number for number in members.numbers if number != leader)
        await members.ref(await members.leader(rest)).ask(Batch([put("a/1", b"new")]))
        for request in (Batch([put("a/1", b"lost")]), Get(["a/1"])):
            with pytest.raises(Refused, match=r"unknown|unavailable"):
                await members.ref(leader).ask(request, timeout=60.0)
        members.cut.clear()
        assert value_parts(await members.ref(leader).ask(Get(["a/1"]))) == [(b"new",)]


def value_parts(reply: GetReply) -> list[tuple[bytes, ...]]:
    return [value.parts for value in reply.values if value is not None]


async def test_a_write_is_retried_at_the_next_leader_and_happens_once() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        follower = next(number for number in members.numbers if number != leader)
        before = (await members.ref(follower).ask(Range(""))).revision
        for other in members.numbers:
            members.cut.add((other, leader))  # the leader's messages arrive, but it gets no answers
        reply = await members.ref(follower).ask(Batch([put("a/1")]), timeout=20.0)
        members.cut.clear()
        assert reply.revision == before + 1
        assert (await members.ref(leader).ask(Range(""))).revision == before + 1


async def test_a_write_whose_answer_may_be_forgotten_is_unknown_and_happens_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """After its isolation the member learns the leader immediately, and retries the write before it has caught up."""
    monkeypatch.setattr(reply_cache, "MAX_CACHED_REPLIES", 8)
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        follower = leader % 3 + 1
        for other in members.numbers:
            members.cut.add((other, follower))  # it can send, but receives nothing
        writing = asyncio.create_task(members.ref(follower).ask(Batch([put("a/0")]), timeout=20.0))
        await system.clock.sleep(0.05)
        for number in range(1, 21):
            await members.ref(leader).ask(Batch([put(f"a/{number}")]))
        members.cut.clear()
        with pytest.raises(Refused, match="unknown"):
            await writing
        values = (await members.ref(follower).ask(Get(["a/0"]))).values
        assert [value and value.version for value in values] == [1]


async def test_a_member_that_was_cut_off_writes_anew_before_it_has_caught_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reply_cache, "MAX_CACHED_REPLIES", 8)
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        follower = leader % 3 + 1
        members.isolate(follower)
        for number in range(20):
            await members.ref(leader).ask(Batch([put(f"a/{number}")]))
        await system.clock.sleep(3.0)
        writing = asyncio.create_task(members.ref(follower).ask(Batch([put("b/0")]), timeout=20.0))
        await system.clock.sleep(0.1)
        members.cut.clear()
        assert [result.outcome for result in (await writing).results] == [ChangeOutcome.DONE]


async def test_a_watch_at_a_follower_goes_on_under_another_leader() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        follower = next(number for number in members.numbers if number != leader)
        running = RunningStore(system, members.ref(follower), members.restart)
        stream = await subscribe(running)
        await members.ref(follower).ask(Watch(stream.ref, prefix="a/"))
        await write(running, put("a/1"))
        await members.stop(leader)
        await members.ref(follower).ask(Batch([Change("a/1", None)]), timeout=10.0)
        assert await stream.events(2) == [("created", "a/1", 1), ("deleted", "a/1", 2)]


async def test_a_lease_is_kept_alive_through_any_member_and_outlives_its_leader() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        follower = next(number for number in members.numbers if number != leader)
        lease = (await members.ref(follower).ask(LeaseGrant(2.0))).lease
        await members.ref(follower).ask(Batch([put("a/1", lease=lease)]))
        await members.stop(leader)
        for _ in range(5):
            await members.ref(follower).ask(LeaseKeepAlive(lease), timeout=10.0)
            await system.clock.sleep(1.0)
        assert await list_keys(RunningStore(system, members.ref(follower), members.restart)) == ["a/1"]
        await system.clock.sleep(4.0)
        assert await list_keys(RunningStore(system, members.ref(follower), members.restart)) == []


async def test_a_member_far_behind_gets_a_snapshot_and_its_watchers_miss_nothing() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        behind = next(number for number in members.numbers if number != leader)
        running = RunningStore(system, members.ref(behind), members.restart)
        stream = await subscribe(running)
        await members.ref(behind).ask(Watch(stream.ref, prefix="a/", credit=1000))
        members.isolate(behind)
        for number in range(9_000 // 1000):
            batch = [members.ref(leader).ask(Batch([put(f"a/{number}/{i}")])) for i in range(1000)]
            for pending in batch:
                await pending
        members.cut.clear()
        assert len(await list_keys(running, "a/")) == 9_000
        event_count = 0
        while event_count < 9_000:
            frame = await stream.frame()
            assert isinstance(frame, Changes)
            event_count += len(frame.events)
        assert (event_count, frame.revision) == (9_000, 9_000)


async def change_membership(members: StoreGroup, request: Any) -> None:
    await members.ref(await members.leader()).ask(request, timeout=20.0)


async def get_roles(members: StoreGroup, number: int) -> dict[int, str]:
    listed = await members.ref(number).ask(MemberList())
    return {member.member: "leader" if member.leader else "voter" if member.voter else "learner" for member in listed}


async def test_a_member_is_added_promoted_and_counts() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        await members.ref(leader).ask(Batch([put("a/1")]))
        await change_membership(members, MemberAdd(4, "tcp://here"))
        await members.join(4)
        assert (await members.ref(4).ask(Range("", count_only=True), timeout=20.0)).count == 1
        assert (await get_roles(members, 4))[4] == "learner"
        await change_membership(members, MemberPromote(4))
        assert (await get_roles(members, leader))[4] == "voter"
        await members.stop(next(number for number in (1, 2, 3) if number != leader))
        await members.ref(4).ask(Batch([put("a/2")]), timeout=20.0)
        await members.stop(4)
        with pytest.raises(Refused, match=r"unknown|unavailable"):
            await members.ref(leader).ask(Batch([put("a/3")]), timeout=60.0)


async def test_a_learner_that_has_nothing_is_not_promoted() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        for _ in range(1_100):
            await members.ref(leader).ask(Batch([put("a/1")]))
        await change_membership(members, MemberAdd(4, ""))
        with pytest.raises(Refused, match="wait for it"):
            await change_membership(members, MemberPromote(4))
        with pytest.raises(Refused, match="expected a number that no member has"):
            await change_membership(members, MemberAdd(4, ""))


async def test_a_leader_that_is_removed_leaves_the_others_at_work() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        await members.ref(leader).ask(MemberRemove(leader), timeout=20.0)
        rest = tuple(number for number in members.numbers if number != leader)
        await members.ref(await members.leader(rest)).ask(Batch([put("a/1")]), timeout=20.0)
        assert leader not in await get_roles(members, rest[0])


async def test_the_leadership_is_handed_over_by_order() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        successor = leader % 3 + 1
        with pytest.raises(Refused, match="does not lead"):
            await members.ref(successor).ask(MoveLeader(leader))
        began = system.clock.monotonic()
        await members.ref(leader).ask(MoveLeader(successor))
        assert system.clock.monotonic() - began < 0.5
        assert await members.leader() == successor


async def test_the_number_of_a_removed_member_is_not_used_again() -> None:
    async with System() as system:
        members = StoreGroup(system)
        await members.start_all()
        leader = await members.leader()
        follower = leader % 3 + 1
        await change_membership(members, MemberRemove(follower))
        await members.ref(leader).ask(Batch([put("a/1")]))
        assert await members.ref(leader).ask(RemovedMemberList()) == [follower]
        with pytest.raises(Refused, match="no member has or had"):
            await change_membership(members, MemberAdd(follower, ""))


async def test_a_survivor_continues_alone_and_ignores_the_members_that_return() -> None:
    logs = {number: MemoryLog() for number in (1, 2, 3)}
    async with System() as system:
        members = StoreGroup(system, logs=logs)
        await members.start_all()
        await members.ref(1).ask(Batch([put("a/before")]), timeout=20.0)
        await members.stop(1)
        await members.ref(2).ask(Batch([put("a/missed")]), timeout=20.0)
        assert await remove_other_members(logs[1], 1, members.numbers) == [2, 3]
        for _ in range(3):  # The other members reach a higher term than the survivor.
            await change_leader(members, among=(2, 3))
        await members.start(1)
        await members.ref(1).ask(Batch([put("a/after")]), timeout=20.0)
        await system.clock.sleep(5.0)
        assert [value.key for value in (await members.ref(1).ask(Range(""))).values] == ["a/after", "a/before"]
        assert await get_roles(members, 1) == {1: "leader"}


async def change_leader(members: StoreGroup, among: tuple[int, int]) -> None:
    leader = await members.leader(among)
    await members.ref(leader).ask(MoveLeader(sum(among) - leader))
