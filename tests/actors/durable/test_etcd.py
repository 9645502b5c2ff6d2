"""Systems that share an etcd, which is a real one."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from actors import Keyed, Secret, StoreFailed, System, child
from actors.durable.etcd import EtcdSession, EtcdStore
from actors.durable.etcd_client import OutcomeUnknown, _parse_response
from actors.durable.store import Change, Holder, Stored
from actors.errors import LeaseLost
from tests.actors.durable.conformance import CONFORMANCE_CHECKS, every_call_fails_until_a_session_has_reopened
from tests.actors.durable.purse import Add, Purse, Where
from tests.actors.durable.releases_model import compare_with_model
from tests.store import etcd

pytestmark = [
    pytest.mark.real_loop,
    pytest.mark.slow,
]
SECRET = Secret(b"a secret of the tests")
LEASE_SECONDS = 300
"""Longer than a test takes on the busiest machine."""


@pytest.fixture(scope="module")
def url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with etcd.run_etcd(tmp_path_factory.mktemp("etcd") / "data") as etcd_url:
        yield etcd_url


@pytest.fixture
async def session(url: str, request: pytest.FixtureRequest) -> AsyncIterator[EtcdSession]:
    etcd_session = EtcdStore(url, request.node.name, lease_seconds=LEASE_SECONDS).session("a")
    await etcd_session.open()
    yield etcd_session
    await etcd_session.close()


class LossyClient:
    """Loses a third of the requests or answers, and delivers some of the requests once more, later."""

    def __init__(self, client: Any) -> None:
        self.client = client
        self.chance = random.Random(1)
        self.late: list[tuple[str, Any]] = []

    async def call(self, path: str, body: Any, *, safe: bool = False) -> Any:
        if safe or path != "kv/txn":
            return await self.client.call(path, body, safe=safe)
        if self.late and self.chance.random() < 0.5:
            await self.client.call(*self.late.pop())
        match self.chance.randrange(6):
            case 0:
                self.late.append((path, body))
                raise OutcomeUnknown("the request is late")
            case 1:
                await self.client.call(path, body)
                raise OutcomeUnknown("the answer is lost")
        return await self.client.call(path, body)

    async def close(self) -> None:
        await self.client.close()


async def test_etcd_keeps_the_promises_of_a_store(session: EtcdSession) -> None:
    for check in CONFORMANCE_CHECKS:
        await check(session)


async def test_a_request_that_is_repeated_or_late_changes_nothing(
    session: EtcdSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    """SEMANTICS 24.3"""
    monkeypatch.setattr("actors.durable.etcd.RETRY_SECONDS", 0.0)
    session._client = LossyClient(session._client)  # type: ignore[assignment]
    for check in CONFORMANCE_CHECKS:
        await check(session)
    for number in range(100):
        await session.commit([Change("a", b"%d" % number, [b"x"])])
        assert await session.load(["a"]) == [Stored(b"%d" % number, [b"x"])]


async def test_a_key_has_one_holder(session: EtcdSession, url: str) -> None:
    """SEMANTICS 24.1"""
    other = EtcdStore(url, session._prefix.rstrip("/"), lease_seconds=LEASE_SECONDS).session("b")
    await other.open()
    keys = [f"k{number}" for number in range(150)]
    assert await session.claim(keys[::2], "tcp://a:1") == [Holder("a", "tcp://a:1")] * 75
    assert [holder.node for holder in await other.claim(keys, "")] == ["a", "b"] * 75
    await session.release(keys[:1])
    assert await other.claim(keys[:3], "") == [Holder("b"), Holder("b"), Holder("a", "tcp://a:1")]
    await session.release(keys[:1])  # again, as after a lost answer
    assert await session.claim(keys[:1], "") == [Holder("b")]
    await other.close()
    assert {holder.node for holder in await session.claim(keys, "")} == {"a"}


async def test_nothing_is_stored_after_the_lease(session: EtcdSession) -> None:
    """SEMANTICS 24.3"""
    await session.commit([Change("a", b"1")])
    await session._client.call("lease/revoke", {"ID": session._lease})
    with pytest.raises(LeaseLost):
        await session.commit([Change("a", b"2")])
    with pytest.raises(LeaseLost):
        await session.renew()
    await session.open()
    assert await session.load(["a"]) == [Stored(b"1")]
    await session.renew()


async def test_a_change_that_etcd_refuses_names_the_cause(session: EtcdSession) -> None:
    with pytest.raises(StoreFailed, match="a changes 2097152 bytes at once, more than 1048576"):
        await session.commit([Change("a", bytes(2 << 20))])
    assert await session.load(["a"]) == [Stored()]


async def test_systems_share_their_keys(url: str) -> None:
    """SEMANTICS 24.1"""
    running: list[str] = []
    async with AsyncExitStack() as stack:
        purses = []
        for name in ("a", "b", "c"):
            system = await stack.enter_async_context(
                System(name, store=EtcdStore(url, "shop", lease_seconds=LEASE_SECONDS))
            )
            await system.listen("tcp://127.0.0.1:0", SECRET)
            purses.append(await system.spawn(Keyed(child(Purse, running)), name="purses"))
        keys = [f"k{number}" for number in range(20)]
        await asyncio.gather(*(purse.of(key).ask(Add(1), timeout=30.0) for purse in purses for key in keys))
        assert sorted(running) == sorted(keys)
        for key in keys:
            assert len({await purse.of(key).ask(Where()) for purse in purses}) == 1
    async with System("d", store=EtcdStore(url, "shop", lease_seconds=LEASE_SECONDS)) as system:
        again = await system.spawn(Keyed(child(Purse, running)), name="purses")
        assert [await again.of(key).ask(Add(0)) for key in keys] == [3] * 20


async def test_an_etcd_that_is_not_there_is_named(tmp_path: Path) -> None:
    (port,) = etcd.find_free_ports(1)
    with pytest.raises(StoreFailed, match=f"127.0.0.1:{port}"):
        async with System(store=EtcdStore(f"127.0.0.1:{port}")):
            pass


async def test_actors_match_a_plain_model_across_releases(url: str) -> None:
    """SEMANTICS 22.17"""
    for seed in range(4):
        await compare_with_model(EtcdStore(url, "releases"), seed)


async def test_a_new_lease_replaces_the_own_lease_but_not_that_of_a_namesake(session: EtcdSession, url: str) -> None:
    """SEMANTICS 24.5"""
    await asyncio.wait_for(session.open(), 60.0)
    namesake = EtcdStore(url, session._prefix.rstrip("/"), lease_seconds=LEASE_SECONDS).session("a")
    namesake.lease_seconds = 0.0  # It does not wait for the end of the other lease.
    with pytest.raises(StoreFailed, match="another system is called 'a'"):
        await namesake.open()


async def test_the_next_endpoint_answers_if_the_first_is_down(url: str) -> None:
    (port,) = etcd.find_free_ports(1)
    async with System(store=EtcdStore([f"127.0.0.1:{port}", url], "endpoints")) as system:
        assert await system.journal.load("a") == Stored()


async def test_a_write_that_was_given_up_cannot_follow_a_read(session: EtcdSession, monkeypatch) -> None:
    """SEMANTICS 24.3"""
    late = []

    async def delay_request(*request):
        late.append(request)
        raise OutcomeUnknown("the request is late")

    with monkeypatch.context() as patch:
        patch.setattr(session, "lease_seconds", 0.0)
        patch.setattr(session._client, "call", delay_request)
        with pytest.raises(StoreFailed, match="is late"):
            await session.commit([Change("a", b"1")])
    assert await session.load(["a"]) == [Stored()]
    await session._client.call(*late[0])
    assert await session.load(["a"]) == [Stored()]


async def test_a_refused_transaction_does_not_end_the_lease(session: EtcdSession) -> None:
    with pytest.raises(StoreFailed, match="duplicate key"):
        await session.commit([Change("a", b"1"), Change("a", b"2")])
    await session.commit([Change("a", b"3")])


async def test_a_short_lease_and_a_closed_store_are_named(url: str) -> None:
    with pytest.raises(ValueError, match="at least 2"):
        EtcdStore(url, lease_seconds=1)
    with pytest.raises(StoreFailed, match="the store is closed"):
        await EtcdStore(url).session("a").scan("a")


async def test_a_key_with_a_nul_cannot_add_events_to_another_key(session: EtcdSession) -> None:
    """SEMANTICS 22.4"""
    keys = ["ann\0", "ann\0bob", "ann\x0042", "ann"]
    for key in keys:
        await session.commit([Change(key, b"state", [key.encode()])])
    with pytest.raises(StoreFailed, match="contains a NUL"):
        await session.commit([Change("ann\x00007", None, [b"foreign"])])
    assert await session.load(keys) == [Stored(b"state", [key.encode()]) for key in keys]


async def test_every_call_fails_while_the_store_reopens(session):
    unreachable = mock.patch.object(session._client, "_endpoints", [f"http://127.0.0.1:{etcd.find_free_ports(1)[0]}"])
    await every_call_fails_until_a_session_has_reopened(session, unreachable)


async def test_a_system_knows_its_own_registration_whose_response_was_lost(session):
    assert await session._register_node(session._lease)
    await session.commit([Change("a", b"1")])


@pytest.mark.parametrize(
    "body",
    [
        b'{"error": "etcdserver: no leader", "message": "etcdserver: no leader", "code": 14}',
        b'{"error": {"grpc_code": 14, "http_code": 503, "message": "etcdserver: no leader"}}',
        b'{"error": {"code": 14, "message": "etcdserver: no leader"}}',
        b'{"code": 9, "message": "etcdserver: rpc not supported for learner"}',
    ],
)
def test_a_member_that_cannot_serve_is_not_taken_for_a_refusal_of_etcd(body):
    with pytest.raises(OutcomeUnknown):
        _parse_response(body, "a member")


async def test_a_user_logs_in_again_and_no_error_shows_the_password(tmp_path):
    with etcd.run_etcd(tmp_path / "data", "--bcrypt-cost=4") as url:
        session = EtcdStore(url.replace("//", "//root:s%40cret@"), lease_seconds=LEASE_SECONDS).session("a")
        await session.open()
        await session._client.call("auth/user/add", {"name": "root", "password": "s@cret"})
        await session._client.call("auth/user/grant", {"user": "root", "role": "root"})
        await session._client.call("auth/enable", {})
        await session.commit([Change("a", b"1")])
        await session._client.call("auth/user/changepw", {"name": "root", "password": "s@cret"})  # ends the token
        assert await session.load(["a"]) == [Stored(b"1")]
        await session.close()
        for user, cause in (("", "USER:PASSWORD"), ("root:hunter2@", "authentication failed")):
            with pytest.raises(StoreFailed, match=cause) as raised:
                await EtcdStore(url.replace("//", f"//{user}"), lease_seconds=LEASE_SECONDS).session("b").open()
            assert "hunter2" not in str(raised.value)
