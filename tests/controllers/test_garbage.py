"""Garbage collection: background, foreground, orphans, cycles."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONFIGMAPS, EVENTS, PERSISTENTVOLUMES, PODS, REPLICASETS, SECRETS, Kind
from orchestrator.controllers.api.garbage_collector import GarbageCollector
from orchestrator.controllers.workloads.replicaset import ReplicaSetController
from orchestrator.store.protocol import Refusal
from tests.controllers.harness import ControllerHarness, replicaset


async def owned(
    s: ControllerHarness, name: str, *owners: Object, kind: Kind = CONFIGMAPS, block: bool = True
) -> Object:
    references = [
        {
            "apiVersion": owner["apiVersion"],
            "kind": owner["kind"],
            "name": owner["metadata"]["name"],
            "uid": owner["metadata"]["uid"],
            "blockOwnerDeletion": block,
        }
        for owner in owners
    ]
    metadata = {"name": name, "namespace": "default", "ownerReferences": references}
    return await s.client.create(kind, {"apiVersion": "v1", "kind": kind.kind, "metadata": metadata})


async def names(s: ControllerHarness, kind: Kind = CONFIGMAPS) -> list[str]:
    return sorted(held["metadata"]["name"] for held in await s.objects(kind))


async def test_dependents_are_deleted_after_their_owner() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        await s.start_controller(ReplicaSetController)
        await s.client.create(REPLICASETS, replicaset(replicas=100))
        await s.settle()
        assert len(await s.objects(PODS)) == 100
        await s.client.delete(REPLICASETS, "web", "default")
        await s.settle()
        assert await s.objects(PODS) == []


async def test_foreground_deletion_waits_for_blocking_dependents() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        owner = await owned(s, "owner")
        child = await owned(s, "child", owner)
        await s.client.patch(CONFIGMAPS, "child", "default", {"metadata": {"finalizers": ["example.com/hold"]}})
        await s.settle()
        await s.client.delete(CONFIGMAPS, "owner", "default", propagation="Foreground")
        await s.settle()
        assert await names(s) == ["child", "owner"]
        assert (await s.client.get(CONFIGMAPS, "child", "default"))["metadata"].get("deletionTimestamp")
        await s.client.patch(CONFIGMAPS, "child", "default", {"metadata": {"finalizers": None}})
        await s.settle()
        assert await names(s) == []
        assert child["metadata"]["uid"] != owner["metadata"]["uid"]


async def test_orphaned_dependents_stay_without_the_owner_reference() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        owner = await owned(s, "owner")
        await owned(s, "child", owner)
        await s.settle()
        await s.client.delete(CONFIGMAPS, "owner", "default", propagation="Orphan")
        await s.settle()
        assert await names(s) == ["child"]
        assert not (await s.client.get(CONFIGMAPS, "child", "default"))["metadata"].get("ownerReferences")


async def test_an_object_with_another_owner_stays_and_loses_the_dangling_reference() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        one, two = await owned(s, "one"), await owned(s, "two")
        await owned(s, "child", one, two)
        await s.settle()
        await s.client.delete(CONFIGMAPS, "one", "default")
        await s.settle()
        assert await names(s) == ["child", "two"]
        references = (await s.client.get(CONFIGMAPS, "child", "default"))["metadata"]["ownerReferences"]
        assert [held["name"] for held in references] == ["two"]


async def test_an_owner_that_never_existed_is_absent() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        ghost = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ghost", "uid": "u-1"}}
        await owned(s, "child", ghost)
        await s.settle()
        assert await names(s) == []
        assert await names(s, SECRETS) == []


async def test_an_owner_of_the_same_name_and_another_uid_is_absent() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        old = await owned(s, "owner")
        await s.client.delete(CONFIGMAPS, "owner", "default")
        await owned(s, "owner")
        await owned(s, "child", old)
        await s.settle()
        assert await names(s) == ["owner"]


async def test_an_owner_recreated_during_an_interrupted_watch_is_absent() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        await owned(s, "child", await owned(s, "owner"))
        await s.settle()
        s.fake_api.end_watches(Refusal.STOPPED)
        await s.client.delete(CONFIGMAPS, "owner", "default", propagation="Background")
        await owned(s, "owner")
        s.fake_api.forget_history()
        await s.settle(10.0)
        assert await names(s) == ["owner"]


async def test_a_cluster_scoped_object_with_a_namespaced_owner_stays() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        owner = await owned(s, "owner")
        await owned(s, "volume", owner, kind=PERSISTENTVOLUMES)
        await s.settle()
        await s.client.delete(CONFIGMAPS, "owner", "default")
        await s.settle()
        assert await names(s, PERSISTENTVOLUMES) == ["volume"]


async def test_an_object_whose_owner_is_in_another_namespace_is_deleted_with_an_event() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        owner = await owned(s, "owner")
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["metadata"]["uid"]}
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "lost", "ownerReferences": [reference]}}
        await s.client.create(SECRETS, secret, "team")
        await s.settle()
        assert await s.objects(SECRETS, "team") == []
        assert await names(s) == ["owner"]
        assert [held["reason"] for held in await s.objects(EVENTS, "team")] == ["OwnerRefInvalidNamespace"]


async def test_a_cycle_of_blocking_owners_is_deleted() -> None:
    async with ControllerHarness.start() as s:
        await s.start_controller(GarbageCollector)
        one = await owned(s, "one")
        two = await owned(s, "two", one)
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "two", "uid": two["metadata"]["uid"]}
        change = {"metadata": {"ownerReferences": [{**reference, "blockOwnerDeletion": True}]}}
        await s.client.patch(CONFIGMAPS, "one", "default", change)
        await s.settle()
        await s.client.delete(CONFIGMAPS, "one", "default", propagation="Foreground")
        await s.settle(5.0)
        assert await names(s) == []
