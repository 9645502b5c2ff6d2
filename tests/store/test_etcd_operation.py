"""The store on a real etcd with TLS, with users, without space, without compaction, and with failing members."""

import asyncio
import signal
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from actors import Ref, Refused, System, child
from orchestrator.cluster.host.ports import find_free_ports
from orchestrator.health import count_missed_events
from orchestrator.pki import certificates
from orchestrator.store.etcd_backend import client as client_module
from orchestrator.store.etcd_backend import store as store_module
from orchestrator.store.etcd_backend.client import EtcdClient, EtcdRefused, EtcdUnavailable
from orchestrator.store.etcd_backend.messages import COMPACT, RANGE, STATUS, TXN
from orchestrator.store.etcd_backend.settings import EtcdSettings
from orchestrator.store.etcd_backend.store import EtcdStore
from orchestrator.store.mvcc.retention import Retention
from orchestrator.store.protocol import Batch, Change, ChangeOutcome, Compact, StoreStatus, Txn
from tests.store.etcd import find_etcd_binary, run_etcd, run_etcd_cluster
from tests.store.etcd_stores import (
    call_etcd,
    enable_authentication,
    encode_key,
    list_keys,
    put,
    read_start_failure,
    start_store,
)
from tests.store.grpc_bridge import run_bridge
from tests.support.degradations import read_causes
from tests.support.polling import wait_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e, pytest.mark.real_loop]


