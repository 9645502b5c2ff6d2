"""What the API server, ``podium token`` and ``podium join`` agree on: cluster details, CA hash and user groups."""

import base64
import hashlib
import re
from typing import Any

import msgspec

from orchestrator.client.nodes.incarnation import Incarnation
from orchestrator.pki.inspection import hash_public_key, parse_certificate, split_certificates
from orchestrator.version import KUBERNETES_VERSION, OLDEST_PEER, __version__

CLUSTER_INFO_PATH = "/podium/v1/cluster"
"""The URL path at which the API server publishes ``ClusterInfo``."""
JOINING_GROUP = "system:bootstrappers:podium:nodes"
"""The user group of callers that authenticate with a join token."""
MEMBERS_PATH = "/podium/v1/members"
"""The URL path at which a machine asks to become a member of the control plane."""
CONTROL_PLANE_GROUP = "system:bootstrappers:podium:control-plane"
"""The user group of callers that authenticate with a token of ``podium token create --control-plane``."""
NODE_NAME_SYNTAX = re.compile(r"[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?")
TOKEN_PATTERN = re.compile(r"([a-z0-9]{6})\.([a-z0-9]{16})")
TOKEN_HASH_FIELD = "token-secret-sha256"
"""The entry of a token's Secret that replaces ``token-secret`` if the token admits members to a cluster on etcd."""
CA_HASH_PATTERN = re.compile(r"sha256:[0-9a-f]{64}")

JOINED_NODES_CONFIGMAP = "podium-joined-nodes"
"""The ConfigMap in ``kube-system`` that records the nodes of other machines. ``format_join_entry`` builds each
entry."""
NODE_REMOVED_MESSAGE = "was removed from the cluster"
"""Part of the API server's error message for a request from a node that was deleted."""

NETWORKS_ANNOTATION = "podium.dev/networks"
"""Annotation of a Node: the address ranges that are reached through its machine, separated by commas."""
MACHINE_ADDRESS_ANNOTATION = "podium.dev/machine-address"
"""Annotation of a member's Node: the address of the machine behind which the networks are. Nodes cannot set it."""
REACHED_NETWORKS_ANNOTATION = "podium.dev/reached-networks"
"""The networks in ``POD_POOL`` in which the machine of a node reaches other hosts, separated by commas."""
SETUP_NOTES_ANNOTATION = "podium.dev/setup-notes"
"""Annotation of a Node of kind: one line for each setting that has no effect, which ``podium why`` shows."""
POD_POOL = "10.240.0.0/12"
POD_PREFIX = 20
"""The prefix length of the pod network that each machine gets from the pod address range."""
KUBELET_AUTHORITY_ANNOTATION = "podium.dev/kubelet-authority"
"""Annotation of a Node on another machine: the authority of the certificate at its kubelet's port, as PEM."""
SIGNING_AUTHORITY_ANNOTATION = "podium.dev/signing-authority"
"""Annotation of a Node on another machine: the hash of the authority that has signed its client certificate."""
CERTIFICATE_START_ANNOTATION = "podium.dev/certificate-start"
"""Annotation of a Node on another machine: the Unix time from which its current client certificate is valid."""


