"""Writes the files of an image to a directory. The engine does it, so owners are kept whoever runs the daemon."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.engine import engine
from orchestrator.kubelet.runtime.docker.images import create_from_pause
from orchestrator.kubelet.runtime.docker.pause import IMAGE

if TYPE_CHECKING:
    import aiodocker

TARGET = "/files"
NEVER_RUN = ["-"]
"""The engine creates no container without a command. These containers are never started."""
PIECE_BYTES = 1 << 20
PLACES = ("etc/hostname", "etc/hosts", "etc/mtab", "etc/resolv.conf", "dev/console", ".dockerenv")
PLACE_FOLDERS = ("dev/pts", "dev/shm", "dev", "etc", "proc", "sys")
"""The directories that the engine adds to every container as mount points."""


async def unpack(docker: aiodocker.Docker, image: str, folder: Path) -> None:
    """Raises ``RuntimeFailure``."""
    with engine("FailedMount"):
        source = await docker.containers.create({"Image": image, "Cmd": NEVER_RUN})
        try:
            host: dict[str, Any] = {"Binds": [f"{folder}:{TARGET}"], "NetworkMode": "none"}
            target = await create_from_pause(docker, {"Image": IMAGE, "Cmd": NEVER_RUN, "HostConfig": host})
            try:
                async with docker._query(f"containers/{source.id}/export", timeout=None) as exported:
                    pieces = exported.content.iter_chunked(PIECE_BYTES)
                    path, params = f"containers/{target.id}/archive", {"path": TARGET}
                    headers = {"Content-Type": "application/x-tar"}
                    query = docker._query(path, "PUT", params=params, data=pieces, headers=headers, timeout=None)
                    async with query as answer:
                        await answer.read()
            finally:
                await target.delete(force=True)
        finally:
            await source.delete(force=True)
    await asyncio.to_thread(remove_places, folder)


def remove_places(folder: Path) -> None:
    """Remove the empty files and directories that the engine added, as far as this user may."""
    for name in PLACES:
        path = folder / name
        if path.is_symlink() or (path.is_file() and not path.stat().st_size):
            _try(os.unlink, path)
    for name in PLACE_FOLDERS:
        _try(os.rmdir, folder / name)


def _try(remove: Any, path: Path) -> None:
    try:
        remove(path)
    except OSError:
        return
