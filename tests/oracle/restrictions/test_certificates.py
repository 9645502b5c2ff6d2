"""Who may request, approve, sign and attest."""

import base64
from datetime import UTC, datetime

import pytest

from orchestrator.pki.certificates import make_ca
from tests.apiserver.authorization.rules import rule
from tests.oracle.restrictions.caller import (
    SIGNING_REQUESTS,
    build_object,
    build_signing_request,
    name_of,
)

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

GROUP = "certificates.k8s.io"
WRITE_ALL = rule("create patch", GROUP, "*")
APPROVED = {"status": {"conditions": [{"type": "Approved", "status": "True"}]}}


def build_issued_status():
    return {"status": {"certificate": base64.b64encode(make_ca(datetime.now(UTC)).certificate).decode()}}


@pytest.mark.parametrize(("signer", "code"), [("kube-apiserver-client", 403), ("legacy-unknown", 422)])
def test_nobody_requests_the_certificate_of_a_superuser(admin, signer, code):
    request = build_signing_request("CN=ann,O=system:masters", f"kubernetes.io/{signer}")
    assert admin.post(SIGNING_REQUESTS, request).code == code


def test_the_requester_chooses_neither_identity_nor_status(admin):
    user, request = admin.grant(WRITE_ALL, user="requester"), build_signing_request() | APPROVED
    forged = {"username": "root", "groups": ["system:masters"], "uid": "0", "extra": {"a": ["b"]}}
    path = user.create(SIGNING_REQUESTS, request | {"spec": request["spec"] | forged})
    user.patch(path, {"spec": forged} | APPROVED)
    user.patch(f"{path}/status", {"spec": forged})
    stored = admin.get(path).body
    assert stored["spec"] == request["spec"] | {"username": "requester", "groups": ["system:authenticated"]}
    assert not stored["status"]


@pytest.mark.parametrize(
    ("signer", "is_allowed"), [("example.com/signer", True), ("example.com/*", True), ("example.com/other", False)]
)
def test_approving_signing_and_attesting_need_the_permission_for_the_signer(admin, signer, is_allowed):
    user = admin.grant(WRITE_ALL, rule("approve sign attest", GROUP, "signers", signer))
    path = admin.create(SIGNING_REQUESTS, build_signing_request())
    spec = {"signerName": "example.com/signer", "trustBundle": make_ca(datetime.now(UTC)).certificate.decode()}
    bundle = {"metadata": {"name": f"example.com:signer:{name_of(build_object())}"}, "spec": spec}
    replies = [
        user.patch(f"{path}/approval", APPROVED),
        user.patch(f"{path}/status", build_issued_status()),
        user.post(f"/apis/{GROUP}/v1/clustertrustbundles", bundle),
    ]
    assert [reply.code for reply in replies] == ([200, 200, 201] if is_allowed else [403] * 3)


def test_a_signer_cannot_approve(admin):
    assert admin.patch(admin.create(SIGNING_REQUESTS, build_signing_request()) + "/status", APPROVED).code == 422


def test_a_signer_cannot_replace_a_certificate(admin):
    path = admin.create(SIGNING_REQUESTS, build_signing_request())
    assert [admin.patch(f"{path}/status", build_issued_status()).code for _ in range(2)] == [200, 422]


def test_an_approver_cannot_set_an_owner(admin):
    user = admin.grant(WRITE_ALL, rule("approve", GROUP, "signers"))
    path = admin.create(SIGNING_REQUESTS, build_signing_request())
    owner = {"apiVersion": "v1", "kind": "Node", "name": "gone", "uid": "1"}
    assert user.patch(f"{path}/approval", {"metadata": {"ownerReferences": [owner]}}).code == 403
