"""Joins a cluster with a token: the node gets its certificate, and the data directory all that later starts need."""

from __future__ import annotations

from pathlib import Path

from actors.clock import LoopClock
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import NODES
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.daemon.joining.certificates import request_certificate
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_file import CLIENT_CERT_NAME, FOLDER, Membership, write_membership


async def join_cluster(data_dir: Path, membership: Membership, token: str) -> None:
    """Get the node's certificate with ``token``, and store it with the membership. Raises ``JoinError``."""
    access = ClusterAccess(
        membership.url, authority=membership.cluster.authority.encode(), token=token, others=membership.others
    )
    transport = HttpTransport(access)
    client = Client(transport)
    try:
        await _check_name_is_free(client, membership.name)
        pair = await request_certificate(client, membership.name, LoopClock())
    except StatusError as error:
        if error.code == 401:
            raise JoinError(
                f"{membership.url} does not know this token, or it has ended: `podium token create` there makes another"
            ) from error
        raise JoinError(f"{membership.url} refuses this token: {error.message}") from error
    except TransportError as failure:
        raise JoinError(f"{membership.url} does not answer: {failure}") from failure
    finally:
        await transport.close()
    pair.save(data_dir / FOLDER, CLIENT_CERT_NAME)
    write_membership(data_dir, membership)


async def _check_name_is_free(client: Client, name: str) -> None:
    """Raise ``JoinError`` if a Ready node has this name. A node that is not Ready may be this machine, reinstalled."""
    try:
        node = await client.get(NODES, name)
    except StatusError as error:
        if error.code == 404:
            return
        raise
    conditions = (node.get("status") or {}).get("conditions") or ()
    if any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions):
        raise JoinError(
            f"the cluster has a node {name} that works: choose another name with --node-name, or, if this machine is "
            "that node, start it with `podium join` without a token"
        )
