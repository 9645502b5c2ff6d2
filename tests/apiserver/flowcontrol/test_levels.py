"""Seats and queues of priority levels."""

import asyncio
from typing import Any

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.flowcontrol.levels import (
    PriorityLevel,
    PriorityLevelSet,
    RequestCounts,
    choose_shuffle_shard,
)


def level(name: str, shares: int, *, queues: int = 0, hand: int = 1, length: int = 2, **fields: Any) -> dict[str, Any]:
    queuing = {"queues": queues, "handSize": hand, "queueLengthLimit": length}
    response = {"type": "Queue", "queuing": queuing} if queues else {"type": "Reject"}
    limited = {"nominalConcurrencyShares": shares, "limitResponse": response, **fields}
    return {"metadata": {"name": name, "uid": name}, "spec": {"type": "Limited", "limited": limited}}


def make_levels(total: int, *objects: dict[str, Any]) -> PriorityLevelSet:
    levels = PriorityLevelSet(total)
    levels.configure(objects)
    return levels


def take_all_seats(levels: PriorityLevelSet, name: str) -> list[PriorityLevel]:
    """Take all seats that the level can get without waiting."""
    seats = []
    while (seat := levels.take_nowait(levels.by_name[name])) is not None:
        seats.append(seat)
    return seats


def test_levels_share_the_seats() -> None:
    levels = make_levels(10, level("a", 30), level("b", 10))
    assert (len(take_all_seats(levels, "a")), len(take_all_seats(levels, "b"))) == (8, 3)


def test_idle_seats_are_lent_up_to_the_limits() -> None:
    lender = level("a", 10, lendablePercent=50)
    levels = make_levels(20, lender, level("b", 10), level("c", 10, borrowingLimitPercent=10))
    assert len(take_all_seats(levels, "c")) == 8, "seven of its own and one more"
    assert len(take_all_seats(levels, "b")) == 7 + 3
    assert len(take_all_seats(levels, "a")) == 3


async def test_a_lent_seat_returns_to_its_level_first() -> None:
    levels = make_levels(
        2, level("a", 10, queues=1, lendablePercent=100, borrowingLimitPercent=0), level("b", 10, queues=1)
    )
    a, b = levels.by_name["a"], levels.by_name["b"]
    own, lent = take_all_seats(levels, "b")
    assert (own, lent) == (b, a)
    waiting = [asyncio.create_task(levels.take(priority_level, "f", RequestCounts())) for priority_level in (b, a)]
    await asyncio.sleep(0)
    levels.release(lent, b)
    assert await waiting[1] is a
    assert [task.done() for task in waiting] == [False, True]
    levels.release(own, b)
    assert await waiting[0] is b
    levels.release(b, b)
    levels.release(a, a)
    assert (a.running, b.running, a.lent, b.borrowed) == (0, 0, 0, 0)


async def test_a_flood_of_one_flow_leaves_others_their_turn() -> None:
    levels = make_levels(1, level("a", 1, queues=64, hand=2, length=20))
    a = levels.by_name["a"]
    seat = levels.take_nowait(a)
    order: list[str] = []

    async def ask(flow: str) -> None:
        granted_seat = await levels.take(a, flow, RequestCounts())
        order.append(flow)
        levels.release(granted_seat, a)

    tasks = [asyncio.create_task(ask("flood")) for _ in range(30)]
    await asyncio.sleep(0)
    tasks.append(asyncio.create_task(ask("one")))
    await asyncio.sleep(0)
    assert seat is not None
    levels.release(seat, a)
    await asyncio.gather(*tasks)
    assert order.index("one") <= 3


async def test_a_full_queue_and_a_level_without_queues_refuse() -> None:
    levels = make_levels(2, level("a", 1, queues=1, length=1), level("b", 1))
    a, b = levels.by_name["a"], levels.by_name["b"]
    take_all_seats(levels, "a")
    take_all_seats(levels, "b")
    queued = RequestCounts()
    first = asyncio.create_task(levels.take(a, "f", queued))
    await asyncio.sleep(0)
    assert queued == RequestCounts(waiting=1)
    for priority_level, reason in ((a, "queue-full"), (b, "concurrency-limit")):
        counts = RequestCounts()
        with pytest.raises(StatusError) as refused:
            await levels.take(priority_level, "f", counts)
        assert (counts.waiting, counts.rejected) == (0, {reason: 1})
        assert (refused.value.code, refused.value.status["details"]["retryAfterSeconds"]) == (429, 1)
    first.cancel()
    await asyncio.gather(first, return_exceptions=True)
    assert (queued.waiting, queued.rejected) == (0, {"time-out": 1})
    levels.release(a, a)
    assert levels.take_nowait(a) is a, "who gave up holds no seat"


async def test_waiting_has_an_end() -> None:
    levels = make_levels(1, level("a", 1, queues=1))
    take_all_seats(levels, "a")
    counts = RequestCounts()
    with pytest.raises(StatusError) as refused:
        await levels.take(levels.by_name["a"], "f", counts)
    assert refused.value.code == 429
    assert (counts.waiting, counts.rejected) == (0, {"time-out": 1})


def test_an_exempt_level_has_no_limit() -> None:
    exempt = {"metadata": {"name": "e"}, "spec": {"type": "Exempt", "exempt": {"nominalConcurrencyShares": 0}}}
    levels = make_levels(1, exempt, level("a", 1))
    assert all(levels.take_nowait(levels.by_name["e"]) for _ in range(100))


def test_a_flow_is_always_dealt_the_same_hand() -> None:
    hand = choose_shuffle_shard("jane", 64, 6)
    assert hand == choose_shuffle_shard("jane", 64, 6)
    assert len(set(hand)) == 6
    assert set(choose_shuffle_shard("jane", 3, 6)) == {0, 1, 2}
