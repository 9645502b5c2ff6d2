"""Work that ends when its asker has left, wherever the actor runs."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from actors import Actor, Ask, AskTimeout, Backoff, Durable, JobRules, Jobs, Pool, PoolSize, Ref, System, Tell
from actors.testing import MemoryStore
from tests.actors.remoting.nodes import two_nodes
from tests.actors.remoting.placed_table import two_nodes_with_spawner

DIARY: list[str] = []


class Search(Ask[str]):
    name: str
    way: str = "block"


class Index(Tell):
    name: str
    way: str


class Searcher(Actor):
    """A search takes 10 s."""

    async def receive(self, message: Search | Index) -> Any:
        match message.way:
            case "later":
                return self.context.later(self._run_search(message.name), while_asked=True)
            case "block":
                async with self.context.while_asked():
                    return await self._run_search(message.name)
            case "late block":
                await asyncio.sleep(2.0)
                async with self.context.while_asked():
                    return await self._run_search(message.name)
            case "crash":
                await self._run_search(message.name)
                raise RuntimeError("as told")
        return await self._run_search(message.name)

    async def _run_search(self, name: str) -> str:
        DIARY.append(f"begin {name}")
        await asyncio.sleep(10.0)
        DIARY.append(f"end {name}")
        return name


class Stored(Searcher):
    searches: Durable[int] = 0


@pytest.fixture(autouse=True)
def _clear() -> None:
    DIARY.clear()


@pytest.fixture(params=["here", "durable", "pool", "jobs", "other node", "placed"])
def place(request: pytest.FixtureRequest) -> str:
    return str(request.param)


async def spawn_searcher(place: str) -> AsyncIterator[Ref[Any]]:
    if place in ("other node", "placed"):
        async with two_nodes_with_spawner() as (a, b):
            await b.spawn(Searcher, name="far")
            yield a.ref("far", "b") if place == "other node" else await a.spawn(Searcher, node="b")
            assert a.crashes == b.crashes == 0
            assert [(peer_stats.asked, peer_stats.open_asks) for peer_stats in a.remoting.statistics().peers] == [
                (0, 0)
            ]
        return
    async with System(store=MemoryStore()) as system:
        if place in ("pool", "jobs"):
            yield await system.spawn(Pool if place == "pool" else Jobs, Searcher, PoolSize(1, 1), name="pool")
        else:
            yield await system.spawn(Stored if place == "durable" else Searcher, name="searcher")
        assert system.crashes == 0


async def ask_and_give_up(ref: Ref[Any], message: Search, mode: str = "cancel") -> None:
    """Ask, and leave after a second."""
    with pytest.raises(TimeoutError):
        await (ref.ask(message, 1.0) if mode == "timeout" else asyncio.wait_for(ref.ask(message, 60.0), 1.0))


@pytest.mark.parametrize("how", ["cancel", "timeout"])
@pytest.mark.parametrize("way", ["block", "later"])
async def test_work_ends_when_its_asker_has_left(place: str, way: str, how: str) -> None:
    """SEMANTICS 8.11, 15.21, 16.7"""
    async for ref in spawn_searcher(place):
        await ask_and_give_up(ref, Search("a", way), how)
        assert await ref.ask(Search("b", way), 10.5) == "b"
        await asyncio.sleep(1.0)
    assert DIARY == ["begin a", "begin b", "end b"]


async def test_other_work_is_finished_before_the_next_begins(place: str) -> None:
    """SEMANTICS 8.11, 16.7"""
    async for ref in spawn_searcher(place):
        await ask_and_give_up(ref, Search("a", "plain"))
        assert await ref.ask(Search("b"), 60.0) == "b"
        await asyncio.sleep(1.0)
    assert DIARY == ["begin a", "end a", "begin b", "end b"]


async def test_a_queued_ask_that_was_cancelled_is_skipped(place: str) -> None:
    """SEMANTICS 8.7, 15.21"""
    async for ref in spawn_searcher(place):
        first = asyncio.create_task(ref.ask(Search("a", "plain"), 60.0))
        await asyncio.sleep(0.5)
        await ask_and_give_up(ref, Search("b", "plain"))
        await first
        await asyncio.sleep(30.0)
    assert DIARY == ["begin a", "end a"]


async def test_a_block_does_not_begin_for_an_asker_that_has_left() -> None:
    """SEMANTICS 8.11"""
    async for ref in spawn_searcher("here"):
        await ask_and_give_up(ref, Search("a", "late block"))
        await asyncio.sleep(30.0)
    assert DIARY == []


@pytest.mark.parametrize("way", ["block", "later"])
async def test_the_work_for_a_tell_is_never_abandoned(way: str) -> None:
    """SEMANTICS 8.11"""
    async for ref in spawn_searcher("here"):
        await ref.tell(Index("a", way))
        await asyncio.sleep(30.0)
    assert DIARY == ["begin a", "end a"]


async def test_a_timeout_inside_the_block_is_not_mistaken_for_the_asker_leaving() -> None:
    class Impatient(Actor):
        async def receive(self, message: Search) -> str:
            with pytest.raises(AskTimeout):
                async with self.context.while_asked():
                    await self.context.system.ref("slow").ask(message, 1.0)
            return "in time"

    async with System() as system:
        await system.spawn(Searcher, name="slow")
        assert await (await system.spawn(Impatient)).ask(Search("a")) == "in time"


async def test_work_ends_when_the_node_of_its_asker_is_lost() -> None:
    """SEMANTICS 8.11"""
    async with two_nodes() as (a, b):
        await b.spawn(Searcher, name="far")
        pending_ask = asyncio.gather(a.ref("far", "b").ask(Search("a"), 60.0), return_exceptions=True)
        await asyncio.sleep(1.0)
        await a.stop()
        await pending_ask
        await asyncio.sleep(30.0)
    assert DIARY == ["begin a"]


async def test_a_pool_kills_a_worker_that_exceeds_its_time_for_an_abandoned_job() -> None:
    """SEMANTICS 16.4, 16.7"""
    async with System() as system:
        pool = await system.spawn(Pool, Searcher, PoolSize(1, 1, job_seconds=3.0))
        await ask_and_give_up(pool, Search("a", "plain"))
        await asyncio.sleep(30.0)
        assert (DIARY, system.crashes) == (["begin a"], 1)


async def test_a_job_is_not_repeated_for_an_asker_that_has_left() -> None:
    """SEMANTICS 16.7"""
    async with System() as system:
        jobs = await system.spawn(Jobs, Searcher, PoolSize(), JobRules(backoff=Backoff(0.1)))
        await ask_and_give_up(jobs, Search("a", "crash"))
        await asyncio.sleep(100.0)
    assert DIARY == ["begin a", "end a"]
