"""Creates the paths inside of volumes that mounts need: a ``subPath``, or the place of a nested mount. Blocking."""

import os
import stat
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from orchestrator.kubelet.container_config.paths import check_sub_path
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.isolation.beneath import DIRECTORY, FILE, open_beneath
from orchestrator.kubelet.runtime.runtime import Mount

MKDIR_PROGRAM = "import os, sys; os.mkdir(sys.argv[1], int(sys.argv[2]), dir_fd=int(sys.argv[3]))"


def resolve_sub_path(volume: Path, relative_path: str) -> Path:
    """The real path of ``relative_path`` in ``volume``. Missing directories get the mode of the volume's own.

    Raises ``RuntimeFailure`` for a path that leads out of the volume, directly or by a symbolic link.
    """
    check_sub_path(relative_path)
    root = volume.resolve()
    try:
        target = (root / relative_path).resolve()
        if not target.is_relative_to(root):
            raise _config_error(f"subPath {relative_path!r} leads out of the volume")
        if not target.exists():
            _create_directories(root, target.relative_to(root).parts)
    except OSError as failure:
        raise _config_error(f"subPath {relative_path!r} could not be created: {failure.strerror}") from failure
    return target


def create_nested_mount_points(mounts: Sequence[Mount], message_path: str) -> None:
    """Create the places of mounts inside of generated volumes. These are read-only, so a runtime cannot do that."""
    kinds = {mount.target: FILE if os.path.isfile(mount.source) else DIRECTORY for mount in mounts}
    for outer in (mount for mount in mounts if mount.is_generated):
        for target, kind in {message_path: FILE, **kinds}.items():
            inner_path = os.path.relpath(Path("/", target), Path("/", outer.target))
            if not inner_path.startswith("..") and inner_path != ".":
                with suppress(OSError):  # The volume has a file of that name, over which the runtime mounts.
                    os.close(open_beneath(outer.source, inner_path, kind))


def _create_directories(root: Path, names: tuple[str, ...]) -> None:
    """Create nested directories, each relative to its parent's descriptor, so that no symbolic link can redirect
    them."""
    mode = stat.S_IMODE(root.stat().st_mode)
    folder = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
    try:
        for name in names:
            created = _try_mkdir(folder, name, mode)
            inner = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=folder)
            os.close(folder)
            folder = inner
            # A user outside the directory's group would clear its setgid bit with any change of the mode.
            if created and stat.S_IMODE(os.fstat(folder).st_mode) != mode:
                os.fchmod(folder, mode)
    finally:
        os.close(folder)


def _try_mkdir(folder: int, name: str, mode: int) -> bool:
    if mode & stat.S_ISGID and os.geteuid() != 0:  # Only another process can have another umask.
        command = [sys.executable, "-I", "-S", "-c", MKDIR_PROGRAM, name, str(mode), str(folder)]
        if subprocess.run(command, pass_fds=[folder], umask=0, capture_output=True).returncode == 0:
            return True
    try:
        os.mkdir(name, dir_fd=folder)
    except FileExistsError:
        return False
    return True


def _config_error(message: str) -> RuntimeFailure:
    return RuntimeFailure("CreateContainerConfigError", message)
