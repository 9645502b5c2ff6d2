"""Claims and volumes: binding, provisioning, reclaiming, protection of objects in use."""

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STORAGECLASSES,
    VOLUMEATTRIBUTESCLASSES,
)
from orchestrator.controllers.volumes.binder import VolumeBinder
from orchestrator.controllers.volumes.default_class import build_default_storage_class
from orchestrator.controllers.volumes.protection import (
    ATTRIBUTES_FINALIZER,
    CLAIM_FINALIZER,
    VOLUME_FINALIZER,
    AttributesClassProtectionController,
    ClaimProtectionController,
    VolumeProtectionController,
)
from tests.controllers.harness import ControllerHarness
from tests.controllers.machines import Machine, start_provisioner
from tests.controllers.volume_builders import claim, get_claim_binding, get_volume_phase, node, pod_with_claim, volume


async def test_a_claim_gets_the_smallest_volume_that_is_large_enough() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        for name, size in (("small", "500Mi"), ("large", "5Gi"), ("middle", "2Gi")):
            await harness.client.create(PERSISTENTVOLUMES, volume(name, size))
        await harness.settle()
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        await harness.settle()
        assert await get_claim_binding(harness) == ("Bound", "middle")
        stored_claim = await harness.client.get(PERSISTENTVOLUMECLAIMS, "data", "default")
        assert stored_claim["status"]["capacity"] == {"storage": "2Gi"}
        assert [await get_volume_phase(harness, name) for name in ("small", "middle", "large")] == [
            "Available",
            "Bound",
            "Available",
        ]


@pytest.mark.parametrize(
    "spec",
    [
        {"storageClassName": "other"},
        {"accessModes": ["ReadWriteMany"]},
        {"volumeMode": "Block"},
        {"selector": {"matchLabels": {"tier": "gold"}}},
    ],
    ids=lambda spec: next(iter(spec)),
)
async def test_an_unsuitable_volume_is_not_bound(spec: Object) -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await harness.client.create(PERSISTENTVOLUMES, volume("one", labels={"tier": "silver"}))
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(**spec))
        await harness.settle()
        assert await get_claim_binding(harness) == ("Pending", "")


async def test_a_claim_that_names_a_volume_waits_for_it() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await harness.client.create(PERSISTENTVOLUMES, volume("other"))
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(volumeName="mine"))
        await harness.settle()
        assert await get_claim_binding(harness) == ("Pending", "mine")
        await harness.client.create(PERSISTENTVOLUMES, volume("mine"))
        await harness.settle(5.0)
        assert await get_claim_binding(harness) == ("Bound", "mine")


async def test_of_two_claims_for_one_volume_one_is_bound() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim("one"))
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim("two"))
        await harness.client.create(PERSISTENTVOLUMES, volume("only"))
        await harness.settle(5.0)
        assert sorted([await get_claim_binding(harness, "one"), await get_claim_binding(harness, "two")]) == [
            ("Bound", "only"),
            ("Pending", ""),
        ]


async def test_a_reserved_volume_is_for_its_claim_alone() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        reserved = volume("reserved", claimRef={"namespace": "default", "name": "data"})
        await harness.client.create(PERSISTENTVOLUMES, reserved)
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim("stranger"))
        await harness.settle()
        assert await get_claim_binding(harness, "stranger") == ("Pending", "")
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        await harness.settle()
        assert await get_claim_binding(harness) == ("Bound", "reserved")


async def test_a_volume_whose_claim_reference_has_only_a_uid_is_released() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await harness.client.create(PERSISTENTVOLUMES, volume("odd", claimRef={"uid": "a"}))
        await harness.settle()
        assert await get_volume_phase(harness, "odd") == "Released"


async def test_a_retained_volume_is_released_and_not_bound_again() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await harness.client.create(PERSISTENTVOLUMES, volume("kept"))
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        await harness.settle()
        await harness.client.delete(PERSISTENTVOLUMECLAIMS, "data", "default")
        await harness.settle()
        assert await get_volume_phase(harness, "kept") == "Released"
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        await harness.settle()
        assert await get_claim_binding(harness) == ("Pending", "")


async def test_a_claim_whose_volume_is_deleted_is_lost() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await harness.client.create(PERSISTENTVOLUMES, volume("doomed"))
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        await harness.settle()
        await harness.client.delete(PERSISTENTVOLUMES, "doomed")
        await harness.settle()
        assert await get_claim_binding(harness) == ("Lost", "doomed")


async def test_a_volume_without_a_deleter_fails() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await harness.client.create(PERSISTENTVOLUMES, volume("odd", persistentVolumeReclaimPolicy="Delete"))
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        await harness.settle()
        await harness.client.delete(PERSISTENTVOLUMECLAIMS, "data", "default")
        await harness.settle()
        assert await get_volume_phase(harness, "odd") == "Failed"


