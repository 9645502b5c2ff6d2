"""Prepares the directories of PersistentVolumes for the pods of one node."""

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from actors.log import Log
from orchestrator.api.volumes import (
    get_volume_path,
    has_provisioned_directory,
    is_legacy_volume,
    list_volume_nodes,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.container_config.paths import check_paths
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.settings import PathMapping
from orchestrator.kubelet.volumes.access import VolumeAccess
from orchestrator.kubelet.volumes.holds import BACKUP, is_held
from orchestrator.kubelet.volumes.host_path import CREATED_TYPES, HostPathProvider
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories
from orchestrator.kubelet.volumes.mapped_paths import find_mapping, map_node_path
from orchestrator.kubelet.volumes.mount_options import asks_for_read_only, check_protections
from orchestrator.kubelet.volumes.node_files import NodeFiles
from orchestrator.kubelet.volumes.ownership import OwnerSetter, apply_fs_group, has_fs_group, keep_root_mismatched
from orchestrator.kubelet.volumes.pauses import record_written_volume
from orchestrator.kubelet.volumes.sources import VolumeSources

BEING_RESTORED = "`podium backup restore` is replacing the files of the claim"
BEING_READ = "`podium backup create` is reading the files of the claim"

log = Log(name="orchestrator.kubelet")


class VolumeLocation(NamedTuple):
    """Where a PersistentVolume is. ``managed``: ``fsGroup`` applies, which it never does to a hostPath of a user."""

    path: Path
    managed: bool
    created: bool = False
    """Whether the path was created if it was missing, which only a user's hostPath volume can ask for."""
    block: bool = False
    """Whether the volume is a block device, which containers use without a file system."""
    provisioned: bool = False
    """Whether the built-in provisioner has created the directory. Its files are not changed again for each pod."""
    options: tuple[str, ...] = ()
    """The volume's ``mountOptions``."""


class ClaimedVolumes:
    """The claimed volumes of a node's pods.

    As with local volumes in Kubernetes, only the first of several pods that use a volume applies its ``fsGroup``.
    """

    def __init__(
        self,
        sources: VolumeSources,
        local: LocalVolumeDirectories,
        path_provider: HostPathProvider,
        engine: OwnerSetter | None = None,
        host_paths: Sequence[PathMapping] = (),
        node_files: NodeFiles | None = None,
    ) -> None:
        self._host_paths = host_paths
        self._node_files = node_files
        self._sources = sources
        self._local = local
        self._path_provider = path_provider
        self._engine = engine
        self._groups: dict[Path, int] = {}
        self._users: dict[Path, set[str]] = {}
        """The UIDs of the pods that use each directory."""
        self.local_directories: dict[str, dict[str, Path]] = {}
        """For each pod, the directories of its managed volumes by the names of the PersistentVolumes."""
        self.mount_options: dict[str, dict[str, tuple[str, ...]]] = {}
        """For each pod, the ``mountOptions`` of its directories by the names of its volumes."""

    async def prepare(self, pod: Pod, volume: Object, volume_access: VolumeAccess, pod_folder: Path) -> None:
        location = await self._locate_volume(pod, volume)
        if location.block:
            if not await asyncio.to_thread(location.path.is_block_device):
                raise RuntimeFailure("FailedMount", f"expected a block device, found none at {location.path}")
            return
        if location.options:
            check_protections(await self._sources.get_bound_volume_name(pod, volume), location.options)
            self.mount_options.setdefault(pod.uid, {})[volume["name"]] = location.options
        users = self._users.setdefault(location.path, set())
        if location.provisioned and await asyncio.to_thread(is_held, location.path):
            users.discard(pod.uid)  # The new files need the pod's fsGroup.
            raise RuntimeFailure("FailedMount", BEING_RESTORED)
        if pod.uid in users:
            return
        group = volume_access.group if location.managed and not asks_for_read_only(location.options) else None
        await asyncio.to_thread(_ensure_path_exists, location)
        if location.provisioned and _may_write(pod, volume):
            await asyncio.to_thread(record_written_volume, pod_folder, location.path, pod.title)
        if group is not None and not users:
            read_only = bool((volume.get("persistentVolumeClaim") or {}).get("readOnly"))
            on_mismatch = volume_access.on_mismatch or (location.provisioned and not volume_access.always)
            before = await asyncio.to_thread(location.path.stat) if read_only and location.provisioned else None
            await self._apply_fs_group(location.path, group, read_only=read_only, on_mismatch=on_mismatch)
            if before is not None and not volume_access.on_mismatch:
                await asyncio.to_thread(keep_root_mismatched, location.path, before)
        elif group is not None and group not in (self._groups.get(location.path), location.path.stat().st_gid):
            log.warning("the volume is in use with another fsGroup", pod=pod.title, volume=volume["name"], group=group)
        if location.managed:
            name = await self._sources.get_bound_volume_name(pod, volume)
            self.local_directories.setdefault(pod.uid, {})[name] = location.path
        users.add(pod.uid)

    async def _apply_fs_group(self, path: Path, group: int, *, read_only: bool, on_mismatch: bool) -> None:
        self._groups[path] = group
        if self._engine is not None and self._engine.sets_owners:
            await self._engine.set_owners(path, {}, group, read_only=read_only, on_mismatch=on_mismatch)
        elif not (on_mismatch and await asyncio.to_thread(has_fs_group, path, group, read_only=read_only)):
            await asyncio.to_thread(apply_fs_group, path, group, read_only=read_only)

    async def find_path(self, pod: Pod, volume: Object) -> Path:
        """The path of a volume, checked again for each container, because a runtime creates a missing mount source."""
        location = await self._locate_volume(pod, volume)
        await asyncio.to_thread(_ensure_path_exists, location)
        if location.provisioned and await asyncio.to_thread(is_held, location.path):
            raise RuntimeFailure("FailedMount", BEING_RESTORED)
        if location.provisioned and await asyncio.to_thread(is_held, location.path, BACKUP):
            raise RuntimeFailure("FailedMount", BEING_READ)
        return location.path

    async def is_managed(self, pod: Pod, volume: Object) -> bool:
        """Whether the kubelet may change the owners and labels of the volume's files, unlike those of a hostPath."""
        return (await self._locate_volume(pod, volume)).managed

    async def _locate_volume(self, pod: Pod, volume: Object) -> VolumeLocation:
        """The directory of the PersistentVolume that the claim is bound to. It must be a path on this node."""
        volume_name = await self._sources.get_bound_volume_name(pod, volume)
        persistent_volume = await self._sources.get_persistent_volume(volume_name) or {}
        source = persistent_volume.get("spec", {})
        path = get_volume_path(source)
        if not path:
            raise RuntimeFailure("FailedMount", f'persistentvolume "{volume_name}" has no path on this node')
        check_paths(path, f'the path of persistentvolume "{volume_name}"', "FailedMount")
        block, options = source.get("volumeMode") == "Block", tuple(source.get("mountOptions") or ())
        annotations = persistent_volume.get("metadata", {}).get("annotations") or {}
        if has_provisioned_directory(annotations, source):
            directory = await self._locate_local_volume(volume_name, source)
            return VolumeLocation(directory, managed=True, provisioned=True, options=options)
        try:
            machine_path = await self._map_path(path, persistent_volume.get("metadata", {}))
            managed = "local" in source and not await self.is_path_read_only(path)
            if block or "hostPath" not in source:
                return VolumeLocation(machine_path, managed, block=block, options=options)
            kind = source["hostPath"].get("type") or ""
            machine_path = await self._path_provider.provide(pod, machine_path, kind)
        except OSError as error:
            raise RuntimeFailure("FailedMount", str(error)) from error
        return VolumeLocation(machine_path, managed, created=kind in CREATED_TYPES, options=options)

    async def _map_path(self, path: str, metadata: Object) -> Path:
        if self._node_files is None:
            return Path(map_node_path(self._host_paths, path))
        return await asyncio.to_thread(self._node_files.locate_persistent_volume, path, metadata)

    async def is_read_only(self, pod: Pod, volume: Object) -> bool:
        """Whether its ``mountOptions`` or the setting ``hostPaths`` forbid writes to the path of a claimed volume."""
        if asks_for_read_only(self.mount_options.get(pod.uid, {}).get(volume["name"], ())):
            return True
        if not self._host_paths and self._node_files is None:
            return False
        name = await self._sources.get_bound_volume_name(pod, volume)
        persistent_volume = await self._sources.get_persistent_volume(name) or {}
        source, annotations = (
            persistent_volume.get("spec", {}),
            persistent_volume.get("metadata", {}).get("annotations"),
        )
        if has_provisioned_directory(annotations or {}, source):
            return False
        return await self.is_path_read_only(get_volume_path(source))

    async def is_path_read_only(self, path: str) -> bool:
        """Whether the node forbids writes to one of its paths."""
        if (mapping := find_mapping(self._host_paths, path)) is not None:
            return mapping.read_only
        return self._node_files is not None and await asyncio.to_thread(self._node_files.is_read_only, path)

    async def _locate_local_volume(self, name: str, spec: Object) -> Path:
        """The directory of a volume of the built-in provisioner. Raises ``RuntimeFailure`` if another machine holds the
        volume, or no machine does yet."""
        legacy = is_legacy_volume(spec)
        path = await asyncio.to_thread(self._local.resolve_path, get_volume_path(spec), legacy=legacy)
        if not spec.get("nodeAffinity"):
            if legacy and (await asyncio.to_thread(self._local.describe_directory, path)).has_files:
                return path
            spec = await self._sources.wait_for_node_affinity(name)
        holders = list_volume_nodes(spec)
        if holders and set(holders).isdisjoint(self._local.nodes):
            raise RuntimeFailure("FailedMount", f'persistentvolume "{name}" is on the machine of node {holders[0]}')
        return path

    def forget_pod(self, pod_uid: str) -> None:
        self.local_directories.pop(pod_uid, None)
        self.mount_options.pop(pod_uid, None)
        for path, users in list(self._users.items()):
            users.discard(pod_uid)
            if not users:
                del self._users[path]
                self._groups.pop(path, None)


def _ensure_path_exists(location: VolumeLocation) -> None:
    """Raise ``RuntimeFailure`` for a missing path, so that a pod never gets an empty directory in place of its data."""
    try:
        if not location.created and not location.path.exists():
            raise RuntimeFailure("FailedMount", f'path "{location.path}" does not exist')
    except OSError as error:
        raise RuntimeFailure("FailedMount", str(error)) from error


def _may_write(pod: Pod, volume: Object) -> bool:
    mounts = (mount for container in pod.all_containers() for mount in container.volume_mounts or ())
    is_read_only = (volume.get("persistentVolumeClaim") or {}).get("readOnly")
    return not is_read_only and any(mount.name == volume["name"] and not mount.read_only for mount in mounts)
