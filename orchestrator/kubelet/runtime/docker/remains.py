"""Removes what a cluster left in the engine and on the disk, without a runtime: its daemon may have been killed."""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.kubelet.runtime.docker.engine import Engine, disconnect, engine
from orchestrator.kubelet.runtime.docker.reading import is_sandbox, networks
from orchestrator.kubelet.runtime.docker.specification import OWNER
from orchestrator.kubelet.runtime.docker.tool import remove_tree, removed_here

if TYPE_CHECKING:
    import aiodocker
    from aiodocker.containers import DockerContainer

MAX_REMOVALS = 8
"""The most containers that are removed concurrently. More are no faster."""


async def remove_containers(used: Engine, owner: str) -> int:
    """Remove the containers of all nodes of a data directory, whose labels begin with ``owner``. Returns their number.

    Raises ``RuntimeFailure``.
    """
    async with _connected(used) as docker:
        with engine("EngineFailed"):
            listed = await docker.containers.list(all=True, filters=json.dumps({"label": [OWNER]}))
        places = asyncio.Semaphore(MAX_REMOVALS)

        async def remove(container: DockerContainer) -> None:
            async with places:
                if is_sandbox(container["Labels"]):
                    await used.remove_sandbox(docker, container.id, networks(container["NetworkSettings"]))
                else:
                    with engine("RemoveFailed", gone_is_fine=True):
                        await container.delete(force=True, v=True)

        mine = [one for one in listed if one["Labels"][OWNER].startswith(f"{owner}-")]
        # Sandboxes last, because the others use their network.
        for sandboxes in (False, True):
            await asyncio.gather(*(remove(one) for one in mine if is_sandbox(one["Labels"]) is sandboxes))
        return len(mine)


async def remove_trees(used: Engine, folders: Sequence[Path]) -> None:
    """Delete directories in this order; those with files of other users through the engine.

    Raises ``RuntimeFailure`` at the first one that remains.
    """
    for folder in folders:
        if not await asyncio.to_thread(removed_here, folder):
            async with _connected(used) as docker:
                await remove_tree(docker, folder)


@contextlib.asynccontextmanager
async def _connected(used: Engine) -> AsyncIterator[aiodocker.Docker]:
    docker = used.connect()
    try:
        yield docker
    finally:
        await disconnect(docker)