@pytest.fixture(autouse=True)
def short_start(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(store_module, "START_SECONDS", 3.0)


async def create(store: Ref[Any], *keys: str, value: bytes = b"value") -> set[ChangeOutcome]:
    """Write as the API server does."""
    reply = await store.ask(Batch([Change(key, (value,), expect=0) for key in keys]), 60)
    return {result.outcome for result in reply.results}


@pytest.fixture
def long_writes(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    bodies, call = [], EtcdClient.call

    async def record_call(client, method, body, **options):
        if method is TXN:
            bodies.append(body)
        return await call(client, method, body, **options)

    monkeypatch.setattr(EtcdClient, "call", record_call)
    return bodies


@pytest.mark.parametrize("streams", [1, 3])
async def test_the_limits_of_a_strict_etcd_are_kept(tmp_path: Path, long_writes: list[Any], streams: int) -> None:
    with run_etcd(tmp_path / "etcd", f"--max-concurrent-streams={streams}", "--max-request-bytes=400000") as url:
        async with start_store(url) as store:
            await put(store, "a/0")
            long_writes.clear()
            assert await create(store, *map(str, range(30)), value=bytes(300_000)) == {ChangeOutcome.DONE}
            assert not long_writes
            for size in (500_000, 3_000_000):
                with pytest.raises(Refused, match="large") as refusal:
                    await create(store, "large", value=bytes(size))
                assert refusal.value.code == "invalid"
            assert len(await list_keys(store)) == 31


async def test_a_write_to_a_hung_etcd_is_not_repeated_and_later_writes_succeed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, long_writes: list[Any]
) -> None:
    monkeypatch.setattr(client_module, "CALL_SECONDS", 2.0)
    with run_etcd_cluster([tmp_path / "etcd"]) as members:
        [(url, process)] = members.items()
        actor = EtcdStore([url])
        async with System() as system:
            store = await system.spawn(child(lambda: actor, name="store"))
            process.send_signal(signal.SIGSTOP)
            with pytest.raises(Refused) as write:
                await create(store, "a/1")
            with pytest.raises(Refused) as read:
                await list_keys(store)
            assert (write.value.code, read.value.code) == ("unknown", "unavailable")
            process.send_signal(signal.SIGCONT)
            await wait_until(lambda: actor._client.is_watching)
            assert not long_writes
            assert await create(store, "a/2") == {ChangeOutcome.DONE}


async def test_tls_verifies_both_sides(tmp_path: Path, long_writes: list[Any]) -> None:
    now = datetime.now(UTC)
    authority, other_authority = certificates.make_ca(now), certificates.make_ca(now, "other")
    authority.save(tmp_path, "ca")
    other_authority.save(tmp_path, "other")
    certificates.make_serving_cert(authority, now, ["localhost"]).save(tmp_path, "server")
    certificates.make_client_cert(authority, now, "podium").save(tmp_path, "client")
    options = ("--cert-file", f"{tmp_path}/server.crt", "--key-file", f"{tmp_path}/server.key", "--client-cert-auth")
    settings = EtcdSettings(tmp_path / "ca.crt", tmp_path / "client.crt", tmp_path / "client.key")
    with run_etcd(tmp_path / "etcd", *options, "--trusted-ca-file", f"{tmp_path}/ca.crt") as url:
        address = url.replace("https://127.0.0.1", "localhost")
        async with start_store(address, settings=settings) as store:
            await put(store, "a/1")
            long_writes.clear()
            assert await create(store, *map(str, range(600)), value=bytes(10_000)) == {ChangeOutcome.DONE}
            assert len(await list_keys(store)) == 601
            assert not long_writes
        async with start_store(address, settings=replace(settings, compact=False)) as store:
            assert len(await list_keys(store)) == 601
        unknown_server, unknown_client = await asyncio.gather(
            read_start_failure(address, replace(settings, ca_file=tmp_path / "other.crt")),
            read_start_failure(address, EtcdSettings(tmp_path / "ca.crt")),
        )
    assert "certificate verify failed" in unknown_server
    assert unknown_client.startswith(f"no etcd answers at https://{address}: the connection was closed")


async def test_a_client_certificate_names_the_user(tmp_path: Path) -> None:
    authority = certificates.make_ca(now := datetime.now(UTC))
    authority.save(tmp_path, "ca")
    certificates.make_serving_cert(authority, now, ["127.0.0.1"]).save(tmp_path, "server")
    for name in ("podium", "stranger"):
        certificates.make_client_cert(authority, now, name).save(tmp_path, name)
    known, unknown = (
        EtcdSettings(tmp_path / "ca.crt", tmp_path / f"{name}.crt", tmp_path / f"{name}.key")
        for name in ("podium", "stranger")
    )
    with run_etcd(tmp_path / "etcd", "--bcrypt-cost", "4", "--backend-batch-limit", "1") as url:
        await enable_authentication(url)
    options = ("--cert-file", f"{tmp_path}/server.crt", "--key-file", f"{tmp_path}/server.key", "--client-cert-auth")
    with run_etcd(tmp_path / "etcd", *options, "--trusted-ca-file", f"{tmp_path}/ca.crt") as url:
        async with start_store(url, settings=known) as store:
            assert (await put(store, "a/1"), await list_keys(store)) == (ChangeOutcome.DONE, ["a/1"])
        assert "permission denied" in await read_start_failure(url, unknown)


async def test_a_page_of_the_largest_values_is_read(tmp_path: Path) -> None:
    with run_etcd(tmp_path / "etcd") as url:
        async with start_store(url) as store:
            assert await create(store, *map(str, range(20)), value=bytes(1_400_000)) == {ChangeOutcome.DONE}
        client = EtcdClient([url])
        response = await client.call(RANGE, {"key": b"podium/", "range_end": b"podium0"})
        await client.close()
    assert [len(kv["value"]) // 1000 for kv in response["kvs"]] == [1400] * 20


async def test_a_learner_is_passed_over(tmp_path: Path) -> None:
    with run_etcd(tmp_path / "voter") as url:
        learner, peer = (f"http://127.0.0.1:{port}" for port in find_free_ports(2))
        added = await call_etcd(url, "cluster/member/add", {"peerURLs": [peer], "isLearner": True})
        peers = ",".join(f"{member.get('name', 'learner')}={member['peerURLs'][0]}" for member in added["members"])
        options = [f"--data-dir={tmp_path}/learner", f"--initial-cluster={peers}", "--initial-cluster-state=existing"]
        options += [f"--{flag}-client-urls={learner}" for flag in ("listen", "advertise")]
        options += [f"--{flag}-peer-urls={peer}" for flag in ("listen", "initial-advertise")]
        process = await asyncio.create_subprocess_exec(find_etcd_binary(), "--name=learner", *options)
        client = EtcdClient([learner])

        async def is_refused_by_learner() -> bool:
            with suppress(EtcdUnavailable):
                await client.read_revision("a")
            return "learner" in client.last_failure

        try:
            await wait_until(is_refused_by_learner, timeout_seconds=60)
            async with start_store(learner, url) as store:
                assert (await create(store, "a/1"), await list_keys(store)) == ({ChangeOutcome.DONE}, ["a/1"])
        finally:
            await client.close()
            process.kill()
            await process.wait()


async def test_a_user_logs_in_again_when_its_password_has_changed(tmp_path: Path, long_writes: list[Any]) -> None:
    for password in ("first", "second"):
        (tmp_path / password).write_text(f"{password}\n")
    (tmp_path / "current").write_text("first\n")
    settings = EtcdSettings(user="podium", password_file=tmp_path / "current")
    with run_etcd(tmp_path / "etcd", "--bcrypt-cost", "4") as url:
        await enable_authentication(url)
        wrong_password = replace(settings, password_file=tmp_path / "second")
        assert "invalid user ID or password" in await read_start_failure(url, wrong_password)
        assert "refuses Podium" in await read_start_failure(url, EtcdSettings())
        async with start_store(url, settings=settings) as store:
            await put(store, "a/1")
            root = EtcdSettings(user="root", password_file=tmp_path / "first")
            await call_etcd(url, "auth/user/changepw", {"name": "podium", "password": "second"}, root)
            (tmp_path / "current").write_text("second\n")
            await create(store, "a/2")
            await store.ask(Txn([], [Change("a/3", (b"value",))], request_id="retried"))
            long_writes.clear()
            await create(store, "a/4")
            assert await list_keys(store) == ["a/1", "a/2", "a/3", "a/4"]
            assert not long_writes


async def test_a_full_etcd_is_read_also_after_a_restart_and_written_once_it_has_room(tmp_path: Path) -> None:
    with run_etcd(tmp_path / "etcd", "--quota-backend-bytes", "2000000", "--backend-batch-limit", "1") as url:
        async with start_store(url) as store:
            outcomes = [await put(store, "a/1", bytes(500_000)) for _ in range(10)]
            assert outcomes[-1] is ChangeOutcome.NO_SPACE
            assert await create(store, "a/2") == {ChangeOutcome.NO_SPACE}
        async with start_store(url) as store:
            assert await list_keys(store) == ["a/1"]
            status = await store.ask(StoreStatus())
            assert status.full
            await call_etcd(url, "kv/compaction", {"revision": str(status.revision + 1), "physical": True})
            await call_etcd(url, "maintenance/defragment", {})
            alarm = {"action": "DEACTIVATE", "memberID": status.member, "alarm": "NOSPACE"}
            await call_etcd(url, "maintenance/alarm", alarm)
            assert await put(store, "a/2") is ChangeOutcome.DONE


async def test_without_compaction_only_the_mirror_forgets(tmp_path: Path) -> None:
    old_revision = {"key": encode_key("other"), "revision": "2"}
    with run_etcd(tmp_path / "etcd") as url:
        await call_etcd(url, "kv/put", {"key": encode_key("other")})
        async with start_store(url, settings=EtcdSettings(compact=False)) as store:
            for number in range(8):
                await put(store, f"a/{number}")
            assert (await store.ask(Compact(8))).revision == 8
            assert (await call_etcd(url, "kv/range", old_revision))["count"] == "1"
        async with start_store(url, retention=Retention(records=3), settings=EtcdSettings(compact=True)) as store:
            assert await list_keys(store) == [f"a/{number}" for number in range(8)]
            assert (await store.ask(StoreStatus())).compacted == 5, "the start does not replay all history"
            await store.ask(Compact(8))
            with pytest.raises(EtcdRefused, match="compacted"):
                await call_etcd(url, "kv/range", old_revision)


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "hung"])
async def test_the_store_runs_and_starts_without_the_first_member(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fault: signal.Signals
) -> None:
    for module in (client_module, store_module):
        monkeypatch.setattr(module, "CALL_SECONDS", 3.0)
    with run_etcd_cluster([tmp_path / name for name in ("one", "two", "three")]) as members:
        async with start_store(*members) as store:

            async def try_put() -> bool:
                with suppress(Refused):
                    return await put(store, "a/2") is ChangeOutcome.DONE
                return False

            await put(store, "a/1")
            next(iter(members.values())).send_signal(fault)
            await wait_until(try_put, timeout_seconds=60)
            assert await list_keys(store) == ["a/1", "a/2"]
        async with start_store(*members) as store:
            assert await list_keys(store) == ["a/1", "a/2"]


