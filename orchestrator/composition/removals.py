"""Records which nodes of other machines exist and which were deleted, because a deleted node loses its rights."""

from __future__ import annotations

from collections.abc import Collection

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.joining import JOINED, note, removed_at
from orchestrator.client.kinds import CONFIGMAPS

NAMESPACE = "kube-system"


async def record(client: Client, nodes: Collection[str], now: float) -> None:
    """Record that ``nodes`` exist and that all other recorded nodes are gone. Raises the client's errors."""
    try:
        held = (await client.get(CONFIGMAPS, JOINED, NAMESPACE)).get("data") or {}
    except StatusError as refused:
        if refused.code != 404:
            raise
        if nodes:
            await client.create(CONFIGMAPS, {"metadata": {"name": JOINED}, "data": noted({}, nodes, now)}, NAMESPACE)
        return
    wanted = noted(held, nodes, now)
    if wanted != held:
        await client.patch(CONFIGMAPS, JOINED, NAMESPACE, {"data": wanted})


def noted(held: dict[str, str], nodes: Collection[str], now: float) -> dict[str, str]:
    """Update the per-node records ``held``: mark ``nodes`` as joined, and other joined nodes as removed at ``now``."""
    found = {}
    for name in {**held, **dict.fromkeys(nodes, "")}:
        before = held.get(name, "")
        gone = before.startswith("joined") and name not in nodes
        found[name] = note(joined=name in nodes, removed=now if gone else removed_at(before))
    return found
