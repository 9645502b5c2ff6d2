"""Garbage collection: background, foreground, orphans, cycles."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONFIGMAPS, EVENTS, PERSISTENTVOLUMES, PODS, REPLICASETS, SECRETS, Kind
from orchestrator.controllers.api.garbage_collector import GarbageCollector
from orchestrator.controllers.workloads.replicaset import ReplicaSetController
from orchestrator.store.protocol import Changes, Refusal, WatchEnded
from tests.controllers.harness import ControllerHarness, replicaset
from tests.controllers.volume_builders import volume


async def create_owned(
    harness: ControllerHarness, name: str, *owners: Object, kind: Kind = CONFIGMAPS, block: bool = True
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
    content = volume(name) if kind == PERSISTENTVOLUMES else {}
    return await harness.client.create(kind, content | {"apiVersion": "v1", "kind": kind.kind, "metadata": metadata})


async def list_names(harness: ControllerHarness, kind: Kind = CONFIGMAPS) -> list[str]:
    return sorted(obj["metadata"]["name"] for obj in await harness.objects(kind))


async def test_dependents_are_deleted_after_their_owner() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        await harness.start_controller(ReplicaSetController)
        await harness.client.create(REPLICASETS, replicaset(replicas=100))
        await harness.settle()
        assert len(await harness.objects(PODS)) == 100
        await harness.client.delete(REPLICASETS, "web", "default")
        await harness.settle()
        assert await harness.objects(PODS) == []


async def test_foreground_deletion_waits_for_blocking_dependents() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        owner = await create_owned(harness, "owner")
        child = await create_owned(harness, "child", owner)
        await harness.client.patch(CONFIGMAPS, "child", "default", {"metadata": {"finalizers": ["example.com/hold"]}})
        await harness.settle()
        await harness.client.delete(CONFIGMAPS, "owner", "default", propagation="Foreground")
        await harness.settle()
        assert await list_names(harness) == ["child", "owner"]
        assert (await harness.client.get(CONFIGMAPS, "child", "default"))["metadata"].get("deletionTimestamp")
        await harness.client.patch(CONFIGMAPS, "child", "default", {"metadata": {"finalizers": None}})
        await harness.settle()
        assert await list_names(harness) == []
        assert child["metadata"]["uid"] != owner["metadata"]["uid"]


async def test_orphaned_dependents_stay_without_the_owner_reference() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        owner = await create_owned(harness, "owner")
        await create_owned(harness, "child", owner)
        await harness.settle()
        await harness.client.delete(CONFIGMAPS, "owner", "default", propagation="Orphan")
        await harness.settle()
        assert await list_names(harness) == ["child"]
        assert not (await harness.client.get(CONFIGMAPS, "child", "default"))["metadata"].get("ownerReferences")


async def test_an_object_with_another_owner_stays_and_loses_the_dangling_reference() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        first, second = await create_owned(harness, "one"), await create_owned(harness, "two")
        await create_owned(harness, "child", first, second)
        await harness.settle()
        await harness.client.delete(CONFIGMAPS, "one", "default")
        await harness.settle()
        assert await list_names(harness) == ["child", "two"]
        references = (await harness.client.get(CONFIGMAPS, "child", "default"))["metadata"]["ownerReferences"]
        assert [reference["name"] for reference in references] == ["two"]


async def test_an_owner_that_never_existed_is_absent() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        ghost = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ghost", "uid": "u-1"}}
        await create_owned(harness, "child", ghost)
        await harness.settle()
        assert await list_names(harness) == []
        assert await list_names(harness, SECRETS) == []


async def test_an_owner_of_the_same_name_and_another_uid_is_absent() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        old = await create_owned(harness, "owner")
        await harness.client.delete(CONFIGMAPS, "owner", "default")
        await create_owned(harness, "owner")
        await create_owned(harness, "child", old)
        await harness.settle()
        assert await list_names(harness) == ["owner"]


async def test_an_owner_recreated_during_an_interrupted_watch_is_absent() -> None:
    interrupted = False

    def make_interruptible(informer):
        receive = informer.receive

        async def receive_or_end_watch(message):
            if interrupted and isinstance(message, Changes):
                message = WatchEnded(message.watch, message.tag, Refusal.STOPPED, "the store stops")
            return await receive(message)

        informer.receive = receive_or_end_watch
        return informer

    async with ControllerHarness.start() as harness:
        harness.informers = harness.create_informers(make_interruptible)
        await harness.start_controller(GarbageCollector)
        await create_owned(harness, "child", await create_owned(harness, "owner"))
        await harness.settle()
        interrupted = True
        await harness.client.delete(CONFIGMAPS, "owner", "default", propagation="Background")
        await create_owned(harness, "owner")
        await harness.compact()
        interrupted = False
        await harness.settle(10.0)
        assert await list_names(harness) == ["owner"]


async def test_a_cluster_scoped_object_with_a_namespaced_owner_stays() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        owner = await create_owned(harness, "owner")
        await create_owned(harness, "volume", owner, kind=PERSISTENTVOLUMES)
        await harness.settle()
        await harness.client.delete(CONFIGMAPS, "owner", "default")
        await harness.settle()
        assert await list_names(harness, PERSISTENTVOLUMES) == ["volume"]


async def test_an_object_whose_owner_is_in_another_namespace_is_deleted_with_an_event() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        owner = await create_owned(harness, "owner")
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["metadata"]["uid"]}
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "lost", "ownerReferences": [reference]}}
        await harness.client.create(SECRETS, secret, "kube-public")
        await harness.settle()
        assert await harness.objects(SECRETS, "kube-public") == []
        assert await list_names(harness) == ["owner"]
        assert [event["reason"] for event in await harness.objects(EVENTS, "kube-public")] == [
            "OwnerRefInvalidNamespace"
        ]


async def test_a_cycle_of_blocking_owners_is_deleted() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        first = await create_owned(harness, "one")
        second = await create_owned(harness, "two", first)
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "two", "uid": second["metadata"]["uid"]}
        change = {"metadata": {"ownerReferences": [{**reference, "blockOwnerDeletion": True}]}}
        await harness.client.patch(CONFIGMAPS, "one", "default", change)
        await harness.settle()
        await harness.client.delete(CONFIGMAPS, "one", "default", propagation="Foreground")
        await harness.settle(5.0)
        assert await list_names(harness) == []


async def test_a_waiting_owner_loses_its_non_blocking_and_its_new_dependents() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(GarbageCollector)
        owner = await create_owned(harness, "owner")
        await create_owned(harness, "blocking", owner)
        await harness.client.patch(
            CONFIGMAPS, "blocking", "default", {"metadata": {"finalizers": ["example.com/hold"]}}
        )
        await create_owned(harness, "non-blocking", owner, block=False)
        await harness.client.delete(CONFIGMAPS, "owner", "default", propagation="Foreground")
        await harness.settle()
        assert await list_names(harness) == ["blocking", "owner"]
        await create_owned(harness, "late", owner)
        await harness.settle()
        assert await list_names(harness) == ["blocking", "owner"]
