"""``System.list_keys`` finds every key that has something in the store."""

import random
from types import SimpleNamespace

import pytest

from actors import Keyed, StoreFailed, System
from actors.durable.store import Change
from actors.testing import MemoryStore, SharedMemoryStore
from tests.actors.durable.purses import Add, Coins

PURSES = Keyed(lambda key: Coins())


def create_own_store():
    store = MemoryStore()
    return SimpleNamespace(**{name: getattr(store, name) for name in ("open", "load", "scan", "commit", "close")})


async def list_pages(system, keyed, limit):
    pages = []
    while page := await system.list_keys(keyed, after=pages[-1][-1] if pages else "", limit=limit):
        pages.append(page)
    return pages


@pytest.mark.parametrize("create_store", [MemoryStore, SharedMemoryStore, create_own_store, lambda: ":memory:"])
async def test_the_keys_that_were_written_are_listed_in_pages(create_store):
    """SEMANTICS 21.6"""
    async with System(store=create_store()) as system:
        purses, others = await system.spawn(PURSES, name="purses"), await system.spawn(PURSES, name="purses2")
        for key in ("ä", "a/b", "100%", 7, "bob"):
            await purses.of(key).ask(Add(1))
        await purses.of("only read").ask(Add())
        await others.of("other").ask(Add(1))
        assert await list_pages(system, purses, 2) == [["100%", "7"], ["a/b", "bob"], ["ä"]]


@pytest.mark.parametrize("limit", [1, 2, 5])
async def test_a_key_with_stored_children_is_listed_once_and_is_not_started(limit):
    chance, store = random.Random(limit), MemoryStore()
    keys = sorted({"".join(chance.choices("a-.0", k=chance.randint(1, 3))) for _ in range(60)})
    for key in keys:
        store.apply([Change(f"purses/{key}{child}", b"x") for child in chance.sample(["", "/a", "/b/c", "//job"], 2)])
    async with System(store=store) as system:
        pages = await list_pages(system, await system.spawn(PURSES, name="purses"), limit)
        assert pages == [keys[start : start + limit] for start in range(0, len(keys), limit)]
        assert system.statistics().actors == 1


async def test_a_listing_needs_a_keyed_actor_a_limit_and_a_store():
    async with System() as system:
        purses = await system.spawn(PURSES, name="purses")
        with pytest.raises(ValueError, match="expected a Keyed"):
            await system.list_keys(purses.of("ann"))
        with pytest.raises(ValueError, match="at least 1"):
            await system.list_keys(purses, limit=0)
        with pytest.raises(StoreFailed, match="no store"):
            await system.list_keys(purses)


async def test_a_key_with_only_events_is_listed():
    store = MemoryStore()
    store.apply([Change("purses/ann", None, [b"event"])])
    async with System(store=store) as system:
        assert await system.list_keys(await system.spawn(PURSES, name="purses")) == ["ann"]
