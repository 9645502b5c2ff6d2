"""Actors placed on another node have the mailbox that they were given, across their restarts."""

import asyncio

import pytest

from actors import (
    Backoff,
    Down,
    FrameTooLarge,
    Limits,
    Mailbox,
    MailboxFull,
    Router,
    StartFailed,
    Subscribe,
    Topic,
    child,
    drop_oldest,
    fail,
    keep_latest,
)
from tests.actors.remoting.nodes import two_nodes
from tests.actors.remoting.placed_table import Row, Rows, Size, Table, two_nodes_with_spawner


async def test_a_tell_to_a_placed_actor_waits_for_room() -> None:
    """SEMANTICS 15.14"""
    async with two_nodes_with_spawner() as (a, _):
        table = await a.spawn(Table, node="b", mailbox=Mailbox(4))
        for number in range(30):
            await table.tell(Row(number))
        assert a.clock.monotonic() > 1.0
        assert await table.ask(Rows()) == list(range(30))


async def test_the_policy_of_a_placed_actor_is_that_of_its_spec() -> None:
    """SEMANTICS 15.14"""
    async with two_nodes_with_spawner() as (a, _):
        strict = await a.spawn(Table, node="b", mailbox=Mailbox(2, fail))
        newest = await a.spawn(Table, node="b", mailbox=Mailbox(2, drop_oldest))
        latest = await a.spawn(Table, node="b", mailbox=Mailbox(9, keep_latest(type)))
        for number in range(3):
            await strict.tell(Row(number))
            await asyncio.sleep(0.001)
        with pytest.raises(MailboxFull):  # One is handled and two wait.
            await strict.tell(Row(3))
        for ref in (newest, latest):
            for number in range(9):
                await ref.tell(Row(number))
                await asyncio.sleep(0.001)
        await asyncio.sleep(1.0)
        assert await newest.ask(Rows()) == [0, 7, 8]
        assert await latest.ask(Rows()) == [0, 8]


async def test_urgent_messages_to_a_placed_actor_are_handled_first() -> None:
    """SEMANTICS 15.14"""
    async with two_nodes_with_spawner() as (a, _):
        table = await a.spawn(Table, node="b")
        for number in range(5):
            await table.tell(Row(number))
        await asyncio.sleep(0.01)
        await table.tell(Row(9), urgent=True)
        assert await table.ask(Rows()) == [0, 9, 1, 2, 3, 4]


async def test_many_messages_are_under_way_to_a_quick_actor() -> None:
    """SEMANTICS 15.14"""
    async with two_nodes_with_spawner() as (a, _):
        table = await a.spawn(Table, node="b")
        for number in range(3000):
            await table.tell(Row(number, seconds=0.0))
        assert await table.ask(Rows(), timeout=60.0) == list(range(3000))
        assert a.clock.monotonic() < 1.0


async def test_the_messages_of_a_placed_actor_survive_its_restart() -> None:
    """SEMANTICS 15.14"""
    async with two_nodes_with_spawner() as (a, b):
        table = await a.spawn(Table, node="b", backoff=Backoff(0.1))
        for number in range(200):
            await table.tell(Row(number, "crash" if number in (100, 150) else "", seconds=0.0))
        rows = asyncio.create_task(table.ask(Rows(), timeout=60.0))
        assert await rows == list(range(200))
        assert a.statistics().restarts == b.statistics().restarts == 2
        a.kill(table.path)
        await table.tell(Row(200))
        await asyncio.sleep(1.0)
        assert await table.ask(Rows()) == list(range(201))
        await a.stop_actor(table)
        await asyncio.sleep(1.0)
        assert [path for path in b.cells if path.startswith("spawner/")] == []


@pytest.mark.parametrize(("reason", "restarting"), [("killed", True), ("shutdown", False)])
async def test_the_end_of_an_earlier_placed_instance_does_not_end_the_next_one(reason, restarting) -> None:
    """The other node removes the actor of an idle key for good, although a message can start the key again at once."""
    async with two_nodes_with_spawner() as (a, b):
        table = await a.spawn(Table, node="b", name="table")
        (placed_path,) = (path for path in b.cells if path.startswith("spawner/"))
        stand_in = a.cells[table.path]
        a.kill(table.path)
        while stand_in.actor is not None:  # noqa: ASYNC110
            await asyncio.sleep(0)
        # A quick node reports the end before the hook ``stop`` of the stand-in has cancelled its watch.
        stand_in.hear(Down(a.ref(placed_path, "b"), reason, "", restarting))
        await asyncio.sleep(60.0)
        assert a.statistics().restarts == 1
        assert await table.ask(Size(b"ab")) == 2


async def test_a_message_over_the_frame_limit_fails_its_sender_alone() -> None:
    """SEMANTICS 15.19"""
    async with two_nodes_with_spawner(Limits(frame_bytes=10_000)) as (a, _):
        table = await a.spawn(Table, node="b", name="table")
        with pytest.raises(FrameTooLarge, match="Size takes 2"):
            await table.ask(Size(bytes(20_000)))
        with pytest.raises(FrameTooLarge, match="Row takes 2"):
            await table.tell(Row(1, "x" * 20_000))
        for size in range(9_500, 10_100, 10):
            try:
                assert await table.ask(Size(bytes(size))) == size
            except FrameTooLarge:
                break
        assert await table.ask(Size(b"")) == 0
        assert a.statistics().restarts == 0


async def test_a_node_that_runs_no_actors_of_others_says_so() -> None:
    async with two_nodes() as (a, _):
        with pytest.raises(StartFailed, match="the node 'b' runs no actors of others"):
            await a.spawn(Table, node="b")


async def test_a_message_that_is_too_large_does_not_crash_a_router_or_topic_on_its_way() -> None:
    """SEMANTICS 15.19"""
    async with two_nodes_with_spawner(Limits(frame_bytes=1 << 16)) as (a, _):
        table = await a.spawn(Table, node="b")
        a.groups.join("tables", table)
        router, topic = await a.spawn(Router, "tables"), await a.spawn(Topic)
        await topic.ask(Subscribe(table))
        with pytest.raises(FrameTooLarge):
            await router.ask(Size(bytes(1 << 17)))
        for ref in (router, topic):
            for row in (Row(0, "x" * (1 << 17)), Row(1), Row(2, "x" * (1 << 17))):
                await ref.tell(row)
        await asyncio.sleep(1.0)
        assert await table.ask(Rows()) == [1, 1]
        assert (a.crashes, a.statistics().dead_letters) == (0, {"too large": 5})


async def test_placing_a_spec_says_what_to_pass_instead() -> None:
    async with two_nodes_with_spawner() as (a, _):
        with pytest.raises(StartFailed, match="found a ChildSpec: pass the class or function"):
            await a.spawn(child(Table), node="b")
