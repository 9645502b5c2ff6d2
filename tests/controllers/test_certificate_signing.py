"""Approved CertificateSigningRequests get a certificate, by the rules of the built-in signers."""

import base64
import datetime
from functools import partial
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.x509.oid import NameOID

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.client import Client
from orchestrator.client.kinds import CERTIFICATESIGNINGREQUESTS, EVENTS, Kind
from orchestrator.client.protocol import Identity
from orchestrator.client.requests import update
from orchestrator.controllers.accounts.certificate_signing import compute_deletion_time
from orchestrator.pki.certificates import CertKeyPair, make_ca, new_key
from orchestrator.pki.signing import requested_kubelet_user, sign_request_spec
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane
from tests.controllers.views import view

CLIENT = "kubernetes.io/kube-apiserver-client"
KUBELET = "kubernetes.io/kube-apiserver-client-kubelet"
SERVING = "kubernetes.io/kubelet-serving"
KUBELET_USAGES = ["digital signature", "key encipherment", "client auth"]
SERVING_USAGES = ["digital signature", "key encipherment", "server auth"]
CLUSTER_ROLES = Kind("rbac.authorization.k8s.io", "v1", "clusterroles", "ClusterRole", namespaced=False)
CLUSTER_BINDINGS = Kind(
    "rbac.authorization.k8s.io", "v1", "clusterrolebindings", "ClusterRoleBinding", namespaced=False
)


def make_authority() -> CertKeyPair:
    return make_ca(datetime.datetime.fromtimestamp(0, datetime.UTC) + datetime.timedelta(days=365 * 56))


