"""The conformance suite on the store over etcd, with a real etcd and with Podium's own gateway."""

import asyncio
import random
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import msgpack
import pytest

from actors import Refused, System, child
from orchestrator.store.etcd_backend.client import EtcdClient, EtcdUnavailable
from orchestrator.store.etcd_backend.messages import LEASE_GRANT
from orchestrator.store.etcd_backend.store import EtcdStore
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import (
    Batch,
    Change,
    ChangeOutcome,
    Compare,
    CompareRelation,
    CompareTarget,
    Get,
    GetCauses,
    GetRecentValues,
    LeaseGrant,
    Range,
    Txn,
    Watch,
    WatchCredit,
)
from orchestrator.store.store import Store
from tests.store import etcd
from tests.store.conformance import (
    GUARANTEES,
    RunningStore,
    a_watch_sees_every_change_once_in_order,
    list_keys,
    put,
    subscribe,
    write,
)
from tests.store.etcd_stores import start_etcd_store, store_over_gateway

Guarantee = Callable[[RunningStore], Awaitable[None]]
every_promise = pytest.mark.parametrize("promise", GUARANTEES, ids=lambda promise: promise.__name__)
BULK = ("a_batch_comes_as_one_frame", "a_slow_watcher_is_ended_and_notified")
"""These make too many writes for the bridge to the gateway, so they run only on a real etcd."""
MEMORY_FOLDER = "/dev/shm" if Path("/dev/shm").is_dir() else None


@asynccontextmanager
async def store_over_etcd() -> AsyncIterator[RunningStore]:
    with tempfile.TemporaryDirectory(dir=MEMORY_FOLDER) as folder, etcd.run_etcd(Path(folder) / "etcd") as url:
        async with System() as system, start_etcd_store(url, system) as running:
            yield running


@pytest.mark.real_loop
@pytest.mark.slow
@pytest.mark.parametrize("promise", [p for p in GUARANTEES if p.__name__ not in BULK], ids=lambda p: p.__name__)
async def test_a_store_over_our_gateway_keeps_its_promise(promise: Guarantee) -> None:
    async with store_over_gateway() as running:
        await promise(running)


@pytest.mark.e2e
@every_promise
async def test_a_store_over_etcd_keeps_its_promise(promise: Guarantee) -> None:
    async with store_over_etcd() as running:
        await promise(running)


@pytest.mark.e2e
async def test_conditional_changes_have_the_results_of_the_built_in_store() -> None:
    choose = random.Random(1).choice
    async with store_over_etcd() as running:
        model = await running.system.spawn(child(Store, MemoryLog(), name="model"))
        for store in (model, running.store):
            await store.ask(LeaseGrant(600, 2**62))
        for number in range(200):
            key, revisions = (
                choose("aä"),
                {value.key: value.mod_revision for value in (await model.ask(Range(""))).values},
            )
            parts = choose([None, (b"%d" % number, bytes(number)), (None, b"status"), (None, None, b"")])
            expect = choose([0, 1, *[revisions.get(key, 0)] * 4])
            lease = choose([0, 0, 2**62, 9]) if parts and None not in parts and expect == revisions.get(key, 0) else 0
            batch = Batch([Change(key, parts, expect, choose([None, {"node": str(number)}]), lease)])
            assert await running.store.ask(batch) == await model.ask(batch)
            assert await running.store.ask(Range("")) == await model.ask(Range(""))


@pytest.mark.e2e
async def test_of_two_concurrent_creations_one_succeeds_at_its_own_revision() -> None:
    async with store_over_etcd() as running:
        await write(running, put("first"))
        changes = [put(f"a/{number}", expect=0) for number in range(600)]
        replies = await asyncio.gather(write(running, *changes), write(running, *changes[:20]))
        created = [
            (change.key, result.revision)
            for reply in replies
            for change, result in zip(changes, reply.results, strict=False)
            if result.outcome is ChangeOutcome.DONE
        ]
        stored_values = (await running.store.ask(Range("a/"))).values
        assert sorted(created) == [(value.key, value.mod_revision) for value in stored_values]
        assert sorted(revision for _, revision in created) == list(range(2, 602))


@pytest.mark.real_loop
async def test_a_progress_frame_does_not_pass_events_that_wait_for_a_write() -> None:
    async with store_over_gateway() as running:
        actor = EtcdStore([running.url])
        store, stream = await running.system.spawn(child(lambda: actor, name="second")), await subscribe(running)
        await write(running, put("a/1"))
        watch = await store.ask(Watch(stream.ref, prefix="a/"))
        actor._writes_in_flight += 1
        await write(running, put("a/2"))
        await store.ask(Range(""))
        await store.tell(WatchCredit(watch.watch, 0))
        assert (await stream.frame()).revision == 1


