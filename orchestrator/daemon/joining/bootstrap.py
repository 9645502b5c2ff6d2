"""Joins a cluster with a token: the node gets its certificate, and the data directory all that later starts need."""

from pathlib import Path

from actors.clock import LoopClock
from orchestrator.apimachinery.conditions import has_true_condition
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import NODES
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION, MACHINE_ADDRESS_ANNOTATION
from orchestrator.cluster.host.addresses import is_loopback_host
from orchestrator.daemon.joining.certificates import request_certificate
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_file import (
    CLIENT_CERT_NAME,
    FOLDER,
    KUBELET_CA_NAME,
    Membership,
    write_membership,
)
from orchestrator.pki.certificates import CertKeyPair


def build_token_access(membership: Membership, token: str) -> ClusterAccess:
    authority = membership.cluster.authority.encode()
    return ClusterAccess(membership.url, authority=authority, token=token, others=membership.others)


async def join_cluster(data_dir: Path, membership: Membership, token: str, *, rejoins: bool = False) -> str:
    """Get the node's certificate with ``token``, and store it with the membership. Raises ``JoinError``.

    ``rejoins``: this machine has run a node of that name in the cluster. Returns the pod CIDR of the existing Node.
    """
    transport = HttpTransport(build_token_access(membership, token))
    client = Client(transport)
    try:
        node = await _find_node(client, membership.name)
        if not (rejoins and _is_of_this_machine(node, data_dir, membership.address)):
            _check_name_is_free(node, membership.name)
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
    return ",".join(node.get("spec", {}).get("podCIDRs") or ())


async def _find_node(client: Client, name: str) -> Object:
    """The Node; an empty object if there is none."""
    try:
        return await client.get(NODES, name)
    except StatusError as error:
        if error.code == 404:
            return {}
        raise


def _is_of_this_machine(node: Object, data_dir: Path, address: str) -> bool:
    """Whether the Node has the kubelet authority of ``data_dir``, or the address of this machine."""
    annotations = node.get("metadata", {}).get("annotations") or {}
    authority = CertKeyPair.load(data_dir / FOLDER, KUBELET_CA_NAME)
    if authority is not None and annotations.get(KUBELET_AUTHORITY_ANNOTATION) == authority.certificate.decode():
        return True
    addresses = [entry["address"] for entry in (node.get("status") or {}).get("addresses") or ()]
    return not is_loopback_host(address) and address in (*addresses, annotations.get(MACHINE_ADDRESS_ANNOTATION))


def _check_name_is_free(node: Object, name: str) -> None:
    """Raise ``JoinError`` if the node is Ready. A node that is not Ready may be this machine, reinstalled."""
    if has_true_condition(node, "Ready"):
        raise JoinError(
            f"the cluster has a node {name} that works: choose another name with --node-name, or, if this machine is "
            "that node, start it with `podium join` without a token"
        )