def signing_request(user: str = "jane", group: str = "dev", *, host: str = "", **spec: Any) -> Object:
    subject = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, group), x509.NameAttribute(NameOID.COMMON_NAME, user)]
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name(subject))
    if host:
        builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(host)]), critical=False)
    pem = builder.sign(new_key(), hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
    text = base64.b64encode(pem).decode()
    return {
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "CertificateSigningRequest",
        "metadata": {"name": "r"},
        "spec": {"request": text, "signerName": CLIENT, "usages": ["client auth"], **spec},
    }


async def add_decision(client: Client, kind: str = "Approved") -> Object:
    csr = await client.get(CERTIFICATESIGNINGREQUESTS, "r")
    conditions = [{"type": kind, "status": "True", "reason": "ByUser", "message": "fine"}]
    csr["status"] = {**csr.get("status", {}), "conditions": conditions}
    response = await client.request(update(CERTIFICATESIGNINGREQUESTS, csr, subresource="approval"))
    assert response.object is not None
    updated: Object = response.object.decode()
    return updated


async def get_request_status(harness: ControlPlaneHarness) -> Object:
    status: Object = (await harness.client.get(CERTIFICATESIGNINGREQUESTS, "r")).get("status", {})
    return status


def get_failure_message(status: Object) -> str:
    return next((condition["message"] for condition in status["conditions"] if condition["type"] == "Failed"), "")


async def test_an_approved_request_of_a_user_is_signed() -> None:
    ca = make_authority()
    async with start_control_plane("certificate-signing", sign=partial(sign_request_spec, ca)) as harness:
        await harness.client.create(CERTIFICATESIGNINGREQUESTS, signing_request(expirationSeconds=3600))
        await harness.settle()
        assert "certificate" not in await get_request_status(harness), "nobody has approved it"
        await add_decision(harness.client)
        await harness.settle()
        certificate = x509.load_pem_x509_certificate(
            base64.b64decode((await get_request_status(harness))["certificate"])
        )
        certificate.verify_directly_issued_by(x509.load_pem_x509_certificate(ca.certificate))
        assert certificate.subject.rfc4514_string() == "CN=jane,O=dev"
        assert certificate.not_valid_after_utc - certificate.not_valid_before_utc == datetime.timedelta(seconds=3900)
        purposes = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
        assert [purpose.dotted_string for purpose in purposes] == ["1.3.6.1.5.5.7.3.2"]


@pytest.mark.parametrize(
    ("made", "why"),
    [
        (signing_request(usages=["client auth", "server auth"]), "invalid usage for client certificate: server auth"),
        (signing_request(usages=["key encipherment"]), "missing required usage for client certificate: client auth"),
        (signing_request(signerName=KUBELET, usages=KUBELET_USAGES), "subject organization is not system:nodes"),
        (
            signing_request("jane", "system:nodes", signerName=KUBELET, usages=KUBELET_USAGES),
            "subject common name does not begin with system:node:",
        ),
        (
            signing_request("system:node:a", "system:nodes", host="a", signerName=KUBELET, usages=KUBELET_USAGES),
            "DNS subjectAltNames are not allowed",
        ),
        (
            signing_request("system:node:a", "system:nodes", signerName=SERVING, usages=SERVING_USAGES),
            "DNS or IP subjectAltName is required",
        ),
        (signing_request("system:node:a", "system:nodes", signerName=KUBELET, usages=KUBELET_USAGES), ""),
        (signing_request("system:node:a", "system:nodes", host="a", signerName=SERVING, usages=SERVING_USAGES), ""),
    ],
)
async def test_each_signer_has_its_rules(made: Object, why: str) -> None:
    async with start_control_plane("certificate-signing", sign=partial(sign_request_spec, make_authority())) as harness:
        await harness.client.create(CERTIFICATESIGNINGREQUESTS, made)
        await add_decision(harness.client)
        await harness.settle()
        status = await get_request_status(harness)
        assert ("certificate" in status, get_failure_message(status)) == (not why, why)


@pytest.mark.parametrize(("kind", "signer"), [("Denied", CLIENT), ("Approved", "example.com/mine")])
async def test_other_requests_are_left_alone(kind: str, signer: str) -> None:
    async with start_control_plane("certificate-signing", sign=partial(sign_request_spec, make_authority())) as harness:
        await harness.client.create(CERTIFICATESIGNINGREQUESTS, signing_request(signerName=signer))
        await add_decision(harness.client, kind)
        await harness.settle()
        status = await get_request_status(harness)
        assert [condition["type"] for condition in status["conditions"]] == [kind]
        assert "certificate" not in status


async def test_a_request_is_deleted_an_hour_after_it_was_signed() -> None:
    async with start_control_plane("certificate-signing", sign=partial(sign_request_spec, make_authority())) as harness:
        await harness.client.create(CERTIFICATESIGNINGREQUESTS, signing_request())
        await add_decision(harness.client)
        await harness.settle(3500)
        assert "certificate" in await get_request_status(harness)
        await harness.settle(200)
        assert not (await harness.client.list(CERTIFICATESIGNINGREQUESTS)).items


async def test_a_request_records_who_made_it() -> None:
    async with start_control_plane() as harness:
        jane = harness.client_of(Identity("jane", ("system:masters", "dev")))
        spec = (await jane.create(CERTIFICATESIGNINGREQUESTS, signing_request(username="root", groups=["other"])))[
            "spec"
        ]
        assert (spec["username"], spec["groups"]) == ("jane", ["system:masters", "dev"])


async def test_a_decision_changes_nothing_else_and_is_final() -> None:
    async with start_control_plane() as harness:
        await harness.client.create(CERTIFICATESIGNINGREQUESTS, signing_request())
        approved = await add_decision(harness.client)
        (condition,) = approved["status"]["conditions"]
        assert condition["lastUpdateTime"] == condition["lastTransitionTime"]
        with pytest.raises(StatusError, match='updates may not remove a condition of type "Approved"'):
            await add_decision(harness.client, "Denied")


async def test_a_decision_needs_the_permission_for_the_signer() -> None:
    async with start_control_plane() as harness:
        await harness.client.create(CERTIFICATESIGNINGREQUESTS, signing_request())
        rules = [{"apiGroups": ["certificates.k8s.io"], "resources": ["*"], "verbs": ["get", "update"]}]
        role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "judge"}
        subjects = [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "judge"}]
        await harness.client.create(CLUSTER_ROLES, {"metadata": {"name": "judge"}, "rules": rules})
        binding = {"metadata": {"name": "judge"}, "roleRef": role, "subjects": subjects}
        await harness.client.create(CLUSTER_BINDINGS, binding)
        judge = harness.client_of(Identity("judge"))
        with pytest.raises(StatusError, match=f'user not permitted to approve requests with signerName "{CLIENT}"'):
            await add_decision(judge)
        names = {"resources": ["signers"], "resourceNames": ["kubernetes.io/*"], "verbs": ["approve"]}
        extended_rules = [*rules, {"apiGroups": ["certificates.k8s.io"], **names}]
        await harness.client.patch(CLUSTER_ROLES, "judge", "", {"rules": extended_rules})
        await add_decision(judge)


