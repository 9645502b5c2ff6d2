"""Which data directories may use a store."""

import asyncio

from actors import System, child
from orchestrator.apimachinery.encoded import encode
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.incarnation.gate import ID_KEY
from orchestrator.cluster.incarnation.ownership import AUTHORITY_FIELDS, OwnershipGate
from orchestrator.cluster.incarnation.record import update_incarnation_record
from orchestrator.pki.key_directory import KeyDirectory
from orchestrator.pki.keyring import CLUSTER_CA, add_key, create_entry, retire_old_keys
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import Batch, Change
from orchestrator.store.store import Store

NOW = 1_800_000_000


def update_keys(data_dir, change=lambda keyring: keyring):
    keys = KeyDirectory(data_dir / "pki")
    with keys.lock():
        return keys.update_keyring(change, NOW).format_authorities()


def rotate_authority(keyring):
    return retire_old_keys(add_key(keyring, CLUSTER_CA, create_entry(CLUSTER_CA, NOW), NOW), CLUSTER_CA)


async def is_accepted(store, data_dir):
    update_keys(data_dir)
    try:
        await OwnershipGate(store, data_dir, "etcd://etcd:2379").start()
    except StartError:
        return False
    return True


async def publish_cluster(store, authorities):
    objects = {key: {"metadata": {}, "data": {field: authorities}} for key, field in AUTHORITY_FIELDS.items()}
    objects[ID_KEY] = {"metadata": {"uid": "id"}}
    await store.ask(Batch([Change(key, encode(obj).parts()) for key, obj in objects.items()]))


async def test_one_of_two_new_clusters_gets_an_empty_store(tmp_path):
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog()))
        for _ in range(2):
            assert await asyncio.gather(*(is_accepted(store, tmp_path / name) for name in "ab")) == [True, False]


async def test_rotated_keys_are_accepted_before_and_after_they_are_published(tmp_path):
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog()))
        for authorities in (update_keys(tmp_path), update_keys(tmp_path, rotate_authority)):
            await publish_cluster(store, authorities)
            assert await is_accepted(store, tmp_path)
            assert not await is_accepted(store, tmp_path / "other")


async def test_a_recorded_id_decides_even_if_two_clusters_share_their_authority(tmp_path):
    async with System() as system:
        store = await system.spawn(child(Store, MemoryLog()))
        await publish_cluster(store, update_keys(tmp_path))
        for cluster_id in ("id", "other"):
            update_incarnation_record(tmp_path, cluster_id=cluster_id)
            assert await is_accepted(store, tmp_path) is (cluster_id == "id")
