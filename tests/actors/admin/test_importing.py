"""What ``import`` accepts, refuses and overwrites."""

import asyncio
import json

import pytest
from msgspec.msgpack import encode

from actors.admin.database import open_writer
from actors.durable.etcd import MAX_BYTES
from actors.durable.layout import build_changes
from actors.durable.store import Change, Stored
from actors.durable.wakeups import PREFIX
from tests.actors.admin.conftest import NEEDS_POSTGRES
from tests.actors.admin.shop import PATIENCE, Plan, Put, Read, open_shop
from tests.actors.admin.stores import commit, open_session, read_all

pytestmark = pytest.mark.real_loop
ONE, TWO = encode({"coins": 1}), encode({"coins": 2})


@pytest.fixture
def export(tool, create_place):
    async def export_changes(*changes):
        source = create_place()
        await commit(source, *changes)
        return await tool("export", source)

    return export_changes


async def test_nothing_is_written_if_an_actor_would_be_overwritten_unasked(tool, place, export):
    lines = await export(Change("purses/ann", ONE), Change("purses/bob", ONE))
    await commit(
        place, Change("purses/bob", TWO, [b"event"]), Change("purses/bob//job", TWO), Change("purses/bob/a", TWO)
    )
    before = await read_all(place)
    assert "other data for purses/bob; to replace it, add --overwrite" in await tool.fail("import", place, stdin=lines)
    assert await read_all(place) == before
    await tool("import", place, "--overwrite", stdin=lines)
    assert tool.messages == "importing: 0 of 2 actors\nimported 2 actors\n"
    assert await read_all(place) == {"purses/ann": Stored(ONE), "purses/bob": Stored(ONE), "purses/bob/a": Stored(TWO)}


async def test_an_interrupted_import_can_be_repeated(tool, file, export):
    lines = await export(*(Change(f"purses/{number}", ONE) for number in range(3)))
    await tool("import", file, stdin=lines.splitlines()[0])
    await tool("import", file, stdin=lines)
    assert "imported 2 actors; 1 had no change" in tool.messages


async def test_an_import_adds_a_missing_wakeup_mark_without_overwrite(tool, file):
    async with open_shop(file.store) as shop:
        await shop.system.ref("plain").of("ann").ask(Plan("tea"), PATIENCE)
    lines, before = await tool("export", file), await read_all(file)
    [mark] = [key for key in before if key.startswith(PREFIX)]
    await commit(file, Change(mark, b""))
    await tool("import", file, stdin=lines)
    assert await read_all(file) == before


async def test_more_actors_than_fit_into_one_batch_are_moved(tool, create_place, place, monkeypatch):
    for name in ("database.PAGE_KEYS", "database.BATCH_KEYS", "importing.BATCH_KEYS"):
        monkeypatch.setattr(f"actors.admin.{name}", 2)
    source = create_place()
    await commit(source, *(Change(f"purses/{number}", None, [ONE, TWO]) for number in range(7)))
    await tool.move(source, place)
    assert await tool("export", place) == await tool("export", source)


@pytest.mark.parametrize("name", ["plain/ann", "plain/ann/child", "/web-1/till"])
async def test_a_write_is_refused_with_the_name_of_the_holder(tool, shared, export, name):
    await commit(shared, Change("plain/ann/child", TWO))
    lines = await export(Change("free", ONE), Change(name, ONE))
    async with open_shop(shared.store) as shop:
        for path in ("plain/ann", "till"):
            await shop.system.ref(path).ask(Put("a"), PATIENCE)
        before = await read_all(shared)
        assert f"{name} is held by web-1" in await tool.fail("import", shared, "--overwrite", stdin=lines)
        assert f"{name} is held by web-1" in await tool.fail("erase", shared, name, "--yes", "--descendants=keep")
        assert await read_all(shared) == before


async def test_no_system_gets_a_key_while_a_writer_has_claimed_an_actor_below_it(shared):
    async with open_session(shared, "web-1") as session:
        async with open_writer(shared.store) as writer:
            await writer.claim(["shop/purses/ann/bag", "/web-2/till"])
            assert (await session.claim(["shop/purses/ann"], ""))[0].node.startswith("python -m actors")
            assert "web-2" in await session._list_nodes()
        assert (await session.claim(["shop/purses/ann"], ""))[0].node == "web-1"
        assert await session._list_nodes() == ["web-1"]


