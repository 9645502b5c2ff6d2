"""Streamed replies, on each path that an ask can take."""

import asyncio
from collections import deque
from contextlib import AsyncExitStack
from datetime import datetime
from types import SimpleNamespace
from zoneinfo import ZoneInfo

import pytest

from actors import (
    Actor,
    AskCycle,
    AskTimeout,
    Down,
    Durable,
    Jobs,
    Keyed,
    Limits,
    Mailbox,
    Pool,
    PoolSize,
    PoolStatus,
    Refused,
    Router,
    Streamed,
    System,
    SystemClosed,
    Unpackable,
    child,
    submit,
)
from actors.testing import MemoryNetwork, MemoryStore, SharedMemoryStore
from tests.actors.restarts.fleet import SECRET
from tests.actors.source import Chunks, Count, Exhausted, Inspect, Record, Source, read_all

REMOTE_PATHS = ["remote", "remote pool", "shared key", "remote to shared key"]
FRAME_BYTES = 200_000


@pytest.fixture
async def system():
    async with System() as system:
        yield system


@pytest.fixture(params=["local", "keyed", "pool", "router", *REMOTE_PATHS])
async def path(request):
    """A ref that leads to a ``Source`` on the system ``a``. The caller's system is ``c`` if the path is remote."""
    record, network, store = Record(), MemoryNetwork(), SharedMemoryStore()
    limits = Limits(frame_bytes=FRAME_BYTES)
    async with AsyncExitStack() as stack:
        systems = [System(name, store=store, network=network.host(name), limits=limits) for name in "abc"]
        for system in systems:
            await stack.enter_async_context(system)
            await system.listen(f"tcp://{system.name}:1", SECRET)
            await system.spawn(Keyed(child(Source, record), idle_seconds=1.0), name="sources")
        a, _, c = systems
        a.groups.join("sources", await a.spawn(Source, "", record, name="source"))
        await a.spawn(Router, "sources", name="router")
        await a.spawn(Pool, child(Source, "", record), PoolSize(1, 4, job_seconds=1000.0), name="pool")
        await a.ref("sources/x").ask(Inspect())
        ref, producer = {
            "local": (a.ref("source"), "source"),
            "keyed": (a.ref("sources/x"), "sources/x"),
            "pool": (a.ref("pool"), "pool"),
            "router": (a.ref("router"), "source"),
            "remote": (c.ref("source", "a"), "source"),
            "remote pool": (c.ref("pool", "a"), "pool"),
            "shared key": (c.ref("sources/x"), "sources/x"),
            "remote to shared key": (c.ref("sources/x", "b"), "sources/x"),
        }[request.param]
        yield SimpleNamespace(ref=ref, record=record, network=network, kill=lambda: a.kill(producer), systems=systems)
        network.heal()
        await asyncio.sleep(1.0)
        assert record.open == 0
        assert [system.asks.waiting for system in systems] == [{}, {}, {}]
        assert not any(peer.asked or peer.open_asks for system in systems for peer in system.remoting.peers.values())


async def test_items_arrive_in_order_while_the_actor_goes_on_receiving(path):
    """SEMANTICS 8.13, 8.15"""
    slow = asyncio.create_task(read_all(path.ref, Count(3, seconds=30.0)))
    assert await read_all(path.ref, Count(300)) == list(range(300))
    assert await read_all(path.ref, Count(0)) == []
    assert not slow.done()
    assert await slow == [0, 1, 2]


@pytest.mark.parametrize(("message", "ahead"), [(Count(), 64), (Chunks(100, 150_000), 7)], ids=["items", "bytes"])
async def test_the_producer_stays_within_its_window_and_is_closed_when_the_reader_leaves(path, message, ahead):
    """SEMANTICS 8.14"""
    async with path.ref.stream(message) as items:
        await asyncio.sleep(100.0)
        assert (path.record.produced, path.record.open) == (ahead, 1)
        for taken in range(1, 41):
            await anext(items)
            await asyncio.sleep(0.1)
            assert taken <= path.record.produced <= taken + ahead


@pytest.mark.parametrize(
    ("end", "error", "text"),
    [
        ("refuse", Exhausted, "exhausted"),
        ("crash", Refused, "crashed: .*told to crash"),
        ("text", Refused, "undecodable: .* an item of another type"),
        ("object", Refused, "crashed: .*cannot be packed"),
    ],
)
async def test_an_error_follows_the_items_before_it(path, end, error, text):
    """SEMANTICS 8.13"""
    items = []
    with pytest.raises(error, match=text):
        await read_all(path.ref, Count(3, end=end), items)
    assert items == [0, 1, 2]


