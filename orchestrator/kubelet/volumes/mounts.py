"""Volumes that must be mounted before a container can use them: those of CSI drivers and NFS servers."""

from __future__ import annotations

from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.node_usage import Disk
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.volumes import CsiVolumes
from orchestrator.kubelet.csi.wanted import Wanted, of_pod, of_volume
from orchestrator.kubelet.pod import Pod
from orchestrator.kubelet.runtime.cri.address import EXTRA
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.figures import disk_usage
from orchestrator.kubelet.volumes.nfs import Export, NfsVolumes, export_of
from orchestrator.kubelet.volumes.patience import within
from orchestrator.kubelet.volumes.readers import Readers, readers_of
from orchestrator.kubelet.volumes.sources import Sources, claim_name

KINDS = ("csi", "nfs", "persistentVolumeClaim", "ephemeral")
"""The volume types that may be backed by a CSI driver or an NFS server."""


class Mounts:
    """One per node. ``csi`` is None where the libraries for it are not installed."""

    def __init__(self, root: KubeletRoot, sources: Sources, csi: CsiVolumes | None) -> None:
        self.root = root
        self.csi = csi
        self._sources = sources
        self._nfs = NfsVolumes(root)

    async def prepare(self, pod: Pod, volume: Object, readers: Readers) -> bool:
        """Mount a volume of a pod. False if it is neither a CSI nor an NFS volume. Raises ``RuntimeFailure``."""
        wanted = await self._wanted(pod, volume)
        match wanted:
            case Wanted():
                claim = "" if wanted.ephemeral else claim_name(pod, volume)
                await self._drivers().prepare(pod, volume["name"], wanted, readers, claim)
            case Export():
                await self._nfs.prepare(pod.uid, volume["name"], wanted)
        return wanted is not None

    async def find(self, pod: Pod, spec: Object, volume: Object) -> Path | None:
        """The mount point of a CSI or NFS volume, else None. Raises ``RuntimeFailure`` if the mount does not answer."""
        wanted = await self._wanted(pod, volume)
        if wanted is None:
            return None
        # Mount the volume again if needed, because volumes are unmounted when a pod's sandbox ends.
        await self.prepare(pod, volume, readers_of(spec))
        if isinstance(wanted, Export):
            return await self._nfs.find(pod.uid, volume["name"])
        return await self._drivers().find(pod.uid, wanted)

    async def usage(self, pod: Pod, volume: Object) -> Disk | None:
        """The usage of a mounted CSI or NFS volume, else None. Raises ``RuntimeFailure`` and ``OSError``."""
        wanted = await self._wanted(pod, volume)
        match wanted:
            case Wanted():
                return await self._drivers().usage(pod.uid, volume["name"], wanted)
            case Export():
                path = await self._nfs.find(pod.uid, volume["name"])
                return await within(path, lambda: disk_usage(path))
        return None

    async def release(self, uid: str) -> None:
        """Unmount the volumes of a pod whose containers have ended."""
        if self.csi is not None:
            await self.csi.release(uid)
        await self._nfs.release(uid)

    def _drivers(self) -> CsiVolumes:
        if self.csi is None:
            raise RuntimeFailure("FailedMount", f"CSI volumes need more libraries: {EXTRA}")
        return self.csi

    async def _wanted(self, pod: Pod, volume: Object) -> Wanted | Export | None:
        if "csi" in volume:
            return of_pod(pod.uid, volume, pod.metadata.namespace)
        if "nfs" in volume:
            return export_of(volume["nfs"])
        if not any(kind in volume for kind in KINDS):
            return None
        found = await self._sources.behind(pod, volume)
        spec, read_only = found.get("spec") or {}, bool((volume.get("persistentVolumeClaim") or {}).get("readOnly"))
        if "csi" in spec:
            return of_volume(found, read_only=read_only)
        if "nfs" in spec:
            return export_of(spec["nfs"], tuple(spec.get("mountOptions") or ()), read_only=read_only)
        return None
