"""``erase``."""

import pytest

from actors import submit
from actors.admin.database import Writer
from actors.durable.snapshot import TOMBSTONE
from actors.durable.store import Change, Stored
from actors.errors import StoreFailed
from tests.actors.admin.shop import DAY, PATIENCE, Plan, Put, Read, open_shop
from tests.actors.admin.stores import commit, read_all

pytestmark = pytest.mark.real_loop


@pytest.mark.parametrize("answer", ["", "\n", "n\n", "yesterday\n"])
async def test_only_a_yes_erases(tool, file, answer):
    await commit(file, Change("purse", b"\x80"))
    assert "This deletes purse. Erase for good? [y/N]" in await tool.fail("erase", file, "purse", stdin=answer)
    assert await tool.list_names(file) == ["purse"]


async def test_an_unreadable_actor_is_erased_and_begins_anew(tool, place):
    await commit(place, Change("plain/ann", b"?", [b"?"]), Change("plain/anna", b"?"))
    await tool("erase", place, "plain/ann", stdin="y\n")
    assert list(await read_all(place)) == ["plain/anna"]
    async with open_shop(place.store) as shop:
        assert await shop.actors[0].ask(Put("a"), PATIENCE) == 2


async def test_jobs_reminders_and_their_marks_are_erased(tool, place):
    async with open_shop(place.store) as shop:
        await shop.actors[0].ask(Plan("tea"), PATIENCE)
        for queue in shop.queues:
            await submit(queue, Put("late"), delay_seconds=DAY)
    for name in await tool.list_names(place):
        await tool("erase", place, name, "--yes")
    assert await read_all(place) == {}


async def test_an_erased_subscriber_loses_its_ticket_and_an_erased_topic_leaves_nothing(tool, shared):
    async with open_shop(shared.store) as shop:
        await shop.subscribe()
    export = await tool("export", shared)
    await commit(shared, Change("listeners/bob", b"\x80"))
    await tool("erase", shared, "listeners/bob", "--yes")
    assert not any(key.startswith("//subscribed/") for key in await read_all(shared))
    await tool("import", shared, stdin=export)
    await tool("erase", shared, "topics/news", "--yes")
    assert await read_all(shared) == {}


@pytest.mark.parametrize(("choice", "left"), [("erase", []), ("keep", ["users/ann/cart"])])
async def test_the_user_decides_about_the_descendants_of_what_may_be_a_key(tool, file, choice, left):
    await commit(file, Change("users/ann", b"\x80"), Change("users/ann/cart", b"\x80"))
    for name in ("users", "users/ann"):
        assert "add --descendants" in await tool.fail("erase", file, name, "--yes")
    await tool("erase", file, "users/ann", "--yes", f"--descendants={choice}")
    assert list(await read_all(file)) == left


async def test_the_children_of_an_actor_without_a_key_stay(tool, file):
    await commit(file, Change("office", b"\x80"), Change("office/diary", b"\x80"))
    await tool("erase", file, "office", "--yes")
    assert list(await read_all(file)) == ["office/diary"]


async def test_a_key_completes_an_erasure_that_was_interrupted(tool, file, monkeypatch):
    async def commit_once(self, session, changes):
        if changes[0].state != TOMBSTONE:
            raise StoreFailed("of the test", "the disk is gone")
        await session.commit(changes)

    await commit(file, Change("plain/ann", b"?"), Change("plain/ann/cart", b"\x80"))
    monkeypatch.setattr(Writer, "_commit", commit_once)
    await tool.fail("erase", file, "plain/ann", "--yes", "--descendants=erase")
    assert (await read_all(file))["plain/ann"] == Stored(TOMBSTONE)
    async with open_shop(file.store) as shop:
        assert await shop.actors[0].ask(Read(), PATIENCE) == "([{}], [])"
    assert await read_all(file) == {}
