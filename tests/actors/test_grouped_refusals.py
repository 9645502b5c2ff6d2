"""A group of exceptions that holds only refusals is a refusal."""

import asyncio

import pytest

from actors import Actor, Ask, Down, Durable, Pool, Refused, Streamed, System, Tell
from actors.testing import MemoryStore


class SoldOut(Refused):
    pass


class Book(Ask[None]):
    later: bool = False
    has_bug: bool = False


class Reserve(Tell):
    pass


class Offers(Streamed[int]):
    pass


class CountAttempts(Ask[int]):
    pass


async def fail(error):
    raise error


async def book_all(*, has_bug=False):
    async def book_flights():
        async with asyncio.TaskGroup() as group:
            group.create_task(fail(KeyError("seat") if has_bug else Refused("no flight")))

    async with asyncio.TaskGroup() as group:
        group.create_task(book_flights())
        group.create_task(fail(SoldOut("sold out")))


async def list_offers():
    yield 1
    await book_all()


class Trip(Actor):
    attempts = 0

    async def receive(self, message: Book | Reserve | Offers | CountAttempts):
        if isinstance(message, CountAttempts):
            return self.attempts
        self.attempts += 1
        match message:
            case Offers():
                return list_offers()
            case Book(later=True):
                return self.context.later(book_all(has_bug=message.has_bug))
        return await book_all(has_bug=getattr(message, "has_bug", False))


class StoredTrip(Trip):
    attempts: Durable[int] = 0


@pytest.mark.parametrize("later", [False, True])
@pytest.mark.parametrize("arguments", [[Trip], [StoredTrip], [Pool, Trip]])
async def test_the_asker_gets_the_first_refusal_and_the_actor_goes_on(arguments, later):
    """SEMANTICS 5.2"""
    async with System(store=MemoryStore()) as system:
        trip = await system.spawn(*arguments, name="trip")
        with pytest.raises(Refused, match="sold out"):
            await trip.ask(Book(later))
        assert system.statistics().crashes == 0


@pytest.mark.parametrize("cls", [Trip, StoredTrip])
async def test_a_tell_and_a_stream_are_refused_in_the_same_way(cls):
    """SEMANTICS 5.2"""
    async with System(store=MemoryStore()) as system:
        trip = await system.spawn(cls, name="trip")
        await trip.tell(Reserve())
        with pytest.raises(Refused, match="sold out"):
            async with trip.stream(Offers()) as offers:
                [offer async for offer in offers]
        assert await trip.ask(CountAttempts()) == 2


@pytest.mark.parametrize("later", [False, True])
async def test_the_refusal_is_stored_with_the_changes_and_repeated_for_its_id(later):
    """SEMANTICS 5.2"""
    store = MemoryStore()
    for _ in range(2):
        async with System(store=store) as system:
            trip = await system.spawn(StoredTrip, name="trip")
            with pytest.raises(SoldOut):
                await trip.ask(Book(later), id="a")
            assert await trip.ask(CountAttempts()) == 1


@pytest.mark.parametrize("cls", [Trip, StoredTrip])
async def test_any_other_group_is_a_crash_that_names_its_exceptions(cls):
    """SEMANTICS 5.2"""
    async with System(store=MemoryStore()) as system:
        trip = await system.spawn(cls, name="trip")
        with pytest.raises(Down, match=r"SoldOut: sold out.*KeyError: 'seat'"):
            await trip.ask(Book(has_bug=True))
        assert await trip.ask(CountAttempts()) == 0
