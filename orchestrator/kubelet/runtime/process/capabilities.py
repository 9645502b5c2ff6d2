"""The capabilities that a container's processes must not have, as numbers of the kernel. Pure."""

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
DEFAULT_CAPABILITIES = frozenset(
    (
        *("CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP", "NET_BIND_SERVICE"),
        *("NET_RAW", "SYS_CHROOT", "AUDIT_WRITE", "SETFCAP"),
    )
)
"""The defaults of container engines, without MKNOD: nothing would keep a process from the devices that it creates."""


def dropped_capabilities(add: Iterable[str], drop: Iterable[str]) -> list[int]:
    """The numbers of the capabilities that remain dropped after ``add`` and ``drop`` have changed the defaults.

    As in containerd and CRI-O, ``ALL`` is applied before the named capabilities, and a drop after an addition.
    """
    added, removed = {_normalize_name(name) for name in add}, {_normalize_name(name) for name in drop}
    initial = () if "ALL" in removed else CAPABILITY_NAMES if "ALL" in added else DEFAULT_CAPABILITIES
    kept = added.union(initial) - removed
    return [number for number, name in enumerate(CAPABILITY_NAMES) if name not in kept]


def _normalize_name(name: str) -> str:
    return name.upper().removeprefix("CAP_")
