"""Requests to the store over etcd have the results of the built-in store, even if the mirror is outdated."""

import itertools
from contextlib import nullcontext

import pytest

from actors import System
from orchestrator.store.etcd_backend import store as store_module
from orchestrator.store.etcd_backend.batches import EtcdBatchWriter
from orchestrator.store.etcd_backend.client import EtcdClient, EtcdCompacted, EtcdRefused
from orchestrator.store.etcd_backend.compaction import EtcdCompactor
from orchestrator.store.etcd_backend.messages import KeyValue, WatchEvent
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.etcd_backend.rollback import EtcdRolledBack, RollbackRecord, verify_history
from orchestrator.store.etcd_backend.settings import EtcdSettings
from orchestrator.store.etcd_backend.store import EtcdStore
from orchestrator.store.etcd_backend.transactions import EtcdTxnRunner
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.proposals import to_command
from orchestrator.store.protocol import (
    AFTER,
    Batch,
    Change,
    ChangeOutcome,
    Compact,
    Compare,
    CompareRelation,
    CompareTarget,
    GetChangesSince,
    LeaseGrant,
    LeaseList,
    LeaseStatus,
    Txn,
    Watch,
)
from tests.store.conformance import error_code, subscribe
from tests.store.etcd_stores import call_etcd, encode_key, put, start_etcd_store, start_store
from tests.support.degradations import read_causes

pytestmark = pytest.mark.real_loop
CHANGES = [
    Change("a", (b"1",), expect=0),
    Change("a", (b"1", b"2"), fields={"node": "n"}),
    Change("a", (None, b"3"), expect=2),
    Change("a", (None, None, b"4")),
    Change("a", (b"5",), expect=1),
    Change("a", (b"5",), expect=AFTER),
    Change("missing", (None,)),
    Change("missing", None),
    Change("missing", (b"",), lease=9),
]
COMPARES = [
    Compare(key, CompareTarget[target], relation, operand)
    for target, relation in itertools.product(("MOD_REVISION", "CREATE_REVISION", "VERSION"), CompareRelation)
    for key, operand in (("missing", 0), ("a", 3))
]


@pytest.fixture
async def client(url):
    client = EtcdClient([url])
    yield client
    await client.close()


def build_writer(client):
    """A function that sends a request. Its mirror stays empty."""
    arguments = client, EtcdMirror("p/"), "p/", lambda: 0
    writers = {Batch: EtcdBatchWriter(*arguments).write_batch, Txn: EtcdTxnRunner(*arguments).run_txn}
    return lambda request: writers[type(request)](request)


@pytest.mark.parametrize("build", [Batch, lambda changes: Txn([], changes)], ids=["batch", "txn"])
async def test_changes_and_compares_have_the_results_of_the_built_in_store(client, build):
    write, model = build_writer(client), StateMachine()
    has_value = Compare("a", CompareTarget.VALUE, CompareRelation.EQUAL, b"13")
    for request in (
        *[build([change]) for change in CHANGES],
        *[Txn([compare], []) for compare in COMPARES],
        *[Txn([COMPARES[0], has_value], [], request_id=request_id) for request_id in ("", "id")],
        *[Batch([Change("a", (None, b"6")), Change("missing", (None,))], "retried")] * 2,
        build([Change("a", None)]),
    ):
        reply, expected = await write(request), model.apply(to_command(request, 0)).reply
        assert reply.results == expected.results, request
        assert isinstance(request, Batch) or reply.succeeded == expected.succeeded, request


async def test_the_refusals_of_etcd_reach_the_client(bridge_url):
    change, revision = Change("a", (b"",)), Compare("", CompareTarget.REVISION, CompareRelation.EQUAL, 0)
    async with start_store(bridge_url) as store:
        for request in (Txn([revision], []), Txn([], [Change("\U0010ffff", (b"",))])):
            assert await error_code(store.ask(request)) == "invalid"
        await put(store, "a")
        await call_etcd(bridge_url, "podium/quota", {"quota_bytes": 1})
        for request in (Batch([change]), Txn([], [change])):
            assert (await store.ask(request)).results[0].outcome is ChangeOutcome.NO_SPACE


