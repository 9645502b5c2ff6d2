"""Creates and locates the volumes of the pods of one node."""

import asyncio
import shutil
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path

from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.nodes.usage import FilesystemStats
from orchestrator.kubelet.container_config.downward import PodPlacement
from orchestrator.kubelet.container_config.paths import check_paths, check_sub_path
from orchestrator.kubelet.csi.links import EMPTY_DIRS, LOCAL_DIRECTORIES
from orchestrator.kubelet.devices.plugins import DEFAULT_PLUGIN_FOLDER
from orchestrator.kubelet.logs.host_paths import is_pod_log_path, translate_host_path
from orchestrator.kubelet.logs.publisher import LogPublisher
from orchestrator.kubelet.metrics.registry import read_clock
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.resize import get_volume_bytes, spec_resources
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.proc_stats import disk_usage
from orchestrator.kubelet.runtime.runtime import FindLogins, Relabel
from orchestrator.kubelet.settings import PathMapping
from orchestrator.kubelet.volumes.access import VolumeAccess, read_volume_access
from orchestrator.kubelet.volumes.atomic import EngineOwnedFiles, depends_on_owners, write_atomically
from orchestrator.kubelet.volumes.claimed import ClaimedVolumes
from orchestrator.kubelet.volumes.host_path import HostPathProvider, is_missing
from orchestrator.kubelet.volumes.image import ImageVolumes
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories
from orchestrator.kubelet.volumes.mapped_paths import find_mapping, map_node_path
from orchestrator.kubelet.volumes.memory import (
    create_memory_volume,
    memory_volume_size,
    release_memory_volumes,
    resize_memory_volume,
)
from orchestrator.kubelet.volumes.metrics import LOCAL_PLUGIN, VolumeMetrics
from orchestrator.kubelet.volumes.mounts import VolumeMounter
from orchestrator.kubelet.volumes.node_files import NodeFiles, find_access
from orchestrator.kubelet.volumes.ownership import OwnerSetter, apply_fs_group
from orchestrator.kubelet.volumes.payload import build_volume_payload
from orchestrator.kubelet.volumes.removal import VOLUME_REMOVAL, RemoveDirectory, remove_directory
from orchestrator.kubelet.volumes.secret import (
    OLD_KERNEL,
    SEPARATE_ENGINE,
    create_secret_volume,
    holds_secrets,
    refuse_secret_on_disk,
    remove_secret_volume,
)
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volume_manager import build_mount_error

log = Log(name="orchestrator.kubelet")

FILE_VOLUME_TYPES = ("configMap", "secret", "downwardAPI", "projected")


