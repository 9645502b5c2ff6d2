"""A node with a CSI driver."""

import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from grpclib.server import Server

from orchestrator.client.client import Client
from orchestrator.client.kinds import CSIDRIVERS, NODES
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.volumes import CsiVolumes
from orchestrator.kubelet.volumes.mounts import VolumeMounter
from orchestrator.kubelet.volumes.sources import VolumeSources
from tests.csi.driver import NAME, DirectoryDriver, fake_mount
from tests.support.harness import InformerHarness
from tests.support.polling import wait_until

NODE = "n1"
HANDLE = "volume-1"


class CsiNodeHarness:
    """A node with a driver."""

    def __init__(self, harness: InformerHarness, folder: Path) -> None:
        self.client: Client = harness.client
        self.system = harness.system
        self.folder = folder
        self.clock = harness.system.clock
        self.root = KubeletRoot(folder, folder.resolve() / "kubelet")
        self.root.prepare()
        self.driver = DirectoryDriver(folder / "driver", NODE, mount=fake_mount)
        self.server = Server([self.driver])
        self.sources = VolumeSources(harness.client, self.clock)
        self.kubelet()

    def kubelet(self) -> None:
        self.csi = CsiVolumes(self.client, NODE, self.root, self.sources, self.clock, self.folder / "csi.json")
        self.mounts = VolumeMounter(self.root, self.sources, self.csi)

    async def register(self) -> None:
        await self.server.start(path=str(self.root.real / "plugins_registry/driver.sock"))
        await self.csi.open()
        await wait_until(lambda: self.asked("NotifyRegistrationStatus"))

    def asked(self, method: str) -> list[Any]:
        return [request for name, request in self.driver.asked if name == method]

    def target(self, uid: str = "u1", volume: str = "pv") -> Path:
        return self.root.real / f"pods/{uid}/volumes/kubernetes.io~csi/{volume}/mount"


@asynccontextmanager
async def start_node(**driver: Any) -> AsyncIterator[CsiNodeHarness]:
    """Start a node with a registered driver. ``driver`` is the spec of the CSIDriver."""
    async with InformerHarness.start() as harness:
        with tempfile.TemporaryDirectory() as folder:
            node = CsiNodeHarness(harness, Path(folder))
            await harness.client.create(NODES, {"apiVersion": "v1", "kind": "Node", "metadata": {"name": NODE}})
            spec = {"attachRequired": False, "volumeLifecycleModes": ["Persistent", "Ephemeral"], **driver}
            csi_driver = {
                "apiVersion": "storage.k8s.io/v1",
                "kind": "CSIDriver",
                "metadata": {"name": NAME},
                "spec": spec,
            }
            await harness.client.create(CSIDRIVERS, csi_driver)
            (node.folder / "driver/volumes" / HANDLE).mkdir()
            await node.register()
            try:
                yield node
            finally:
                await node.csi.close()
                node.server.close()
                await node.server.wait_closed()