async def test_a_killed_producer_raises_in_the_reader(path):
    """SEMANTICS 8.13"""
    reader = asyncio.create_task(read_all(path.ref, Count(seconds=1.0)))
    await asyncio.sleep(2.5)
    path.kill()
    with pytest.raises(Down):
        await reader


@pytest.mark.parametrize("seconds", [0.0, 0.001, 2.5])
async def test_a_cancelled_reader_closes_an_iterator_that_waits(path, seconds):
    """SEMANTICS 8.14"""
    reader = asyncio.create_task(read_all(path.ref, Count(seconds=500.0)))
    await asyncio.sleep(seconds)
    reader.cancel()
    await asyncio.wait([reader])


@pytest.mark.parametrize("path", REMOTE_PATHS, indirect=True)
async def test_a_lost_connection_raises_in_the_reader_and_closes_the_iterator(path):
    """SEMANTICS 8.13, 8.14"""
    reader = asyncio.create_task(read_all(path.ref, Count(seconds=500.0)))
    await asyncio.sleep(1.0)
    assert path.record.open == 1
    path.network.partition(["c"], ["a", "b"])
    with pytest.raises(Down, match="disconnected"):
        await reader
    await asyncio.sleep(10.0)


@pytest.mark.parametrize("path", REMOTE_PATHS, indirect=True)
async def test_an_item_above_the_frame_limit_ends_only_its_stream(path):
    with pytest.raises(Refused, match=r"too large: an item takes .*Limits\.frame_bytes"):
        await read_all(path.ref, Chunks(100, FRAME_BYTES))
    assert await read_all(path.ref, Count(2)) == [0, 1]


@pytest.mark.parametrize("path", ["shared key"], indirect=True)
async def test_a_key_that_moves_finishes_a_short_stream_and_fails_a_long_one(path):
    """SEMANTICS 8.13"""
    short, long = (asyncio.create_task(read_all(path.ref, Count(items, 0.5))) for items in (3, 100))
    await asyncio.sleep(0.6)
    await path.systems[0].stop()
    assert await short == [0, 1, 2]
    with pytest.raises(Down):
        await long
    assert await read_all(path.ref, Count(2)) == [0, 1]


async def test_a_wait_for_an_item_can_time_out_without_a_loss(system):
    async with (await system.spawn(Source)).stream(Count(2, seconds=10.0), timeout=1.0) as items:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(items), 5.0)
        assert [item async for item in items] == [0, 1]


async def test_the_timeout_limits_the_wait_for_the_handler_and_for_room_in_the_mailbox(system):
    """SEMANTICS 8.13"""
    record = Record()
    source = await system.spawn(Source, "", record, later=1, mailbox=Mailbox(1))
    async with source.stream(Count(seconds=100.0)):
        for _ in range(3):
            with pytest.raises(AskTimeout, match="did not answer Count within 2 s"):
                await read_all(source, Count(1), timeout=2.0)
    await system.idle()
    assert record.produced == 0


async def test_an_actor_warns_only_once_of_its_limit_of_streams(system, warnings):
    source = await system.spawn(Source, "", Record(), later=1)
    for _ in range(3):
        await read_all(source, Count(1))
    assert [(entry["setting"], entry["limit"]) for entry in warnings] == [("later", 1)]


async def test_a_pool_keeps_its_worker_for_the_stream_and_limits_its_time(system):
    """SEMANTICS 8.15"""
    pool = await system.spawn(Pool, Source, PoolSize(1, 1, job_seconds=10.0))
    async with pool.stream(Count()) as items:
        queued = asyncio.create_task(read_all(pool, Count(2)))
        await asyncio.sleep(5.0)
        assert (await pool.ask(PoolStatus())).queued == 1
        await asyncio.sleep(6.0)
        with pytest.raises(Refused, match=r"did not answer Count within 10 s, set by PoolSize\.job_seconds"):
            assert [item async for item in items]
    assert await queued == [0, 1]


async def test_jobs_refuses_a_stream(system):
    """SEMANTICS 8.15"""
    queue = await system.spawn(Jobs, Source)
    with pytest.raises(Refused, match="unsupported"):
        await read_all(queue, Count(1))
    with pytest.raises(Unpackable, match=r"send it with ref\.stream"):
        await submit(queue, Count(1))