class ClusterInfo(msgspec.Struct, frozen=True, rename="camel"):
    """What a joining machine needs to know about the cluster. ``authority`` is the certificate of the cluster's CA as
    PEM, and ``url`` the address for other machines. The fields with defaults can be missing in a node's stored
    copy."""

    authority: str
    url: str
    service_cidr: str
    domain: str
    version: str
    founding_authority: str = ""
    """The cluster's first authority, which identifies the cluster after rotations."""
    client_authorities: str = ""
    """The authorities whose client certificates are accepted, oldest first."""
    id: str = ""
    incarnation: Incarnation | None = None
    kubernetes_version: str = KUBERNETES_VERSION
    """The version that the cluster's nodes report."""
    on_etcd: bool = False
    cluster_cidr: str = ""
    """The setting ``clusterCIDR``; empty for ``POD_POOL``."""
    oldest_peer: str = ""
    """The oldest release with which the server works."""
    requires_pulls: bool = False
    """Whether the cluster has the admission plugin ``AlwaysPullImages``."""
    encrypts_secrets: bool = False
    """Whether the cluster has ``encryptionKeys``."""

    def explain_release_gap(self, url: str) -> str:
        """Why this release cannot work with the server at ``url``, and the remedy; "" if it can."""
        if is_older(self.version, OLDEST_PEER):
            remedy = f"upgrade all machines to {OLDEST_PEER} first, or stop all of them before you start this release"
        elif is_older(__version__, self.oldest_peer):
            remedy = f"upgrade this machine to {self.version}"
        else:
            return ""
        return f"{url} runs Podium {self.version}, which is more than one release away from {__version__}; {remedy}"

    def is_same_cluster(self, cluster_id: str, founding_authority: str) -> bool:
        """Whether this is the cluster with that ID. If an ID is unknown, the first authorities decide."""
        if self.id and cluster_id:
            return self.id == cluster_id
        try:
            return compute_ca_hash(self.founding_authority or self.authority) == compute_ca_hash(founding_authority)
        except ValueError:
            return False

    @property
    def signing_authority(self) -> str:
        """The authority that signs the certificates of nodes now; "" if the server does not say."""
        return "".join(split_certificates(self.client_authorities)[-1:])

    def replace_authorities(self, current: ClusterInfo) -> ClusterInfo:
        """Return a copy that has the authorities of ``current``."""
        return msgspec.structs.replace(
            self,
            authority=current.authority,
            client_authorities=current.client_authorities,
            founding_authority=self.founding_authority or self.authority,
        )

    def to_document(self) -> dict[str, Any]:
        fields: dict[str, Any] = msgspec.to_builtins(self)
        return fields


class AdmissionRequest(msgspec.Struct, frozen=True, rename="camel"):
    """The body of a request to ``MEMBERS_PATH``. ``address`` is the new member's ``tcp://HOST:PORT``."""

    address: str
    node_name: str = ""
    rejoins: bool = False
    """Whether the machine has run the node of that name in this cluster, and has its volumes."""
    release: str = ""
    """The machine's version of Podium."""
    knows_incarnations: bool = True
    """The last release requires this field."""
    etcd_proof: str = ""
    """For a cluster on etcd, a secret whose ``format_applicant_key`` the machine has written to etcd."""


class Admission(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The response to an ``AdmissionRequest``: all that the new member needs for its first start."""

    member: int
    members: dict[int, str]
    key_files: dict[str, str]
    """The text of each file in ``pki/`` that all members share, including the key of the certificate authority."""
    settings: dict[str, Any]
    replaced_members: list[int] = []
    lost_members: list[int] = []
    """The members that the admitting member cannot reach."""
    cluster_id: str = ""
    incarnation: Incarnation | None = None
    secret_keys: list[str] = []
    """The lines of the ``encryptionKeys`` file that the Secrets in etcd need."""


def is_older(release: str, other: str) -> bool:
    """Compare the major and minor numbers of two versions of Podium. An empty version is the oldest."""
    first, second = ([int(number) for number in re.findall(r"[0-9]{1,9}", text)[:2]] for text in (release, other))
    return first < second


def hash_secret(secret: str) -> str:
    return hashlib.sha256(secret.encode()).hexdigest()


def format_applicant_key(etcd_proof: str) -> str:
    return f"members/applicants/{hash_secret(etcd_proof)}"


def list_ca_hashes(authorities: str) -> list[str]:
    """The hash of each certificate in a PEM bundle. Raises ``ValueError``."""
    end = "-----END CERTIFICATE-----"
    return [compute_ca_hash(text + end) for text in authorities.split(end)[:-1]]


def compute_ca_hash(authority: str) -> str:
    """The SHA-256 of the certificate's public key, as kubeadm writes it. Raises ``ValueError`` for an invalid
    certificate."""
    return hash_public_key(parse_certificate(authority.encode()).public_key())


def format_join_entry(*, joined: bool, removed: float) -> str:
    """A node's entry in ``JOINED_NODES_CONFIGMAP``: ``joined``, ``removed at 1800000000``, or both if it joined again.

    ``removed`` is 0.0 if the node was never removed. A certificate from before the removal gives no rights.
    """
    return ", ".join([*(["joined"] if joined else []), *([f"removed at {removed:.0f}"] if removed else [])])


def parse_removal_time(text: str) -> float:
    """The time of the removal in an entry built by ``format_join_entry``, in Unix seconds."""
    last_field = text.rpartition(" ")[2]
    return float(last_field) if last_field.isdigit() else 0.0


def decode_secret_data(secret: dict[str, Any]) -> dict[str, str]:
    """The data of a Secret as text."""
    return {name: base64.b64decode(value).decode() for name, value in (secret.get("data") or {}).items()}
