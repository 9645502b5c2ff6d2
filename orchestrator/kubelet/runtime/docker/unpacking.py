"""Writes the files of an image to a directory. The engine does it, so owners are kept whoever runs the daemon."""

import asyncio
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.engine import open_request, translate_engine_errors
from orchestrator.kubelet.runtime.docker.images import create_pause_container
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE

if TYPE_CHECKING:
    import aiodocker

TARGET = "/files"
NEVER_RUN = ["-"]
"""The engine creates no container without a command. These containers are never started."""
CHUNK_BYTES = 1 << 20
ENGINE_FILES = ("etc/hostname", "etc/hosts", "etc/mtab", "etc/resolv.conf", "dev/console", ".dockerenv")
ENGINE_FOLDERS = ("dev/pts", "dev/shm", "dev", "etc", "proc", "sys")
"""The directories that the engine adds to every container as mount points."""


async def unpack_image(docker: aiodocker.Docker, image: str, folder: Path) -> None:
    """Write the files of ``image`` to ``folder``. Raises ``RuntimeFailure``."""
    with translate_engine_errors("FailedMount"):
        source = await docker.containers.create({"Image": image, "Cmd": NEVER_RUN})
        try:
            mount = {"Type": "bind", "Source": str(folder), "Target": TARGET}
            host: dict[str, Any] = {"Mounts": [mount], "NetworkMode": "none"}
            target = await create_pause_container(docker, {"Image": PAUSE_IMAGE, "Cmd": NEVER_RUN, "HostConfig": host})
            try:
                async with open_request(docker, f"containers/{source.id}/export", timeout=None) as exported:
                    chunks = exported.content.iter_chunked(CHUNK_BYTES)
                    path, params = f"containers/{target.id}/archive", {"path": TARGET}
                    headers = {"Content-Type": "application/x-tar"}
                    query = open_request(docker, path, "PUT", params=params, data=chunks, headers=headers, timeout=None)
                    async with query as response:
                        await response.read()
            finally:
                await target.delete(force=True)
        finally:
            await source.delete(force=True)
    await asyncio.to_thread(remove_engine_mount_points, folder)


def remove_engine_mount_points(folder: Path) -> None:
    """Remove the empty files and directories that the engine added, as far as this user may."""
    for name in ENGINE_FILES:
        path = folder / name
        if path.is_symlink() or (path.is_file() and not path.stat().st_size):
            _remove_ignoring_errors(os.unlink, path)
    for name in ENGINE_FOLDERS:
        _remove_ignoring_errors(os.rmdir, folder / name)


def _remove_ignoring_errors(remove: Any, path: Path) -> None:
    try:
        remove(path)
    except OSError:
        return
