"""``list``, ``show`` and ``export``."""

import json
import os
import re

import pytest
from msgspec.msgpack import encode

from actors import System, submit
from actors.durable.etcd import EtcdStore
from actors.durable.store import Change
from tests.actors.admin.conftest import LEASE_SECONDS, NEEDS_POSTGRES, Place
from tests.actors.admin.shop import DAY, PATIENCE, Drop, Plan, Put, open_shop
from tests.actors.admin.stores import commit, open_session, read_all
from tests.store.etcd import run_etcd

pytestmark = pytest.mark.real_loop


async def test_a_listing_has_the_size_and_the_pending_work_of_each_actor(tool, place):
    state = encode({"coins": 5})
    await commit(place, Change("purses/ann", state), Change("purses/ann/bag", state), Change("purses/bob", b"?"))
    async with open_shop(place.store) as shop:
        await shop.actors[0].ask(Plan("tea"), PATIENCE)
        await submit(shop.queues[1], Put("late"), delay_seconds=DAY)
    rows = [re.split(r"  +", line.strip()) for line in (await tool("list", place)).splitlines()]
    assert [(name, pending) for name, _, _, pending in rows] == [
        ("ACTOR", "PENDING"),
        ("plain/ann", "1 reminder"),
        ("printers/ann", "1 job"),
        ("purses/ann", "-"),
        ("purses/ann/bag", "-"),
        ("purses/bob", "unreadable"),
    ]
    assert rows[3][1:3] == [str(len(state)), "-"]
    assert await tool.list_names(place, "purses/ann") == ["purses/ann", "purses/ann/bag"]


async def test_show_has_the_current_entries_with_reminders_and_jobs(tool, file):
    async with open_shop(file.store) as shop:
        for number, message in enumerate((Put("a"), Put("bb"), Drop(""), Plan("tea"))):
            await shop.system.ref("large").of("ann").ask(message, PATIENCE, id=str(number))
        await submit(shop.queues[1], Put("late"), id="j", delay_seconds=DAY)
    shown = await tool.show(file, "large/ann")
    entry = {"at": {"$time": "2025-05-01T00:00:00Z"}, "price": "1.50", "data": {"$bytes": "YmI="}}
    assert (shown["fields"], shown["replies"]) == ({"entries": {"bb": entry}}, 4)
    assert shown["reminders"]["tea"]["message"] == {"text": "tea"}
    (job,) = (await tool.show(file, "printers/ann"))["jobs"]
    assert (job["id"], job["state"], job["message"]) == ("j", "waiting", {"text": "late"})


async def test_reading_beside_a_running_system_names_the_holders_and_changes_nothing(tool, shared):
    async with open_shop(shared.store) as shop:
        for path in ("plain/ann", "till"):
            await shop.system.ref(path).ask(Put("a"), PATIENCE)
        before = await read_all(shared)
        rows = [line.split() for line in (await tool("list", shared)).splitlines()[1:]]
        assert [(row[0], row[2]) for row in rows] == [("/web-1/till", "web-1"), ("plain/ann", "web-1")]
        assert (await tool.show(shared, "plain/ann"))["holder"] == "web-1"
        assert len((await tool("export", shared)).splitlines()) == 2
        assert "there is /web-1/till" in await tool.fail("show", shared, "till")
        assert await read_all(shared) == before
    assert (await tool.show(shared, "/web-1/till"))["holder"] is None


@pytest.mark.slow
@NEEDS_POSTGRES
async def test_a_role_that_may_only_read_suffices(tool, create_place, postgres_url):
    import asyncpg

    place = create_place("postgres")
    await commit(place, Change("purse", encode({"coins": 5})))
    connection = await asyncpg.connect(postgres_url)
    await connection.execute("CREATE ROLE watcher LOGIN IN ROLE pg_read_all_data")
    await connection.execute("ALTER ROLE watcher SET default_transaction_read_only = on")
    await connection.close()
    assert (await tool.show(place.address.replace("test@", "watcher@"), "purse"))["fields"] == {"coins": 5}


@pytest.mark.slow
async def test_the_password_for_etcd_comes_from_the_environment(tool, tmp_path, monkeypatch):
    with run_etcd(tmp_path / "etcd", "--bcrypt-cost", "4") as url:
        async with open_session(
            Place("", EtcdStore(url.replace("//", "//root:a%2Fb@"), lease_seconds=LEASE_SECONDS))
        ) as session:
            await session.commit([Change("purse", b"\x80")])
            await session._client.call("auth/user/add", {"name": "root", "password": "a/b"})
            await session._client.call("auth/user/grant", {"user": "root", "role": "root"})
            await session._client.call("auth/enable", {})
        address = url.replace("http://", "etcd://root@")
        monkeypatch.setenv("ETCDCTL_PASSWORD", "wrong")
        assert "authentication failed" in await tool.fail("list", address)
        monkeypatch.setenv("ETCDCTL_PASSWORD", "a/b")
        assert await tool.list_names(address) == ["purse"]


async def test_an_open_file_is_refused_with_its_holder_and_its_backup_is_read_unchanged(tool, file, monkeypatch):
    monkeypatch.setattr("actors.durable.sqlite.LOCK_SECONDS", 0.0)
    await commit(file, Change("purse", encode({"coins": 5})))
    backup = file.store.with_name("backup.db")
    async with System(store=file.store) as system:
        message = await tool.fail("list", file)
        await system.back_up(backup)
    assert "System.back_up" in message
    assert f"process {os.getpid()} (" in message or not os.path.exists("/proc")  # noqa: ASYNC240
    before = backup.read_bytes()
    backup.chmod(0o400)
    assert await tool.list_names(str(backup)) == ["purse"]
    assert backup.read_bytes() == before


@pytest.mark.parametrize("command", [["list"], ["export"], ["erase", "a", "--yes"]], ids=lambda command: command[0])
async def test_a_mistyped_store_is_reported_and_not_created(tool, place, command):
    for _ in range(2):
        assert re.search("no such file|no tables|nothing is stored", await tool.fail(command[0], place, *command[1:]))


@pytest.mark.parametrize(
    "address",
    [
        "mysql://ann:secret@db",
        "postgres://ann:secret/x@db",
        "etcd://ann:secret@db/x?y=1",
        "postgres://a:secret@db?schema=-",
    ],
)
async def test_a_wrong_address_is_refused_without_its_password(tool, address):
    message = await tool.fail("list", address)
    assert "secret" not in message
    assert "expected" in message


async def test_stored_text_cannot_control_the_terminal(tool, create_place, file):
    text = "a\x1b[2J\x9b\x7f\n\u202e\u2028\U000e0001ë"
    await commit(file, Change(text, encode({"note": text})))
    outputs = [await tool("list", file), await tool("show", file, text), await tool("export", file)]
    outputs.append(await tool.fail("erase", file, text, stdin="no\n"))
    assert all(output.replace("\n", "").isprintable() and "ë" in output for output in outputs)
    assert outputs[0].count("\n") == 2
    assert json.loads(outputs[1])["fields"] == json.loads(outputs[2])["fields"] == {"note": text}


@pytest.mark.slow
async def test_keys_with_a_nul_are_exported_from_etcd(tool, create_place):
    place, copy = create_place("etcd"), create_place("etcd")
    changes = [Change(key, b"\x80", [encode(("Wrote", {}))]) for key in ("a", "a\0b", "a\0c")]
    await commit(place, *changes)
    await tool.move(place, copy)
    assert list(await read_all(copy)) == ["a", "a\0b", "a\0c"]