async def test_a_request_is_read_before_it_is_stored() -> None:
    async with start_control_plane() as harness:
        with pytest.raises(StatusError, match="PEM block type must be CERTIFICATE REQUEST"):
            await harness.client.create(
                CERTIFICATESIGNINGREQUESTS, signing_request(request=base64.b64encode(b"x").decode())
            )
        with pytest.raises(StatusError, match="signer with system:masters group is not allowed"):
            await harness.client.create(CERTIFICATESIGNINGREQUESTS, signing_request(group="system:masters"))


@pytest.mark.parametrize(
    ("user", "granted", "approved"),
    [
        ("system:node:n", "selfnodeclient", True),
        ("system:bootstrap:abcdef", "selfnodeclient", False),
        ("system:bootstrap:abcdef", "nodeclient", True),
        ("system:bootstrap:abcdef", "", False),
    ],
)
async def test_requests_of_kubelets_are_approved_by_permission(user: str, granted: str, approved: bool) -> None:
    csr = signing_request("system:node:n", "system:nodes", signerName=KUBELET, usages=KUBELET_USAGES)
    async with start_control_plane(
        "certificate-signing", sign=partial(sign_request_spec, make_authority()), kubelet_of=requested_kubelet_user
    ) as harness:
        group = "certificates.k8s.io"
        rules = [{"apiGroups": [group], "resources": ["certificatesigningrequests"], "verbs": ["create"]}]
        if granted:
            rules.append({**rules[0], "resources": [f"certificatesigningrequests/{granted}"]})
        await harness.client.create(CLUSTER_ROLES, {"metadata": {"name": "r"}, "rules": rules})
        reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "r"}
        subjects = [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": user}]
        binding = {"metadata": {"name": "r"}, "roleRef": reference, "subjects": subjects}
        await harness.client.create(CLUSTER_BINDINGS, binding)
        await harness.client_of(Identity(user)).create(CERTIFICATESIGNINGREQUESTS, csr)
        await harness.settle()
        status = await get_request_status(harness)
        assert ("certificate" in status) is approved
        assert [condition["reason"] for condition in status.get("conditions", [])] == (
            ["AutoApproved"] if approved else []
        )
        refusal = f"{user} may not create certificatesigningrequests/nodeclient"
        assert await list_refusals(harness) == ([] if approved else [refusal])


async def list_refusals(harness: ControlPlaneHarness) -> list[str]:
    events = [item.decode() for item in (await harness.client.list(EVENTS)).items]
    return [event["message"] for event in events if event["reason"] == "NotAutoApproved"]


async def test_an_event_says_why_the_request_of_a_kubelet_is_invalid() -> None:
    csr = signing_request("system:node:n", "system:nodes", host="n", signerName=KUBELET, usages=KUBELET_USAGES)
    async with start_control_plane(
        "certificate-signing", sign=partial(sign_request_spec, make_authority()), kubelet_of=requested_kubelet_user
    ) as harness:
        await harness.client.create(CERTIFICATESIGNINGREQUESTS, csr)
        await harness.settle()
        assert await get_request_status(harness) == {}
        assert await list_refusals(harness) == ["DNS subjectAltNames are not allowed"]


async def test_a_request_of_a_user_is_not_approved() -> None:
    async with start_control_plane(
        "certificate-signing", sign=partial(sign_request_spec, make_authority()), kubelet_of=requested_kubelet_user
    ) as harness:
        await harness.client.create(CERTIFICATESIGNINGREQUESTS, signing_request())
        await harness.settle()
        assert await get_request_status(harness) == {}


def test_an_approved_request_waits_a_day_for_its_signer() -> None:
    approved = {"type": "Approved", "status": "True", "lastUpdateTime": rfc3339(80_000.0)}
    request = view({"metadata": {"name": "r", "creationTimestamp": rfc3339(0.0)}, "status": {"conditions": [approved]}})
    assert compute_deletion_time(request) == 80_000.0 + 86_400.0
