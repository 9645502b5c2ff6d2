"""The etcd client and the store, on the virtual clock, with responses that a healthy etcd does not give."""

import asyncio
from contextlib import aclosing
from types import SimpleNamespace

import pytest

from actors import Refused, System
from orchestrator.http.grpc_client import NOT_PROCESSED, RequestNotSent
from orchestrator.store.etcd_backend import client as client_module
from orchestrator.store.etcd_backend.client import (
    COMPACTED,
    FUTURE_REVISION,
    PERMISSION_DENIED,
    TOKEN_ERRORS,
    EtcdClient,
    EtcdOutcomeUnknown,
    EtcdRefused,
    EtcdUnavailable,
)
from orchestrator.store.etcd_backend.messages import RANGE, TXN
from orchestrator.store.etcd_backend.rollback import RollbackRecord
from orchestrator.store.etcd_backend.settings import EtcdSettings
from orchestrator.store.etcd_backend.store import EtcdStore
from orchestrator.store.etcd_backend.wire import decode_response, encode_message
from orchestrator.store.protocol import Batch, Change, Get, Range, StoreStatus
from tests.store.conformance import error_code
from tests.store.etcd_stores import read_start_failure, start_store
from tests.store.grpc_bridge import GATEWAY_PATHS, from_json
from tests.support.degradations import read_causes

URL = "http://127.0.0.1:1"
CREATE = Change("a", (b"",), expect=0)


METHODS = {method.path: (name, method) for method, name in GATEWAY_PATHS.items()}


class ScriptedEtcd:
    """Each request succeeds at ``revision``, and a watch has no events."""

    def __init__(self):
        self.revision, self.watches = 1, []
        self.paths, self.short_writes, self.long_writes = [], [], 0
        self.failures = []
        """The status and the reason of the next calls."""
        self.dead_urls, self.urls = set(), []
        self.refuse = lambda path, body, token: None

    async def connect(self, url, build_tls_context):
        self.urls.append(url)
        await asyncio.sleep(0)
        if url in self.dead_urls:
            raise RequestNotSent("cannot connect")
        return ScriptedConnection(self)

    def respond(self, name, method, body, token):
        self.paths.append(name)
        if self.failures or (message := self.refuse(name, body, token)):
            status, reason = self.failures.pop(0) if self.failures else (7, message)
            return SimpleNamespace(status=status, reason=reason)
        fields = {"ID": 1, "token": str(self.paths.count("auth/authenticate")), "succeeded": True, "responses": [{}]}
        response = from_json(method.response, {"header": {"revision": self.revision}, **fields})
        return SimpleNamespace(status=0, reason="", response=encode_message(method.response, response))


class ScriptedConnection:
    max_streams = 100

    def __init__(self, etcd):
        self.etcd, self.is_draining, self.drained = etcd, False, asyncio.Event()

    async def call_all(self, path, requests, token, seconds, *, stays_open=False):
        name, method = METHODS[path]
        bodies = [decode_response(method.request, request) for request in requests]
        if method is TXN and "failure" in bodies[0]:
            self.etcd.long_writes += 1
        elif method is TXN:
            self.etcd.short_writes.append(len(bodies))
        await asyncio.sleep(0)
        return [self.etcd.respond(name, method, body, token) for body in bodies]

    async def stream_responses(self, *arguments):
        self.etcd.watches.append(self)
        yield [b"\x18\x01"]  # created
        await self.drained.wait()
        raise ConnectionError

    def drain(self):
        self.is_draining = True
        self.drained.set()

    close = drain


@pytest.fixture
def etcd(monkeypatch):
    etcd = ScriptedEtcd()
    monkeypatch.setattr(client_module, "open_grpc_connection", etcd.connect)
    return etcd


@pytest.mark.parametrize(
    ("batch", "failures", "short_writes", "long_writes"),
    [
        pytest.param(Batch([Change(str(key), (b"",), 0) for key in range(513)]), [], [512, 1], 0, id="independent"),
        pytest.param(Batch([CREATE, Change("b", (b"",), 5)]), [], [1], 1, id="outdated revision"),
        pytest.param(Batch([CREATE], "id"), [], [], 1, id="request id"),
        pytest.param(Batch([CREATE, CREATE]), [], [], 2, id="same key"),
        pytest.param(Batch([CREATE, Change("b", (b"",))]), [], [], 2, id="unconditional"),
        pytest.param(Batch([CREATE]), [(7, "")], [1], 1, id="refused"),
        pytest.param(Batch([CREATE]), [(2, TOKEN_ERRORS[1])], [1], 1, id="old token"),
    ],
)
async def test_long_requests_make_the_changes_that_short_ones_have_not(
    etcd, batch, failures, short_writes, long_writes
):
    async with start_store(URL) as store:
        etcd.failures += failures
        await store.ask(batch)
        assert (etcd.short_writes, etcd.long_writes) == (short_writes, long_writes)


