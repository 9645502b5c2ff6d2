"""Requests the certificates of projected volumes from their signers, and renews them.

The keys are in memory only: after a restart of the kubelet each volume gets a new key and certificate.
"""

from __future__ import annotations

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
from orchestrator.kubelet.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.trust import certificates_of

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.types import CertificateIssuerPrivateKeyTypes

WAIT_SECONDS = 5.0
"""How long one attempt to start a pod waits for its certificate. Later attempts wait for the same request."""
POLL_SECONDS = 0.25
RSA_BITS = {"RSA3072": 3072, "RSA4096": 4096}
CURVES = {"ECDSAP256": "SECP256R1", "ECDSAP384": "SECP384R1", "ECDSAP521": "SECP521R1"}

Place = tuple[str, str, int]
"""Identifies a certificate: the pod's uid, the projected volume's name and the index in its ``sources``."""


class Credential(msgspec.Struct, frozen=True):
    """A private key and the chain of its certificate, both as PEM."""

    key: bytes
    chain: bytes
    refresh_at: float


class Requested(msgspec.Struct, frozen=True):
    """A request whose certificate is not issued yet."""

    name: str
    key: bytes


class PodCertificates:
    """One per node."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._issued: dict[Place, Credential] = {}
        self._requested: dict[Place, Requested] = {}

    async def credential(self, pod: Pod, volume: str, position: int, body: Object, node: str) -> Credential:
        """The current credential of a source. A renewal does not delay it.

        Raises ``RuntimeFailure`` while the first certificate is not issued, or if the signer refuses one.
        """
        place = (pod.uid, volume, position)
        held = self._issued.get(place)
        if held is not None and self._clock.time() < held.refresh_at:
            return held
        try:
            if place not in self._requested:
                self._requested[place] = await self._request(pod, body, node)
            found = await self._wait(pod, place, WAIT_SECONDS if held is None else 0.0)
        except (StatusError, TransportError) as failure:
            if held is not None:
                return held
            raise RuntimeFailure("FailedMount", f"failed to request a certificate: {failure}") from failure
        if found is not None:
            self._issued[place] = held = found
            del self._requested[place]
        if held is None:
            name = self._requested[place].name
            raise RuntimeFailure("FailedMount", f"PodCertificateRequest {name} is not issued yet")
        return held

    async def _request(self, pod: Pod, body: Object, node: str) -> Requested:
        meta, account = pod.metadata, pod.spec.service_account_name or "default"
        key, proof = await asyncio.to_thread(new_key, body["keyType"])
        holders = {
            "serviceAccount": await self._client.get(SERVICEACCOUNTS, account, meta.namespace),
            "node": await self._client.get(NODES, node),
        }
        spec: Object = {"signerName": body["signerName"], "podName": meta.name, "podUID": pod.uid}
        for name, holder in holders.items():
            spec |= {f"{name}Name": holder["metadata"]["name"], f"{name}UID": holder["metadata"]["uid"]}
        spec["stubPKCS10Request"] = base64.b64encode(proof).decode()
        if body.get("maxExpirationSeconds") is not None:
            spec["maxExpirationSeconds"] = body["maxExpirationSeconds"]
        if body.get("userAnnotations"):
            spec["unverifiedUserAnnotations"] = body["userAnnotations"]
        owner = {"apiVersion": "v1", "kind": "Pod", "name": meta.name, "uid": pod.uid}
        kind = {"apiVersion": PODCERTIFICATEREQUESTS.api_version, "kind": PODCERTIFICATEREQUESTS.kind}
        metadata = {"generateName": "req-", "namespace": meta.namespace, "ownerReferences": [owner]}
        made = await self._client.create(PODCERTIFICATEREQUESTS, {**kind, "metadata": metadata, "spec": spec})
        return Requested(made["metadata"]["name"], key)

    async def _wait(self, pod: Pod, place: Place, seconds: float) -> Credential | None:
        """The credential, or None if it is not issued within ``seconds``. A deleted request is made again."""
        requested = self._requested[place]
        deadline = self._clock.monotonic() + seconds
        while True:
            try:
                held = await self._client.get(PODCERTIFICATEREQUESTS, requested.name, pod.metadata.namespace)
            except StatusError as refusal:
                if refusal.code == 404:
                    del self._requested[place]
                raise
            found = issued(held, requested.key)
            if found is not None or self._clock.monotonic() >= deadline:
                return found
            await self._clock.sleep(POLL_SECONDS)

    def forget(self, pod_uid: str) -> None:
        self._issued = {place: held for place, held in self._issued.items() if place[0] != pod_uid}
        self._requested = {place: held for place, held in self._requested.items() if place[0] != pod_uid}


def issued(request: Object, key: bytes) -> Credential | None:
    """The credential of an issued request, None for one that waits. Raises ``RuntimeFailure`` if it was refused."""
    status = request.get("status") or {}
    for condition in status.get("conditions") or ():
        if condition["type"] in ("Denied", "Failed"):
            why = f"{condition['type'].lower()}, reason={quote(condition.get('reason') or '')}"
            text = f"PodCertificateRequest {request['metadata']['name']} was {why}, {condition.get('message') or ''}"
            raise RuntimeFailure("FailedMount", text)
    if not status.get("certificateChain"):
        return None
    return Credential(key, certificates_of(status["certificateChain"]), parse_time(status["beginRefreshAt"]))


def new_key(kind: str) -> tuple[bytes, bytes]:
    """A private key as PEM, and an empty certificate request (DER) that proves its possession."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

    key: CertificateIssuerPrivateKeyTypes
    digest: Any = hashes.SHA256()
    if kind in RSA_BITS:
        key = rsa.generate_private_key(65537, RSA_BITS[kind])
    elif kind in CURVES:
        key = ec.generate_private_key(getattr(ec, CURVES[kind])())
    else:
        key, digest = ed25519.Ed25519PrivateKey.generate(), None
    proof = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).sign(key, digest)
    pem, pkcs8 = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
    return key.private_bytes(pem, pkcs8, serialization.NoEncryption()), proof.public_bytes(serialization.Encoding.DER)
