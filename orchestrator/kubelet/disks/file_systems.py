"""Creates, checks, mounts and expands the file system of a device, with the commands of ``k8s.io/mount-utils``."""

import asyncio
import os
import shutil
from collections.abc import Sequence
from pathlib import Path

from orchestrator.kubelet.runtime.errors import DriverRefusal, RuntimeFailure
from orchestrator.kubelet.volumes.nfs import MOUNT_SECONDS, run_program

REWRITE_SECONDS = 6 * 3600.0
"""The timeout of the programs that write to a disk, whose interruption can damage the file system."""
FORMAT_OPTIONS = {"ext3": ("-F", "-m0"), "ext4": ("-F", "-m0"), "xfs": ("-f",)}
BLKID_FOUND_NOTHING = 2
FSCK_ERRORS_REMAIN = 4
SIGNATURE_BYTES = 2**20


async def run_checked(*command: str, seconds: float = MOUNT_SECONDS) -> None:
    """Raises ``DriverRefusal`` if the program is missing or fails."""
    try:
        code, output = await run_program(*command, seconds=seconds)
    except OSError as error:
        code, output = -1, str(error)
    if code:
        raise DriverRefusal("INTERNAL", f"{' '.join(command)} failed: {output}")


async def is_blank(device: Path) -> bool:
    """Whether the device has neither a file system nor a partition table. Raises an exception if that is unknown."""
    command = ("blkid", "-p", "-s", "TYPE", "-s", "PTTYPE", "-o", "export", str(device))
    code, output = await run_program(*command, seconds=MOUNT_SECONDS)
    lines = output.splitlines()
    if code not in (0, BLKID_FOUND_NOTHING) or any(line.count("=") != 1 for line in lines):
        raise RuntimeFailure("FailedMount", f"failed to get disk format of disk {device}: exit status {code} {output}")
    if any(line.startswith(("TYPE=", "PTTYPE=")) for line in lines):
        return False
    await asyncio.to_thread(_check_readable_and_unused, device)
    return True


def _check_readable_and_unused(device: Path) -> None:
    """blkid also finds nothing on a device that it cannot read. Raises ``OSError``."""
    with open(os.open(device, os.O_RDONLY | os.O_EXCL), "rb") as file:
        file.read(SIGNATURE_BYTES)


async def format_and_mount(
    device: Path, folder: Path, fs_type: str, options: Sequence[str], *, may_format: bool
) -> None:
    """Raises ``RuntimeFailure`` and ``OSError``."""
    if not fs_type.isalnum():
        raise RuntimeFailure("FailedMount", f"expected a type of file system as fsType, found {fs_type!r}")
    option_text = ",".join(("defaults", *options))
    read_only = "ro" in option_text.split(",")
    if await is_blank(device):
        if read_only:
            raise RuntimeFailure("FailedMount", f"cannot mount unformatted disk {device} in read-only mode")
        if not may_format:
            text = f"the pod may have used the unformatted disk {device} as a raw device; only a new pod formats it"
            raise RuntimeFailure("FailedMount", text)
        await run_checked(f"mkfs.{fs_type}", *FORMAT_OPTIONS.get(fs_type, ()), str(device), seconds=REWRITE_SECONDS)
    elif not read_only and shutil.which("fsck"):
        code, output = await run_program("fsck", "-a", str(device), seconds=REWRITE_SECONDS)
        if code == FSCK_ERRORS_REMAIN:
            text = f"'fsck' found errors on device {device} but could not correct them: {output}"
            raise RuntimeFailure("FailedMount", text)
    await run_checked("mount", "-t", fs_type, "-o", option_text, str(device), str(folder))


async def grow_file_system(device: Path, folder: Path, fs_type: str) -> None:
    """Let the file system that is mounted at ``folder`` fill its device. Raises ``DriverRefusal``."""
    commands = {
        **dict.fromkeys(("ext3", "ext4"), ("resize2fs", str(device))),
        "xfs": ("xfs_growfs", "-d", str(folder)),
        "btrfs": ("btrfs", "filesystem", "resize", "max", str(folder)),
    }
    if fs_type not in commands:
        raise DriverRefusal("INVALID_ARGUMENT", f"resize of format {fs_type} is not supported for device {device}")
    await run_checked(*commands[fs_type], seconds=REWRITE_SECONDS)
