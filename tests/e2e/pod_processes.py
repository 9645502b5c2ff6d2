"""Recognizes the processes of a daemon's pods in /proc."""

import contextlib
import os
import re
from collections import Counter
from pathlib import Path

from tests.e2e.daemon import Daemon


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


def count_pod_processes(daemon: Daemon) -> Counter[str]:
    """Programs whose environment says which pod they are, and that live below this data directory."""
    counts: Counter[str] = Counter()
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            command = (folder / "cmdline").read_bytes().decode(errors="replace")
            if "images/web.py" in command and works_below(folder, daemon.data_dir):
                match = re.search(r"HOSTNAME=([^\0]+)", (folder / "environ").read_bytes().decode(errors="replace"))
                counts[match[1] if match else folder.name] += 1
    return counts
