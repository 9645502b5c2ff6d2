"""The control group that limits the memory of one container. Blocking; runs in the shim and in the daemon."""

import errno
import os
import time

CGROUP_ROOT = "/sys/fs/cgroup"
PARENT = "podium"
REMOVAL_SECONDS = 1.0
"""How long a removal waits for killed processes to leave the group."""


class MemoryCgroup:
    """The group of the container whose directory is ``folder``. Methods raise ``OSError``."""

    def __init__(self, folder: str) -> None:
        self._is_unified = os.path.exists(f"{CGROUP_ROOT}/cgroup.controllers")
        self._hierarchy = CGROUP_ROOT if self._is_unified else f"{CGROUP_ROOT}/memory"
        # A restored copy of a cluster has the same pod UIDs, so the directory identifies the container.
        status = os.stat(folder)
        self.path = f"{self._hierarchy}/{PARENT}/process-{status.st_dev}-{status.st_ino}"

    def create(self, limit_bytes: int) -> None:
        os.stat(f"{self._hierarchy}/cgroup.procs")  # Without the memory controller, this is a plain directory.
        self.remove()  # A leftover would have the count of earlier kills.
        os.makedirs(self.path)
        if self._is_unified:
            for parent in ("../..", ".."):
                self._write(f"{parent}/cgroup.subtree_control", "+memory")
            self._write("memory.oom.group", 1)
        swap_file = "memory.swap.max" if self._is_unified else "memory.swappiness"
        if os.path.exists(f"{self.path}/{swap_file}"):
            self._write(swap_file, 0)
        self.set_limit(limit_bytes)

    def set_limit(self, limit_bytes: int) -> None:
        """0 removes the limit."""
        if self._is_unified:
            self._write("memory.max", limit_bytes or "max")
        else:
            self._write("memory.limit_in_bytes", limit_bytes or -1)

    def enter(self) -> None:
        """Move the calling process into the group."""
        self._write("cgroup.procs", 0)

    def has_oom_kill(self) -> bool:
        try:
            with open(f"{self.path}/memory.{'events' if self._is_unified else 'oom_control'}", "rb") as file:
                return any(line.startswith(b"oom_kill ") and int(line.split()[1]) for line in file)
        except OSError:
            return False

    def remove(self) -> None:
        """Remove the group if it exists and becomes empty. Never raises."""
        deadline = time.monotonic() + REMOVAL_SECONDS
        while os.path.exists(self.path) and time.monotonic() < deadline:
            try:
                os.rmdir(self.path)
            except OSError as error:
                if error.errno != errno.EBUSY:
                    return
                time.sleep(0.002)

    def _write(self, name: str, value: int | str) -> None:
        with open(f"{self.path}/{name}", "wb", buffering=0) as file:
            file.write(str(value).encode())
