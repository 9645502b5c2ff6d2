"""VolumeAttachments: which node a volume is attached to, and when it is detached."""

from typing import Any

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.kinds import (
    CSIDRIVERS,
    EVENTS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    VOLUMEATTACHMENTS,
)
from orchestrator.controllers.volumes.attachment import OUT_OF_SERVICE, UNMOUNT_SECONDS, AttachDetachController
from orchestrator.kubelet.csi.volume_spec import attachment_name
from tests.controllers.harness import ControllerHarness, bare_pod
from tests.controllers.volume_builders import claim, node, read_samples

DRIVER = "disks.example.com"
IN_USE = f"kubernetes.io/csi/{DRIVER}^disk-1"


async def create_nodes_and_claim(
    harness: ControllerHarness, *, mode: str = "ReadWriteOnce", required: bool = True
) -> None:
    """Start the controller, and create two nodes, a driver and a bound claim."""
    await harness.start_controller(AttachDetachController)
    for name in ("n1", "n2"):
        await harness.client.create(NODES, node(name))
    driver = {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": DRIVER}}
    await harness.client.create(CSIDRIVERS, {**driver, "spec": {"attachRequired": required}})
    await harness.client.create(PERSISTENTVOLUMECLAIMS, claim(volumeName="pv", accessModes=[mode]))
    reference = {"namespace": "default", "name": "data"}
    spec = {"csi": {"driver": DRIVER, "volumeHandle": "disk-1"}, "accessModes": [mode], "claimRef": reference}
    spec["capacity"] = {"storage": "1Gi"}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv"}, "spec": spec}
    await harness.client.create(PERSISTENTVOLUMES, volume)
    await harness.settle()


async def create_pod_with_claim(harness: ControllerHarness, name: str, node: str) -> Object:
    volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]
    pod = await harness.client.create(PODS, bare_pod(name, {}, volumes=volumes, nodeName=node))
    await harness.settle()
    return pod


async def list_attached_nodes(harness: ControllerHarness) -> list[str]:
    return sorted(attachment["spec"]["nodeName"] for attachment in await harness.objects(VOLUMEATTACHMENTS))


async def patch_node_status(harness: ControllerHarness, name: str, **status: Any) -> None:
    await harness.client.patch(NODES, name, document={"status": status}, subresource="status")
    await harness.settle()


async def test_a_volume_is_attached_to_the_node_of_its_pod() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        assert await list_attached_nodes(harness) == []
        await create_pod_with_claim(harness, "a", "n1")
        [attachment] = await harness.objects(VOLUMEATTACHMENTS)
        assert attachment["spec"] == {"attacher": DRIVER, "nodeName": "n1", "source": {"persistentVolumeName": "pv"}}
        assert attachment["metadata"]["name"] == attachment_name("disk-1", DRIVER, "n1")


async def test_a_driver_that_does_not_attach_gets_no_attachment() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness, required=False)
        await create_pod_with_claim(harness, "a", "n1")
        assert await list_attached_nodes(harness) == []


async def test_a_volume_of_one_node_waits_until_the_other_has_unmounted_it() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        await create_pod_with_claim(harness, "a", "n1")
        await patch_node_status(harness, "n1", volumesInUse=[IN_USE])
        await create_pod_with_claim(harness, "b", "n2")
        assert await list_attached_nodes(harness) == ["n1"]
        [event] = [item for item in await harness.objects(EVENTS) if item["reason"] == "FailedAttachVolume"]
        assert event["message"].endswith("Volume is already used by pod(s) a")
        await harness.client.delete(PODS, "a", "default")
        await harness.settle(60.0)
        assert await list_attached_nodes(harness) == ["n1"]
        await patch_node_status(harness, "n1", volumesInUse=None)
        assert await list_attached_nodes(harness) == ["n2"]


async def test_a_shared_volume_is_attached_to_all_nodes_of_its_pods() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness, mode="ReadWriteMany")
        await create_pod_with_claim(harness, "a", "n1")
        await create_pod_with_claim(harness, "b", "n2")
        assert await list_attached_nodes(harness) == ["n1", "n2"]


async def test_a_finished_pod_does_not_use_its_volume() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        pod = await create_pod_with_claim(harness, "a", "n1")
        await harness.client.update_status(PODS, {**pod, "status": {"phase": "Succeeded"}})
        await harness.settle()
        assert await list_attached_nodes(harness) == []


