"""Measures the file system on which a runtime keeps its images. It often differs from the data directory's."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.client.nodes.usage import FilesystemStats
from orchestrator.kubelet.runtime.process.proc_stats import disk_usage

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.cri.runtime import CriRuntime
    from orchestrator.kubelet.runtime.docker.engine import DockerEngine


async def measure_docker_disk(docker_engine: DockerEngine) -> FilesystemStats | None:
    """The usage of Docker's file system; None if the engine is on another machine. Raises ``RuntimeFailure``."""
    from orchestrator.kubelet.runtime.docker.engine import disconnect, translate_engine_errors

    if docker_engine.address.socket is None:
        return None
    docker = docker_engine.connect()
    try:
        with translate_engine_errors("EngineFailed"):
            folder = (await docker.system.info()).get("DockerRootDir") or ""
    finally:
        await disconnect(docker)
    return await _measure_disk(folder)


async def measure_cri_disk(runtime: CriRuntime) -> FilesystemStats | None:
    return await _measure_disk(runtime.image_folder)


async def _measure_disk(folder: str) -> FilesystemStats | None:
    """The usage of the file system of ``folder``; None if this machine lacks it, as with an engine in a VM."""
    with suppress(OSError):
        return await asyncio.to_thread(disk_usage, Path(folder)) if folder else None
    return None
