"""Records which nodes of other machines exist and which were deleted, because a deleted node loses its rights."""

from collections.abc import Collection

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.kinds import CONFIGMAPS, NODES
from orchestrator.client.nodes.joining import (
    JOINED_NODES_CONFIGMAP,
    KUBELET_AUTHORITY_ANNOTATION,
    format_join_entry,
    parse_removal_time,
)

NAMESPACE = "kube-system"


async def write_join_record(client: Client, nodes: Collection[str], now: float) -> None:
    """Record that ``nodes`` exist and that all other recorded nodes are gone. Raises the client's errors."""
    try:
        current = (await client.get(CONFIGMAPS, JOINED_NODES_CONFIGMAP, NAMESPACE)).get("data") or {}
    except StatusError as error:
        if error.code != 404:
            raise
        if nodes:
            await client.create(
                CONFIGMAPS,
                {"metadata": {"name": JOINED_NODES_CONFIGMAP}, "data": update_join_entries({}, nodes, now)},
                NAMESPACE,
            )
        return
    # Another member may have recorded a node that the caller's cache does not have yet.
    missing = [name for name, entry in current.items() if entry.startswith("joined") and name not in nodes]
    desired = update_join_entries(current, [*nodes, *[name for name in missing if await _is_joined(client, name)]], now)
    if desired != current:
        await client.patch(CONFIGMAPS, JOINED_NODES_CONFIGMAP, NAMESPACE, {"data": desired})


async def _is_joined(client: Client, name: str) -> bool:
    try:
        return KUBELET_AUTHORITY_ANNOTATION in ((await client.get(NODES, name))["metadata"].get("annotations") or {})
    except StatusError as error:
        if error.code != 404:
            raise
        return False


def update_join_entries(current: dict[str, str], nodes: Collection[str], now: float) -> dict[str, str]:
    """Update the per-node records ``current``: mark ``nodes`` as joined, and other joined nodes as removed at
    ``now``."""
    entries = {}
    for name in {**current, **dict.fromkeys(nodes, "")}:
        before = current.get(name, "")
        was_removed = before.startswith("joined") and name not in nodes
        entries[name] = format_join_entry(
            joined=name in nodes, removed=now if was_removed else parse_removal_time(before)
        )
    return entries