class PodVolumes:
    """Creates, locates and removes the volumes of the pods of one node.

    Volumes are in ``<root>/<pod uid>/volumes/<name>``. Volumes elsewhere (hostPath, claims) are never removed.
    """

    def __init__(
        self,
        root: Path,
        sources: VolumeSources,
        remove: RemoveDirectory = remove_directory,
        plugins: Path | None = None,
        images: ImageVolumes | None = None,
        mounts: VolumeMounter | None = None,
        engine: OwnerSetter | None = None,
        *,
        local: LocalVolumeDirectories,
        shares_memory: Callable[[], Awaitable[bool]] | None = None,
        logs: LogPublisher | None = None,
        host_paths: Sequence[PathMapping] = (),
        path_provider: HostPathProvider | None = None,
        node_files: NodeFiles | None = None,
        encrypts_secrets: bool = False,
    ) -> None:
        """Manage the volumes below ``root``.

        ``plugins`` is the node's directory that replaces the fixed hostPath of device plugins. Without ``mounts`` there
        are no volumes of CSI drivers and NFS servers. ``shares_memory`` tells whether the runtime sees the daemon's
        volumes in memory; otherwise Secrets are written to the disk, or with ``encrypts_secrets`` not mounted.
        ``logs`` provides the hostPath ``/var/log``. Without ``node_files``, the other paths are the machine's.
        """
        self.logs = logs
        self._images = images
        self.mounts = mounts
        self._plugins = plugins
        self._root = root
        self.failed_removals: set[str] = set()
        """The UIDs of the pods whose volumes could not be removed."""
        self._remove = remove
        self._sources = sources
        self.local = local
        self.path_provider = path_provider or HostPathProvider()
        self._claimed = ClaimedVolumes(sources, local, self.path_provider, engine, host_paths, node_files)
        self._node_files = node_files
        self._host_paths = host_paths
        self._engine = engine
        self._engine_files = EngineOwnedFiles()
        self._shares_memory = shares_memory
        self._encrypts_secrets = encrypts_secrets
        self._metrics = VolumeMetrics()

    async def keep_earlier_host_paths(self, obj: Object) -> None:
        """Let a pod from before its node had own files keep those of the machine. Raises ``RuntimeFailure``."""
        spec, created = obj["spec"], obj.get("metadata", {}).get("creationTimestamp")
        for volume in spec.get("volumes") or ():
            if self._node_files is not None and "hostPath" in volume and find_access(spec, volume["name"]):
                try:
                    await asyncio.to_thread(self._node_files.keep_earlier_path, volume["hostPath"]["path"], created)
                except OSError as failure:
                    raise build_mount_error(volume["name"], failure) from failure

    async def prepare(
        self,
        pod: Pod,
        spec: Object,
        placement: PodPlacement,
        logins: FindLogins | None = None,
        *,
        secrets_on_disk: bool = False,
    ) -> None:
        """Create all volumes of a pod, or update their files. Raises the ``RuntimeFailure`` of the first that fails.

        The other volumes are prepared all the same, so that a deleted ConfigMap does not let the pod's token expire.
        """
        if self.mounts is not None and self.mounts.csi is not None:
            self.mounts.csi.drivers.open()  # A driver outside a pod may have created the directory for its socket.
        volume_access = read_volume_access(spec)
        self._metrics.add_desired_volumes(pod.uid, spec.get("volumes") or ())
        failures: list[tuple[str, RuntimeFailure | OSError]] = []
        for volume in spec.get("volumes") or ():
            started_at, plugin = read_clock(), ""
            try:
                check_paths(volume, "", "FailedMount")
                if holds_secrets(volume):
                    await self._prepare_secret_memory(pod, volume, placement, on_disk=secrets_on_disk)
                if "image" in volume and self._images is not None and logins is not None:
                    await self._images.prepare(self._volume_path(pod.uid, volume["name"]), volume["image"], logins)
                elif "hostPath" in volume:
                    await self._prepare_host_path(pod, spec, volume)
                else:
                    plugin = await self._prepare_volume(pod, volume, placement, volume_access)
            except (RuntimeFailure, OSError) as failure:
                self._metrics.record_mount(pod.uid, volume["name"], read_clock() - started_at, succeeded=False)
                failures.append((volume["name"], failure))
                continue
            seconds = read_clock() - started_at
            self._metrics.record_mount(pod.uid, volume["name"], seconds, succeeded=True, plugin=plugin)
        if failures:
            name, cause = failures[0]
            raise build_mount_error(name, cause) from cause
        if self.mounts is not None:
            await self.mounts.links.add_pod(pod.uid, self._list_link_targets(pod, spec))

    def _list_link_targets(self, pod: Pod, spec: Object) -> dict[str, Path]:
        names = (volume["name"] for volume in spec.get("volumes") or () if "emptyDir" in volume)
        targets = {f"{EMPTY_DIRS}/{name}": self._volume_path(pod.uid, name) for name in names}
        for name, path in self._claimed.local_directories.get(pod.uid, {}).items():
            targets[f"{LOCAL_DIRECTORIES}/{name}"] = path
        return targets

    async def _prepare_secret_memory(self, pod: Pod, volume: Object, placement: PodPlacement, *, on_disk: bool) -> None:
        folder = self._volume_path(pod.uid, volume["name"])
        if on_disk:
            obstacle = OLD_KERNEL
        elif self._shares_memory is None or not await self._shares_memory():
            obstacle = SEPARATE_ENGINE
        else:
            obstacle = await asyncio.to_thread(create_secret_volume, folder, placement.memory_bytes)
        if obstacle and self._encrypts_secrets:
            await asyncio.to_thread(refuse_secret_on_disk, volume, folder, obstacle)

    async def _prepare_volume(
        self, pod: Pod, volume: Object, placement: PodPlacement, volume_access: VolumeAccess
    ) -> str:
        """Returns the plugin of a claimed, CSI or NFS volume, and "" for other volumes."""
        folder = self._volume_path(pod.uid, volume["name"])
        if any(kind in volume for kind in FILE_VOLUME_TYPES):
            payload = await build_volume_payload(pod, volume, placement, self._sources, volume_access)
            if self._engine and self._engine.sets_owners and depends_on_owners(payload, volume_access.group):
                await self._engine_files.write(self._engine, pod.uid, folder, payload, volume_access.group)
            else:
                await asyncio.to_thread(write_atomically, folder, payload, volume_access.group)
        elif self.mounts is not None and (plugin := await self.mounts.prepare(pod, volume, volume_access)):
            return plugin
        elif "persistentVolumeClaim" in volume or "ephemeral" in volume:
            await self._claimed.prepare(pod, volume, volume_access, self.pod_folder(pod.uid))
            if self.mounts is not None:
                await self.mounts.confirm_capacity(pod, volume)
            return LOCAL_PLUGIN
        elif "emptyDir" in volume:
            await self._prepare_empty_dir(pod, folder, volume["emptyDir"] or {}, placement, volume_access.group)
        else:
            kind = next((key for key in volume if key != "name"), "")
            raise RuntimeFailure("FailedMount", f"volumes of kind {kind!r} are not supported")
        return ""

    async def _prepare_empty_dir(
        self, pod: Pod, folder: Path, source: Object, placement: PodPlacement, group: int | None
    ) -> None:
        engine = self._engine if self._engine and self._engine.sets_owners and group is not None else None
        local_group = None if engine else group
        pending = folder.with_name(f".{folder.name}.pending")  # Lets a later attempt complete the work.
        if engine and not await asyncio.to_thread(folder.exists):
            await asyncio.to_thread(pending.mkdir, parents=True, exist_ok=True)
        mode = source.get("mode")
        if source.get("medium"):
            sizes = memory_volume_size(source, placement), get_volume_bytes(spec_resources(pod.spec), folder.name)
            await asyncio.to_thread(
                create_memory_volume, folder, min(filter(None, sizes), default=0), local_group, mode=mode
            )
        else:
            await asyncio.to_thread(_create_empty_dir, folder, local_group, mode)
        if engine is not None and await asyncio.to_thread(pending.exists):
            # With a mode of its own, the directory stays the daemon's, which must create the paths of subPath.
            await engine.set_owners(folder, {".": 0} if mode is None else {}, group, read_only=False)
            await asyncio.to_thread(shutil.rmtree, pending, True)

    async def resize_memory_volume(self, pod_uid: str, name: str, size_bytes: int, placement: PodPlacement) -> None:
        """Change the size of an ``emptyDir`` in memory; 0 means the node's memory. Raises ``RuntimeFailure``."""
        size_bytes = min(size_bytes or placement.memory_bytes, placement.memory_bytes)
        await asyncio.to_thread(resize_memory_volume, self._volume_path(pod_uid, name), size_bytes)

    async def _prepare_host_path(self, pod: Pod, spec: Object, volume: Object) -> None:
        path, mounts = await self._locate_host_path(spec, volume), self.mounts
        if mounts is not None and mounts.root.real_path(volume["hostPath"]["path"]) is not None:
            await asyncio.to_thread(mounts.root.prepare)
            if mounts.csi is not None:
                mounts.csi.drivers.open()
        if self.logs is not None and is_pod_log_path(Path(volume["hostPath"]["path"])):
            await self.logs.add_reader(pod)
        await self.path_provider.prepare(pod, path, volume["hostPath"].get("type") or "")

    def pod_folder(self, uid: str) -> Path:
        """The directory of a pod's files, which ``remove_pod_volumes`` removes."""
        return self._root / uid

    async def find_path(self, pod: Pod, spec: Object, name: str) -> Path:
        """The path of a prepared volume."""
        volume = next((candidate for candidate in spec.get("volumes") or () if candidate["name"] == name), None)
        if volume is None:
            raise RuntimeFailure("CreateContainerConfigError", f'volume "{name}" is not defined by the pod')
        if "hostPath" in volume:
            kind = volume["hostPath"].get("type") or ""
            return await self.path_provider.find_path(pod, await self._locate_host_path(spec, volume), kind)
        if self.mounts is not None and (path := await self.mounts.find_mount_point(pod, spec, volume)) is not None:
            return path
        if "persistentVolumeClaim" in volume or "ephemeral" in volume:
            return await self._claimed.find_path(pod, volume)
        return self._volume_path(pod.uid, name)

    async def provide_sub_path(self, pod: Pod, spec: Object, volume: Object, path: Path, sub_path: str) -> Path:
        """A ``subPath`` of the volume at ``path``. On ``podium kind``, none is created in read-only files."""
        check_sub_path(sub_path)
        for name, source in (await self.list_inner_mounts(spec, volume, path)).items():
            if Path(sub_path).is_relative_to(name):
                inner = {"name": volume["name"], "hostPath": {"path": str(source)}}
                return await self.provide_sub_path(pod, spec, inner, source, str(Path(sub_path).relative_to(name)))
        if self._node_files is not None and await asyncio.to_thread(is_missing, path / sub_path):
            if "hostPath" in volume:
                is_borrowed = path == Path(volume["hostPath"]["path"]) and not find_access(spec, volume["name"])
                is_borrowed = is_borrowed or await self.is_read_only(pod, volume)
            else:
                is_borrowed = "persistentVolumeClaim" in volume and await self._claimed.is_read_only(pod, volume)
            if is_borrowed:
                message = f"subPath {sub_path!r} does not exist in {path}, which is read-only"
                raise RuntimeFailure("CreateContainerConfigError", message)
        return await self.path_provider.provide_sub_path(path, sub_path)

    async def list_inner_mounts(self, spec: Object, volume: Object, path: Path) -> dict[str, Path]:
        """The directories that complete the volume at ``path``, by their places in it. Raises ``RuntimeFailure``."""
        if self._node_files is None or "hostPath" not in volume:
            return {}
        access = find_access(spec, volume["name"])
        try:
            return await asyncio.to_thread(self._node_files.list_inner_mounts, volume["hostPath"]["path"], path, access)
        except OSError as error:
            raise RuntimeFailure("FailedMount", str(error)) from error

    async def is_read_only(self, pod: Pod, volume: Object) -> bool:
        """Whether the volume's ``readOnly`` or ``mountOptions``, or the setting ``hostPaths``, forbid writes."""
        if any((volume.get(source) or {}).get("readOnly") for source in ("persistentVolumeClaim", "csi", "nfs")):
            return True
        if "hostPath" in volume:
            return await self._claimed.is_path_read_only(volume["hostPath"]["path"])
        if not ("persistentVolumeClaim" in volume or "ephemeral" in volume):
            return False
        return await self._claimed.is_read_only(pod, volume)

    def get_directory_options(self, pod_uid: str) -> Mapping[str, Sequence[str]]:
        return self._claimed.mount_options.get(pod_uid, {})

    async def choose_relabel(self, pod: Pod, volume: Object, path: Path) -> Relabel:
        """How a prepared volume at ``path`` is labelled for SELinux. The machine's own files keep their labels."""
        if "hostPath" in volume:
            return Relabel.NONE
        if "image" in volume:  # All pods of the node share the files of an image.
            return Relabel.SHARED
        if self.mounts is not None and (supported := await self.mounts.supports_relabel(pod, volume, path)) is not None:
            return Relabel.PRIVATE if supported else Relabel.NONE
        if "persistentVolumeClaim" in volume or "ephemeral" in volume:
            return Relabel.PRIVATE if await self._claimed.is_managed(pod, volume) else Relabel.NONE
        return Relabel.PRIVATE

    async def measure_usage(self, pod: Pod, spec: Object, volume: Object) -> FilesystemStats:
        """The usage of a prepared volume. Raises ``RuntimeFailure`` and ``OSError``."""
        if self.mounts is not None and (usage := await self.mounts.measure_usage(pod, volume)) is not None:
            return usage
        return await asyncio.to_thread(disk_usage, await self.find_path(pod, spec, volume["name"]))

    async def _locate_host_path(self, spec: Object, volume: Object) -> Path:
        path, resolved = volume["hostPath"]["path"], self._resolve_host_path(volume)
        if self._node_files is None:
            return Path(resolved)
        try:
            return await asyncio.to_thread(self._node_files.locate, path, resolved, find_access(spec, volume["name"]))
        except OSError as error:
            raise RuntimeFailure("FailedMount", str(error)) from error

    def _resolve_host_path(self, volume: Object) -> str:
        """The real path of a hostPath volume. The paths of plugins, CSI and logs map to this node's directories."""
        path: str = volume["hostPath"]["path"]
        if find_mapping(self._host_paths, path):
            return map_node_path(self._host_paths, path)
        if self._plugins is not None and Path(path) == DEFAULT_PLUGIN_FOLDER:
            return str(self._plugins)
        if self.logs is not None and (log_path := translate_host_path(Path(path), self.logs.root)):
            return str(log_path)
        node_path = self.mounts.root.real_path(path) if self.mounts is not None else None
        return path if node_path is None else str(node_path)

    async def make_shared_mount(self, path: Path) -> None:
        """Prepare a directory of the node for mount propagation. Raises ``RuntimeFailure``."""
        if self.mounts is not None:
            await asyncio.to_thread(self.mounts.root.enable_mount_propagation, path)

    async def release(self, pod_uid: str) -> None:
        """Unmount the volumes of a pod whose containers have ended. ``find_path`` mounts them again for new
        containers."""
        if self.mounts is not None:
            await self.mounts.release(pod_uid)

    async def list_pod_uids(self) -> list[str]:
        """The pods that have a directory."""
        return await asyncio.to_thread(lambda: [folder.name for folder in self._root.glob("*") if folder.is_dir()])

    async def remove_secret_volumes(self, pod_uid: str, spec: Object) -> None:
        """Remove the Secrets and tokens of a pod that runs no container. Raises ``OSError``."""
        self._sources.forget_pod(pod_uid)
        self._metrics.forget_pod(pod_uid)
        for volume in filter(holds_secrets, spec.get("volumes") or ()):
            await asyncio.to_thread(remove_secret_volume, self._volume_path(pod_uid, volume["name"]))

    async def remove_pod_volumes(self, pod_uid: str) -> None:
        self._sources.forget_pod(pod_uid)
        self._claimed.forget_pod(pod_uid)
        self.path_provider.forget_pod(pod_uid)
        self._engine_files.forget_pod(pod_uid)
        self._metrics.forget_pod(pod_uid)
        await self.release(pod_uid)
        try:
            if self.mounts is not None:
                await self.mounts.links.remove_pod(pod_uid)
            for folder in await asyncio.to_thread(release_memory_volumes, self._root / pod_uid):
                await self._remove(folder)
            await self._remove(self._root / pod_uid)
            if self._images is not None:
                await self._images.remove_unused_images()
        except (RuntimeFailure, OSError) as failure:
            log.warning("the volumes of a pod were not deleted", uid=pod_uid, reason=str(failure))
            VOLUME_REMOVAL.report_failure(failure, subject=str(self._root / pod_uid))
            self.failed_removals.add(pod_uid)
        else:
            VOLUME_REMOVAL.report_success(subject=str(self._root / pod_uid))
            self.failed_removals.discard(pod_uid)

    def _volume_path(self, uid: str, name: str) -> Path:
        return self._root / uid / "volumes" / name


def _create_empty_dir(folder: Path, group: int | None, mode: int | None) -> None:
    """Create a directory under a temporary name and rename it, so ``folder`` is never half set up."""
    if folder.exists():
        return
    draft = folder.with_name(f".{folder.name}")
    draft.mkdir(parents=True, exist_ok=True)
    draft.chmod(0o777 if mode is None else mode)
    if group is not None:
        apply_fs_group(draft, group, read_only=False)
    draft.rename(folder)
