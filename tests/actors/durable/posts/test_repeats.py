"""A posted message takes effect once and in order, however often it is sent."""

import asyncio

import pytest

from actors.durable.posts import courier
from actors.message import Parcel, Release
from tests.actors.durable.posts.office import (
    ACTIONS,
    HOUR,
    Note,
    open_office,
)
from tests.actors.durable.posts.stored import list_traces


async def capture_parcels(store, text):
    """Deliver a note, and return the frames that reached its receiver."""
    frames = []

    def tap(header, frame):
        if header.receiver == "desks/b" and header.type.startswith("actors.message."):
            frames.append(office.system.codec.decode(frame))

    async with open_office(store, tap=tap) as office:
        await office.post("a", "b", text)
        await asyncio.sleep(5.0)
    assert [type(frame) for frame in frames] == [Parcel, Parcel, Release]
    return frames


async def test_a_repeat_that_arrives_after_the_channel_is_forgotten_has_no_effect(store):
    """SEMANTICS 27.2"""
    frames = await capture_parcels(store, "once")
    async with open_office(store) as office:
        for frame in frames * 2:
            await office.desks.of("b").ask(frame)
        assert await office.read("b") == ["once"]
    assert list_traces(store) == []


async def test_a_late_release_leaves_the_record_of_a_later_message(office):
    """SEMANTICS 27.2"""
    desk = office.desks.of("b")
    ticket = (await desk.ask(Parcel("c", 2, 2, "", b"", b"", False))).data
    parcel = Parcel("c", 2, 2, f"{Note.__module__}.Note", office.system.codec.encode(Note("once")), ticket, False)
    for message in (parcel, Release("c", 1), parcel):
        assert await desk.ask(message) is None
    assert await office.read("b") == ["once"]


async def test_a_slow_later_handler_runs_once_and_holds_back_the_next_message(office):
    """SEMANTICS 27.2"""

    async def finish(desk):
        await asyncio.sleep(3 * courier.ATTEMPT_SECONDS)
        desk.notes.append("slow")

    ACTIONS["slow"] = lambda desk: desk.context.later(finish(desk))
    await office.post("a", "b", "first", "slow", "slow", "last")
    await asyncio.sleep(HOUR)
    assert await office.read("b") == ["first", "slow", "slow", "last"]


@pytest.mark.parametrize("is_later", [False, True])
async def test_the_end_of_the_sender_does_not_abandon_a_handler(office, is_later):
    """SEMANTICS 27.2"""

    async def work(desk):
        desk.notes.append("begun")
        await asyncio.sleep(2.0)
        desk.notes.append("done")

    async def work_while_asked(desk):
        if is_later:
            return desk.context.later(work(desk), while_asked=True)
        async with desk.context.while_asked():
            return await work(desk)

    ACTIONS["slow"] = work_while_asked
    await office.post("a", "b", "slow")
    await asyncio.sleep(1.0)
    office.system.kill("desks/a")
    await asyncio.sleep(60.0)
    assert (await office.read("a"), await office.read("b")) == ([], ["begun", "done"])


async def test_later_handlers_follow_each_other_without_a_back_off(office):
    async def finish(desk):
        await asyncio.sleep(0.01)
        desk.notes.append("x")

    ACTIONS["x"] = lambda desk: desk.context.later(finish(desk))
    await office.post("a", "b", *"x" * 20)
    await asyncio.sleep(0.5)
    assert await office.read("b") == ["x"] * 20


async def test_a_stashed_message_keeps_its_place(office):
    def stash_once(desk):
        desk.notes.append("stashed")
        del ACTIONS["second"]
        return desk.context.stash()

    ACTIONS["second"] = stash_once
    await office.post("a", "b", "first", "second", "third")
    await asyncio.sleep(1.0)
    await office.run("b", lambda desk: desk.context.unstash())
    await asyncio.sleep(1.0)
    assert await office.read("b") == ["first", "stashed", "second", "third"]


@pytest.mark.parametrize("seconds", [2 * HOUR + 100.0, 2 * HOUR + 400.0])
async def test_a_message_that_is_stashed_for_hours_is_stashed_once_and_keeps_its_place(store, seconds):
    """SEMANTICS 27.2"""

    def stash(desk):
        desk.notes.append("stashed")
        return desk.context.stash()

    ACTIONS["note"] = stash
    async with open_office(store, idle_seconds=24 * HOUR) as office:
        await office.post("a", "b", "note", "next")
        await asyncio.sleep(seconds)
        del ACTIONS["note"]
        await office.run("b", lambda desk: desk.context.unstash())
        await asyncio.sleep(1.0)
        assert await office.read("b") == ["stashed", "note", "next"]


async def test_a_receiver_that_is_idle_at_once_gets_its_message(store):
    async with open_office(store, idle_seconds=0.0001) as office:
        await office.post("a", "b", "one", "two")
        await asyncio.sleep(0.5)
        assert await office.read("b") == ["one", "two"]
