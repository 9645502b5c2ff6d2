"""VolumeAttachments: which node a volume is attached to, and when it is detached."""

from __future__ import annotations

from typing import Any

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
from orchestrator.controllers.volumes.attachment import OUT_OF_SERVICE, UNMOUNT_SECONDS, VolumeAttachments
from orchestrator.kubelet.csi.volume_spec import attachment_name
from tests.controllers.harness import ControllerHarness, bare_pod
from tests.controllers.test_volumes import claim, node

DRIVER = "disks.example.com"
IN_USE = f"kubernetes.io/csi/{DRIVER}^disk-1"


async def prepare(s: ControllerHarness, *, mode: str = "ReadWriteOnce", required: bool = True) -> None:
    """Two nodes, a driver and a bound claim."""
    await s.start_controller(VolumeAttachments)
    for name in ("n1", "n2"):
        await s.client.create(NODES, node(name))
    driver = {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": DRIVER}}
    await s.client.create(CSIDRIVERS, {**driver, "spec": {"attachRequired": required}})
    await s.client.create(PERSISTENTVOLUMECLAIMS, claim(volumeName="pv", accessModes=[mode]))
    reference = {"namespace": "default", "name": "data"}
    spec = {"csi": {"driver": DRIVER, "volumeHandle": "disk-1"}, "accessModes": [mode], "claimRef": reference}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv"}, "spec": spec}
    await s.client.create(PERSISTENTVOLUMES, volume)
    await s.settle()


async def use(s: ControllerHarness, name: str, node: str) -> Object:
    volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]
    made = await s.client.create(PODS, bare_pod(name, {}, volumes=volumes, nodeName=node))
    await s.settle()
    return made


async def attachments(s: ControllerHarness) -> list[str]:
    return sorted(one["spec"]["nodeName"] for one in await s.objects(VOLUMEATTACHMENTS))


async def set_node(s: ControllerHarness, name: str, **status: Any) -> None:
    await s.client.patch(NODES, name, document={"status": status}, subresource="status")
    await s.settle()


async def test_a_volume_is_attached_to_the_node_of_its_pod() -> None:
    async with ControllerHarness.start() as s:
        await prepare(s)
        assert await attachments(s) == []
        await use(s, "a", "n1")
        [held] = await s.objects(VOLUMEATTACHMENTS)
        assert held["spec"] == {"attacher": DRIVER, "nodeName": "n1", "source": {"persistentVolumeName": "pv"}}
        assert held["metadata"]["name"] == attachment_name("disk-1", DRIVER, "n1")


async def test_a_driver_that_does_not_attach_gets_no_attachment() -> None:
    async with ControllerHarness.start() as s:
        await prepare(s, required=False)
        await use(s, "a", "n1")
        assert await attachments(s) == []


async def test_a_volume_of_one_node_waits_until_the_other_has_unmounted_it() -> None:
    async with ControllerHarness.start() as s:
        await prepare(s)
        await use(s, "a", "n1")
        await set_node(s, "n1", volumesInUse=[IN_USE])
        await use(s, "b", "n2")
        assert await attachments(s) == ["n1"]
        [event] = [one for one in await s.objects(EVENTS) if one["reason"] == "FailedAttachVolume"]
        assert "Multi-Attach error" in event["message"]
        await s.client.delete(PODS, "a", "default")
        await s.settle(60.0)
        assert await attachments(s) == ["n1"]
        await set_node(s, "n1", volumesInUse=None)
        assert await attachments(s) == ["n2"]


async def test_a_shared_volume_is_attached_to_all_nodes_of_its_pods() -> None:
    async with ControllerHarness.start() as s:
        await prepare(s, mode="ReadWriteMany")
        await use(s, "a", "n1")
        await use(s, "b", "n2")
        assert await attachments(s) == ["n1", "n2"]


async def test_a_finished_pod_does_not_use_its_volume() -> None:
    async with ControllerHarness.start() as s:
        await prepare(s)
        made = await use(s, "a", "n1")
        await s.client.update_status(PODS, {**made, "status": {"phase": "Succeeded"}})
        await s.settle()
        assert await attachments(s) == []


async def test_a_volume_is_detached_from_a_node_that_is_lost_for_long() -> None:
    async with ControllerHarness.start() as s:
        await prepare(s)
        await use(s, "a", "n1")
        moment = rfc3339(s.system.clock.time())
        conditions = [{"type": "Ready", "status": "Unknown", "lastTransitionTime": moment}]
        await set_node(s, "n1", volumesInUse=[IN_USE], conditions=conditions)
        await s.client.delete(PODS, "a", "default")
        await s.settle(UNMOUNT_SECONDS / 2)
        assert await attachments(s) == ["n1"]
        await s.settle(UNMOUNT_SECONDS)
        assert await attachments(s) == []


async def test_a_volume_is_detached_at_once_from_a_node_that_is_out_of_service() -> None:
    async with ControllerHarness.start() as s:
        await prepare(s)
        await use(s, "a", "n1")
        await set_node(s, "n1", volumesInUse=[IN_USE])
        await s.client.delete(PODS, "a", "default")
        await s.settle()
        taints = [{"key": OUT_OF_SERVICE, "effect": "NoExecute"}]
        await s.client.patch(NODES, "n1", document={"spec": {"taints": taints}})
        await s.settle()
        assert await attachments(s) == []


async def test_an_attachment_of_somebody_else_stays_without_its_volume() -> None:
    async with ControllerHarness.start() as s:
        await prepare(s)
        await use(s, "a", "n1")
        spec = {"attacher": DRIVER, "nodeName": "n2", "source": {"persistentVolumeName": "unknown"}}
        made = {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "VolumeAttachment",
            "metadata": {"name": "own"},
            "spec": spec,
        }
        await s.client.create(VOLUMEATTACHMENTS, made)
        await s.client.delete(PERSISTENTVOLUMES, "pv")
        await s.settle()
        assert await attachments(s) == ["n2"]