class Diary(Actor):
    entries: Durable[int] = 0

    async def receive(self, message: Count):
        self.entries += 1
        return self.write()

    async def write(self):
        yield self.entries
        self.entries += 1


async def test_the_first_item_and_the_end_wait_for_the_store():
    """SEMANTICS 8.16"""
    async with System(store=(store := MemoryStore(1.0))) as system:
        diary = await system.spawn(Diary, name="diary")
        async with diary.stream(Count()) as items:
            assert (await anext(items), system.clock.monotonic()) == (1, 1.0)
            assert (await anext(items, None), system.clock.monotonic()) == (None, 2.0)
        store.broken, received = "the disk is full", []
        with pytest.raises((Down, Refused), match="the disk is full"):
            await read_all(diary, Count(), received)
        store.broken = ""
        assert (received, await read_all(diary, Count())) == ([], [3])


class Times(Streamed[datetime]):
    how: str


class Cursor:
    """An iterator that is no generator."""

    def __init__(self, *items):
        self.items, self.is_closed = deque(items), False

    def __aiter__(self):
        return self

    async def __anext__(self):
        if not self.items:
            raise StopAsyncIteration
        return self.items.popleft()

    async def aclose(self):
        self.is_closed = True


NOON = datetime(2025, 5, 1, 12, tzinfo=ZoneInfo("Europe/Paris"))


class Varied(Actor):
    def __init__(self, cursor=None):
        self.cursor = cursor

    async def receive(self, message: Times):
        match message.how:
            case "later":
                return self.context.later(asyncio.sleep(1.0, self.cursor))
            case "later none":
                return self.context.later(asyncio.sleep(1.0))
            case "list":
                return [NOON]
            case "self":
                with pytest.raises(AskCycle):
                    await read_all(self.context.ref, message)
            case "crash":
                raise RuntimeError("told to crash")
            case "none":
                return None
        return self.cursor


@pytest.mark.parametrize("how", ["now", "later", "self"])
async def test_any_async_iterator_is_read_and_closed_and_its_items_keep_their_zone(system, how):
    cursor = Cursor(NOON)
    (item,) = await read_all(await system.spawn(Varied, cursor), Times(how))
    assert (item, item.tzinfo, cursor.is_closed) == (NOON, NOON.tzinfo, True)


@pytest.mark.parametrize(
    ("message", "error", "text"),
    [
        (Times("list"), Refused, "returned no async iterator for Times, but list"),
        (Times("none"), Refused, "returned no async iterator for Times, but None"),
        (Times("later none"), Refused, "returned no async iterator for Times"),
        (Times("crash"), Down, "told to crash"),
        (Count(), Refused, "has no case for source.Count"),
        (Inspect(), TypeError, "expected an instance of a subclass of Streamed"),
    ],
)
async def test_a_stream_that_does_not_open_raises_at_the_start_of_the_block(system, message, error, text):
    varied = await system.spawn(Varied)
    with pytest.raises(error, match=text):
        async with varied.stream(message):
            pytest.fail("the block has begun")


async def test_a_timeout_that_is_no_number_is_named(system):
    source = await system.spawn(Source)
    with pytest.raises(TypeError, match="expected a number of seconds as timeout, found str"):
        source.stream(Count(), timeout="5s")


async def test_wrong_uses_are_named(system):
    source = await system.spawn(Source)
    for send in (source.ask, source.tell):
        with pytest.raises(Unpackable, match=r"send it with ref\.stream"):
            await send(Count())
    with pytest.raises(Down, match="missing"):
        await read_all(system.ref("nobody"), Count())
    stream = source.stream(Count())
    with pytest.raises(RuntimeError, match="only inside its block"):
        await anext(stream)
    async with stream as items:
        await anext(items)
    with pytest.raises(RuntimeError, match="only inside its block"):
        await anext(items)
    with pytest.raises(RuntimeError, match="only once"):
        await stream.__aenter__()


@pytest.mark.real_loop
async def test_threads_and_other_event_loops_read_streams():
    record = Record()
    with System.start() as system:
        source = system.spawn(Source, "", record)
        assert await read_all(source.ref, Count(300)) == list(range(300))
        with source.stream(Count(300)) as items:
            assert list(items) == list(range(300))
        with pytest.raises(Exhausted), source.stream(Count(1, end="refuse")) as items:
            list(items)
        with source.stream(Count()) as items:
            assert next(items) == 0
            system.stop()
            with pytest.raises(SystemClosed):
                list(items)
    assert record.open == 0
