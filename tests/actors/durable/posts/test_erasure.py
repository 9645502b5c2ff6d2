"""Posted messages whose sender or receiver is erased or stopped."""

import asyncio

import pytest

from actors import (
    migration,
)
from tests.actors.durable.posts.office import (
    ACTIONS,
    HOUR,
    STARTS,
    Desk,
    Note,
    Read,
    Run,
    open_office,
    refuse,
)
from tests.actors.durable.posts.stored import list_traces


def post_and_erase(to, *texts):
    def act(desk):
        desk.notes.append("secret")
        desk.context.remind("tick", 30.0, Note("tick"))
        desk.post("a", "own")
        desk.post("a", "own", delay_seconds=5.0)
        for text in texts:
            desk.context.post(desk.context.system.ref(to), Note(text))
        desk.context.erase()

    return act


@pytest.mark.parametrize("is_key", [True, False])
async def test_an_actor_that_posts_and_erases_itself_delivers_first(store, office, is_key):
    """SEMANTICS 27.7"""
    sender = office.desks.of("a") if is_key else await office.system.spawn(Desk, "x", name="x")
    ACTIONS["run"] = (
        post_and_erase("desks/b", "one", "two")
        if is_key
        else lambda desk: desk.post("b", "one", "two") or desk.context.erase()
    )
    await sender.ask(Run("run"))
    await asyncio.sleep(0.2)
    assert list(store._states) == ["desks/b"]
    assert (await office.read("b"), list_traces(store)) == (["one", "two"], [])


@pytest.mark.parametrize("has_child", [False, True])
async def test_an_erased_key_goes_on_delivering_without_coming_back(store, has_child):
    """SEMANTICS 27.7"""

    async def spawn_child(desk):
        await (await desk.context.spawn(Desk, "child", name="child")).tell(Note("secret"))

    ACTIONS["bad"] = refuse
    async with open_office(store) as office:
        if has_child:
            await office.run("a", spawn_child)
        await office.run("a", post_and_erase("late", "one", "bad", "two"))
        await asyncio.sleep(HOUR)
    assert "secret" not in repr(store._states)
    async with open_office(store) as office:
        late = await office.system.spawn(Desk, "late", name="late")
        await asyncio.sleep(HOUR)
        assert await late.ask(Read()) == ["one", "two"]
        assert "refused" in office.dead_letters
    assert (STARTS.count("a"), list(store._states), list_traces(store)) == (1, ["late"], [])


@pytest.mark.parametrize("seconds", [0.0, 2.0, 12.0, HOUR])
async def test_a_new_actor_of_an_erased_key_inherits_only_the_messages(store, seconds):
    """SEMANTICS 27.7"""

    class Migrated(Desk):
        @migration(1, defaults=True)
        def convert(self, saved):
            return {"notes": saved["lines"]}

    async with open_office(store, Migrated) as office:
        await office.run("a", post_and_erase("late", "old"))
        await asyncio.sleep(seconds)
        assert await office.read("a") == []
        await office.run("a", lambda desk: desk.context.post(office.system.ref("late"), Note("new")))
    async with open_office(store, Migrated) as office:
        late = await office.system.spawn(Desk, "late", name="late")
        await asyncio.sleep(HOUR)
        assert (await office.read("a"), await late.ask(Read())) == ([], ["old", "new"])
    assert list_traces(store) == []


@pytest.mark.parametrize("is_erased", [False, True])
async def test_a_child_that_its_parent_stops_releases_its_channels(store, office, is_erased):
    """SEMANTICS 27.7, 27.8"""

    class Leaver(Desk):
        async def stop(self, exit) -> None:
            self.post("b", "last")
            if is_erased:
                self.post("a", "too late")

    async def use_child(desk):
        helper = await desk.context.spawn(Leaver, "child", name="child")
        await helper.ask(Run("post"))
        await asyncio.sleep(1.0)
        return desk.context.erase() if is_erased else await desk.context.stop_child(helper)

    ACTIONS["post"] = lambda desk: desk.post("b", "first")
    await office.run("a", use_child)
    await asyncio.sleep(60.0)
    assert (await office.read("b"), list_traces(store), STARTS.count("a")) == (["first", "last"], [], 1)


async def test_the_release_of_a_channel_does_not_bring_an_erased_receiver_back(store, office):
    """SEMANTICS 27.7"""
    ACTIONS["end"] = lambda desk: desk.context.erase()
    await office.post("a", "b", "one", "end")
    await asyncio.sleep(60.0)
    assert (STARTS, list(store._states), list_traces(store)) == (["a", "b"], ["desks/a"], [])


async def test_a_sender_forgets_the_channel_to_a_receiver_that_is_gone_for_good(store, office):
    """SEMANTICS 27.8"""
    ACTIONS["end"] = lambda desk: desk.context.erase()
    receiver = await office.system.spawn(Desk, "x", name="x")
    await office.run("a", lambda desk: desk.context.post(receiver, Note("end")))
    await asyncio.sleep(HOUR)
    assert list_traces(store) == []
