"""PodCertificateRequests and ClusterTrustBundles: whose key it is, and who may decide."""

import base64
import datetime
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.client.protocol import Verb
from orchestrator.pki.certificates import make_ca, new_key
from tests.apiserver.harness import ApiServerHarness, body_of, request, start_api_server
from tests.apiserver.registry.certificate_requests import make_stub_csr, pod_request

PCR = "podcertificaterequests"


def status_message(response: Any) -> str:
    text: str = body_of(response).get("message", "")
    return text


async def test_a_request_has_to_be_signed_by_its_key() -> None:
    key = new_key()
    broken = bytearray(base64.b64decode(make_stub_csr(key)))
    broken[-1] ^= 1
    async with start_api_server() as api:
        for spec, expected in (
            ({}, "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set"),
            ({"stubPKCS10Request": "AAAA"}, "must be a valid PKCS#10 CSR"),
            ({"stubPKCS10Request": base64.b64encode(broken).decode()}, "invalid signature"),
            ({"stubPKCS10Request": make_stub_csr(rsa.generate_private_key(65537, 2048))}, "modulus size 3072 or 4096"),
            ({"stubPKCS10Request": make_stub_csr(key)}, ""),
        ):
            assert expected in status_message(await api.create(PCR, pod_request(**spec))), spec


def issued_status(key: Any, now: float, *, hours: int = 2) -> Object:
    """The status with a certificate for ``key``."""
    begin = datetime.datetime.fromtimestamp(int(now), datetime.UTC)
    ca = serialization.load_pem_private_key(make_ca(begin).key, None)
    builder = x509.CertificateBuilder().subject_name(x509.Name([])).issuer_name(x509.Name([]))
    builder = builder.public_key(key.public_key()).serial_number(1)
    builder = builder.not_valid_before(begin).not_valid_after(begin + datetime.timedelta(hours=hours))
    chain = builder.sign(ca, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()  # type: ignore[arg-type]
    return {
        "conditions": [condition("Issued", now)],
        "certificateChain": chain,
        "notBefore": rfc3339(now),
        "notAfter": rfc3339(now + hours * 3600),
        "beginRefreshAt": rfc3339(now + 3600),
    }


def condition(kind: str, now: float) -> Object:
    return {"type": kind, "status": "True", "reason": "R", "message": "m", "lastTransitionTime": rfc3339(now)}


async def patch_request_status(api: ApiServerHarness, status: Object) -> str:
    return status_message(await api.patch(PCR, "r", {"status": status}, subresource="status"))


async def test_a_certificate_is_issued_once_and_for_the_requested_key() -> None:
    key = new_key()
    async with start_api_server() as api:
        assert (await api.create(PCR, pod_request(stubPKCS10Request=make_stub_csr(key)))).code == 201
        now = api.system.clock.time()
        good = issued_status(key, now)
        assert "was not issued to the requested public key" in await patch_request_status(
            api, issued_status(new_key(), now)
        )
        assert "must be <= spec.maxExpirationSeconds" in await patch_request_status(
            api, issued_status(key, now, hours=48)
        )
        assert "NotAfter time encoded" in await patch_request_status(api, {**good, "notAfter": rfc3339(now)})
        assert "at least 10 minutes after" in await patch_request_status(api, {**good, "beginRefreshAt": rfc3339(now)})
        assert "must be present" in await patch_request_status(api, {**good, "notBefore": None})
        assert "immutable unless transitioning" in await patch_request_status(api, {"notBefore": rfc3339(now)})
        assert "is not permitted to" in await patch_request_status(await create_signer_user(api, "update"), good)
        assert not await patch_request_status(await create_signer_user(api, "sign"), good)
        assert "immutable after" in await patch_request_status(api, {"conditions": [condition("Denied", now)]})


async def create_signer_user(api: ApiServerHarness, verb: str) -> ApiServerHarness:
    """A user who may write the status, and who has the permission ``verb`` for all signers of the domain."""
    rules = [
        {"apiGroups": ["certificates.k8s.io"], "resources": ["*"], "verbs": ["patch", "create"]},
        {
            "apiGroups": ["certificates.k8s.io"],
            "resources": ["signers"],
            "resourceNames": ["example.com/*"],
            "verbs": [verb],
        },
    ]
    group = "rbac.authorization.k8s.io"
    await api.create("clusterroles", {"metadata": {"name": verb}, "rules": rules})
    reference = {"apiGroup": group, "kind": "ClusterRole", "name": verb}
    subjects = [{"apiGroup": group, "kind": "User", "name": verb}]
    bound = {"metadata": {"name": verb}, "roleRef": reference, "subjects": subjects}
    await api.ask(request(Verb.CREATE, "clusterrolebindings", body=bound, namespace=""))
    return api.as_(verb)


@pytest.mark.parametrize(("verb", "code"), [("attest", 201), ("sign", 403)])
async def test_a_bundle_of_a_signer_needs_the_permission_to_attest(verb: str, code: int) -> None:
    certificate = make_ca(datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)).certificate.decode()
    spec = {"signerName": "example.com/s", "trustBundle": certificate}
    async with start_api_server() as api:
        user = await create_signer_user(api, verb)
        response = await user.create("clustertrustbundles", {"metadata": {"name": "example.com:s:a"}, "spec": spec})
        assert response.code == code, status_message(response)
        plain = {"metadata": {"name": "a"}, "spec": {"trustBundle": certificate}}
        assert (await user.create("clustertrustbundles", plain)).code == 201
