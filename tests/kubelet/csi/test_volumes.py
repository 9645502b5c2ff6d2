"""Volumes of a CSI driver over its real socket: registration, mounts, growth, restarts."""

from __future__ import annotations

import asyncio
import json
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("grpclib")

from grpclib.server import Server

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client
from orchestrator.client.kinds import (
    CSIDRIVERS,
    CSINODES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    SECRETS,
    VOLUMEATTACHMENTS,
)
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.volume_spec import attachment_name
from orchestrator.kubelet.csi.volumes import CsiVolumes
from orchestrator.kubelet.pods.pod import Pod, PodMetadata, PodSpec
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.access import VolumeAccess
from orchestrator.kubelet.volumes.mounts import VolumeMounter
from orchestrator.kubelet.volumes.sources import VolumeSources
from tests.controllers.harness import ControllerHarness
from tests.csi.driver import NAME, TOPOLOGY, Driver, link
from tests.polling import wait_until

pytestmark = pytest.mark.real_loop
NODE = "n1"
VOLUME = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
HANDLE = "volume-1"


class Machine:
    """A node with a driver."""

    def __init__(self, s: ControllerHarness, folder: Path) -> None:
        self.client: Client = s.client
        self.folder = folder
        self.clock = s.system.clock
        self.root = KubeletRoot(folder, folder.resolve() / "kubelet")
        self.root.prepare()
        self.driver = Driver(folder / "driver", NODE, mount=link)
        self.server = Server([self.driver])
        self.sources = VolumeSources(s.client, self.clock)
        self.kubelet()

    def kubelet(self) -> None:
        self.csi = CsiVolumes(self.client, NODE, self.root, self.sources, self.clock, self.folder / "csi.json")
        self.mounts = VolumeMounter(self.root, self.sources, self.csi)

    async def register(self) -> None:
        await self.server.start(path=str(self.root.real / "plugins_registry/driver.sock"))
        await self.csi.open()
        await wait_until(self.registered)

    async def registered(self) -> bool:
        held = await self.client.list(CSINODES)
        return bool(held.items) and bool(held.objects()[0]["spec"]["drivers"])

    def asked(self, method: str) -> list[Any]:
        return [request for name, request in self.driver.asked if name == method]

    def target(self, uid: str = "u1", volume: str = "pv") -> Path:
        return self.root.real / f"pods/{uid}/volumes/kubernetes.io~csi/{volume}/mount"


@asynccontextmanager
async def machine(**driver: Any) -> AsyncIterator[Machine]:
    """``driver`` is the spec of the CSIDriver."""
    async with ControllerHarness.start() as s:
        with tempfile.TemporaryDirectory() as folder:
            one = Machine(s, Path(folder))
            await s.client.create(NODES, {"apiVersion": "v1", "kind": "Node", "metadata": {"name": NODE}})
            spec = {"attachRequired": False, "volumeLifecycleModes": ["Persistent", "Ephemeral"], **driver}
            about = {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": NAME}, "spec": spec}
            await s.client.create(CSIDRIVERS, about)
            (one.folder / "driver/volumes" / HANDLE).mkdir()
            await one.register()
            try:
                yield one
            finally:
                await one.csi.close()
                one.server.close()
                await one.server.wait_closed()


def pod(name: str = "p", uid: str = "u1") -> Pod:
    return Pod(
        PodMetadata(name=name, uid=uid, namespace="default"), PodSpec(containers=[], service_account_name="default")
    )


async def claim(client: Client, size: str = "1Gi", **source: Any) -> Object:
    """A bound claim with its volume."""
    metadata = {"name": "data", "namespace": "default"}
    status = {"phase": "Bound", "capacity": {"storage": size}}
    spec = {"volumeName": "pv", "accessModes": ["ReadWriteOnce"]}
    made = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec, "status": status}
    await client.create(PERSISTENTVOLUMECLAIMS, made)
    csi = {"driver": NAME, "volumeHandle": HANDLE, "volumeAttributes": {"tier": "gold"}, **source}
    spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": size}, "csi": csi, "mountOptions": ["noatime"]}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv"}, "spec": spec}
    return await client.create(PERSISTENTVOLUMES, volume)


