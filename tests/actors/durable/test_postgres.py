"""Systems that share a PostgreSQL, which is a real one."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack
from unittest import mock

import pytest

from actors import Keyed, Secret, StoreFailed, System, child
from actors.durable.store import Change, Holder, Stored
from actors.errors import LeaseLost
from tests.actors.durable import postgres
from tests.actors.durable.conformance import CONFORMANCE_CHECKS, every_call_fails_until_a_session_has_reopened
from tests.actors.durable.purse import Add, Purse, Where
from tests.actors.durable.releases_model import compare_with_model
from tests.e2e.binaries import needs_program

pytest.importorskip("asyncpg")
import asyncpg

from actors.durable.postgres import PostgresSession, PostgresStore
from actors.durable.postgres_pool import ConnectionPool
from actors.durable.postgres_states import PIECE_BYTES
from tests.actors.durable.postgres import url  # noqa: F401

pytestmark = [
    pytest.mark.real_loop,
    pytest.mark.slow,
    needs_program("initdb", postgres.find_binary),
]
SECRET = Secret(b"a secret of the tests")
LEASE_SECONDS = 300.0


@pytest.fixture
async def session(url: str, request: pytest.FixtureRequest) -> AsyncIterator[PostgresSession]:  # noqa: F811
    postgres_session = PostgresStore(url, request.node.name.partition("[")[0], lease_seconds=LEASE_SECONDS).session("a")
    await postgres_session.open()
    yield postgres_session
    await postgres_session.close()


async def test_postgres_keeps_the_promises_of_a_store(session: PostgresSession) -> None:
    for check in CONFORMANCE_CHECKS:
        await check(session)


async def test_a_key_has_one_holder(session: PostgresSession, url: str) -> None:  # noqa: F811
    """SEMANTICS 24.1"""
    other = PostgresStore(url, "test_a_key_has_one_holder", lease_seconds=LEASE_SECONDS).session("b")
    await other.open()
    keys = [f"k{number}" for number in range(150)]
    assert await session.claim(keys[::2], "tcp://a:1") == [Holder("a", "tcp://a:1")] * 75
    assert [holder.node for holder in await other.claim(keys, "")] == ["a", "b"] * 75
    await session.release(keys[:1])
    assert await other.claim(keys[:3], "") == [Holder("b"), Holder("b"), Holder("a", "tcp://a:1")]
    await other.close()
    assert {holder.node for holder in await session.claim(keys, "")} == {"a"}


async def test_nothing_is_stored_after_the_lease(session: PostgresSession) -> None:
    """SEMANTICS 24.3"""
    await session.commit([Change("a", b"1")])
    await session._execute("UPDATE {0}.nodes SET ends = now() - interval '1 s'")
    with pytest.raises(LeaseLost):
        await session.commit([Change("a", b"2")])
    with pytest.raises(LeaseLost):
        await session.renew()
    await session.open()
    assert await session.load(["a"]) == [Stored(b"1")]


async def test_lost_connections_are_replaced(session: PostgresSession) -> None:
    for number in range(5):
        await session.commit([Change("a", b"%d" % number)])
        with pytest.raises(StoreFailed):
            await session._fetch_rows("SELECT pg_terminate_backend(pg_backend_pid())")
    assert await session.load(["a"]) == [Stored(b"4")]


async def test_systems_share_their_keys(url: str) -> None:  # noqa: F811
    """SEMANTICS 24.1"""
    running: list[str] = []
    async with AsyncExitStack() as stack:
        purses = []
        for name in ("a", "b"):
            system = await stack.enter_async_context(
                System(name, store=PostgresStore(url, "shop", lease_seconds=LEASE_SECONDS))
            )
            await system.listen("tcp://127.0.0.1:0", SECRET)
            purses.append(await system.spawn(Keyed(child(Purse, running)), name="purses"))
        keys = [f"k{number}" for number in range(20)]
        await asyncio.gather(*(purse.of(key).ask(Add(1), timeout=30.0) for purse in purses for key in keys))
        for key in keys:
            assert len({await purse.of(key).ask(Where()) for purse in purses}) == 1
    async with System("c", store=PostgresStore(url, "shop", lease_seconds=LEASE_SECONDS)) as system:
        again = await system.spawn(Keyed(child(Purse, running)), name="purses")
        assert [await again.of(key).ask(Add(0)) for key in keys] == [2] * 20


async def test_actors_match_a_plain_model_across_releases(url: str) -> None:  # noqa: F811
    """SEMANTICS 22.17"""
    for seed in range(4):
        await compare_with_model(PostgresStore(url, "releases"), seed)


def test_a_schema_cannot_contain_sql() -> None:
    with pytest.raises(ValueError, match="the name of a schema"):
        PostgresStore("", 'a"; --')


async def test_a_change_that_postgres_refuses_is_not_repeated(session: PostgresSession) -> None:
    with pytest.raises(StoreFailed, match="0x00"):
        await asyncio.wait_for(session.commit([Change("\0", b"1")]), 60.0)


async def test_every_call_fails_while_the_store_reopens(session):
    unreachable = mock.patch.object(session._pool, "_take_connection", side_effect=ConnectionRefusedError)
    await every_call_fails_until_a_session_has_reopened(session, unreachable)


async def test_a_frozen_transaction_holds_up_only_its_own_keys_and_only_for_its_lease(url):  # noqa: F811
    lost, other = (PostgresStore(url, "frozen", lease_seconds=LEASE_SECONDS).session(name) for name in "ab")
    for session in (lost, other):
        await session.open()
    await lost.claim(["held"], "")
    await lost._execute("UPDATE {0}.nodes SET ends = now() WHERE node = 'a'")
    frozen = await asyncpg.connect(url)  # It sets no timeout, like a system of an earlier release.
    await frozen.execute("BEGIN; SELECT FROM frozen.nodes WHERE node = 'a' FOR UPDATE")
    assert await other.claim(["new"], "") == [Holder("b")]
    async with asyncio.timeout(60.0):
        while await other.claim(["held"], "") != [Holder("b")]:
            pass
    frozen.terminate()
    for session in (lost, other):
        await session.close()


@pytest.mark.parametrize("role", ["owner", "writer"])
async def test_a_role_needs_only_its_schema_or_only_the_tables(url, role):  # noqa: F811
    administrator = await asyncpg.connect(url)
    await administrator.execute(f"CREATE ROLE {role} LOGIN")
    if role == "owner":
        await administrator.execute("CREATE SCHEMA owner AUTHORIZATION owner")
    else:
        async with System(store=PostgresStore(url, role)):
            await administrator.execute("""GRANT USAGE ON SCHEMA writer TO writer;
                GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA writer TO writer""")
    await administrator.close()
    session = PostgresStore(url, role, lease_seconds=LEASE_SECONDS, user=role).session("a")
    await session.open()
    assert await session.claim(["a"], "") == [Holder("a")]
    for check in CONFORMANCE_CHECKS:
        await check(session)
    await session.close()


@pytest.mark.parametrize(("default", "used"), [("off", "on"), ("remote_apply", "remote_apply")])
async def test_a_commit_waits_for_the_disk_whatever_the_default_is(url, default, used):  # noqa: F811
    store = PostgresStore(url, lease_seconds=LEASE_SECONDS, server_settings={"synchronous_commit": default})
    session = store.session("a")
    await session.open()
    assert await session._write_under_lease(lambda connection: connection.fetchval("SHOW synchronous_commit")) == used
    assert [tuple(row) for row in await session._fetch_rows("SHOW synchronous_commit")] == [(default,)]
    await session.close()


def test_a_misspelt_option_is_named():
    with pytest.raises(TypeError, match="pasword"):
        PostgresStore("postgresql://", pasword="secret")


@pytest.mark.parametrize(
    ("address", "options", "hosts"),
    [
        ("postgresql://ann:a%2Cb@one:1,two/db", {}, [("one", 1), ("two", 5432)]),
        ("postgresql://[::1]:1,[::2],%2Frun:3/db", {}, [("::1", 1), ("::2", 5432), ("/run", 3)]),
        ("postgresql://one:1,[::1]:2/db", {}, [("one", 1), ("::1", 2)]),
        ("postgresql:///db?host=one,two&port=1,2", {}, [("one", 1), ("two", 2)]),
        ("postgresql://other/db", {"host": ["one", "::1"], "port": 7}, [("one", 7), ("::1", 7)]),
    ],
)
def test_each_host_is_tried_by_itself(address, options, hosts):
    assert [(host["host"], host["port"]) for host in ConnectionPool(address, options, 1.0)._hosts] == hosts


async def test_a_held_loop_keeps_its_lease_and_repeats_its_unfinished_transaction(session, url):  # noqa: F811
    """SEMANTICS 22.30"""
    other, ends = await asyncpg.connect(url), []
    select = f"SELECT ends FROM {session._schema}.nodes"

    async def hold_loop(connection):
        ends.append(await connection.fetchval(select))
        if len(ends) == 1:
            waits = "SELECT wait_event_type = 'Client' FROM pg_stat_activity WHERE pid = $1"
            while not await other.fetchval(waits, connection.get_server_pid()):
                pass
            with ThreadPoolExecutor(1) as thread:
                thread.submit(asyncio.run, session._renew_from_other_loop()).result()

    await session._write_under_lease(hold_loop)
    assert ends[0] < ends[1] == await other.fetchval(select)
    await other.close()


async def test_states_of_any_size_are_loaded_together(session):
    states = {f"é{size}": random.randbytes(size) for size in (1, PIECE_BYTES, PIECE_BYTES + 1, 3 * PIECE_BYTES)}
    await session.commit([Change(key, state, [b"a", b"b"]) for key, state in states.items()])
    assert await session.load([*states, "none"]) == [*(Stored(s, [b"a", b"b"]) for s in states.values()), Stored()]
