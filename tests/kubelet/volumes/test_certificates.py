"""Certificates that a signer issues for projected volumes."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import AsyncIterator
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from actors import System
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES, PODCERTIFICATEREQUESTS, SERVICEACCOUNTS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Identity
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.certificates import PodCertificates, PodCredential, generate_key
from tests.client.fake import FakeApi
from tests.kubelet.pod_builders import container, manifest, view

pytestmark = pytest.mark.real_loop

SOURCE = {"signerName": "example.com/one", "keyType": "ED25519", "userAnnotations": {"a/b": "c"}}
CHAIN = "-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n"


class InstantClock:
    """A clock that advances only by sleeping, at once: keys are made in a thread, which a simulated loop has not."""

    def __init__(self) -> None:
        self.now = parse_time("2026-01-01T00:00:00Z")

    def time(self) -> float:
        return self.now

    def monotonic(self) -> float:
        return self.now

    async def sleep(self, seconds: float) -> None:
        self.now += seconds
        await asyncio.sleep(0)


class SignerHarness:
    """The kubelet's certificates, and the requests that their signer sees."""

    def __init__(self, client: Client, clock: InstantClock) -> None:
        self.client, self.clock = client, clock
        self.certificates = PodCertificates(client, clock)
        self.pod = view(manifest(container(), uid="u1"))

    async def credential(self) -> PodCredential:
        return await self.certificates.get_credential(self.pod, "volume", 0, SOURCE, "node-1")

    async def requests(self) -> list[dict[str, Any]]:
        return (await self.client.list(PODCERTIFICATEREQUESTS)).objects()

    async def set_request_status(self, status: dict[str, Any]) -> None:
        """Set the status of the request that has none."""
        [metadata] = [request["metadata"] for request in await self.requests() if not request.get("status")]
        await self.client.patch(
            PODCERTIFICATEREQUESTS, metadata["name"], metadata["namespace"], {"status": status}, subresource="status"
        )

    async def issue(self) -> None:
        await self.set_request_status(
            {"certificateChain": f"a comment\n{CHAIN}", "beginRefreshAt": "2026-01-02T00:00:00Z"}
        )


@pytest.fixture
async def signer() -> AsyncIterator[SignerHarness]:
    async with System() as system:
        client = Client(MailboxTransport(await system.spawn(FakeApi), Identity("node")))
        await client.create(NODES, {"metadata": {"name": "node-1"}})
        await client.create(SERVICEACCOUNTS, {"metadata": {"name": "default", "namespace": "default"}})
        yield SignerHarness(client, InstantClock())


async def test_a_pod_waits_for_its_certificate_with_one_request(signer: SignerHarness) -> None:
    for _ in range(2):
        with pytest.raises(RuntimeFailure, match="is not issued yet"):
            await signer.credential()
    [request] = await signer.requests()
    assert request["spec"]["unverifiedUserAnnotations"] == {"a/b": "c"}
    assert (request["spec"]["podUID"], request["spec"]["nodeName"]) == ("u1", "node-1")
    await signer.issue()
    credential = await signer.credential()
    assert credential.chain.decode() == CHAIN
    proof = x509.load_der_x509_csr(base64.b64decode(request["spec"]["stubPKCS10Request"]))
    assert load_pem_private_key(credential.key, None).public_key() == proof.public_key()


async def test_a_renewal_keeps_the_old_certificate_until_the_new_one_is_issued(signer: SignerHarness) -> None:
    with pytest.raises(RuntimeFailure):
        await signer.credential()
    await signer.issue()
    first = await signer.credential()
    assert await signer.credential() is first
    await signer.clock.sleep(3 * 86400)
    assert await signer.credential() is first
    assert len(await signer.requests()) == 2
    await signer.issue()
    assert (await signer.credential()).key != first.key


async def test_a_refused_request_fails_the_mount(signer: SignerHarness) -> None:
    with pytest.raises(RuntimeFailure):
        await signer.credential()
    await signer.set_request_status(
        {
            "conditions": [
                {
                    "type": "Denied",
                    "status": "True",
                    "reason": "No",
                    "message": "not you",
                    "lastTransitionTime": "2026-01-01T00:00:00Z",
                }
            ]
        }
    )
    with pytest.raises(RuntimeFailure, match='was denied, reason="No", not you'):
        await signer.credential()


@pytest.mark.parametrize("kind", ["RSA3072", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"])
async def test_the_request_is_signed_with_the_key(kind: str) -> None:
    key, proof = generate_key(kind)
    request = x509.load_der_x509_csr(proof)
    assert request.is_signature_valid
    assert request.public_key() == load_pem_private_key(key, None).public_key()
