"""Removes what a cluster left in the engine and on the disk, without a runtime: its daemon may have been killed."""

import asyncio
import contextlib
import json
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect, translate_engine_errors
from orchestrator.kubelet.runtime.docker.parsing import is_sandbox, network_names
from orchestrator.kubelet.runtime.docker.specification import OWNER_LABEL
from orchestrator.kubelet.runtime.docker.tool import remove_tree, try_remove_locally

if TYPE_CHECKING:
    import aiodocker
    from aiodocker.containers import DockerContainer

MAX_REMOVALS = 8
"""The most containers that are removed concurrently. More are no faster."""


async def remove_containers(docker_engine: DockerEngine, owner: str, data_dir: Path) -> int:
    """Remove the containers of all nodes of a data directory, whose labels begin with ``owner``. Returns their number.

    The containers of tools that were interrupted in ``data_dir`` are removed too. Raises ``RuntimeFailure``.
    """
    async with _open_client(docker_engine) as docker:
        with translate_engine_errors("EngineFailed"):
            listed = await docker.containers.list(all=True, filters=json.dumps({"label": [OWNER_LABEL]}))
        slots = asyncio.Semaphore(MAX_REMOVALS)

        async def remove_container(container: DockerContainer) -> None:
            async with slots:
                if is_sandbox(container["Labels"]):
                    await docker_engine.remove_sandbox(
                        docker, container.id, network_names(container["NetworkSettings"])
                    )
                else:
                    await docker_engine.prepare_removal(docker, container.id)
                    with translate_engine_errors("RemoveFailed", ignore_missing=True):
                        await container.delete(force=True, v=True)

        prefixes = (f"{owner}-", f"{data_dir.resolve()}/")  # noqa: ASYNC240
        owned = [entry for entry in listed if entry["Labels"][OWNER_LABEL].startswith(prefixes)]
        # Sandboxes last, because the others use their network.
        for sandboxes in (False, True):
            await asyncio.gather(
                *(remove_container(entry) for entry in owned if is_sandbox(entry["Labels"]) is sandboxes)
            )
        return len(owned)


async def remove_trees(docker_engine: DockerEngine, folders: Sequence[Path]) -> None:
    """Delete directories in this order; those with files of other users through the engine.

    Raises ``RuntimeFailure`` at the first one that remains.
    """
    for folder in folders:
        if not await asyncio.to_thread(try_remove_locally, folder):
            async with _open_client(docker_engine) as docker:
                await remove_tree(docker, folder)


@contextlib.asynccontextmanager
async def _open_client(docker_engine: DockerEngine) -> AsyncIterator[aiodocker.Docker]:
    docker = docker_engine.connect()
    try:
        yield docker
    finally:
        await disconnect(docker)
