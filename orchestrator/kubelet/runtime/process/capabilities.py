"""The capabilities that a container's processes must not have, as numbers of the kernel. Pure."""

from __future__ import annotations

from collections.abc import Iterable

CAPABILITY_NAMES = (
    *("CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP"),
    *("LINUX_IMMUTABLE", "NET_BIND_SERVICE", "NET_BROADCAST", "NET_ADMIN", "NET_RAW", "IPC_LOCK", "IPC_OWNER"),
    *("SYS_MODULE", "SYS_RAWIO", "SYS_CHROOT", "SYS_PTRACE", "SYS_PACCT", "SYS_ADMIN", "SYS_BOOT", "SYS_NICE"),
    *("SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "MKNOD", "LEASE", "AUDIT_WRITE", "AUDIT_CONTROL", "SETFCAP"),
    *("MAC_OVERRIDE", "MAC_ADMIN", "SYSLOG", "WAKE_ALARM", "BLOCK_SUSPEND", "AUDIT_READ", "PERFMON", "BPF"),
    "CHECKPOINT_RESTORE",
)
"""The names of the capabilities, in the order of their numbers in ``linux/capability.h``."""


def dropped_capabilities(add: Iterable[str], drop: Iterable[str]) -> list[int]:
    """The numbers of the capabilities in ``drop`` that are not in ``add`` as well. ``ALL`` stands for every one."""
    added, removed = {_normalize_name(name) for name in add}, {_normalize_name(name) for name in drop}
    if "ALL" in added:
        return []
    return [
        number
        for number, name in enumerate(CAPABILITY_NAMES)
        if name not in added and (name in removed or "ALL" in removed)
    ]


def _normalize_name(name: str) -> str:
    return name.upper().removeprefix("CAP_")
