"""Requests the certificates of projected volumes from their signers, and renews them.

The keys are in memory only: after a restart of the kubelet each volume gets a new key and certificate.
"""

import asyncio
import base64
from typing import TYPE_CHECKING, Any

import msgspec

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NODES, PODCERTIFICATEREQUESTS, SERVICEACCOUNTS
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.trust_bundles import normalize_chain

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.types import CertificateIssuerPrivateKeyTypes

WAIT_SECONDS = 5.0
"""How long one attempt to start a pod waits for its certificate. Later attempts wait for the same request."""
POLL_SECONDS = 0.25
RSA_BITS = {"RSA3072": 3072, "RSA4096": 4096}
CURVES = {"ECDSAP256": "SECP256R1", "ECDSAP384": "SECP384R1", "ECDSAP521": "SECP521R1"}

CertificateKey = tuple[str, str, int]
"""Identifies a certificate: the pod's uid, the projected volume's name and the index in its ``sources``."""


class PodCredential(msgspec.Struct, frozen=True):
    """A private key and the chain of its certificate, both as PEM."""

    key: bytes
    chain: bytes
    refresh_at: float


class PendingRequest(msgspec.Struct, frozen=True):
    """A request whose certificate is not issued yet."""

    name: str
    key: bytes


class PodCertificates:
    """Requests, caches and renews the certificates of the pods of one node."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._issued: dict[CertificateKey, PodCredential] = {}
        self._pending: dict[CertificateKey, PendingRequest] = {}

    async def get_credential(self, pod: Pod, volume: str, position: int, source: Object, node: str) -> PodCredential:
        """The current credential of a source. A renewal does not delay it.

        Raises ``RuntimeFailure`` while the first certificate is not issued, or if the signer refuses one.
        """
        key = (pod.uid, volume, position)
        credential = self._issued.get(key)
        if credential is not None and self._clock.time() < credential.refresh_at:
            return credential
        try:
            if key not in self._pending:
                self._pending[key] = await self._create_request(pod, source, node)
            issued_credential = await self._wait_for_certificate(pod, key, WAIT_SECONDS if credential is None else 0.0)
        except (StatusError, TransportError) as failure:
            if credential is not None:
                return credential
            raise RuntimeFailure("FailedMount", f"failed to request a certificate: {failure}") from failure
        if issued_credential is not None:
            self._issued[key] = credential = issued_credential
            del self._pending[key]
        if credential is None:
            name = self._pending[key].name
            raise RuntimeFailure("FailedMount", f"PodCertificateRequest {name} is not issued yet")
        return credential

    async def _create_request(self, pod: Pod, source: Object, node: str) -> PendingRequest:
        meta, account = pod.metadata, pod.spec.service_account_name or "default"
        key, proof = await asyncio.to_thread(generate_key, source["keyType"])
        holders = {
            "serviceAccount": await self._client.get(SERVICEACCOUNTS, account, meta.namespace),
            "node": await self._client.get(NODES, node),
        }
        spec: Object = {"signerName": source["signerName"], "podName": meta.name, "podUID": pod.uid}
        for name, holder in holders.items():
            spec |= {f"{name}Name": holder["metadata"]["name"], f"{name}UID": holder["metadata"]["uid"]}
        spec["stubPKCS10Request"] = base64.b64encode(proof).decode()
        if source.get("maxExpirationSeconds") is not None:
            spec["maxExpirationSeconds"] = source["maxExpirationSeconds"]
        if source.get("userAnnotations"):
            spec["unverifiedUserAnnotations"] = source["userAnnotations"]
        owner = {"apiVersion": "v1", "kind": "Pod", "name": meta.name, "uid": pod.uid}
        kind = {"apiVersion": PODCERTIFICATEREQUESTS.api_version, "kind": PODCERTIFICATEREQUESTS.kind}
        metadata = {"generateName": "req-", "namespace": meta.namespace, "ownerReferences": [owner]}
        created = await self._client.create(PODCERTIFICATEREQUESTS, {**kind, "metadata": metadata, "spec": spec})
        return PendingRequest(created["metadata"]["name"], key)

    async def _wait_for_certificate(self, pod: Pod, key: CertificateKey, seconds: float) -> PodCredential | None:
        """The credential, or None if it is not issued within ``seconds``. A deleted request is made again."""
        pending = self._pending[key]
        deadline = self._clock.monotonic() + seconds
        while True:
            try:
                request = await self._client.get(PODCERTIFICATEREQUESTS, pending.name, pod.metadata.namespace)
            except StatusError as error:
                if error.code == 404:
                    del self._pending[key]
                raise
            credential = read_issued_credential(request, pending.key)
            if credential is not None or self._clock.monotonic() >= deadline:
                return credential
            await self._clock.sleep(POLL_SECONDS)

    def forget_pod(self, pod_uid: str) -> None:
        self._issued = {key: credential for key, credential in self._issued.items() if key[0] != pod_uid}
        self._pending = {key: pending for key, pending in self._pending.items() if key[0] != pod_uid}


def read_issued_credential(request: Object, key: bytes) -> PodCredential | None:
    """The credential of an issued request, None for one that waits. Raises ``RuntimeFailure`` if it was refused."""
    status = request.get("status") or {}
    for condition in status.get("conditions") or ():
        if condition["type"] in ("Denied", "Failed"):
            outcome = f"{condition['type'].lower()}, reason={quote(condition.get('reason') or '')}"
            text = (
                f"PodCertificateRequest {request['metadata']['name']} was {outcome}, {condition.get('message') or ''}"
            )
            raise RuntimeFailure("FailedMount", text)
    if not status.get("certificateChain"):
        return None
    return PodCredential(key, normalize_chain(status["certificateChain"]), parse_time(status["beginRefreshAt"]))


def generate_key(key_type: str) -> tuple[bytes, bytes]:
    """A private key as PEM, and an empty certificate request (DER) that proves its possession."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

    key: CertificateIssuerPrivateKeyTypes
    digest: Any = hashes.SHA256()
    if key_type in RSA_BITS:
        key = rsa.generate_private_key(65537, RSA_BITS[key_type])
    elif key_type in CURVES:
        key = ec.generate_private_key(getattr(ec, CURVES[key_type])())
    else:
        key, digest = ed25519.Ed25519PrivateKey.generate(), None
    proof = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).sign(key, digest)
    pem, pkcs8 = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
    return key.private_bytes(pem, pkcs8, serialization.NoEncryption()), proof.public_bytes(serialization.Encoding.DER)
