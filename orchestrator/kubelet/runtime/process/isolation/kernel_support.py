"""Finds out which means of confinement this machine offers to the daemon's user."""

from __future__ import annotations

import os
import platform
import subprocess
import sys
import tempfile

import msgspec

from orchestrator.kubelet.runtime.process.isolation import landlock
from orchestrator.kubelet.runtime.process.shim_client import build_python_command


class KernelSupport(msgspec.Struct, frozen=True):
    """The available means of confinement. The default is a machine that has none."""

    namespaces: bool = False
    """Whether pods can have mount, PID and IPC namespaces."""
    id_mapping: bool = False
    """Whether the users of a container can be mapped to IDs that the machine does not use. Only root can do that."""
    landlock_abi: int = 0
    root: bool = False
    """Whether the daemon runs as root."""
    tmpfs_id_mapping: bool = False
    """Whether a container with mapped IDs can own the files of a tmpfs, which needs Linux 6.3."""

    @property
    def confines_pods(self) -> bool:
        return self.namespaces or self.landlock_abi > 0

    def explain_missing_strictness(self) -> str:
        """Why pods cannot be confined strictly; "" if they can."""
        if not self.confines_pods:
            return "the kernel offers neither namespaces nor Landlock"
        if self.root and not self.id_mapping:
            return "the kernel offers root no user namespaces"
        can_deny_sockets = self.landlock_abi >= landlock.RESOLVE_UNIX_ABI or platform.machine() in landlock.SOCKET_CALLS
        return "" if self.namespaces or can_deny_sockets else "the kernel cannot keep pods from Unix sockets"

    def describe_limits(self) -> str:
        """A note for ``podium up``; "" if nothing is missing."""
        if reason := self.explain_missing_strictness():
            unconfined = "" if self.confines_pods else "pods are not confined and "
            return f"{reason}, so {unconfined}pods of baseline and restricted namespaces do not start"
        return "" if self.namespaces else "pods are confined by Landlock only, because namespaces are not permitted"


def detect_kernel_support() -> KernelSupport:
    """Try the means out, because security modules and container engines forbid what the kernel has. Blocking."""
    if sys.platform != "linux":
        return KernelSupport()
    with tempfile.TemporaryDirectory(prefix="podium-") as folder:
        command = build_python_command("isolation.namespaces", "print_usable_namespaces", os.path.realpath(folder))
        probe = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    usable = probe.stdout.split()
    return KernelSupport(
        b"mount" in usable, b"user" in usable, landlock.read_abi_version(), os.geteuid() == 0, b"tmpfs" in usable
    )
