"""Removes the pods that a killed daemon left in the runtime."""

import asyncio
from pathlib import Path

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CriClient
from orchestrator.kubelet.runtime.cri.containerd import call_deleting_leaked_tasks
from orchestrator.kubelet.runtime.cri.specification import OWNER_LABEL

MAX_REMOVALS = 8
"""The most pods that are removed concurrently."""
REASON = "RemoveFailed"


async def remove_pods(socket: Path, owner: str) -> int:
    """Remove the pods of all nodes of a data directory, whose labels begin with ``owner``.

    Returns the number of removed containers, with sandboxes. Raises ``RuntimeFailure``.
    """
    client = CriClient(socket)
    slots = asyncio.Semaphore(MAX_REMOVALS)

    async def remove_sandbox(sandbox: str) -> None:
        async with slots:
            for method in ("StopPodSandbox", "RemovePodSandbox"):
                await call_deleting_leaked_tasks(client, method, api.SandboxId(pod_sandbox_id=sandbox), reason=REASON)

    try:
        sandboxes = (await client.call("ListPodSandbox", api.ListSandboxes(), api.Sandboxes, reason=REASON)).items
        containers = await client.call("ListContainers", api.ListContainers(), api.Containers, reason=REASON)
        owned = [sandbox.id for sandbox in sandboxes if sandbox.labels[OWNER_LABEL].startswith(f"{owner}-")]
        await asyncio.gather(*map(remove_sandbox, owned))
        return len(owned) + sum(container.pod_sandbox_id in owned for container in containers.containers)
    finally:
        client.close()