async def test_a_volume_is_detached_from_a_node_that_is_lost_for_long() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        await create_pod_with_claim(harness, "a", "n1")
        timestamp = rfc3339(harness.system.clock.time())
        conditions = [{"type": "Ready", "status": "Unknown", "lastTransitionTime": timestamp}]
        await patch_node_status(harness, "n1", volumesInUse=[IN_USE], conditions=conditions)
        await harness.client.delete(PODS, "a", "default")
        await harness.settle(UNMOUNT_SECONDS / 2)
        assert await list_attached_nodes(harness) == ["n1"]
        await harness.settle(UNMOUNT_SECONDS)
        assert await list_attached_nodes(harness) == []


async def test_a_volume_is_detached_at_once_from_a_node_that_is_out_of_service() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        await create_pod_with_claim(harness, "a", "n1")
        await patch_node_status(harness, "n1", volumesInUse=[IN_USE])
        await harness.client.delete(PODS, "a", "default")
        await harness.settle()
        taints = [{"key": OUT_OF_SERVICE, "effect": "NoExecute"}]
        await harness.client.patch(NODES, "n1", document={"spec": {"taints": taints}})
        await harness.settle()
        assert await list_attached_nodes(harness) == []


async def test_an_attachment_of_somebody_else_stays_without_its_volume() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        await create_pod_with_claim(harness, "a", "n1")
        spec = {"attacher": DRIVER, "nodeName": "n2", "source": {"persistentVolumeName": "unknown"}}
        attachment = {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "VolumeAttachment",
            "metadata": {"name": "own"},
            "spec": spec,
        }
        await harness.client.create(VOLUMEATTACHMENTS, attachment)
        await harness.client.delete(PERSISTENTVOLUMES, "pv")
        await harness.settle()
        assert await list_attached_nodes(harness) == ["n2"]


async def test_a_lost_node_gets_the_whole_time_to_unmount_after_its_pod_is_deleted() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        await create_pod_with_claim(harness, "a", "n1")
        conditions = [{"type": "Ready", "status": "Unknown", "lastTransitionTime": rfc3339(0)}]
        await patch_node_status(harness, "n1", volumesInUse=[IN_USE], conditions=conditions)
        await harness.client.delete(PODS, "a", "default")
        await harness.settle(UNMOUNT_SECONDS - 10)
        assert await list_attached_nodes(harness) == ["n1"]
        await harness.settle(20)
        assert await list_attached_nodes(harness) == []


async def test_a_volume_is_attached_without_any_driver_object() -> None:
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        await harness.client.delete(CSIDRIVERS, DRIVER)
        await harness.settle()
        await create_pod_with_claim(harness, "a", "n1")
        assert await list_attached_nodes(harness) == ["n1"]


async def test_the_result_of_an_attachment_shows_in_events_and_in_the_node() -> None:
    async def get_attached_volumes():
        return (await harness.client.get(NODES, "n1")).get("status", {}).get("volumesAttached")

    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        pod = await create_pod_with_claim(harness, "a", "n1")
        await harness.client.update_status(PODS, {**pod, "status": {"phase": "Pending"}})
        for status in ({"attached": False, "attachError": {"message": "no free slot"}}, {"attached": True}):
            assert await get_attached_volumes() is None
            [attachment] = await harness.objects(VOLUMEATTACHMENTS)
            await harness.client.update_status(VOLUMEATTACHMENTS, {**attachment, "status": status})
            await harness.settle()
        assert await get_attached_volumes() == [{"name": IN_USE, "devicePath": ""}]
        assert {event["reason"]: event["message"] for event in await harness.objects(EVENTS)} == {
            "FailedAttachVolume": 'AttachVolume.Attach failed for volume "pv" : no free slot',
            "SuccessfulAttachVolume": 'AttachVolume.Attach succeeded for volume "pv"',
        }
        await harness.client.delete(PODS, "a", "default")
        await harness.settle()
        assert await get_attached_volumes() is None


async def test_attachments_are_counted_and_timed():
    plugin, gauge = f"kubernetes.io/csi:{DRIVER}", "attachdetach_controller_total_volumes"
    async with ControllerHarness.start() as harness:
        await create_nodes_and_claim(harness)
        for name in "ab":
            await create_pod_with_claim(harness, name, "n1")
        assert read_samples(harness, gauge) == {(plugin, "desired_state_of_world"): 1}
        await harness.settle(30)
        [attachment] = await harness.objects(VOLUMEATTACHMENTS)
        await harness.client.update_status(VOLUMEATTACHMENTS, attachment | {"status": {"attached": True}})
        await harness.settle(100)
        assert read_samples(harness, gauge)[plugin, "actual_state_of_world"] == 1
        for name in "ab":
            await harness.client.delete(PODS, name, "default")
        await harness.settle()
        assert read_samples(harness, gauge) == {}
        durations = read_samples(harness, "storage_operation_duration_seconds")
        assert durations == {
            (plugin, "volume_attach"): (1, pytest.approx(30, abs=5)),
            (plugin, "volume_detach"): (1, 0),
        }