@pytest.mark.parametrize("status", [1, 2, 4, 13, 14])
@pytest.mark.parametrize("request_id", ["", "id"], ids=["short", "long"])
async def test_a_write_with_an_unknown_outcome_is_not_repeated(etcd, status, request_id):
    async with start_store(URL) as store:
        etcd.failures = [(status, "scripted")]
        with pytest.raises(Refused, match="scripted") as refusal:
            await store.ask(Batch([CREATE], request_id))
        assert (refusal.value.code, etcd.paths.count("kv/txn")) == ("unknown", 1)


async def test_a_failed_read_is_repeated_and_ends_the_watch(etcd):
    async with start_store(URL) as store:
        etcd.failures = [(14, "")]
        await store.ask(Get([]))
        await asyncio.sleep(1)
        assert (etcd.failures, len(etcd.watches)) == ([], 2)


async def test_calls_that_fail_together_all_go_on_with_the_next_member(etcd):
    etcd.dead_urls, client = {"http://a", "http://b"}, EtcdClient(["a", "b", "c"])
    await asyncio.gather(*[client.call(TXN, {}) for _ in range(32)])
    assert (etcd.urls, len(etcd.paths)) == (["http://a", "http://b", "http://c"], 32)


@pytest.mark.parametrize(
    "failure",
    [
        (9, "etcdserver: rpc not supported for learner"),
        (14, "etcdserver: rpc not supported for learner"),
        (9, "etcdserver: not capable"),
        (NOT_PROCESSED, ""),
    ],
)
async def test_a_write_that_an_endpoint_cannot_serve_goes_to_the_next_endpoint(etcd, failure):
    etcd.failures = [failure]
    assert (await EtcdClient(["a", "b"]).call(TXN, {}))["succeeded"]
    assert etcd.urls == ["http://a", "http://b"]


async def test_the_watch_leaves_a_member_at_which_a_call_failed(etcd):
    client, etcd.failures = EtcdClient(["a", "b"]), [(14, "etcdserver: leader changed")]
    async with aclosing(client.watch(1)) as watch:
        assert (await anext(watch)).created
        with pytest.raises(EtcdOutcomeUnknown, match="leader changed"):
            await client.call(TXN, {})
        with pytest.raises(EtcdUnavailable):
            await anext(watch)
    assert client.endpoints == "http://b, http://a"


async def test_a_closed_client_opens_no_connection(etcd):
    await (client := EtcdClient([URL])).close()
    with pytest.raises(EtcdUnavailable):
        await client.read_revision("a")
    assert not etcd.urls


async def test_a_watch_is_replaced_and_reads_fail_only_while_it_misses_changes(etcd):
    async with start_store(URL) as store:
        await asyncio.sleep(55)
        assert len(etcd.watches) == 1
        etcd.revision = 2
        assert await error_code(store.ask(Get([]), 60)) == "unavailable"
        assert len(etcd.watches) > 1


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
    etcd.refuse = lambda path, body, token: TOKEN_ERRORS[0] if token == "1" else body.get("key", b"").decode()
    await asyncio.gather(*[client.call(RANGE, {}) for _ in range(3)])
    with pytest.raises(EtcdRefused):
        await client.call(RANGE, {"key": PERMISSION_DENIED.encode()})
    assert etcd.paths.count("auth/authenticate") == 2


@pytest.mark.parametrize(("message", "is_rollback"), [(FUTURE_REVISION, True), (PERMISSION_DENIED, False)])
async def test_each_new_watch_verifies_the_history(etcd, message, is_rollback):
    rollback, refusals = RollbackRecord(), [message]
    async with start_store(URL, rollback=rollback):
        etcd.refuse = lambda path, body, token: "revision" in body and refusals and refusals.pop()
        etcd.watches[-1].close()
        await asyncio.sleep(5)
        assert (refusals, rollback.needs_incarnation) == ([], is_rollback)


async def test_short_writes_need_a_connection_and_get_the_revision_offset(etcd):
    client = EtcdClient([URL])
    client.revision_offset = 100
    assert await client.try_writes([b""]) == [None]
    assert await client.read_revision("a") == 101
    assert await client.try_writes([b""]) == [101]
