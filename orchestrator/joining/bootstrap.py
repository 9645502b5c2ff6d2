"""Joins a cluster with a token: the node gets its certificate, and the data directory all that later starts need."""

from __future__ import annotations

from pathlib import Path

from actors.clock import LoopClock
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import NODES
from orchestrator.client.kubeconfig import Access
from orchestrator.joining.certificates import new_certificate
from orchestrator.joining.errors import JoinError
from orchestrator.joining.record import CLIENT, FOLDER, Membership, write


async def join(data_dir: Path, membership: Membership, token: str) -> None:
    """Raises ``JoinError``."""
    access = Access(
        membership.url, authority=membership.cluster.authority.encode(), token=token, others=membership.others
    )
    transport = HttpTransport(access)
    client = Client(transport)
    try:
        await _check_name(client, membership.name)
        pair = await new_certificate(client, membership.name, LoopClock())
    except StatusError as refused:
        if refused.code == 401:
            raise JoinError(
                f"{membership.url} does not know this token, or it has ended: `podium token create` there makes another"
            ) from refused
        raise JoinError(f"{membership.url} refuses this token: {refused.message}") from refused
    except TransportError as failure:
        raise JoinError(f"{membership.url} does not answer: {failure}") from failure
    finally:
        await transport.close()
    pair.save(data_dir / FOLDER, CLIENT)
    write(data_dir, membership)


async def _check_name(client: Client, name: str) -> None:
    """Raise ``JoinError`` if a Ready node has this name. A node that is not Ready may be this machine, reinstalled."""
    try:
        node = await client.get(NODES, name)
    except StatusError as refused:
        if refused.code == 404:
            return
        raise
    conditions = (node.get("status") or {}).get("conditions") or ()
    if any(one["type"] == "Ready" and one["status"] == "True" for one in conditions):
        raise JoinError(f"the cluster has a node {name} that works: choose another name with --node-name")
