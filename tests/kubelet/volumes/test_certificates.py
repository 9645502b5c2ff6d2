"""Certificates that a signer issues for projected volumes."""

import base64

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from orchestrator.client.kinds import PODCERTIFICATEREQUESTS
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.certificates import generate_key
from orchestrator.kubelet.volumes.payload import build_volume_payload
from orchestrator.kubelet.volumes.sources import VolumeSources
from tests.kubelet.volumes.harness import PLACEMENT
from tests.kubelet.volumes.signer import (
    CHAIN,
    SOURCE,
    SignerHarness,
)

pytestmark = pytest.mark.real_loop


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
    assert kind.endswith(str(getattr(request.public_key(), "key_size", "ED25519")))


async def test_a_deleted_request_is_made_again(signer):
    for _ in range(2):
        with pytest.raises(RuntimeFailure, match="is not issued yet"):
            await signer.credential()
        [request] = await signer.requests()
        await signer.client.delete(PODCERTIFICATEREQUESTS, request["metadata"]["name"], "default")
        with pytest.raises(RuntimeFailure, match="failed to request a certificate"):
            await signer.credential()


async def test_a_certificate_outlasts_a_failed_renewal_but_not_its_pod(signer):
    with pytest.raises(RuntimeFailure):
        await signer.credential()
    await signer.issue()
    first = await signer.credential()
    await signer.clock.sleep(3 * 86400)
    await signer.credential()
    for request in await signer.requests():
        await signer.client.delete(PODCERTIFICATEREQUESTS, request["metadata"]["name"], "default")
    assert await signer.credential() is first
    signer.certificates.forget_pod("u1")
    with pytest.raises(RuntimeFailure):
        await signer.credential()


async def test_a_projected_volume_has_the_files_and_the_lifetime_that_it_names(signer):
    source = {"podCertificate": SOURCE | {"certificateChainPath": "chain", "maxExpirationSeconds": 3600}}
    volume, sources = {"name": "v", "projected": {"sources": [source]}}, VolumeSources(signer.client, signer.clock)
    with pytest.raises(RuntimeFailure, match="is not issued yet"):
        await build_volume_payload(signer.pod, volume, PLACEMENT, sources)
    await signer.issue()
    for _ in range(2):
        payload = await build_volume_payload(signer.pod, volume, PLACEMENT, sources)
        assert {path: file.content.decode() for path, file in payload.items()} == {"chain": CHAIN}
    assert [request["spec"]["maxExpirationSeconds"] for request in await signer.requests()] == [3600]


async def test_the_pending_request_of_a_removed_pod_is_forgotten(signer):
    for uid in ("other", "u1", "u1"):
        with pytest.raises(RuntimeFailure, match="is not issued yet"):
            await signer.credential()
        signer.certificates.forget_pod(uid)
    assert len(await signer.requests()) == 2
