"""The port between members admits members, and no certificate that a CertificateSigningRequest can produce."""

import base64
import time
from datetime import UTC, datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from actors import System
from actors.remote_errors import PeerRefused
from actors.remoting.security import Tls
from orchestrator.cluster.keys import ensure_member_certificate
from orchestrator.cluster.membership import load_member_tls
from orchestrator.pki import certificates, signing

pytestmark = pytest.mark.real_loop

CLIENT_USAGES = ["digital signature", "client auth"]
SERVER_USAGES = ["digital signature", "server auth"]
BOTH_USAGES = [*CLIENT_USAGES, "server auth"]


def request_certificate(authority, signer, subject, usages):
    """The certificate that an approved request with the DNS name of member 2 gets."""
    key = certificates.new_key()
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name.from_rfc4514_string(subject))
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName("podium-2")]), critical=False)
    request = builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
    spec = {"signerName": signer, "usages": usages, "request": base64.b64encode(request)}
    return certificates.CertKeyPair(signing.sign_request_spec(authority, spec, time.time()), certificates.key_pem(key))


@pytest.fixture
def keys(tmp_path):
    for member in (1, 2):
        ensure_member_certificate(tmp_path, tmp_path, member, time.time())
    return tmp_path


def save_requested_certificate(keys, signer, subject, usages):
    request_certificate(certificates.CertKeyPair.load(keys, "ca"), signer, subject, usages).save(keys, "requested")
    return Tls(keys / "requested.crt", keys / "requested.key", keys / "ca.crt")


async def test_members_admit_each_other(keys):
    async with System("podium-1") as first, System("podium-2") as second:
        address = await first.listen("tcp://127.0.0.1:0", load_member_tls(keys, 1))
        assert (await second.connect(address, load_member_tls(keys, 2))).node == "podium-1"


@pytest.mark.parametrize(
    ("signer", "subject", "usages"),
    [
        (signing.CLIENT, "CN=ann", CLIENT_USAGES),
        (signing.CLIENT, "CN=podium-2", CLIENT_USAGES),
        (signing.LEGACY, "CN=ann", BOTH_USAGES),
        (signing.LEGACY, "CN=podium-2,O=team", BOTH_USAGES),
        (signing.LEGACY, "CN=podium-2", ["client auth", "any"]),
    ],
)
async def test_a_member_refuses_a_client_with_a_requested_certificate(keys, signer, subject, usages):
    async with System("podium-1") as member, System("podium-2") as user:
        address = await member.listen("tcp://127.0.0.1:0", load_member_tls(keys, 1))
        with pytest.raises(PeerRefused, match="expected the certificate of a node"):
            await user.connect(address, save_requested_certificate(keys, signer, subject, usages))


async def test_a_member_refuses_a_server_with_the_certificate_of_a_kubelet(keys):
    tls = save_requested_certificate(keys, signing.KUBELET_SERVING, "CN=system:node:n,O=system:nodes", SERVER_USAGES)
    async with System("podium-1") as member, System("podium-2") as node:
        address = await node.listen("tcp://127.0.0.1:0", tls)
        with pytest.raises(PeerRefused, match="expected the certificate of a node"):
            await member.connect(address, load_member_tls(keys, 1))


def test_the_signer_without_rules_refuses_the_identity_of_a_member():
    with pytest.raises(ValueError, match="reserved for a member"):
        request_certificate(certificates.make_ca(datetime.now(UTC)), signing.LEGACY, "CN=podium-2", BOTH_USAGES)
