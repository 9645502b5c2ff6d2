"""Privileged containers where the machine withholds capabilities from the engine, as nested containers do.

Docker before 23 cannot start a privileged container there. Listing the equivalent settings one by one gives the
container all the capabilities that are available.
"""

import asyncio
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.tool import HOST_PID_CONFIG, run_tool
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    import aiodocker

CAPABILITIES = (
    *("CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP"),
    *("LINUX_IMMUTABLE", "NET_BIND_SERVICE", "NET_BROADCAST", "NET_ADMIN", "NET_RAW", "IPC_LOCK", "IPC_OWNER"),
    *("SYS_MODULE", "SYS_RAWIO", "SYS_CHROOT", "SYS_PTRACE", "SYS_PACCT", "SYS_ADMIN", "SYS_BOOT", "SYS_NICE"),
    *("SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "MKNOD", "LEASE", "AUDIT_WRITE", "AUDIT_CONTROL", "SETFCAP"),
    *("MAC_OVERRIDE", "MAC_ADMIN", "SYSLOG", "WAKE_ALARM", "BLOCK_SUSPEND", "AUDIT_READ"),
)
"""The capabilities that Docker before 23 knows. The position is the number of the capability in the kernel."""
ALL = "ALL"
CAPS_ERROR_TEXT = "unable to apply caps"
"""Part of the error of an engine that lacks a capability."""
PRINT_BOUNDING_SET = ["/bin/sh", "-c", "sed -n 's/^CapBnd:[[:space:]]*//p' /proc/$PPID/status"]
"""Prints the capabilities of the process that starts containers, as a hexadecimal number."""


class CapabilityLimits:
    """The capabilities that one engine can grant. They are determined when a container first asks for all of them."""

    def __init__(self) -> None:
        self._withheld: tuple[str, ...] | None = None
        self._probe_lock = asyncio.Lock()

    async def restrict_host_config(self, docker: aiodocker.Docker, host: dict[str, Any]) -> dict[str, Any]:
        """A container's ``HostConfig`` without the capabilities that the machine withholds.

        Raises ``RuntimeFailure``.
        """
        if not host["Privileged"] and ALL not in host["CapAdd"]:
            return host
        async with self._probe_lock:
            if self._withheld is None:
                self._withheld = await find_withheld_capabilities(docker)
        return drop_withheld_capabilities(host, self._withheld or ())


async def find_withheld_capabilities(docker: aiodocker.Docker) -> tuple[str, ...] | None:
    """The capabilities that a privileged container cannot get; empty if the engine handles this itself.

    None if they could not be determined, as on a machine without ``/bin/true``. Raises ``RuntimeFailure``.
    """
    try:
        await run_tool(docker, ["/bin/true"], host={"Privileged": True})
    except RuntimeFailure as failure:
        if CAPS_ERROR_TEXT not in failure.message:
            return None
        bounding_set = (await run_tool(docker, PRINT_BOUNDING_SET, host=HOST_PID_CONFIG)).output.strip()
        if not bounding_set:
            raise RuntimeFailure(
                "CreateContainerError", f"this machine withholds capabilities: {failure.message}"
            ) from failure
        return missing_capabilities(int(bounding_set, 16))
    return ()


def missing_capabilities(bounding_set: int) -> tuple[str, ...]:
    """The names of the capabilities that are not in the bit set ``bounding_set``."""
    return tuple(name for number, name in enumerate(CAPABILITIES) if not bounding_set >> number & 1)


def drop_withheld_capabilities(host: dict[str, Any], withheld: tuple[str, ...]) -> dict[str, Any]:
    """The ``HostConfig`` of a container that asks for every capability, without those in ``withheld``."""
    if not withheld:
        return host
    if not host["Privileged"]:
        return {**host, "CapDrop": [*host["CapDrop"], *withheld]}
    mounted = {bind.split(":")[1] for bind in host["Binds"]}
    return {
        **host,
        "Privileged": False,
        "CapAdd": [ALL],
        "CapDrop": list(withheld),
        "SecurityOpt": ["seccomp=unconfined", "apparmor=unconfined", "label=disable"],
        "MaskedPaths": [],
        "ReadonlyPaths": [],
        "Devices": [{"PathOnHost": "/dev", "PathInContainer": "/dev", "CgroupPermissions": "rwm"}],
        "DeviceCgroupRules": ["a *:* rwm"],
        "Binds": host["Binds"] if "/sys" in mounted else [*host["Binds"], "/sys:/sys"],
    }
