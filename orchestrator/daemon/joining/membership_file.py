"""What a joined machine keeps in its data directory, so that it starts again without a token."""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import ClusterInfo
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.network.dual_stack import has_ipv6
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.pki.certificates import CertKeyPair
from orchestrator.pki.inspection import is_intact, is_issued_by, read_subject
from orchestrator.private_files import create_private_directory, write_private_file

FOLDER = "joined"
FORMER_FILE = "former-node.json"
"""The membership of a deleted node, which keeps the node's name for the next join."""
CLIENT_CERT_NAME = "node"
"""The name of the node's certificate and key."""
KUBELET_CA_NAME = "kubelet-ca"
"""The name of the authority that signs the certificate at the kubelet's port."""


class Membership(msgspec.Struct, frozen=True, kw_only=True):
    """A node and its cluster. ``settings`` is a document of ``cluster.config``."""

    url: str
    others: tuple[str, ...] = ()
    """The URLs of the cluster's other API servers, used if the server at ``url`` is unreachable."""
    discovered: tuple[str, ...] = ()
    """The URLs of the API servers that the cluster has announced, most recent first."""
    cluster: ClusterInfo
    name: str
    address: str
    server_address: str = ""
    """The address of the API server's machine, as it was at the last start."""
    labels: dict[str, str] = {}
    taints: list[dict[str, str]] = []
    pod_cidr: str = ""
    """The node's pod CIDR; empty until the cluster has assigned it."""
    settings: dict[str, Any] = {}
    refusal: str = ""
    """Why the node must join again with a token, as of the last contact with the cluster."""

    def belongs_to(self, cluster: ClusterInfo) -> bool:
        return cluster.is_same_cluster(self.cluster.id, self.cluster.founding_authority or self.cluster.authority)

    @property
    def server_urls(self) -> list[str]:
        """The URLs of all API servers that the node knows, beginning with ``url``."""
        return list(dict.fromkeys((self.url, *self.others, *self.discovered)))


def read_membership(data_dir: Path) -> Membership | None:
    """Read the stored membership; None if this machine has not joined a cluster with this data directory.

    Raises ``JoinError`` if the file is damaged.
    """
    return _read_membership_file(data_dir / FOLDER / "node.json")


def _read_membership_file(path: Path) -> Membership | None:
    try:
        return msgspec.json.decode(path.read_bytes(), type=Membership) if path.exists() else None
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise JoinError(f"{path} is damaged ({error}); {format_rejoin_hint('the server')}") from error


def write_membership(data_dir: Path, membership: Membership) -> None:
    folder = data_dir / FOLDER
    create_private_directory(folder)
    write_private_file(folder / "node.json", msgspec.json.encode(membership))
    (folder / FORMER_FILE).unlink(missing_ok=True)


def delete_membership(data_dir: Path) -> None:
    """Make the next start ask for a token, because the cluster refuses this node's certificate."""
    with suppress(FileNotFoundError):
        (data_dir / FOLDER / "node.json").replace(data_dir / FOLDER / FORMER_FILE)


def read_last_membership(data_dir: Path) -> Membership | None:
    """The stored membership, or else that of a node which the cluster has deleted; None if the file is damaged."""
    try:
        return read_membership(data_dir) or _read_membership_file(data_dir / FOLDER / FORMER_FILE)
    except JoinError:
        return None


def read_certified_name(data_dir: Path, cluster: ClusterInfo) -> str:
    """The node's name in a certificate that ``cluster`` has issued, which outlasts a damaged membership; or ""."""
    pair = CertKeyPair.load(data_dir / FOLDER, CLIENT_CERT_NAME)
    if pair is None or not is_issued_by(pair.certificate, cluster.client_authorities or cluster.authority):
        return ""
    return read_subject(pair.certificate)[0].removeprefix("system:node:")


def format_rejoin_hint(url: str) -> str:
    return f"`podium token create` at {url} prints the command that joins this machine again and keeps its volumes"


def load_node_access(data_dir: Path, membership: Membership) -> ClusterAccess:
    """The node's own access to the API server. Raises ``JoinError``."""
    pair = CertKeyPair.load(data_dir / FOLDER, CLIENT_CERT_NAME)
    if pair is None or not is_intact(pair):
        raise JoinError(
            f"{data_dir / FOLDER / CLIENT_CERT_NAME}.crt or its key is damaged; {format_rejoin_hint(membership.url)}"
        )
    authority = membership.cluster.authority.encode()
    return ClusterAccess(
        membership.url,
        authority=authority,
        certificate=pair.certificate,
        key=pair.key,
        others=tuple(membership.server_urls[1:]),
    )


def apply_membership(config: ClusterConfig, membership: Membership) -> ClusterConfig:
    """Return ``config`` with the node's name, address, address ranges and cluster domain from ``membership``.

    The node is dual-stack if the cluster was when the node joined, and this machine supports IPv6.
    """
    services, pods = membership.cluster.service_cidr, membership.pod_cidr
    if "," not in pods or not has_ipv6():
        services, pods = services.partition(",")[0], pods.partition(",")[0]
    return replace(
        config,
        nodes=1,
        node_name=membership.name,
        node_address=membership.address,
        service_cidr=services,
        cluster_domain=membership.cluster.domain,
        pod_cidr=pods,
        cluster_cidr=membership.cluster.cluster_cidr.partition(",")[0],
        load_balancer_addresses="",  # A node answers only for the Local load balancers of its own pods.
    )
