"""Recognizes the processes of a daemon's pods in /proc."""

import os
from pathlib import Path


def works_below(process: Path, folder: Path) -> bool:
    """Whether the working directory of ``/proc/PID`` is below ``folder``. Raises ``OSError``.

    A confined process knows its working directory by another path, so the source of that mount decides.
    """
    directory = Path(os.readlink(process / "cwd"))
    mounts = [line.split()[3:5] for line in (process / "mountinfo").read_text().splitlines()]
    sources = [Path(source) for source, mount_point in mounts if directory.is_relative_to(mount_point)]
    return any(path.is_relative_to(folder) for path in (directory, *sources))
