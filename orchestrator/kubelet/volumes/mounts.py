"""Volumes that must be mounted before a container can use them: CSI volumes, NFS exports and local disks."""

import asyncio
from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.nodes.usage import FilesystemStats
from orchestrator.extras import format_install_command
from orchestrator.kubelet.csi.links import VolumeLinks
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.volume_spec import CsiVolumeSpec, from_inline_volume, from_persistent_volume
from orchestrator.kubelet.csi.volumes import CsiVolumes
from orchestrator.kubelet.disks.volumes import LocalDisk, LocalDisks, locate_pod_mounts
from orchestrator.kubelet.mountinfo import has_writable_labels, read_mounts
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.proc_stats import disk_usage
from orchestrator.kubelet.volumes.access import VolumeAccess, read_volume_access
from orchestrator.kubelet.volumes.metrics import CSI_PLUGIN, LOCAL_PLUGIN, NFS_PLUGIN
from orchestrator.kubelet.volumes.mount_timeout import run_with_timeout
from orchestrator.kubelet.volumes.nfs import NfsExport, NfsVolumes, parse_export
from orchestrator.kubelet.volumes.sources import VolumeSources, claim_name

MOUNTABLE_VOLUME_TYPES = ("csi", "nfs", "persistentVolumeClaim", "ephemeral")
"""The volume types that may be backed by a CSI driver, an NFS server or a disk."""


class VolumeMounter:
    """Mounts the volumes of one node. ``csi`` is None where the libraries for CSI are not installed."""

    def __init__(
        self, root: KubeletRoot, sources: VolumeSources, csi: CsiVolumes | None, disks: LocalDisks | None = None
    ) -> None:
        self._disks = disks
        self.root = root
        self.csi = csi
        self.links = VolumeLinks(root.real / "pods")
        self._sources = sources
        self._nfs = NfsVolumes(root)

    async def prepare(self, pod: Pod, volume: Object, volume_access: VolumeAccess) -> str:
        """Mount a volume and return its plugin; "" if it needs no mount. Raises ``RuntimeFailure``."""
        source = await self._resolve_source(pod, volume)
        match source:
            case CsiVolumeSpec():
                claim = "" if source.ephemeral else claim_name(pod, volume)
                await self._require_csi().prepare(pod, volume["name"], source, volume_access, claim)
                return f"{CSI_PLUGIN}:{source.driver}"
            case NfsExport():
                await self._nfs.prepare(pod.uid, volume["name"], source)
                return NFS_PLUGIN
            case LocalDisk() if self._disks is not None:
                await self._disks.prepare(pod, claim_name(pod, volume), source, volume_access)
                return LOCAL_PLUGIN
        return ""

    async def confirm_capacity(self, pod: Pod, volume: Object) -> None:
        """Complete the expansion of a claimed volume that needs no mount."""
        if self._disks is not None:
            persistent_volume = await self._sources.get_bound_volume(pod, volume)
            await self._disks.confirm_capacity(pod, claim_name(pod, volume), persistent_volume)

    async def find_mount_point(self, pod: Pod, spec: Object, volume: Object) -> Path | None:
        """The mount point of a volume, if it has one. Raises ``RuntimeFailure`` if the mount does not answer."""
        source = await self._resolve_source(pod, volume)
        if source is None:
            return None
        # Mount the volume again if needed, because volumes are unmounted when a pod's sandbox ends.
        await self.prepare(pod, volume, read_volume_access(spec))
        if isinstance(source, LocalDisk):
            return locate_pod_mounts(self.root, pod.uid) / source.name
        if isinstance(source, NfsExport):
            return await self._nfs.find_mount_point(pod.uid, volume["name"])
        return await self._require_csi().mount_path(pod.uid, source)

    async def supports_relabel(self, pod: Pod, volume: Object, path: Path) -> bool | None:
        """Whether SELinux labels can be changed in a mounted volume at ``path``; None for other volumes."""
        source = await self._resolve_source(pod, volume)
        if source is None:
            return None
        return not isinstance(source, NfsExport) and has_writable_labels(path, await asyncio.to_thread(read_mounts))

    async def measure_usage(self, pod: Pod, volume: Object) -> FilesystemStats | None:
        """The usage of a mounted volume, else None. Raises ``RuntimeFailure`` and ``OSError``."""
        source = await self._resolve_source(pod, volume)
        match source:
            case CsiVolumeSpec():
                return await self._require_csi().usage(pod.uid, volume["name"], source)
            case NfsExport():
                path = await self._nfs.find_mount_point(pod.uid, volume["name"])
                return await run_with_timeout(path, lambda: disk_usage(path))
            case LocalDisk():
                path = locate_pod_mounts(self.root, pod.uid) / source.name
                return await run_with_timeout(path, lambda: disk_usage(path))
        return None

    async def release(self, uid: str) -> None:
        """Unmount the volumes of a pod whose containers have ended."""
        if self.csi is not None:
            await self.csi.release(uid)
        await self._nfs.release(uid)
        if self._disks is not None:
            await self._disks.release(uid)

    def _require_csi(self) -> CsiVolumes:
        if self.csi is None:
            raise RuntimeFailure("FailedMount", f"CSI volumes need more libraries: {format_install_command('cri')}")
        return self.csi

    async def _resolve_source(self, pod: Pod, volume: Object) -> CsiVolumeSpec | NfsExport | LocalDisk | None:
        if "csi" in volume:
            return from_inline_volume(pod.uid, volume, pod.metadata.namespace)
        if "nfs" in volume:
            return parse_export(volume["nfs"])
        if not any(kind in volume for kind in MOUNTABLE_VOLUME_TYPES):
            return None
        persistent_volume = await self._sources.get_bound_volume(pod, volume)
        spec, read_only = (
            persistent_volume.get("spec") or {},
            bool((volume.get("persistentVolumeClaim") or {}).get("readOnly")),
        )
        if "csi" in spec:
            return from_persistent_volume(persistent_volume, read_only=read_only)
        if "local" in spec and self._disks is not None:
            return await self._disks.find_disk(persistent_volume, read_only=read_only)
        if "nfs" in spec:
            return parse_export(spec["nfs"], tuple(spec.get("mountOptions") or ()), read_only=read_only)
        return None
