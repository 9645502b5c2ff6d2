"""Stores move between SQLite, PostgreSQL and etcd."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from actors import Job, System
from tests.actors.admin.conftest import NEEDS_POSTGRES
from tests.actors.admin.shop import PATIENCE, RELEASED_KINDS, Customer, open_shop
from tests.actors.durable import released_data
from tests.e2e.releases import RELEASES, extract_release, run_python

pytestmark = [pytest.mark.real_loop, pytest.mark.slow, NEEDS_POSTGRES]
TESTS = Path(__file__).parents[1]
KINDS = ("sqlite", "postgres", "etcd", "sqlite")


def read_rows(place):
    with closing(sqlite3.connect(place.store)) as database:
        return [sorted(database.execute(f"SELECT * FROM {table}")) for table in ("states", "events")]


async def move_around(tool, create_place, source):
    for target in map(create_place, KINDS[1:]):
        await tool.move(source, target)
        source = target
    return source


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.nightly) for seed in range(1, 20))])
async def test_every_actor_of_a_moved_store_behaves_as_in_one_that_stays(tool, create_place, seed):
    home, places = create_place(), list(map(create_place, KINDS))
    resident, traveller = Customer(seed), Customer(seed)
    for day, place in enumerate(places):
        async with open_shop(home.store, day) as shop:
            await resident.spend_day(shop)
        if day:
            await tool.move(places[day - 1], place)
        async with open_shop(place.store, day, "web-1" if day in (1, 2) else "local") as shop:
            await traveller.spend_day(shop)
            if KINDS[day] == "postgres":
                await shop.subscribe()
            if KINDS[day] == "etcd":
                await shop.publish()
        assert traveller.transcript == resident.transcript
    assert {*await tool.list_names(places[-1])} == {*await tool.list_names(home), "topics/news"}


async def test_a_store_that_is_only_moved_keeps_every_byte(tool, create_place, file):
    async with open_shop(file.store) as shop:
        await Customer(0).spend_day(shop, 200)
    assert read_rows(await move_around(tool, create_place, file)) == read_rows(file)


async def test_a_topic_that_is_moved_alone_keeps_its_subscribers(tool, create_place):
    source, target = create_place("postgres"), create_place("etcd")
    async with open_shop(source.store) as shop:
        await shop.subscribe()
    await tool.move(source, target, "topics/")
    assert (await tool.show(target, "topics/news"))["subscribers"] == [{"path": "listeners/bob", "system": None}]
    async with open_shop(target.store) as shop:
        await shop.publish()


@pytest.mark.parametrize("dump", ["durable/layout_1", "durable/released_data", "encoding/released_history"])
async def test_the_stores_of_earlier_releases_are_listed_shown_and_moved(tool, create_place, file, dump):
    with closing(sqlite3.connect(file.store)) as database:
        database.executescript((TESTS / f"{dump}.sql").read_text())
    names = await tool.list_names(file)
    assert names == sorted({key.partition("//")[0] for rows in read_rows(file) for key, *_ in rows})
    for name in names:
        shown = await tool.show(file, name)
        assert shown["unreadable"] is None
        assert shown["fields"] or shown["events"] or shown["jobs"]
        assert "$msgpack" not in json.dumps(shown)
    assert read_rows(await move_around(tool, create_place, file)) == read_rows(file)


async def test_the_actors_of_an_earlier_release_continue_in_a_shared_store(tool, file, shared):
    with closing(sqlite3.connect(file.store)) as database:
        database.executescript(released_data.DUMP.read_text())
    await tool.move(file, shared)
    async with System("shop", store=shared.store) as system:
        basket, diary, queue = await released_data.spawn_all(system)
        assert (await basket.ask(released_data.Add("plum"), PATIENCE))[:2] == [["fig", "pear", "plum"], "4.50"]
        assert await diary.ask(released_data.Add("plum"), PATIENCE) == ["fig", "pear", "plum"]
        assert await Job(queue, "delayed", released_data.Add).result(PATIENCE) == "DELAYED"


FIRST_DAY = f"""
import asyncio, sys
sys.path.append({str(TESTS.parents[1])!r})
from tests.actors.admin.shop import RELEASED_KINDS, Customer, open_shop

async def main():
    async with open_shop(sys.argv[1]) as shop:
        await Customer(5, RELEASED_KINDS).spend_day(shop)

asyncio.run(main())
"""


@pytest.mark.nightly
async def test_a_generated_store_of_the_last_release_behaves_the_same_after_a_move(tool, create_place, file, tmp_path):
    (tmp_path / "release").mkdir()
    run_python(extract_release(RELEASES[-1], tmp_path / "release"), "-c", FIRST_DAY, file.store)
    assert "unreadable" not in await tool("list", file)
    target, transcripts = create_place("postgres"), []
    await tool.move(file, target)
    for second_place in (file, target):
        customer = Customer(5, RELEASED_KINDS)
        async with open_shop(create_place().store) as shop:  # The customer learns what the release has done.
            await customer.spend_day(shop)
        async with open_shop(second_place.store, 1) as shop:
            await customer.spend_day(shop)
        transcripts.append(customer.transcript)
    assert transcripts[0] == transcripts[1]
