"""Encrypted Secrets in a real etcd, and in Podium's own gateway."""

import json
from base64 import b64decode
from pathlib import Path

import pytest

from actors import Refused, StartFailed, System, child
from orchestrator.cluster.members import encryption
from orchestrator.cluster.members.encryption import ENCRYPTION, EncryptionGate, rewrite_secrets, switch_key
from orchestrator.cluster.members.etcd_group import GROUP, Group
from orchestrator.store.etcd_backend.batches import EtcdBatchWriter
from orchestrator.store.etcd_backend.client import EtcdClient
from orchestrator.store.etcd_backend.encryption import EncryptionRecord, GetKeysInUse, read_key_name
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.etcd_backend.store import EtcdStore
from orchestrator.store.log.encryption import rotate_keys
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change, ChangeOutcome, Get, Txn
from orchestrator.store.store import Store
from tests.store.etcd_stores import call_etcd, encode_key, put, start_store
from tests.support.archives import extract_archive

SECRET = "core/secrets/default/a"
RELEASED = Path(__file__).with_name("released") / "encryption-record.tar.xz"
"""What release 0.6.0 left in etcd after it had stored ``SECRET`` and changed the key, and its key file."""


async def read_stored(url):
    return (await call_etcd(url, "kv/range", {"key": encode_key(f"podium/{SECRET}")}))["kvs"][0]


async def use_new_key(store, key_file):
    name = rotate_keys(key_file)
    await ENCRYPTION.update(store, lambda record: EncryptionRecord(name))
    return name


@pytest.mark.real_loop
@pytest.mark.parametrize("build_request", [Batch, lambda changes: Txn([], changes)], ids=["batch", "txn"])
async def test_each_kind_of_write_is_encrypted_and_each_reply_is_decrypted(url, tmp_path, build_request):
    async with start_store(url, key_file=tmp_path / "keys") as store:
        await use_new_key(store, tmp_path / "keys")
        for change in Change(SECRET, (b"password", b"old"), 0), Change(SECRET, (None, b"new")):
            await store.ask(build_request([change]))
            assert b"password" not in b64decode((await read_stored(url))["value"])
        [value] = (await store.ask(Get([SECRET]))).values
        assert value.parts == (b"password", b"new")
        assert (await store.ask(build_request([Change(SECRET, None)]))).results[0].previous == value


@pytest.mark.real_loop
async def test_a_store_needs_only_the_current_key_and_never_generates_one(url, tmp_path):
    keys = tmp_path / "keys"
    async with start_store(url, key_file=keys) as store:
        for number in range(encryption.PAGE_KEYS + 1):
            await put(store, SECRET + "a" * number)
        name = ""
        for _ in range(2):
            previous, name = name, await use_new_key(store, keys)
            assert await store.ask(GetKeysInUse()) == {previous, name}
            await rewrite_secrets(store)
            assert read_key_name(b64decode((await read_stored(url))["value"])) == name
    keys.write_text(keys.read_text().split()[0])
    async with start_store(url, key_file=keys) as store:
        assert (await store.ask(Get([SECRET]))).values[0].parts == (b"value",)
        assert await store.ask(GetKeysInUse()) == {name}
    keys.unlink()
    with pytest.raises(StartFailed, match=f"encrypted with key {name}"):
        async with start_store(url, key_file=keys):
            pass
    assert not keys.exists()


@pytest.mark.real_loop
async def test_a_daemon_that_has_missed_the_switch_writes_no_plaintext(url, tmp_path):
    async with start_store(url, key_file=tmp_path / "keys") as store:
        await use_new_key(store, tmp_path / "keys")
    client = EtcdClient([url])
    writer = EtcdBatchWriter(client, EtcdMirror("podium/", tmp_path / "keys"), "podium/", lambda: 0)
    reply = await writer.write_batch(Batch([Change(SECRET, (b"password",), 0)]))
    await client.close()
    assert reply.results[0].outcome is ChangeOutcome.CONFLICT


@pytest.mark.real_loop
async def test_a_value_is_not_decrypted_under_another_name(url, tmp_path):
    async with start_store(url, key_file=tmp_path / "keys") as store:
        await use_new_key(store, tmp_path / "keys")
        await put(store, SECRET)
        stored = await read_stored(url)
        await call_etcd(url, "kv/put", {"key": encode_key(f"podium/{SECRET}2"), "value": stored["value"]})
        assert (await store.ask(Get([f"{SECRET}2"]))).values[0].parts == (b64decode(stored["value"]),)


async def test_a_key_is_used_only_when_every_member_holds_it(tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    name, _ = rotate_keys(first), rotate_keys(second)
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        await GROUP.update(store, lambda group: Group({1: "", 2: ""}))
        for member, keys, reason in (1, first, "no answer from member 2"), (2, second, "is missing at member 2"):
            await system.spawn(child(EncryptionGate, store, member, keys, name=keys.name))
            with pytest.raises(Refused, match=reason):
                await switch_key(store, name, system.clock)
            assert not (await ENCRYPTION.read(store)).key
        second.write_text(second.read_text() + first.read_text())
        await switch_key(store, name, system.clock)
        assert (await ENCRYPTION.read(store)).key == name


async def test_a_replaced_key_is_used_again_only_with_consent(tmp_path):
    old, new = rotate_keys(tmp_path / "keys"), rotate_keys(tmp_path / "keys")
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog(), name="store"))
        released_record = f'{{"key":"{old}","proposedKey":"","answers":{{}}}}'
        await store.ask(Batch([Change(ENCRYPTION.key, (released_record.encode(),))]))
        await system.spawn(child(EncryptionGate, store, 0, tmp_path / "keys", name="gate"))
        for name in new, new, "", new:
            await switch_key(store, name, system.clock)
            with pytest.raises(Refused, match=f"key {old} is retired"):
                await switch_key(store, old, system.clock)
            assert (await ENCRYPTION.read(store)).key == name
        await switch_key(store, old, system.clock, allow_retired=True)
        assert (await ENCRYPTION.read(store)).list_used_keys() == (new, old)


@pytest.mark.real_loop
async def test_the_key_in_a_released_record_opens_its_secrets_and_is_retired_by_the_next_key(url, tmp_path):
    extract_archive(RELEASED, tmp_path)
    for entry in json.loads((tmp_path / "etcd.json").read_text()):
        await call_etcd(url, "kv/put", entry)
    keys, old = tmp_path / "keys", read_key_name(b64decode((await read_stored(url))["value"]))
    async with System() as system:
        store = await system.spawn(child(lambda: EtcdStore([url], key_file=keys), name="store"))
        await system.spawn(child(EncryptionGate, store, 0, keys, name="gate"))
        assert await ENCRYPTION.read(store) == EncryptionRecord(old)
        assert (await store.ask(Get([SECRET]))).values[0].parts == (b"password",)
        await switch_key(store, new := rotate_keys(keys), system.clock)
        with pytest.raises(Refused, match=f"key {old} is retired"):
            await switch_key(store, old, system.clock)
        assert await ENCRYPTION.read(store) == EncryptionRecord(new, earlier_keys=(old,))