async def test_a_client_sees_only_its_leases_and_their_keys(url):
    async with start_store(url) as store:
        await store.ask(LeaseGrant(600, 77))
        await store.ask(Batch([Change("leased", (b"",), lease=77), Change("other", (b"",))]))
        assert await store.ask(LeaseList()) == [77]
        assert (await store.ask(LeaseStatus(77))).keys == ["leased"]
        assert await error_code(store.ask(LeaseStatus(78))) == "lease"


async def test_no_watch_resumes_from_before_a_rollback(bridge_url):
    for key in ("podium/a", "podium/b"):
        await call_etcd(bridge_url, "kv/put", {"key": encode_key(key)})
    async with start_store(bridge_url, rollback=RollbackRecord(is_pending=True)) as store:
        assert await error_code(store.ask(Watch(store, revision=1))) == "compacted"
        assert (await store.ask(GetChangesSince(1))).through == 2


async def test_a_mirror_with_another_history_than_etcd_is_detected(client, url):
    async def verify(*keys):
        mirror = EtcdMirror("p/")
        mirror.apply([WatchEvent(KeyValue(key, number, number, 1)) for number, key in enumerate(keys, 2)], 0)
        await verify_history(client, mirror, "p/")

    for key in ("p/a", "p/b"):
        await call_etcd(url, "kv/put", {"key": encode_key(key)})
    await verify(b"p/a", b"p/b")
    for keys in ([b"p/b", b"p/a"], [b"other", b"p/b"], [b"p/a", b"p/b", b"other"]):
        with pytest.raises(EtcdRolledBack):
            await verify(*keys)
    await EtcdCompactor(client, is_enabled=False).compact(3)
    await verify(b"p/a")
    await EtcdCompactor(client, is_enabled=True).compact(3)
    with pytest.raises(EtcdCompacted):
        await verify(b"p/a")


async def test_a_refused_compaction_is_a_failure(client):
    compactor = EtcdCompactor(client, is_enabled=True)
    with pytest.raises(EtcdRefused, match="future revision"):
        await compactor.compact(9)
    assert compactor.has_failed


@pytest.mark.parametrize(
    ("key", "is_deleted", "compact", "is_compacted"),
    [
        *((key, False, None, False) for key in ("/registry/a", "podium-requests0", "podium.", "podium0")),
        ("lock", True, None, False),
        ("podium/a", False, None, True),
        ("podium-requests/a", False, None, True),
        ("other", False, True, True),
    ],
)
async def test_by_default_an_etcd_that_another_program_uses_is_not_compacted(
    bridge_url, monkeypatch, key, is_deleted, compact, is_compacted
):
    if not is_deleted:
        monkeypatch.setattr(store_module, "FOREIGN_CHANGE_SECONDS", 0)
    settings = EtcdSettings() if compact is None else EtcdSettings(compact=compact)
    async with System() as system:
        store = await system.spawn(lambda: EtcdStore([bridge_url], settings=settings))
        await call_etcd(bridge_url, "kv/put", {"key": encode_key(key)})
        if is_deleted:
            await call_etcd(bridge_url, "kv/deleterange", {"key": encode_key(key)})
        for name in "bcd":
            await put(store, name)
        assert (await store.ask(Compact(4))).revision == 4
        with pytest.raises(EtcdRefused, match="compacted") if is_compacted else nullcontext():
            assert (await call_etcd(bridge_url, "kv/range", {"key": encode_key(key), "revision": "2"}))["kvs"]
        assert list(read_causes(system)) == ([] if is_compacted else ["etcd-shared"])


async def test_a_watch_sees_the_writes_of_another_store(bridge_url):
    async with System() as system, start_etcd_store(bridge_url, system) as running:
        stream = await subscribe(running)
        await running.store.ask(Watch(stream.ref))
        await call_etcd(bridge_url, "kv/put", {"key": encode_key("podium/a")})
        assert await stream.events(1) == [("created", "a", 1)]
