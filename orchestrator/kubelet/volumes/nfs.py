"""Mounts NFS exports for pods. A server that does not answer delays only the pods that use it."""

import asyncio
import os
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Protocol

import msgspec

from actors.log import Log
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.mountinfo import is_mounted, mount_points_below, read_mounts
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.mount_timeout import check_mount_responds

PLUGIN = "kubernetes.io~nfs"
MOUNT_HELPER = "mount.nfs"
MOUNT_SECONDS = 60.0
UNMOUNT_SECONDS = 5.0
KILL_SECONDS = 1.0

UNMOUNTING = BackgroundWork(
    "nfs-unmount",
    "an NFS volume of an ended pod is still mounted",
    "unmount it with `umount --force --lazy`",
    min_failures=1,
    min_seconds=0,
    expiry_seconds=3600,
)

log = Log(name="orchestrator.kubelet")


class NfsExport(msgspec.Struct, frozen=True):
    """A directory of an NFS server."""

    server: str
    path: str
    options: tuple[str, ...] = ()

    @property
    def device(self) -> str:
        server = format_url_host(self.server)
        return f"{server}:{self.path}"


def parse_export(source: Object, options: tuple[str, ...] = (), *, read_only: bool = False) -> NfsExport:
    """The export that an ``nfs`` volume source names. ``options`` are the ``mountOptions`` of a PersistentVolume."""
    read_only = read_only or bool(source.get("readOnly"))
    return NfsExport(source["server"], source["path"], (*options, *(("ro",) if read_only else ())))


class CommandRunner(Protocol):
    async def __call__(self, *command: str, seconds: float) -> tuple[int, str]:
        """Run a command and return its exit status and output. The status is -1 if it takes longer than ``seconds``."""


class NfsVolumes:
    """Mounts and unmounts the NFS volumes of one node."""

    def __init__(self, root: KubeletRoot, run: CommandRunner | None = None) -> None:
        self._pods = root.real / "pods"
        self._run = run or run_program

    def _mount_path(self, uid: str, name: str) -> Path:
        return self._pods / uid / "volumes" / PLUGIN / name

    async def prepare(self, uid: str, name: str, export: NfsExport) -> None:
        """Mount the export unless it is mounted. Raises ``RuntimeFailure``."""
        folder = self._mount_path(uid, name)
        if await asyncio.to_thread(is_mounted, folder):
            return
        await asyncio.to_thread(folder.mkdir, parents=True, exist_ok=True)
        options = ("-o", ",".join(export.options)) if export.options else ()
        code, output = await self._run(
            "mount", "-t", "nfs", *options, export.device, str(folder), seconds=MOUNT_SECONDS
        )
        if code:
            hint = "" if shutil.which(MOUNT_HELPER) else f" (there is no {MOUNT_HELPER}; Debian: nfs-common)"
            raise RuntimeFailure("FailedMount", f"mount of {export.device} failed: {output}{hint}")

    async def find_mount_point(self, uid: str, name: str) -> Path:
        """The mount point of a pod's volume. Raises ``RuntimeFailure`` if the server does not answer."""
        folder = self._mount_path(uid, name)
        await check_mount_responds(folder)
        return folder

    async def release(self, uid: str) -> None:
        """Unmount the exports of a pod, those of a dead server too."""
        parent = self._pods / uid / "volumes" / PLUGIN
        if not os.path.isdir(parent):  # noqa: ASYNC240
            return
        for mount_point in mount_points_below(parent, await asyncio.to_thread(read_mounts)):
            code, output = await self._run("umount", mount_point, seconds=UNMOUNT_SECONDS)
            if code:
                code, output = await self._run("umount", "--force", "--lazy", mount_point, seconds=UNMOUNT_SECONDS)
            if code:
                log.warning("an NFS volume is still mounted", path=mount_point, reason=output)
                UNMOUNTING.report_failure(output, subject=str(mount_point))
            else:
                UNMOUNTING.report_success(subject=str(mount_point))
        await asyncio.to_thread(_remove_mount_points, parent)


async def run_program(*command: str, seconds: float) -> tuple[int, str]:
    """Run a command and return its exit status and output; the status is -1 after a timeout.

    A program that waits for a dead server may survive SIGKILL, so its exit is awaited for only ``KILL_SECONDS``.
    """
    program = await asyncio.create_subprocess_exec(
        *command, stdin=asyncio.subprocess.DEVNULL, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.STDOUT
    )
    try:
        async with asyncio.timeout(seconds):
            output, _ = await program.communicate()
    except TimeoutError:
        with suppress(ProcessLookupError, TimeoutError):
            program.kill()
            async with asyncio.timeout(KILL_SECONDS):
                await program.wait()
        return -1, f"no response within {seconds:g} s"
    return program.returncode or 0, output.decode(errors="replace").strip()


def _remove_mount_points(parent: Path) -> None:
    """Remove the mount points. One with files is still mounted and stays."""
    with suppress(OSError):
        for folder in parent.iterdir():
            if not is_mounted(folder):
                folder.rmdir()
        parent.rmdir()
        parent.parent.rmdir()
        parent.parent.parent.rmdir()