@pytest.mark.real_loop
async def test_two_stores_over_one_etcd_see_each_others_writes() -> None:
    async with store_over_gateway() as running:
        other = RunningStore(running.system, running.store, running.restart)
        first = running.store
        url = running.url
        other.store = await running.system.spawn(child(lambda: EtcdStore([url]), name="second"))
        await write(running, put("a/1"))
        assert await list_keys(other) == ["a/1"]
        await write(other, put("a/1", None, b"theirs", None))
        running.store = first
        reply = await running.store.ask(Range(""))
        assert reply.values[0].parts == (b"meta", b"theirs", b"rest")


@pytest.mark.real_loop
async def test_keys_of_others_are_not_ours() -> None:
    async with store_over_gateway() as running:
        await running.system.ref("store").ask(Batch([Change("somebody/else", (b"x",))]))
        await write(running, put("a/1"))
        assert await list_keys(running) == ["a/1"]


@pytest.mark.real_loop
async def test_a_history_that_etcd_forgot_begins_where_etcds_does() -> None:
    async with store_over_gateway() as running:
        await write(running, *[put(f"a/{number}", b"%d" % number) for number in range(4)])
        from orchestrator.store.protocol import Compact

        await running.store.ask(Compact(3))
        await running.restart()
        assert await list_keys(running, revision=3) == ["a/0", "a/1", "a/2"]
        with pytest.raises(Refused, match="compacted"):
            await list_keys(running, revision=2)


@pytest.mark.real_loop
async def test_causes_and_earlier_values_come_from_the_mirror() -> None:
    async with store_over_gateway() as running:
        await write(running, put("a/1", b"old", cause=msgpack.packb(["me", "a/1", 0])))
        reply = await write(running, put("a/1", b"new", cause=msgpack.packb(["you", "a/1", 1])))
        steps = await running.store.ask(GetCauses(reply.revision))
        assert [(step.revision, step.actor) for step in steps] == [(2, "you"), (1, "me")]
        assert [parts for _, parts in await running.store.ask(GetRecentValues("a/1"))] == [(b"old",), (b"new",)]


@pytest.mark.real_loop
async def test_a_transaction_compares_values_and_is_retried_safely() -> None:
    async with store_over_gateway() as running:
        await write(running, put("a/1", b"one"))
        right = Compare("a/1", CompareTarget.VALUE, CompareRelation.EQUAL, b"one")
        first = await running.store.ask(Txn([right], [put("a/2"), put("a/1", b"two")], request_id="r"))
        assert first.succeeded
        assert await running.store.ask(Txn([right], [put("a/2"), put("a/1", b"two")], request_id="r")) == first
        second = await running.store.ask(Txn([right], [put("a/3")], [Change("a/2", None)]))
        assert not second.succeeded
        assert await list_keys(running) == ["a/1"]


@pytest.mark.real_loop
async def test_requests_fail_while_a_proxy_cannot_reach_etcd() -> None:
    async with store_over_gateway() as running:
        await a_watch_sees_every_change_once_in_order(running)
        await running.system.stop_actor(running.system.ref("gateway"))
        for request, code in ((Batch([put("a/1")]), "unknown"), (Get(["a/1"]), "unavailable")):
            with pytest.raises(Refused) as caught:
                await running.store.ask(request, timeout=30)
            assert caught.value.code == code


@pytest.mark.real_loop
async def test_a_store_whose_first_lease_grant_fails_takes_writes_that_may_be_retried(monkeypatch) -> None:
    class FailingFirstGrant(EtcdClient):
        failed = False

        async def call(self, method, body, **options):
            if method is LEASE_GRANT and not self.failed:
                self.failed = True
                raise EtcdUnavailable("no leader")
            return await super().call(method, body, **options)

    async with store_over_gateway() as made:
        monkeypatch.setattr("orchestrator.store.etcd_backend.store.EtcdClient", FailingFirstGrant)
        store = EtcdStore([made.url])
        ref = await made.system.spawn(child(lambda: store, name="second"))
        await ref.ask(Batch([put("a/1")], request_id="retried"))
        assert store._client.failed
        assert await list_keys(made) == ["a/1"]
        stored_values = (await made.system.ref("store").ask(Range(""))).values
        assert any(value.lease for value in stored_values), "the stored reply expires"
