"""Many requests of one user wait, and are then refused, without delaying other users."""

import asyncio

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.flowcontrol.fairness import (
    MAX_RUNNING,
    MAX_RUNNING_PER_USER,
    MAX_WAITING_PER_USER,
    ConcurrencyLimiter,
)
from orchestrator.client.protocol import Identity, Verb

JANE, JOE = Identity("jane"), Identity("joe")


class SeatHolder:
    """Runs requests that hold their seats until ``open`` is set."""

    def __init__(self) -> None:
        self.seats = ConcurrencyLimiter()
        self.sitting: list[str] = []
        self.open = asyncio.Event()

    async def ask(self, identity: Identity) -> None:
        seat = self.seats.create_seat(identity, Verb.GET)
        await seat.take()
        self.sitting.append(identity.user)
        try:
            await self.open.wait()
        finally:
            seat.release()

    async def flood(self, identity: Identity, requests: int) -> list[asyncio.Task[None]]:
        tasks = [asyncio.create_task(self.ask(identity)) for _ in range(requests)]
        await asyncio.sleep(0)
        return tasks


async def test_a_flood_of_one_user_leaves_seats_for_others_and_all_are_served() -> None:
    holder = SeatHolder()
    tasks = await holder.flood(JANE, MAX_RUNNING_PER_USER + 50)
    tasks += await holder.flood(JOE, 1)
    assert holder.sitting == ["jane"] * MAX_RUNNING_PER_USER + ["joe"]
    holder.open.set()
    await asyncio.gather(*tasks)
    assert holder.sitting.count("jane") == MAX_RUNNING_PER_USER + 50


async def test_who_finds_the_line_full_is_turned_away_and_superusers_are_not() -> None:
    holder = SeatHolder()
    tasks = await holder.flood(JANE, MAX_RUNNING_PER_USER + MAX_WAITING_PER_USER)
    with pytest.raises(StatusError) as refused:
        await holder.ask(JANE)
    assert refused.value.code == 429
    assert holder.seats.create_seat(Identity("jane", ("system:masters",)), Verb.GET).take_nowait()
    holder.open.set()
    await asyncio.gather(*tasks)


async def test_who_gives_up_in_the_line_leaves_no_seat_taken() -> None:
    holder = SeatHolder()
    tasks = await holder.flood(JANE, MAX_RUNNING_PER_USER + 10)
    for task in tasks[MAX_RUNNING_PER_USER:]:
        task.cancel()
    holder.open.set()
    await asyncio.gather(*tasks, return_exceptions=True)
    again = await holder.flood(JANE, MAX_RUNNING_PER_USER)
    await asyncio.gather(*again)
    assert holder.sitting.count("jane") == 2 * MAX_RUNNING_PER_USER


async def test_nobody_sits_down_without_waiting_where_others_wait() -> None:
    holder = SeatHolder()
    tasks = await holder.flood(JANE, MAX_RUNNING_PER_USER + 1)
    assert not holder.seats.create_seat(JANE, Verb.GET).take_nowait()
    seat = holder.seats.create_seat(JOE, Verb.GET)
    assert seat.take_nowait()
    seat.release()
    holder.open.set()
    await asyncio.gather(*tasks)
    assert holder.seats.create_seat(JANE, Verb.GET).take_nowait()


async def test_who_leaves_while_it_is_given_a_seat_passes_it_on() -> None:
    holder = SeatHolder()
    assert all(holder.seats.acquire_nowait("jane") for _ in range(MAX_RUNNING_PER_USER))
    first, second = await holder.flood(JANE, 2)
    holder.seats.release("jane")
    first.cancel()
    await asyncio.gather(first, return_exceptions=True)
    await asyncio.sleep(0)
    assert first.cancelled()
    assert holder.sitting == ["jane"]
    holder.open.set()
    await second


async def test_seats_of_all_users_are_bound_together() -> None:
    holder = SeatHolder()
    users = [Identity(f"user-{number}") for number in range(4)]
    tasks = [task for identity in users[:3] for task in await holder.flood(identity, MAX_RUNNING_PER_USER)]
    assert len(holder.sitting) == MAX_RUNNING
    seat = holder.seats.create_seat(users[3], Verb.GET)
    assert not seat.take_nowait()
    holder.open.set()
    await asyncio.gather(*tasks)
    assert seat.take_nowait()