def silence_watch(actor: EtcdStore) -> None:
    """Deliver nothing but the end of the current watch."""
    watch = actor._client._watch_connection._calls_by_stream[1]
    notify = watch.notify

    def drop_data() -> None:
        watch.received.clear()
        notify()

    watch.notify = drop_data


async def test_a_watch_that_has_gone_silent_is_replaced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(store_module, "CALL_SECONDS", 0.5)
    with run_etcd(tmp_path / "etcd") as url:
        actor = EtcdStore([url])
        async with System() as system:
            store = await system.spawn(child(lambda: actor, name="store"))
            await put(store, "a/1")
            silence_watch(actor)
            await put(store, "a/2")
            assert await list_keys(store) == ["a/1", "a/2"]


async def test_a_silent_watch_is_noticed_although_nobody_reads(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(store_module, "CALL_SECONDS", 0.5)
    with run_etcd(tmp_path / "etcd") as url:
        actor = EtcdStore([url])
        async with System() as system, start_store(url) as other_store:
            await system.spawn(child(lambda: actor, name="store"))
            await wait_until(lambda: actor._client.is_watching)
            silence_watch(actor)
            await put(other_store, "a/1")
            await wait_until(lambda: "a/1" in actor._mirror.machine.live)
            assert count_missed_events(system) == {"etcd": 1}


async def test_requests_fail_if_no_watch_delivers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def stay_silent(start_revision: int) -> AsyncIterator[Any]:
        yield await asyncio.Event().wait()

    monkeypatch.setattr(store_module, "CALL_SECONDS", 0.2)
    with run_etcd(tmp_path / "etcd") as url:
        actor = EtcdStore([url])
        async with System() as system:
            store = await system.spawn(child(lambda: actor, name="store"))
            await put(store, "a/1")
            actor._client.watch = stay_silent
            actor._client.close_watch()
            with pytest.raises(Refused, match="its watch at revision") as write:
                await put(store, "a/2")
            with pytest.raises(Refused, match="its watch at revision") as read:
                await list_keys(store)
            assert (write.value.code, read.value.code) == ("unknown", "unavailable")


async def test_a_user_who_may_not_compact_is_reported_at_the_start_and_until_it_may(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(store_module, "COMPACT_MAX_SECONDS", 0.1)
    refused_methods = {COMPACT, STATUS}  # As recent versions of etcd do for users other than root.
    with run_etcd(tmp_path / "etcd") as url:
        async with run_bridge(url, refused_methods) as bridge, System() as system:
            await system.spawn(lambda: EtcdStore([bridge], settings=EtcdSettings(compact=False)))
            assert read_causes(system) == {}
            store = await system.spawn(lambda: EtcdStore([bridge]))
            assert read_causes(system) == {"etcd-compaction-permission": "etcdserver: permission denied"}
            await put(store, "a/1")
            assert (await store.ask(StoreStatus())).keys == 1
            refused_methods.clear()
            await wait_until(lambda: not read_causes(system))
            await call_etcd(url, "kv/range", {"key": "AA==", "revision": "1"})  # The checks have compacted nothing.