async def test_a_delayed_claim_waits_for_the_scheduler_even_if_its_pod_has_a_node() -> None:
    async with ControllerHarness.start() as harness:
        await harness.client.create(
            STORAGECLASSES, {**build_default_storage_class(), "volumeBindingMode": "WaitForFirstConsumer"}
        )
        await harness.start_controller(VolumeBinder)
        await start_provisioner(harness, Machine("n1"), Machine("n2"))
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(storageClassName="standard"))
        await harness.settle()
        assert await get_claim_binding(harness) == ("Pending", "")
        await harness.client.create(PODS, pod_with_claim(nodeName="n2"))
        await harness.settle()
        assert await get_claim_binding(harness) == ("Pending", "")
        selection = {"metadata": {"annotations": {"volume.kubernetes.io/selected-node": "n2"}}}
        await harness.client.patch(PERSISTENTVOLUMECLAIMS, "data", "default", selection)
        await harness.settle()
        assert (await get_claim_binding(harness))[0] == "Bound"
        terms = (await harness.objects(PERSISTENTVOLUMES))[0]["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"]
        assert terms[0]["matchExpressions"][0]["values"] == ["n2"]


async def test_the_node_selected_by_the_scheduler_decides_the_volume() -> None:
    async with ControllerHarness.start() as harness:
        await harness.client.create(
            STORAGECLASSES, {**build_default_storage_class(), "volumeBindingMode": "WaitForFirstConsumer"}
        )
        for name in ("n1", "n2"):
            await harness.client.create(NODES, node(name))
            term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [name]}]}
            affinity = {"required": {"nodeSelectorTerms": [term]}}
            local = volume(f"on-{name}", nodeAffinity=affinity, storageClassName="standard")
            await harness.client.create(PERSISTENTVOLUMES, local)
        await harness.start_controller(VolumeBinder)
        manifest = claim(storageClassName="standard")
        manifest["metadata"]["annotations"] = {"volume.kubernetes.io/selected-node": "n2"}
        await harness.client.create(PERSISTENTVOLUMECLAIMS, manifest)
        await harness.settle()
        assert await get_claim_binding(harness) == ("Bound", "on-n2")


async def test_a_claim_in_use_is_kept_until_its_pod_is_deleted() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(ClaimProtectionController)
        protected = claim()
        protected["metadata"]["finalizers"] = [CLAIM_FINALIZER]
        await harness.client.create(PERSISTENTVOLUMECLAIMS, protected)
        await harness.client.create(PODS, pod_with_claim(nodeName="n1"))
        await harness.settle()
        await harness.client.delete(PERSISTENTVOLUMECLAIMS, "data", "default")
        await harness.settle()
        assert len(await harness.objects(PERSISTENTVOLUMECLAIMS)) == 1
        await harness.client.delete(PODS, "user", "default")
        await harness.settle()
        assert await harness.objects(PERSISTENTVOLUMECLAIMS) == []


async def test_a_bound_volume_is_kept_until_its_claim_is_deleted() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await harness.start_controller(VolumeProtectionController)
        protected = volume("v")
        protected["metadata"]["finalizers"] = [VOLUME_FINALIZER]
        await harness.client.create(PERSISTENTVOLUMES, protected)
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim())
        await harness.settle()
        await harness.client.delete(PERSISTENTVOLUMES, "v")
        await harness.settle()
        assert len(await harness.objects(PERSISTENTVOLUMES)) == 1
        await harness.client.delete(PERSISTENTVOLUMECLAIMS, "data", "default")
        await harness.settle()
        assert await harness.objects(PERSISTENTVOLUMES) == []


async def test_a_volume_attributes_class_is_kept_until_no_claim_or_volume_names_it() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(AttributesClassProtectionController)
        for name in ("free", "used"):
            metadata = {"name": name, "finalizers": [ATTRIBUTES_FINALIZER]}
            await harness.client.create(
                VOLUMEATTRIBUTESCLASSES,
                {"metadata": metadata, "driverName": "csi.example.com", "parameters": {"iops": "100"}},
            )
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(volumeAttributesClassName="used"))
        source = {"hostPath": None, "csi": {"driver": "csi.example.com", "volumeHandle": "v"}}
        await harness.client.create(PERSISTENTVOLUMES, volume("v", volumeAttributesClassName="used", **source))
        await harness.settle()
        for name in ("free", "used"):
            await harness.client.delete(VOLUMEATTRIBUTESCLASSES, name)
        await harness.settle()
        assert [item["metadata"]["name"] for item in await harness.objects(VOLUMEATTRIBUTESCLASSES)] == ["used"]
        await harness.client.delete(PERSISTENTVOLUMECLAIMS, "data", "default")
        await harness.settle()
        assert len(await harness.objects(VOLUMEATTRIBUTESCLASSES)) == 1
        await harness.client.delete(PERSISTENTVOLUMES, "v")
        await harness.settle()
        assert await harness.objects(VOLUMEATTRIBUTESCLASSES) == []


async def test_a_provisioned_volume_grows_with_its_claim() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(VolumeBinder)
        await start_provisioner(harness)
        await harness.client.create(STORAGECLASSES, build_default_storage_class() | {"allowVolumeExpansion": True})
        await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(storageClassName="standard"))
        await harness.settle()
        change = {"spec": {"resources": {"requests": {"storage": "3Gi"}}}}
        await harness.client.patch(PERSISTENTVOLUMECLAIMS, "data", "default", change)
        await harness.settle()
        stored_claim = await harness.client.get(PERSISTENTVOLUMECLAIMS, "data", "default")
        assert stored_claim["status"]["capacity"] == {"storage": "3Gi"}
