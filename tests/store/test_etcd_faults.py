"""The etcd client and the store, on the virtual clock, with responses that a healthy etcd does not give."""

import asyncio
import json
from contextlib import aclosing
from types import SimpleNamespace

import pytest

from actors import Refused, System
from orchestrator.http.http1_client import ConnectionPool
from orchestrator.store.etcd_backend import client as client_module
from orchestrator.store.etcd_backend.client import (
    COMPACTED,
    FUTURE_REVISION,
    PERMISSION_DENIED,
    TOKEN_ERRORS,
    EtcdClient,
    EtcdRefused,
    EtcdUnavailable,
)
from orchestrator.store.etcd_backend.messages import WatchResponse
from orchestrator.store.etcd_backend.rollback import RollbackRecord
from orchestrator.store.etcd_backend.settings import EtcdSettings
from orchestrator.store.etcd_backend.store import EtcdStore
from orchestrator.store.protocol import Batch, Change, Get, Range, StoreStatus
from tests.store.conformance import error_code
from tests.store.etcd_stores import read_start_failure, start_store
from tests.support.degradations import read_causes

URL = "http://127.0.0.1:1"
CREATE = Change("a", (b"",), expect=0)


class ScriptedEtcd:
    """Replaces both transports. Each request succeeds at ``revision``, and a watch has no events."""

    max_streams = 100

    def __init__(self):
        self.revision, self.grpc_status, self.watches = 1, 0, 0
        self.paths, self.grpc_writes = [], []
        self.refuse = lambda path, body, token: None

    async def post(self, path, data, seconds, token=""):
        self.paths.append(path := path.removeprefix("/v3/"))
        await asyncio.sleep(0)
        if message := self.refuse(path, json.loads(data), token):
            return json.dumps({"code": 7, "message": message}).encode()
        fields = {"ID": 1, "token": str(self.paths.count("auth/authenticate")), "succeeded": True, "responses": [{}]}
        return json.dumps({"header": {"revision": self.revision}, **fields}).encode()

    async def call_all(self, method, requests, token, seconds):
        if method.endswith("/Txn"):
            self.grpc_writes.append(len(requests))
        response = b"" if self.grpc_status else b"\x0a\x02\x18%c\x10\x01" % self.revision
        return [SimpleNamespace(status=self.grpc_status, reason="scripted", response=response)] * len(requests)

    async def connect(self, url, build_tls_context):
        self.watches, self.drained = self.watches + 1, asyncio.Event()
        return self

    async def stream_responses(self, *arguments):
        yield [b"\x18\x01"]  # created
        await self.drained.wait()
        raise ConnectionError

    def drain(self):
        self.drained.set()


@pytest.fixture
def etcd(monkeypatch):
    etcd = ScriptedEtcd()
    monkeypatch.setattr(ConnectionPool, "post", etcd.post)
    monkeypatch.setattr(client_module, "open_grpc_connection", etcd.connect)
    return etcd


@pytest.mark.parametrize(
    ("batch", "status", "grpc_writes", "gateway_writes"),
    [
        pytest.param(Batch([Change(str(key), (b"",), 0) for key in range(513)]), 0, [512, 1], 0, id="independent"),
        pytest.param(Batch([CREATE, Change("b", (b"",), 5)]), 0, [1], 1, id="outdated revision"),
        pytest.param(Batch([CREATE], "id"), 0, [], 1, id="request id"),
        pytest.param(Batch([CREATE, CREATE]), 0, [], 2, id="same key"),
        pytest.param(Batch([CREATE, Change("b", (b"",))]), 0, [], 2, id="unconditional"),
        pytest.param(Batch([CREATE]), 7, [1], 1, id="refused"),
    ],
)
async def test_the_gateway_gets_the_changes_that_grpc_has_not_made(etcd, batch, status, grpc_writes, gateway_writes):
    async with start_store(URL) as store:
        etcd.grpc_status = status
        await store.ask(batch)
        assert (etcd.grpc_writes, etcd.paths.count("kv/txn")) == (grpc_writes, gateway_writes)


async def test_a_write_with_an_unknown_outcome_is_not_repeated(etcd):
    async with start_store(URL) as store:
        etcd.grpc_status = 14
        with pytest.raises(Refused, match="scripted") as refusal:
            await store.ask(Batch([CREATE]))
        assert (refusal.value.code, etcd.paths.count("kv/txn")) == ("unknown", 0)


@pytest.mark.parametrize(("status", "gateway_reads", "watches"), [(0, 0, 1), (7, 1, 1), (14, 1, 2)])
async def test_a_read_uses_the_gateway_if_grpc_fails(etcd, status, gateway_reads, watches):
    async with start_store(URL) as store:
        etcd.grpc_status, etcd.paths = status, []
        await store.ask(Get([]))
        assert etcd.paths.count("kv/range") == gateway_reads
        await asyncio.sleep(1)
        assert etcd.watches == watches