async def test_an_ask_waits_for_the_claim_of_a_writer_and_finds_what_it_has_written(shared):
    async with open_shop(shared.store) as shop, asyncio.TaskGroup() as group:
        async with open_writer(shared.store) as writer:
            await writer.claim(["plain/ann"])
            reply = group.create_task(shop.actors[0].ask(Read(), PATIENCE))
            await writer.write([("plain/ann", Stored(encode({"texts": ["imported"]})))])
        assert await reply == "(['imported', {}], [])"


@pytest.mark.slow
@pytest.mark.parametrize("is_snapshot", [True, False])
async def test_a_state_that_is_too_large_for_etcd_is_refused_before_any_write(tool, create_place, export, is_snapshot):
    half = encode("x" * (MAX_BYTES // 2))
    events = [encode(("//changes", [{name: half}, {}])) for name in "ab"]
    large = Change("z", encode({"a": "x" * MAX_BYTES})) if is_snapshot else Change("z", ONE, events)
    place = create_place("etcd")
    assert ": z has 104" in await tool.fail("import", place, stdin=await export(Change("a", ONE), large))
    assert await read_all(place) == {}


@pytest.mark.slow
async def test_events_that_exceed_one_commit_of_etcd_are_moved(tool, create_place, export):
    events = [encode(("Wrote", str(number) * (MAX_BYTES // 3))) for number in range(5)]
    place = create_place("etcd")
    await tool("import", place, stdin=await export(Change("diary", ONE, events)))
    assert await read_all(place) == {"diary": Stored(ONE, events)}


async def test_a_state_whose_import_stopped_between_two_commits_is_unreadable(tool, place):
    first, *rest = build_changes("diary", Stored(ONE, [encode(("Wrote", "x" * 50))] * 3), 100)
    await commit(place, first)
    assert "interrupted" in (await tool.show(place, "diary"))["unreadable"]
    await commit(place, *rest)
    assert len((await tool.show(place, "diary"))["events"]) == 3


@pytest.mark.slow
@NEEDS_POSTGRES
async def test_a_key_that_postgresql_cannot_keep_is_named_before_any_write(tool, create_place, export):
    place, lines = create_place("postgres"), await export(Change("a", ONE), Change("b\0", ONE))
    assert "b\\u0000" in await tool.fail("import", place, stdin=lines)
    assert await read_all(place) == {}


async def test_the_actors_of_two_systems_do_not_become_one_in_a_file(tool, file, export):
    lines = await export(Change("/web-1/till", ONE), Change("/web-2/till", TWO))
    assert "/web-1/till and /web-2/till would both be till" in await tool.fail("import", file, stdin=lines)
    await tool("import", file, stdin=lines.replace('"actor":"/web-2/till"', '"actor":"till-2"'))
    assert await read_all(file) == {"till": Stored(ONE), "till-2": Stored(TWO)}


async def test_an_actor_that_a_system_has_begun_anew_is_not_imported_beside_it(tool, shared, export):
    await commit(shared, Change("/web-1/till", TWO))
    assert "the store has /web-1/till" in await tool.fail("import", shared, stdin=await export(Change("till", ONE)))


@pytest.mark.parametrize(
    "save",
    [
        lambda text: text.replace("\n", "\r\n\r\n").encode("utf-8-sig"),
        lambda text: text.encode("utf-16"),
        lambda text: "\n".join(json.dumps(json.loads(line), indent=2, sort_keys=True) for line in text.splitlines()),
    ],
    ids=["Notepad", "PowerShell", "jq without -c"],
)
async def test_an_export_is_accepted_as_other_programs_save_it(tool, file, export, save):
    await tool("import", file, stdin=save(await export(Change("ä", ONE), Change("b", TWO))))
    assert await read_all(file) == {"ä": Stored(ONE), "b": Stored(TWO)}


@pytest.mark.parametrize(
    ("damage", "cause"),
    [
        (lambda text: text[:-9], "line 2: Input data was truncated"),
        (lambda text: text + text, "has a twice"),
        (lambda text: text + '{\n  "actor": "c",', "line 3: the input ends"),
        (lambda text: text + '{"actor": "c"}', "line 3: expected a line of export"),
        (lambda text: text.replace('"format":1', '"format":2'), "expected the format 1"),
        (lambda text: text.replace('"actor":"a"', '"actor":"a//b"'), "cannot rename"),
        (lambda text: b"\x1f\x8b\x08", "no text"),
        (lambda text: "", "no actors"),
    ],
)
async def test_a_damaged_export_is_refused_as_a_whole(tool, file, export, damage, cause):
    assert cause in await tool.fail("import", file, stdin=damage(await export(Change("a", ONE), Change("b", TWO))))
    assert not file.store.exists()
