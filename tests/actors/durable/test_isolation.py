"""A key that the store refuses fails alone."""

import asyncio
import random

import pytest

from actors import Actor, ActorError, Ask, Down, Durable, Keyed, StoreFailed, System
from actors.durable.isolation import call_for_keys
from actors.durable.postgres import PostgresStore
from actors.testing import MemoryStore, SharedMemoryStore
from tests.actors.durable import postgres
from tests.actors.durable.postgres import url  # noqa: F401
from tests.e2e.binaries import needs_program


class Visit(Ask[int]):
    pass


class Page(Actor):
    visits: Durable[int] = 0

    def __init__(self, key):
        pass

    async def receive(self, message: Visit) -> int:
        self.visits += 1
        return self.visits


async def visit_together(store, bad_key):
    """The outcome for the bad key. Twenty keys that start with it must answer."""
    async with System("web", store=store) as system:
        pages = await system.spawn(Keyed(Page), name="pages")
        keys = [*range(10), bad_key, *range(10, 20)]
        replies = await asyncio.gather(*(pages.of(key).ask(Visit(), 30.0) for key in keys), return_exceptions=True)
        outcome = replies.pop(10)
        assert replies == [1] * 20
        assert (await pages.of(0).ask(Visit(), 30.0)) == 2
        return outcome


def refuse_bad_keys(call):
    async def refuse(keys, *args):
        if any("bad" in key for key in keys):
            raise StoreFailed("of the test", "a bad key")
        return await call(keys, *args)

    return refuse


async def test_a_key_that_your_own_store_cannot_load_fails_alone():
    """SEMANTICS 22.4"""
    store = MemoryStore()
    store.load = refuse_bad_keys(store.load)
    assert isinstance(await visit_together(store, "bad"), ActorError)


async def test_a_key_that_your_own_shared_store_cannot_claim_fails_alone():
    """SEMANTICS 22.4"""

    class PickyStore(SharedMemoryStore):
        def session(self, node):
            session = super().session(node)
            session.claim = refuse_bad_keys(session.claim)
            return session

    assert isinstance(await visit_together(PickyStore(), "bad"), ActorError)


async def test_a_store_that_is_down_is_not_asked_for_each_key():
    calls = []

    async def fail(keys):
        calls.append(keys)
        raise StoreFailed("of the test", "it is down")

    results = await call_for_keys(fail, list("abcdefgh"), "harmless")
    assert [result.cause for result in results] == ["it is down"] * 8
    assert calls == [list("abcdefgh"), ["harmless"]]


async def test_a_key_that_is_not_valid_unicode_fails_alone_on_sqlite(tmp_path):
    outcome = await visit_together(tmp_path / "pages.db", "\ud800")
    assert isinstance(outcome, Down)
    assert "not valid Unicode" in str(outcome)


@pytest.mark.slow
@pytest.mark.real_loop
@needs_program("initdb", postgres.find_binary)
@pytest.mark.parametrize("kind", ["nul", "long", "surrogate"])
async def test_a_key_that_postgresql_refuses_fails_alone_with_the_cause(url, kind):  # noqa: F811
    """SEMANTICS 22.4"""
    key = {"nul": "a\0", "long": random.Random(0).randbytes(3000).hex(), "surrogate": "\ud800"}[kind]
    outcome = await visit_together(PostgresStore(url, kind), key)
    assert isinstance(outcome, Down)
    assert "its key is refused" in str(outcome)
