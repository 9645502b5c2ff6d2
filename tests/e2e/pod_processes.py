"""Recognizes the processes of a daemon's pods in /proc."""

import os
from pathlib import Path


def works_below(process: Path, folder: Path) -> bool:
    """Whether the working directory of ``/proc/PID`` is below ``folder``. Raises ``OSError``.

    A confined process knows its working directory by another path, so the source of that mount decides.
    """
    directory = Path(os.readlink(process / "cwd"))
    source = _find_source(Path("/proc/self"), folder)
    return directory.is_relative_to(folder) or _find_source(process, directory).is_relative_to(source)


def _find_source(process: Path, path: Path) -> Path:
    """The device of a path that ``process`` sees, followed by the path within that device's file system."""
    mounts = [line.split()[2:5] for line in reversed((process / "mountinfo").read_text().splitlines())]
    enclosing = (mount for mount in mounts if path.is_relative_to(mount[2]))
    device, root, mount_point = max(enclosing, key=lambda mount: len(mount[2]), default=("unknown", "/", "/"))
    return Path(device + root, os.path.relpath(path, mount_point))
