"""The namespaces of a cell. Its processes, mounts, devices and firewall rules all end with its first process."""

import contextlib
import ctypes
import os
import subprocess
from pathlib import Path

from tests.e2e.machines import Machine
from tests.support.polling import block_until

CLONE_NEWNET = 0x40000000
UNSHARE = ("unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child", "tini", "--")
MOUNT_SYSFS = """
mkdir /run/sys && mount -t sysfs sysfs /run/sys
mount --rbind /sys/fs/cgroup /run/sys/fs/cgroup
mount --move /run/sys /sys
mount --make-rshared /
"""
"""``/sys/class/net`` shows the network of the process that has mounted it. Engines need the control groups."""


def prepare_sandbox() -> None:
    """Hide the machine's sockets and named network namespaces."""
    assert os.getppid() == 1, "a cell must be the only program in its PID namespace"
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)


def enter_machine(machine: Machine) -> None:
    """Move this process, and the programs that it starts from now on, to ``machine``."""
    with Path("/run/netns", machine.name).open() as namespace:
        if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), f"cannot enter {machine.name}")
    subprocess.run(["sh", "-ec", MOUNT_SYSFS], check=True)


def find_process(*arguments: str) -> int:
    """The ID of the sandbox's newest process that has all ``arguments``."""

    def find_newest() -> int:
        matches = [0]
        for folder in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if set(arguments) <= set((folder / "cmdline").read_text().split("\0")):
                    matches.append(int(folder.name))
        return max(matches)

    return block_until(find_newest, description=f"a process with {arguments}")
