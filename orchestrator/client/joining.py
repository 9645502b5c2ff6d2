"""What the API server, ``podium token`` and ``podium join`` agree on: cluster details, CA hash and user groups."""

from __future__ import annotations

import base64
import hashlib
import re
from typing import Any

import msgspec

CLUSTER = "/podium/v1/cluster"
"""The URL path at which the API server publishes ``Cluster``."""
JOINING = "system:bootstrappers:podium:nodes"
"""The user group of callers that authenticate with a join token."""
TOKEN = re.compile(r"([a-z0-9]{6})\.([a-z0-9]{16})")
HASH = re.compile(r"sha256:[0-9a-f]{64}")

JOINED = "podium-joined-nodes"
"""The ConfigMap in ``kube-system`` that records the nodes of other machines. ``note`` builds each entry."""
REMOVED = "was removed from the cluster"
"""Part of the API server's error message for a request from a node that was deleted."""

NETWORKS = "podium.dev/networks"
"""Annotation of a Node: the address ranges that are reached through its machine, separated by commas."""
POD_POOL = "10.240.0.0/12"
POD_PREFIX = 20
"""The prefix length of the pod network that each machine gets from the pod address range."""
SERVING = "podium.dev/kubelet-authority"
"""Annotation of a Node on another machine: the authority of the certificate at its kubelet's port, as PEM."""


class Cluster(msgspec.Struct, frozen=True, rename="camel"):
    """``authority`` is the certificate of the cluster's CA as PEM, ``url`` the address for other machines."""

    authority: str
    url: str
    service_cidr: str
    domain: str
    version: str

    def document(self) -> dict[str, Any]:
        found: dict[str, Any] = msgspec.to_builtins(self)
        return found


def hash_of(authority: str) -> str:
    """The SHA-256 of the certificate's public key, as kubeadm writes it. Raises ``ValueError`` for an invalid
    certificate."""
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

    key = x509.load_pem_x509_certificate(authority.encode()).public_key()
    info = key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return f"sha256:{hashlib.sha256(info).hexdigest()}"


def note(*, joined: bool, removed: float) -> str:
    """A node's entry in ``JOINED``: ``joined``, ``removed at 1800000000``, or both if it joined again.

    ``removed`` is 0.0 if the node was never removed. A certificate from before the removal gives no rights.
    """
    return ", ".join([*(["joined"] if joined else []), *([f"removed at {removed:.0f}"] if removed else [])])


def removed_at(text: str) -> float:
    """The time of the removal in an entry built by ``note``, in Unix seconds."""
    word = text.rpartition(" ")[2]
    return float(word) if word.isdigit() else 0.0


def decoded(secret: dict[str, Any]) -> dict[str, str]:
    """The data of a Secret as text."""
    return {name: base64.b64decode(value).decode() for name, value in (secret.get("data") or {}).items()}
