"""Creates the Node of a joined machine, and waits for the addresses that the cluster assigns to its pods."""

from pathlib import Path

import msgspec

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.status_error import is_admission_refusal
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NODES
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_file import Membership, write_membership

POLL_SECONDS = 0.2
POD_CIDR_TIMEOUT_SECONDS = 30.0

log = Log(name="orchestrator.joining")


async def register_and_await_cidr(
    client: Client, data_dir: Path, membership: Membership, annotations: dict[str, str], clock: Clock
) -> Membership:
    """Register the Node, and return the membership with its pod CIDR. Raises ``JoinError``.

    A machine that already knows its pod CIDR starts even if the API server is unreachable, so its pods keep running.
    """
    try:
        node = await _register_node(client, membership, annotations)
        deadline = clock.monotonic() + POD_CIDR_TIMEOUT_SECONDS
        while not node["spec"].get("podCIDR"):
            if clock.monotonic() > deadline:
                raise JoinError("the cluster has assigned no addresses to the pods of this node: is its server older?")
            await clock.sleep(POLL_SECONDS)
            node = await client.get(NODES, membership.name)
    except TransportError as failure:
        if not membership.pod_cidr:
            raise JoinError(f"{membership.url} does not answer: {failure}") from failure
        log.warning("the node starts without the API server", reason=str(failure))
        return membership
    except StatusError as error:
        raise JoinError(f"{membership.url} refuses node {membership.name}: {error.message}") from error
    updated = msgspec.structs.replace(membership, pod_cidr=",".join(node["spec"]["podCIDRs"]))
    write_membership(data_dir, updated)
    return updated


async def _register_node(client: Client, membership: Membership, annotations: dict[str, str]) -> Object:
    """Create a minimal Node, or update the annotations of the existing one. The kubelet fills in the rest."""
    metadata: Object = {"name": membership.name, "labels": membership.labels, "annotations": annotations}
    spec: Object = {"taints": membership.taints} if membership.taints else {}
    if membership.pod_cidr:
        ranges = membership.pod_cidr.split(",")
        spec |= {"podCIDR": ranges[0], "podCIDRs": ranges}
    try:
        node = await client.get(NODES, membership.name)
    except StatusError as error:
        if error.code != 404:
            raise
        return await client.create(NODES, {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": spec})
    if annotations.items() <= (node["metadata"].get("annotations") or {}).items():
        return node
    try:
        return await client.patch(NODES, membership.name, document={"metadata": {"annotations": annotations}})
    except StatusError as error:
        if not (membership.pod_cidr and is_admission_refusal(error)):
            raise
        return node  # The kubelet keeps trying.
