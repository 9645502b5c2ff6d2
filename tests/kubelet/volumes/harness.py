"""The volumes of one node in a temporary directory."""

import os
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator.api.volumes import build_node_affinity
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from orchestrator.client.nodes.volumes import ManageVolumeDirectory
from orchestrator.client.protocol import Identity
from orchestrator.kubelet.container_config.downward import PodPlacement
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volumes import PodVolumes
from tests.kubelet.pod_builders import container, manifest, view
from tests.kubelet.volumes.signer import InstantClock
from tests.support.harness import FakeApiHarness

GROUP = 4711 if os.geteuid() == 0 else os.getegid()
PLACEMENT = PodPlacement("node-1", "127.0.0.1", "", 1000, 1, 1)
PROVISIONED = {"metadata": {"name": "v", "annotations": {"pv.kubernetes.io/provisioned-by": "podium.io/local"}}}
CLAIM = {"name": "data", "persistentVolumeClaim": {"claimName": "c"}}


class VolumeHarness(FakeApiHarness):
    """Prepares the volumes of pods and shows their modes and groups."""

    IDENTITY = Identity("system:node:node-1")
    folder: Path
    volumes: PodVolumes

    def configure(self, **options: Any) -> None:
        """Create ``volumes`` with these arguments of ``PodVolumes``."""
        local = LocalVolumeDirectories(self.folder / "claims", ["node-1"])
        self.volumes = PodVolumes(self.folder / "volumes", self.sources, local=local, **options)

    async def find_path(self, name: str) -> Path:
        return await self.volumes.find_path(self.pod, self.spec, name)

    async def prepare(self, *volumes: dict[str, Any], uid: str = "u1", **security: Any) -> None:
        self.pod = view(manifest(container(), uid=uid))
        self.spec = {"containers": [{}], "volumes": list(volumes), "securityContext": security}
        await self.volumes.prepare(self.pod, self.spec, PLACEMENT)

    async def mode(self, name: str, file: str = "") -> tuple[str, int]:
        status = (await self.find_path(name) / file).stat()
        return oct(status.st_mode & 0o7777), status.st_gid

    async def provision(self, holder: str = "node-1") -> None:
        """A local volume that was provisioned before the data directory moved. It has no place without ``holder``."""
        spec: dict[str, Any] = {"hostPath": {"path": "/before/claims/data", "type": "Directory"}}
        await self.volumes.local.handle_request(ManageVolumeDirectory("create", spec["hostPath"]["path"]))
        await self.claim(
            **PROVISIONED, spec=spec | ({"nodeAffinity": build_node_affinity((holder,))} if holder else {})
        )

    async def claim(self, **source: Any) -> None:
        """A bound claim ``c`` with a volume of ``source``."""
        metadata = {"name": "c", "namespace": "default"}
        spec = {"volumeName": "v"}
        await self.client.create(
            PERSISTENTVOLUMECLAIMS, {"metadata": metadata, "spec": spec, "status": {"phase": "Bound"}}
        )
        await self.client.create(PERSISTENTVOLUMES, {"metadata": {"name": "v"}} | source)


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[VolumeHarness]:
    async with VolumeHarness.start() as harness:
        harness.folder = tmp_path
        harness.sources = VolumeSources(harness.client, InstantClock())
        harness.configure()
        yield harness