async def test_a_registered_driver_is_in_the_csinode_and_the_nodes_labels() -> None:
    async with machine() as m:
        [held] = (await m.client.list(CSINODES)).objects()
        entry = {"name": NAME, "nodeID": NODE, "topologyKeys": [TOPOLOGY], "allocatable": {"count": 10}}
        assert held["spec"]["drivers"] == [entry]
        node = await m.client.get(NODES, NODE)
        assert node["metadata"]["labels"] == {TOPOLOGY: NODE}
        assert json.loads(node["metadata"]["annotations"]["csi.volume.kubernetes.io/nodeid"]) == {NAME: NODE}


async def test_a_driver_whose_socket_is_gone_leaves_the_csinode() -> None:
    async with machine() as m:
        (m.root.real / "plugins_registry/driver.sock").unlink()

        async def gone() -> bool:
            return not (await m.client.get(CSINODES, NODE))["spec"]["drivers"]

        await wait_until(gone)
        with pytest.raises(RuntimeFailure, match="not found in the list of registered CSI drivers"):
            m.csi.drivers.get(NAME)


async def test_a_claimed_volume_is_staged_once_and_published_for_each_pod() -> None:
    async with machine() as m:
        await claim(m.client)
        for uid in ("u1", "u2"):
            assert await m.mounts.prepare(pod(uid=uid), VOLUME, VolumeAccess())
        [staged] = m.asked("NodeStageVolume")
        assert (staged.volume_id, dict(staged.volume_context)) == (HANDLE, {"tier": "gold"})
        assert list(staged.volume_capability.mount.mount_flags) == ["noatime"]
        assert [one.target_path for one in m.asked("NodePublishVolume")] == [str(m.target("u1")), str(m.target("u2"))]
        await m.mounts.release("u1")
        assert m.asked("NodeUnstageVolume") == []
        await m.mounts.release("u2")
        assert [one.staging_target_path for one in m.asked("NodeUnstageVolume")] == [staged.staging_target_path]
        assert not m.target("u1").exists()
        assert list((m.root.real / "plugins").rglob("globalmount")) == []


async def test_an_attached_volume_waits_for_its_attachment_and_is_in_use() -> None:
    async with machine(attachRequired=True) as m:
        await claim(m.client)
        mounting = asyncio.create_task(m.mounts.prepare(pod(), VOLUME, VolumeAccess()))

        async def in_use() -> bool:
            return "volumesInUse" in (await m.client.get(NODES, NODE)).get("status", {})

        await wait_until(in_use)
        assert m.asked("NodeStageVolume") == []
        status = {"attached": True, "attachmentMetadata": {"device": "/dev/x"}}
        metadata = {"name": attachment_name(HANDLE, NAME, NODE)}
        made = {"apiVersion": "storage.k8s.io/v1", "kind": "VolumeAttachment", "metadata": metadata, "status": status}
        await m.client.create(VOLUMEATTACHMENTS, made)
        await mounting
        assert dict(m.asked("NodePublishVolume")[0].publish_context) == {"device": "/dev/x"}
        assert (await m.client.get(NODES, NODE))["status"]["volumesInUse"] == [f"kubernetes.io/csi/{NAME}^{HANDLE}"]
        await m.mounts.release("u1")

        async def unused() -> bool:
            return not (await m.client.get(NODES, NODE))["status"].get("volumesInUse")

        await wait_until(unused)


