"""Removes the pods that a killed daemon left in the runtime."""

from __future__ import annotations

import asyncio
from pathlib import Path

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import Client
from orchestrator.kubelet.runtime.cri.specification import OWNER

MAX_REMOVALS = 8
"""The most pods that are removed concurrently."""
REASON = "RemoveFailed"


async def remove_pods(socket: Path, owner: str) -> int:
    """Remove the pods of all nodes of a data directory, whose labels begin with ``owner``.

    Returns the number of removed containers, with sandboxes. Raises ``RuntimeFailure``.
    """
    client = Client(socket)
    places = asyncio.Semaphore(MAX_REMOVALS)

    async def remove(sandbox: str) -> None:
        async with places:
            for method in ("StopPodSandbox", "RemovePodSandbox"):
                await client.call(method, api.SandboxId(pod_sandbox_id=sandbox), api.Empty, reason=REASON)

    try:
        sandboxes = (await client.call("ListPodSandbox", api.ListSandboxes(), api.Sandboxes, reason=REASON)).items
        containers = await client.call("ListContainers", api.ListContainers(), api.Containers, reason=REASON)
        mine = [one.id for one in sandboxes if one.labels[OWNER].startswith(f"{owner}-")]
        await asyncio.gather(*map(remove, mine))
        return len(mine) + sum(one.pod_sandbox_id in mine for one in containers.containers)
    finally:
        client.close()
