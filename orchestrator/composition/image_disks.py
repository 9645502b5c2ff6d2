"""Measures the file system on which a runtime keeps its images. It often differs from the data directory's."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.client.node_usage import Disk
from orchestrator.kubelet.runtime.process.figures import disk_usage

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.cri.runtime import CriRuntime
    from orchestrator.kubelet.runtime.docker.engine import Engine


async def docker_disk(used: Engine) -> Disk | None:
    """The usage of Docker's file system; None if the engine is on another machine. Raises ``RuntimeFailure``."""
    from orchestrator.kubelet.runtime.docker.engine import disconnect, engine

    if used.address.socket is None:
        return None
    docker = used.connect()
    try:
        with engine("EngineFailed"):
            folder = (await docker.system.info()).get("DockerRootDir") or ""
    finally:
        await disconnect(docker)
    return await _disk(folder)


async def cri_disk(runtime: CriRuntime) -> Disk | None:
    return await _disk(runtime.image_folder)


async def _disk(folder: str) -> Disk | None:
    """The usage of the file system of ``folder``; None if this machine lacks it, as with an engine in a VM."""
    with suppress(OSError):
        return await asyncio.to_thread(disk_usage, Path(folder)) if folder else None
    return None
