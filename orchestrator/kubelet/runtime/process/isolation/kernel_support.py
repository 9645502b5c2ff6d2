"""Finds out which means of confinement this machine offers to the daemon's user."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import msgspec

from orchestrator.kubelet.runtime.process.interception.filters import CALL_NUMBERS
from orchestrator.kubelet.runtime.process.isolation import landlock
from orchestrator.kubelet.runtime.process.shim_client import build_python_command

WAY_OUT = (
    "to run pods that can read and write your files, put `kubelet: {strictConfinement: false}` into the "
    "configuration file"
)
PTRACE_SCOPE = Path("/proc/sys/kernel/yama/ptrace_scope")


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
    volume_id_mapping: bool = False
    """Whether it can also own the files of the data directory, and so all volumes that Podium creates."""
    inspects_children: bool = True
    """Whether a process without privileges may read the memory of its descendants."""

    @property
    def confines_pods(self) -> bool:
        return self.namespaces or self.landlock_abi > 0

    def explain_missing_strictness(self, *, trusted: bool) -> str:
        """Why a pod cannot be confined strictly; "" if it can. See ``SandboxConfig.trusted``."""
        if not self.confines_pods:
            return "the kernel offers neither namespaces nor Landlock"
        if self.root and not self.id_mapping and not trusted:
            return "the kernel offers root no user namespaces"
        can_deny_sockets = self.landlock_abi >= landlock.RESOLVE_UNIX_ABI or CALL_NUMBERS
        return "" if self.namespaces or can_deny_sockets else "the kernel cannot keep pods from Unix sockets"

    def describe_limits(self, *, strict: bool) -> str:
        """A note for ``podium up``; "" if nothing is missing. ``strict`` is the setting ``strictConfinement``."""
        if strict and (reason := self.explain_missing_strictness(trusted=True)):
            return f"{reason}, so pods wait; {WAY_OUT}"
        if reason := self.explain_missing_strictness(trusted=False):
            unconfined = "" if self.confines_pods else "pods are not confined and "
            return f"{reason}, so {unconfined}pods of baseline and restricted namespaces do not start"
        return "" if self.namespaces else "pods are confined by Landlock only, because namespaces are not permitted"


def detect_kernel_support(data_dir: Path | None = None) -> KernelSupport:
    """Try the means out, because security modules and container engines forbid what the kernel has. Blocking."""
    if sys.platform != "linux":
        return KernelSupport()
    with tempfile.TemporaryDirectory(prefix="podium-") as folder:
        folders = (os.path.realpath(folder), os.path.realpath(data_dir or folder))
        command = build_python_command("isolation.namespaces", "print_usable_namespaces", *folders)
        probe = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    usable = probe.stdout.split()
    return KernelSupport(
        namespaces=b"mount" in usable,
        id_mapping=b"user" in usable,
        landlock_abi=landlock.read_abi_version(),
        root=os.geteuid() == 0,
        tmpfs_id_mapping=b"tmpfs" in usable,
        volume_id_mapping=b"data" in usable,
        inspects_children=not PTRACE_SCOPE.exists() or int(PTRACE_SCOPE.read_text()) < 2,
    )
