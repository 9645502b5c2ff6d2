"""Volumes in memory: ``emptyDir`` with ``medium: Memory``, Secrets and tokens. Blocking: call it in a thread.

With the permission to mount, each volume is a tmpfs of its own, whose size the kernel limits. Otherwise it is a
directory below ``find_memory_folder``, and the volume's path is a symbolic link to that directory.
"""

import os
import subprocess
import zlib
from pathlib import Path
from shutil import disk_usage, which

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.kubelet.container_config.downward import PodPlacement
from orchestrator.kubelet.mountinfo import mount_points_below, read_mounts
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.ownership import apply_fs_group

SHARED_MEMORY = Path("/dev/shm")
RUNTIME_FOLDERS = Path("/run/user")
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


def find_memory_folder() -> Path:
    """The directory in memory for the volumes of this user's daemons, which may not exist yet.

    The user's runtime directory is preferred, because Landlock must deny the directory above the volumes to pods.
    """
    runtime_folder = RUNTIME_FOLDERS / str(os.geteuid())
    if os.geteuid() != 0 and runtime_folder.is_dir():
        return runtime_folder / "podium"
    return SHARED_MEMORY / f"podium-{os.geteuid()}"


def create_memory_volume(
    folder: Path, size_bytes: int, group: int | None, shared_memory: Path | None = None, *, mode: int | None = None
) -> None:
    """Create an ``emptyDir`` if it does not exist. Raises ``OSError`` if this machine offers no memory volumes."""
    if is_in_memory(folder):
        return
    mode = 0o1777 if mode is None else mode
    if not mount_memory_volume(folder, size_bytes, mode):
        link_memory_volume(folder, mode, shared_memory)
    if group is not None:
        apply_fs_group(folder, group, read_only=False)


def resize_memory_volume(folder: Path, size_bytes: int) -> None:
    """Change the size of a tmpfs. Raises ``RuntimeFailure`` if its files do not fit.

    A volume that is only a link has no size of its own, and the eviction of its pod enforces ``sizeLimit``.
    """
    if folder.is_symlink() or not folder.is_mount():
        return
    if (used_bytes := disk_usage(folder).used) > size_bytes:
        text = f'cannot shrink the volume "{folder.name}" to {size_bytes} bytes, because it holds {used_bytes}'
        raise RuntimeFailure("ResizeFailed", text)
    command = ["mount", "-o", f"remount,size={size_bytes}", str(folder)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_SECONDS)
    if result.returncode:
        raise RuntimeFailure("ResizeFailed", f'cannot resize the volume "{folder.name}": {result.stderr.strip()}')


def is_in_memory(folder: Path) -> bool:
    """Whether a volume in memory exists. After a reboot, only an empty directory or a broken link remains."""
    return folder.exists() and (folder.is_symlink() or folder.is_mount())


def mount_memory_volume(folder: Path, size_bytes: int, mode: int) -> bool:
    """Mount a tmpfs at ``folder``. Returns False if the daemon may not mount."""
    if folder.is_symlink():
        folder.unlink()
    folder.mkdir(parents=True, exist_ok=True)
    command = ["mount", "-t", "tmpfs", "-o", f"size={size_bytes},mode={mode:o}", "podium", str(folder)]
    if os.geteuid() != 0 or which("mount") is None:
        return False
    return subprocess.run(command, capture_output=True, timeout=COMMAND_SECONDS).returncode == 0


def link_memory_volume(folder: Path, mode: int, shared_memory: Path | None = None) -> None:
    """Replace the empty directory ``folder`` with a link to a new directory in memory. Raises ``OSError``."""
    parent = shared_memory or find_memory_folder()
    parent.mkdir(mode=0o700, exist_ok=True)
    if parent.lstat().st_uid != os.getuid():
        raise PermissionError(f"{parent} belongs to another user")
    backing_directory = parent / f"{_format_backing_prefix(folder.parents[1])}{folder.name}"
    backing_directory.mkdir(exist_ok=True)
    backing_directory.chmod(mode)
    folder.rmdir()
    folder.symlink_to(backing_directory)


def _format_backing_prefix(root: Path) -> str:
    """The beginning of the names of a pod's directories. A restored copy of the cluster has pods with the same uids."""
    return f"podium-{root.name}-{zlib.crc32(bytes(root.resolve())):08x}-"


def release_all_memory_volumes(data_dir: Path) -> list[Path]:
    """Free the memory volumes of all pods of all nodes of a data directory. Returns the directories that remain to be
    deleted."""
    return [folder for pod in data_dir.glob("nodes/*/volumes/*") for folder in release_memory_volumes(pod)]


def unmount_node_volumes(data_dir: Path) -> None:
    """Unmount all that is mounted below the directories of the nodes, such as volumes of CSI drivers.

    Raises ``RuntimeFailure`` if something remains, because deleting the directories would delete its files.
    """
    nodes = (data_dir / "nodes").resolve()
    unmount_all_below(nodes)
    still_mounted = mount_points_below(nodes, read_mounts())
    if still_mounted:
        raise RuntimeFailure("RemoveFailed", f"{still_mounted[0]} is still mounted")


def release_memory_volumes(root: Path, shared_memory: Path | None = None) -> list[Path]:
    """Free the memory of all volumes of a pod, whose directory is ``root``.

    Returns directories in shared memory that remain to be deleted. They may have files of other users. They are found
    by name too, because a daemon that crashed may have left a directory without its link.
    """
    unmount_all_below(root)
    directories = set((shared_memory or find_memory_folder()).glob(f"{_format_backing_prefix(root)}*"))
    for link in root.glob("volumes/*"):
        if link.is_symlink() and link.readlink().name.startswith(f"podium-{root.name}-"):
            directories.add(link.readlink())
            link.unlink()
    return sorted(directories)


def unmount_all_below(root: Path) -> None:
    """Unmount in several passes, because a mount can be hidden by a later mount on a directory above it."""
    previous: list[str] = []
    while (folders := mount_points_below(root.resolve(), read_mounts())) and folders != previous:
        for folder in folders:
            subprocess.run(["umount", "--lazy", folder], capture_output=True, timeout=COMMAND_SECONDS)
        previous = folders
