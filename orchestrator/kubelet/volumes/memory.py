"""``emptyDir`` volumes in memory (``medium: Memory``). Blocking: call it in a thread.

With the permission to mount, each volume is a tmpfs of its own, whose size the kernel limits. Otherwise it is a
directory in ``/dev/shm``, where every user may write, and the volume's path is a symbolic link to it.
"""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.kubelet.container_config.downward import PodPlacement
from orchestrator.kubelet.mountinfo import mount_points_below, read_mounts
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.ownership import apply_fs_group

SHARED_MEMORY = Path("/dev/shm")
COMMAND_SECONDS = 10.0


def memory_volume_size(source: Object, placement: PodPlacement) -> int:
    """The size limit of an ``emptyDir``, at most the memory that the node has for pods.

    Raises ``RuntimeFailure`` for huge pages, which nodes do not offer.
    """
    if source["medium"] != "Memory":
        raise RuntimeFailure("FailedMount", f"emptyDir volumes of medium {source['medium']} are not supported")
    limit = source.get("sizeLimit")
    requested_bytes = int(Quantity.parse(str(limit)).milli()) // 1000 if limit else 0
    return min(requested_bytes or placement.memory_bytes, placement.memory_bytes)


def create_memory_volume(folder: Path, size_bytes: int, group: int | None, shared_memory: Path = SHARED_MEMORY) -> None:
    """Create the volume if it does not exist. Raises ``RuntimeFailure`` if this machine offers no memory volumes."""
    if folder.is_mount() or folder.is_symlink():
        return
    folder.mkdir(parents=True, exist_ok=True)  # The directory of an earlier mount remains after a reboot.
    if os.geteuid() == 0:
        options = f"size={size_bytes},mode=1777"
        command = ["mount", "-t", "tmpfs", "-o", options, "podium", str(folder)]
        if subprocess.run(command, capture_output=True, timeout=COMMAND_SECONDS).returncode == 0:
            if group is not None:
                apply_fs_group(folder, group, read_only=False)
            return
    folder.rmdir()
    if not shared_memory.is_dir():
        raise RuntimeFailure("FailedMount", f"expected {shared_memory} or the permission to mount a tmpfs")
    uid, name = folder.parts[-3], folder.name
    backing_directory = shared_memory / f"podium-{uid}-{name}"
    backing_directory.mkdir(exist_ok=True)
    backing_directory.chmod(0o1777)
    if group is not None:
        apply_fs_group(backing_directory, group, read_only=False)
    folder.symlink_to(backing_directory)


def release_all_memory_volumes(data_dir: Path) -> list[Path]:
    """Free the memory volumes of all pods of all nodes of a data directory. Returns the directories that remain to be
    deleted."""
    return [folder for pod in data_dir.glob("nodes/*/volumes/*") for folder in release_memory_volumes(pod)]


def unmount_node_volumes(data_dir: Path) -> None:
    """Unmount all that is mounted below the directories of the nodes, such as volumes of CSI drivers.

    Raises ``RuntimeFailure`` if something remains, because deleting the directories would delete its files.
    """
    nodes = (data_dir / "nodes").resolve()
    for folder in mount_points_below(nodes, read_mounts()):
        subprocess.run(["umount", "--lazy", folder], capture_output=True, timeout=COMMAND_SECONDS)
    still_mounted = mount_points_below(nodes, read_mounts())
    if still_mounted:
        raise RuntimeFailure("RemoveFailed", f"{still_mounted[0]} is still mounted")


def release_memory_volumes(root: Path, shared_memory: Path = SHARED_MEMORY) -> list[Path]:
    """Free the memory of all volumes of a pod, whose directory is ``root``.

    Returns directories in shared memory that remain to be deleted. They may have files of other users.
    """
    for folder in mount_points_below(root, read_mounts()):
        subprocess.run(["umount", "--lazy", folder], capture_output=True, timeout=COMMAND_SECONDS)
    directories = []
    for link in root.glob("volumes/*"):
        if link.is_symlink() and link.readlink().parent == shared_memory:
            directories.append(link.readlink())
            link.unlink()
    return directories
