"""Mounts the ``local`` PersistentVolumes whose path is a block device: once for the node, and from there for each pod.

The kernel's list of mounts is the actual state, so every step can be repeated, also by the next kubelet.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple
from weakref import WeakValueDictionary

from orchestrator.api.volumes import has_provisioned_directory
from orchestrator.apimachinery.encoded import Object
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.disks.file_systems import format_and_mount, grow_file_system, run_checked
from orchestrator.kubelet.mountinfo import is_mounted, mount_points_below, read_mounts
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.settings import PathMapping
from orchestrator.kubelet.volumes.access import VolumeAccess
from orchestrator.kubelet.volumes.expansion import GrowFileSystem, VolumeExpander
from orchestrator.kubelet.volumes.mapped_paths import find_mapping, map_node_path
from orchestrator.kubelet.volumes.mount_timeout import run_with_timeout
from orchestrator.kubelet.volumes.node_files import NodeFiles
from orchestrator.kubelet.volumes.ownership import apply_fs_group, has_fs_group

PLUGIN = "kubernetes.io~local-volume"

EXPANSION = BackgroundWork(
    "disk-expansion",
    "the file system of a local volume is not expanded",
    "check the conditions of the claim",
    expiry_seconds=60,
)

_device_locks: WeakValueDictionary[Path, asyncio.Lock] = WeakValueDictionary()
"""Several volumes and nodes can name one device, which must not be formatted twice."""


class LocalDisk(NamedTuple):
    name: str
    """The name of the PersistentVolume."""
    device: Path
    fs_type: str
    options: tuple[str, ...]
    size: str

    @property
    def read_only(self) -> bool:
        return "ro" in self.options


class LocalDisks:
    def __init__(
        self,
        root: KubeletRoot,
        expander: VolumeExpander,
        host_paths: Sequence[PathMapping] = (),
        node_files: NodeFiles | None = None,
    ) -> None:
        self._node_files = node_files
        self._root = root
        self._expander = expander
        self._host_paths = host_paths
        self._staging = root.real / "plugins/kubernetes.io/local-volume/mounts"
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def find_disk(self, volume: Object, *, read_only: bool) -> LocalDisk | None:
        """The disk of a ``local`` PersistentVolume; None for a directory and for a raw block volume."""
        spec, source = volume["spec"], volume["spec"]["local"]
        path = Path(map_node_path(self._host_paths, source["path"]))
        if spec.get("volumeMode") == "Block" or not (
            device := await run_with_timeout(path, lambda: _find_device(path))
        ):
            return None
        if (files := self._node_files) is not None and path != await asyncio.to_thread(
            files.locate_persistent_volume, source["path"], volume["metadata"]
        ):
            return None  # The machine has a link to a device at this path, but the node does not.
        mapping = find_mapping(self._host_paths, source["path"])
        options = (*(spec.get("mountOptions") or ()), *(["ro"] if read_only or (mapping and mapping.read_only) else ()))
        size = str(spec["capacity"]["storage"])
        return LocalDisk(volume["metadata"]["name"], device, source.get("fsType") or "ext4", options, size)

    async def prepare(self, pod: Pod, claim: str, disk: LocalDisk, volume_access: VolumeAccess) -> None:
        """Mount the disk for a pod, and expand its file system if that is due. Raises ``RuntimeFailure``."""
        async with self._locks.setdefault(disk.name, asyncio.Lock()):
            try:
                if not await asyncio.to_thread(is_mounted, locate_pod_mounts(self._root, pod.uid) / disk.name):
                    await self._mount_disk(pod, disk, volume_access)
            except OSError as failure:
                raise RuntimeFailure("FailedMount", f"failed to mount device {disk.device}: {failure}") from failure
            if not disk.read_only:
                folder = self._staging / disk.name
                await self._expand_claim(
                    pod, claim, disk.name, disk.size, lambda _: grow_file_system(disk.device, folder, disk.fs_type)
                )

    async def confirm_capacity(self, pod: Pod, claim: str, volume: Object) -> None:
        """Complete the expansion of a ``local`` directory or raw device, which has no file system to enlarge."""
        spec, metadata = volume.get("spec") or {}, volume.get("metadata") or {}
        if "local" in spec and not has_provisioned_directory(metadata.get("annotations") or {}, spec):
            await self._expand_claim(pod, claim, metadata["name"], str(spec["capacity"]["storage"]), _grow_nothing)

    async def _mount_disk(self, pod: Pod, disk: LocalDisk, volume_access: VolumeAccess) -> None:
        target, staging = locate_pod_mounts(self._root, pod.uid) / disk.name, self._staging / disk.name
        for folder in (target, staging):
            await asyncio.to_thread(folder.mkdir, parents=True, exist_ok=True)
        # If the node's directory became a shared mount later, that mount would hide these mounts.
        await asyncio.to_thread(self._root.enable_mount_propagation, staging)
        if not await asyncio.to_thread(is_mounted, staging):
            # Up to Podium 0.5, a pod got the device file instead of a file system.
            has_run = any(pod.last_container_status(container.name) for container in pod.all_containers())
            async with _device_locks.setdefault(disk.device, asyncio.Lock()):
                await format_and_mount(disk.device, staging, disk.fs_type, disk.options, may_format=not has_run)
        if not disk.read_only and not await self._is_in_use(disk.name):
            await asyncio.to_thread(_set_group, staging, volume_access)
        await run_checked("mount", "-o", "bind,ro" if disk.read_only else "bind", str(staging), str(target))

    async def _expand_claim(self, pod: Pod, claim: str, volume_name: str, size: str, grow: GrowFileSystem) -> None:
        try:
            await self._expander.expand(pod.metadata.namespace, claim, size, grow)
        except RuntimeFailure as failure:
            EXPANSION.report_failure(failure.message, subject=volume_name)
        else:
            EXPANSION.report_success(subject=volume_name)

    async def release(self, uid: str) -> None:
        """Unmount the disks of a pod. Raises ``RuntimeFailure``."""
        for target in await asyncio.to_thread(lambda: list(locate_pod_mounts(self._root, uid).glob("*"))):
            async with self._locks.setdefault(target.name, asyncio.Lock()):
                await _unmount(target)
                if not await self._is_in_use(target.name):
                    await _unmount(self._staging / target.name)
                    await asyncio.to_thread(_remove_empty_folders, self._staging / target.name)
                await asyncio.to_thread(_remove_empty_folders, target, *target.parents[:3])

    async def _is_in_use(self, name: str) -> bool:
        points = mount_points_below(self._root.real / "pods", await asyncio.to_thread(read_mounts))
        return any(point.endswith(f"/{PLUGIN}/{name}") for point in points)


def locate_pod_mounts(root: KubeletRoot, uid: str) -> Path:
    return root.real / "pods" / uid / "volumes" / PLUGIN


async def _grow_nothing(size_bytes: int) -> None:
    pass


def _find_device(path: Path) -> Path | None:
    with suppress(OSError):  # The path is then treated as a directory, whose check reports the error.
        if path.is_block_device():
            return path.resolve()
    return None


def _set_group(folder: Path, volume_access: VolumeAccess) -> None:
    group = volume_access.group
    if group is not None and not (volume_access.on_mismatch and has_fs_group(folder, group, read_only=False)):
        apply_fs_group(folder, group, read_only=False)


async def _unmount(folder: Path) -> None:
    if await asyncio.to_thread(is_mounted, folder):
        await run_checked("umount", "--recursive", str(folder))


def _remove_empty_folders(*folders: Path) -> None:
    with suppress(OSError):
        for folder in folders:
            folder.rmdir()