async def test_an_ephemeral_volume_learns_of_its_pod_and_gets_the_secret() -> None:
    async with machine(podInfoOnMount=True) as m:
        metadata = {"name": "key", "namespace": "default"}
        await m.client.create(
            SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"a": "Yg=="}}
        )
        source = {"driver": NAME, "readOnly": True, "nodePublishSecretRef": {"name": "key"}}
        await m.mounts.prepare(pod(), {"name": "scratch", "csi": source}, VolumeAccess())
        [asked] = m.asked("NodePublishVolume")
        assert asked.readonly
        assert dict(asked.secrets) == {"a": "b"}
        assert dict(asked.volume_context) == {
            "csi.storage.k8s.io/pod.name": "p",
            "csi.storage.k8s.io/pod.namespace": "default",
            "csi.storage.k8s.io/pod.uid": "u1",
            "csi.storage.k8s.io/serviceAccount.name": "default",
            "csi.storage.k8s.io/ephemeral": "true",
        }


async def test_an_ephemeral_volume_needs_a_driver_that_offers_it() -> None:
    async with machine(volumeLifecycleModes=["Persistent"]) as m:
        with pytest.raises(RuntimeFailure, match='volume mode "Ephemeral" not supported'):
            await m.mounts.prepare(pod(), {"name": "scratch", "csi": {"driver": NAME}}, VolumeAccess())


@pytest.mark.parametrize(("policy", "applied"), [("File", True), ("None", False), ("ReadWriteOnceWithFSType", False)])
async def test_the_files_get_the_group_that_the_driver_allows(policy: str, applied: bool) -> None:
    async with machine(fsGroupPolicy=policy) as m:
        await claim(m.client)
        await m.mounts.prepare(pod(), VOLUME, VolumeAccess(group=1234))
        assert (m.target().stat().st_mode & 0o2000 != 0) is applied


async def test_a_claim_that_was_enlarged_grows_on_the_node() -> None:
    async with machine() as m:
        await claim(m.client)
        await m.mounts.prepare(pod(), VOLUME, VolumeAccess())
        await m.client.patch(PERSISTENTVOLUMES, "pv", document={"spec": {"capacity": {"storage": "2Gi"}}})
        conditions = [{"type": "FileSystemResizePending", "status": "True"}]
        status = {"allocatedResourceStatuses": {"storage": "NodeResizePending"}, "conditions": conditions}
        await m.client.patch(
            PERSISTENTVOLUMECLAIMS, "data", "default", document={"status": status}, subresource="status"
        )
        m.sources._objects.clear()

        async def grown() -> bool:
            await m.mounts.prepare(pod(), VOLUME, VolumeAccess())
            held = await m.client.get(PERSISTENTVOLUMECLAIMS, "data", "default")
            return bool(held["status"]["capacity"] == {"storage": "2Gi"})

        await wait_until(grown)
        assert [one.capacity_range.required_bytes for one in m.asked("NodeExpandVolume")] == [2 * 2**30]
        assert "conditions" not in (await m.client.get(PERSISTENTVOLUMECLAIMS, "data", "default"))["status"]


async def test_a_volume_of_a_pod_that_was_deleted_without_a_kubelet_is_unmounted() -> None:
    async with machine() as m:
        await claim(m.client)
        spec = {"nodeName": NODE, "containers": []}
        made = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p", "namespace": "default"}, "spec": spec}
        kept = (await m.client.create(PODS, made))["metadata"]["uid"]
        for uid in ("u1", kept):
            await m.mounts.prepare(pod(uid=uid), VOLUME, VolumeAccess())
        await m.csi.close()
        m.kubelet()
        await m.csi.open()

        async def unmounted() -> bool:
            return not m.target("u1").exists()

        await wait_until(unmounted)
        assert m.target(kept).exists()


async def test_a_failing_unmount_is_repeated_until_the_driver_answers() -> None:
    async with machine() as m:
        await claim(m.client)
        await m.mounts.prepare(pod(), VOLUME, VolumeAccess())
        m.driver.failing.add("NodeUnpublishVolume")
        ending = asyncio.create_task(m.mounts.release("u1"))

        async def asked() -> bool:
            return bool(m.csi._releases)

        await wait_until(asked)
        with pytest.raises(RuntimeFailure, match="still being unmounted"):
            await m.mounts.prepare(pod(), VOLUME, VolumeAccess())
        m.driver.failing.clear()
        await ending
        assert not m.target().exists()
