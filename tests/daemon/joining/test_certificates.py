"""How a node gets and renews its certificate, with the permissions of ``podium token create``."""

import datetime
from functools import partial

import pytest

from orchestrator.client.nodes.joining import JOINING_GROUP
from orchestrator.client.protocol import Identity
from orchestrator.daemon.joining.certificates import read_issued_certificate, request_certificate
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.renewal import renewal_time
from orchestrator.pki.certificates import make_ca, make_client_cert
from orchestrator.pki.signing import requested_kubelet_user, sign_request_spec
from tests.controllers.control_plane import start_control_plane
from tests.daemon.joining.permissions import grant_joining_permissions

NOW = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)
CA = make_ca(NOW)
JOINER = Identity(
    "system:bootstrap:abcdef", ("system:bootstrappers", JOINING_GROUP, "system:authenticated"), remote=True
)
NODE = Identity("system:node:other", ("system:nodes", "system:authenticated"), remote=True)
start_signing_control_plane = partial(
    start_control_plane, "certificate-signing", sign=partial(sign_request_spec, CA), kubelet_of=requested_kubelet_user
)


def get_certificate_subject(certificate: bytes) -> str:
    from cryptography import x509

    return x509.load_pem_x509_certificate(certificate).subject.rfc4514_string()


async def test_a_token_is_enough_for_the_first_certificate_and_that_for_the_next() -> None:
    async with start_signing_control_plane() as harness:
        await grant_joining_permissions(harness)
        for identity in (JOINER, NODE):
            issued = await request_certificate(harness.client_of(identity), "other", harness.system.clock)
            assert get_certificate_subject(issued.certificate) == "CN=system:node:other,O=system:nodes"


async def test_without_permission_the_request_names_the_command_that_shows_the_reason() -> None:
    async with start_signing_control_plane() as harness:
        await grant_joining_permissions(harness, approved=False)
        with pytest.raises(JoinError, match="podium describe csr node-third-"):
            await request_certificate(harness.client_of(JOINER), "third", harness.system.clock)


def test_a_denied_request_says_why() -> None:
    denied = {"status": {"conditions": [{"type": "Denied", "message": "not this one"}]}}
    with pytest.raises(JoinError, match="csr-1 was denied: not this one"):
        read_issued_certificate(denied, "csr-1")
    assert read_issued_certificate({"status": {}}, "csr-1") == b""


def test_a_certificate_is_renewed_after_most_of_its_time() -> None:
    key_pair = make_client_cert(CA, NOW, NODE.user, ["system:nodes"])
    assert 250 < (renewal_time(key_pair.certificate) - NOW.timestamp()) / 86400 < 260
