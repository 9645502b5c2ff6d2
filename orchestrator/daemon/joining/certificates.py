"""Asks the API server for the certificate by which a node identifies itself (``certificates.k8s.io``)."""

import base64

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client
from orchestrator.client.kinds import CERTIFICATESIGNINGREQUESTS
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.pki.certificates import CertKeyPair, key_pem, new_key
from orchestrator.pki.signing import KUBELET_CLIENT, NODE, NODES

POLL_SECONDS = 0.2
APPROVAL_SECONDS = 60.0
"""How long a request may wait for its approval, which is automatic unless somebody removed the permission."""


async def request_certificate(client: Client, node: str, clock: Clock) -> CertKeyPair:
    """Create a key and have its certificate signed. Raises ``JoinError`` and the client's errors."""
    key = new_key()
    pem = key_pem(key)
    created = await client.create(CERTIFICATESIGNINGREQUESTS, build_csr_object(node, _build_csr_pem(node, pem)))
    name, deadline = created["metadata"]["name"], clock.monotonic() + APPROVAL_SECONDS
    while True:
        current = await client.get(CERTIFICATESIGNINGREQUESTS, name)
        certificate = read_issued_certificate(current, name)
        if certificate:
            return CertKeyPair(certificate, pem)
        if clock.monotonic() > deadline:
            raise JoinError(
                f"request {name} waits for approval: `podium describe csr {name}` on the server says why it was not "
                "approved automatically"
            )
        await clock.sleep(POLL_SECONDS)


def build_csr_object(node: str, request: bytes) -> Object:
    return {
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "CertificateSigningRequest",
        "metadata": {"generateName": f"node-{node}-"},
        "spec": {
            "signerName": KUBELET_CLIENT,
            "request": base64.b64encode(request).decode(),
            "usages": ["digital signature", "client auth"],
        },
    }


def read_issued_certificate(csr: Object, name: str) -> bytes:
    """Pure: the certificate (PEM) of a request; empty while it waits. Raises ``JoinError`` if it was refused."""
    status = csr.get("status") or {}
    for condition in status.get("conditions") or ():
        if condition["type"] in ("Denied", "Failed"):
            reason = condition.get("message") or condition.get("reason") or "no reason given"
            raise JoinError(f"request {name} was {condition['type'].lower()}: {reason}")
    return base64.b64decode(status.get("certificate") or "")


def _build_csr_pem(node: str, key: bytes) -> bytes:
    """The certificate signing request (PEM) for a node's user identity."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.x509.oid import NameOID

    from orchestrator.pki.certificates import load_key

    names = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, NODES)]
    subject = x509.Name([*names, x509.NameAttribute(NameOID.COMMON_NAME, f"{NODE}{node}")])
    builder = x509.CertificateSigningRequestBuilder().subject_name(subject)
    return builder.sign(load_key(key), hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