async def test_a_watch_is_replaced_and_reads_fail_only_while_it_misses_changes(etcd):
    async with start_store(URL) as store:
        await asyncio.sleep(55)
        assert etcd.watches == 1
        etcd.revision = 2
        assert await error_code(store.ask(Get([]), 60)) == "unavailable"
        assert etcd.watches > 1


async def test_a_lower_revision_is_a_rollback(etcd):
    etcd.revision, rollback = 5, RollbackRecord()
    async with start_store(URL, rollback=rollback):
        etcd.revision = 3
        await asyncio.sleep(60)
        assert (rollback.needs_incarnation, rollback.first_revision) == (True, 2)


async def test_equal_ranges_have_different_stamps_after_a_rollback(etcd):
    etcd.revision = 5
    async with start_store(URL, rollback=RollbackRecord()) as store:
        queries = Range("a/"), Range("a/", stamp_only=True)
        before = {(await store.ask(query)).compute_stamp() for query in queries}
        etcd.revision = 3
        await asyncio.sleep(60)
        after = {(await store.ask(query)).compute_stamp() for query in queries}
        assert len(before) == len(after) == 1
        assert before != after


@pytest.mark.parametrize(
    ("field", "message", "reason"),
    [
        ("count_only", PERMISSION_DENIED, "let the etcd user read all keys"),
        ("limit", "etcdserver: request is too large", "cannot read the state"),
        ("limit", COMPACTED, "was compacted while Podium read its state"),
    ],
)
async def test_the_store_does_not_start_without_the_state(etcd, field, message, reason):
    etcd.refuse = lambda path, body, token: field in body and message
    assert reason in await read_start_failure(URL, EtcdSettings())


async def test_a_missing_permission_to_compact_is_reported_until_it_is_granted(etcd):
    refusals = dict.fromkeys(("kv/compaction", "maintenance/status"), PERMISSION_DENIED)
    etcd.refuse = lambda path, body, token: refusals.get(path)
    async with System() as system:
        store = await system.spawn(lambda: EtcdStore([URL]))
        assert list(read_causes(system)) == ["etcd-compaction-permission"]
        refusals = {"maintenance/status": "another reason"}
        await asyncio.sleep(130)
        assert (read_causes(system), etcd.paths.count("kv/compaction")) == ({}, 2)
        assert await error_code(store.ask(StoreStatus())) == "invalid"


async def test_concurrent_calls_share_one_login_for_each_expired_token(etcd, tmp_path):
    (tmp_path / "password").write_text("secret")
    client = EtcdClient([URL], EtcdSettings(user="podium", password_file=tmp_path / "password"))
    etcd.refuse = lambda path, body, token: TOKEN_ERRORS[0] if token == "1" else body.get("refusal")
    await asyncio.gather(*[client.call("kv/range", {}) for _ in range(3)])
    with pytest.raises(EtcdRefused):
        await client.call("kv/range", {"refusal": PERMISSION_DENIED})
    assert etcd.paths.count("auth/authenticate") == 2


@pytest.mark.parametrize(("message", "is_rollback"), [(FUTURE_REVISION, True), (PERMISSION_DENIED, False)])
async def test_each_new_watch_verifies_the_history(etcd, message, is_rollback):
    rollback, refusals = RollbackRecord(), [message]
    async with start_store(URL, rollback=rollback):
        etcd.refuse = lambda path, body, token: "revision" in body and refusals and refusals.pop()
        etcd.drain()
        await asyncio.sleep(5)
        assert (refusals, rollback.needs_incarnation) == ([], is_rollback)


async def test_writes_by_grpc_need_a_watch_and_get_the_revision_offset(etcd):
    client = EtcdClient([URL])
    client.revision_offset = 100
    async with aclosing(client.watch(1)) as watch:
        await anext(watch)
        assert await client.try_writes([b""]) == [101]
    assert await client.try_writes([b""]) == [None]


@pytest.mark.parametrize(
    ("path", "had_grpc", "uses_gateway"), [("", False, True), ("", True, False), ("/proxy", True, True)]
)
async def test_a_silent_grpc_watch_falls_back_only_at_an_endpoint_without_grpc(
    etcd, monkeypatch, path, had_grpc, uses_gateway
):
    async def watch_by_gateway(*arguments):
        yield WatchResponse(created=True)

    async def stay_silent(*arguments):
        yield await asyncio.Future()

    monkeypatch.setattr(EtcdClient, "_watch_by_gateway", watch_by_gateway)
    client = EtcdClient([URL + path])
    if had_grpc:
        async with aclosing(client.watch(1)) as watch:
            await anext(watch)
    etcd.stream_responses = stay_silent
    async with aclosing(client.watch(1)) as watch:
        [result] = await asyncio.gather(anext(watch), return_exceptions=True)
    assert isinstance(result, WatchResponse if uses_gateway else EtcdUnavailable)
