"""Prepares the directory of a container: its ``root/`` with the places of its volumes. Blocking.

Paths in a container may lead into volumes, whose content the pod controls, so no symbolic link in them is followed.
"""

import os
import secrets
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath

import msgspec

from orchestrator.kubelet.runtime.process.isolation.beneath import DIRECTORY, FILE, create_link_beneath, open_beneath
from orchestrator.kubelet.runtime.runtime import ContainerConfig, Mount
from orchestrator.kubelet.volumes.atomic import preserve_generation_path

TEMPORARY_ALIAS = "tmp.alias"
"""A link in a container's directory that records the result of ``create_temporary_alias``."""
MOUNT_SCRIPT = """
if [ ! -e /run/podium/own ]; then
    mkdir -p /run/podium
    mount -t tmpfs -o mode=755 podium /run/podium
    : >/run/podium/own
fi
seen=$1; mkdir -p "$seen"; mount --bind "$2" "$seen"; shift 2
while [ $# -gt 0 ]; do
    if [ "$(readlink -m "$seen$2")" != "$seen$2" ]; then echo "a symbolic link is in the way of $2" >&2; exit 1; fi
    if [ -d "$1" ]; then mkdir -p "$seen$2"; else mkdir -p "$(dirname "$seen$2")"; [ -e "$seen$2" ] || : >"$seen$2"; fi
    mount --bind "$1" "$seen$2"
    shift 2
done
"""
"""The script that mounts the files of a container at a path that any user can access. Arguments: the place below
``/run/podium``, the container's directory, and for each volume its source and the path in the container.

The script serves pods that have a network and a mount namespace, but no root directories of their own.
"""


def normalize_container_path(path: str) -> str:
    """The absolute form of a path in a container. The result never leads above ``/``."""
    return "/" + os.path.normpath("/" + path).lstrip("/")


def normalize_mounts(mounts: Sequence[Mount]) -> tuple[Mount, ...]:
    """The mounts with real sources and absolute targets, outermost first.

    A ``subPath`` is not resolved again, because the pod may have replaced it with a link since it was checked.
    """
    normalized = (
        msgspec.structs.replace(
            mount,
            source=mount.source if mount.is_sub_path else os.path.realpath(mount.source),
            target=normalize_container_path(mount.target),
        )
        for mount in mounts
    )
    return tuple(sorted(normalized, key=lambda mount: mount.target))


def locate_container_path(root: Path, mounts: Sequence[Mount], path: str) -> str:
    """The machine's path for a path in the container: in the innermost of ``mounts`` that has it, or in ``root``."""
    container_path = PurePosixPath(normalize_container_path(path))
    for mount in reversed(mounts):
        if container_path.is_relative_to(mount.target):
            return str(mount.source / container_path.relative_to(mount.target))
    return f"{root}{container_path}"


def create_container_folder(folder: Path, config: ContainerConfig, *, mounted: bool) -> None:
    """Create a container's directory. Volumes become symbolic links unless they are ``mounted``.

    ``folder`` has no symbolic links, and ``config.mounts`` is normalized.
    """
    root = folder / "root"
    for name, mode in (("root", 0o755), ("mnt", 0o755), ("tmp", 0o1777)):
        (folder / name).mkdir(parents=True, exist_ok=True)
        (folder / name).chmod(mode)
    for index, mount in enumerate(config.mounts):
        place = locate_container_path(root, config.mounts[:index], mount.target)
        if mounted:
            _create_mount_point(place, mount)
        elif mount.is_sub_path and mount.is_generated:
            # A link does not keep its destination alive as a mount does, and an update deletes a volume's old files.
            create_link_beneath("/", place, str(preserve_generation_path(Path(mount.source), f"{config.name}-{index}")))
        else:
            create_link_beneath("/", place, mount.source)
    with suppress(OSError):  # A volume may be read-only, or have a link there that the container itself can follow.
        os.close(open_beneath("/", locate_container_path(root, config.mounts, config.working_dir), DIRECTORY))
    message_path = locate_container_path(root, config.mounts, config.termination_message_path)
    if Path(message_path).is_relative_to(root):
        os.close(open_beneath("/", message_path, FILE))
        os.chmod(message_path, 0o666)


def mount_in_pod(shim_pid: int, arguments: Sequence[str]) -> None:
    """Run ``MOUNT_SCRIPT`` in the shim's mount namespace, because Landlock keeps the shim itself from mounting.

    Raises ``OSError``.
    """
    command = ["nsenter", f"--target={shim_pid}", "--mount", "sh", "-ec", MOUNT_SCRIPT, "sh", *arguments]
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
    if result.returncode:
        raise OSError(f"its volumes cannot be mounted: {result.stderr.strip()}")


def create_temporary_alias(folder: Path) -> Path:
    """A short path for the container's ``tmp``. Programs put Unix sockets there, whose paths may have 107 bytes."""
    record = folder / TEMPORARY_ALIAS
    if not record.is_symlink():
        alias = Path(tempfile.gettempdir(), f"podium-{secrets.token_hex(6)}")
        alias.symlink_to(folder / "tmp")
        record.symlink_to(alias)
    return record.readlink()


def _create_mount_point(place: str, mount: Mount) -> None:
    with suppress(OSError):  # The container then fails to start, with a message that names the path.
        if not mount.is_sub_path and not os.path.exists(mount.source):
            os.makedirs(mount.source)  # A hostPath without a type, which container engines create too.
        os.close(open_beneath("/", place, DIRECTORY if os.path.isdir(mount.source) else FILE))
