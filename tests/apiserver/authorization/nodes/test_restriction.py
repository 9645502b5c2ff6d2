"""NodeRestriction limits a kubelet even if a role allows all its writes."""

import base64

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding

from orchestrator.apimachinery.meta import MIRROR
from orchestrator.apiserver.authentication.tokens import TokenSigner
from orchestrator.client.nodes.joining import JOINED_NODES_CONFIGMAP
from orchestrator.pki.certificates import key_pem, new_key
from tests.apiserver.authorization.callers import as_kubelet, as_remote_user, grant
from tests.apiserver.authorization.rules import rule
from tests.apiserver.harness import body_of, pod, start_api_server

ACCEPTED = "accepted"
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
SOURCE = {"configSource": {"configMap": {"namespace": "a", "name": "a", "kubeletConfigKey": "a"}}}
ROLE = {"node-role.kubernetes.io/worker": ""}
OWNER = {"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": "1", "controller": True}


@pytest.fixture
async def api():
    async with start_api_server(tokens=TokenSigner(key_pem(new_key()), "issuer")) as api:
        audience = rule("request-serviceaccounts-token-audience", "", "granted")
        signer = rule("request-serviceaccounts-podcertificate-signer", "certificates.k8s.io", "example.com:granted")
        await grant(api, "system:nodes", rule("create patch delete", "*", "*"), audience, signer)
        yield api


@pytest.fixture
def node(api):
    return as_kubelet(api, "n1")


def named(name, spec=None, **metadata):
    return {"metadata": {"name": name, **metadata}, "spec": spec or {}}


async def outcome_of(request):
    response = await request
    return ACCEPTED if response.code < 300 else body_of(response)["message"]


async def create_and_get_uid(api, resource, body):
    response = await api.create(resource, body)
    assert response.code == 201, body_of(response)
    return body_of(response)["metadata"]["uid"]


async def test_a_node_registers_and_updates_itself_without_the_fields_of_administrators(api, node):
    assert "non-nil configSource" in await outcome_of(node.create("nodes", named("n1", SOURCE)))
    assert "set the following labels" in await outcome_of(node.create("nodes", named("n1", labels=ROLE)))
    assert (
        await outcome_of(node.create("nodes", named("n1", {"taints": [{"key": "a", "effect": "NoSchedule"}]})))
        == ACCEPTED
    )
    await api.patch("nodes", "n1", named("n1", labels=ROLE))
    for patch, outcome in (
        (named("n1", SOURCE), "update configSource"),
        (named("n1", ownerReferences=[OWNER]), "modify ownerReferences"),
        (named("n1", labels=None), "modify labels: node-role.kubernetes.io/worker"),
        (named("n1", labels={"kubernetes.io": "no-domain"}), ACCEPTED),
    ):
        assert outcome in await outcome_of(node.patch("nodes", "n1", patch))
    assert "modify taints" in await outcome_of(node.update("nodes", named("n1", labels=ROLE), "status"))
    assert await outcome_of(node.delete("nodes", "n1")) == ACCEPTED


async def test_a_node_creates_and_deletes_only_the_objects_that_name_it(api, node):
    devices = {"driver": "d.example.com", "pool": {"name": "p", "resourceSliceCount": 1}}
    for name, outcome in (("n1", ACCEPTED), ("n2", "as the requesting node")):
        for resource, spec in (("csinodes", {"drivers": []}), ("resourceslices", devices | {"nodeName": name})):
            assert outcome in await outcome_of(node.create(resource, named(name, spec)))
            await api.create(resource, named(name, spec))
            assert outcome in await outcome_of(node.delete(resource, name))
    await node.create("resourceslices", named("n1", devices | {"nodeName": "n1"}))
    assert await outcome_of(node.patch("resourceslices", "n1", named("n1", labels=ROLE))) == ACCEPTED
    assert "system namespace" in await outcome_of(node.create("leases", named("n1")))
    nameless = as_remote_user(api, "n1", "system:nodes")
    assert "could not determine node" in await outcome_of(nameless.create("nodes", named("n1")))


async def test_a_node_changes_neither_the_ownership_nor_the_claims_of_pods(api, node):
    for change, outcome in (
        ({"name": "n2"}, "with an owner reference set to itself"),
        ({"controller": False}, "with a controller owner reference"),
        ({"blockOwnerDeletion": True}, "must not set blockOwnerDeletion"),
        ({}, 'nodes "n1" not found'),
    ):
        body = named("web", pod(nodeName="n1")["spec"], annotations={MIRROR: "x"}, ownerReferences=[OWNER | change])
        assert outcome in await outcome_of(node.create("pods", body))
    assert await outcome_of(node.delete("pods", "web")) == 'pods "web" not found'
    await api.create("pods", pod("web", nodeName="n1"))
    claims = {"status": {"resourceClaimStatuses": [{"name": "a", "resourceClaimName": "a"}]}}
    assert "cannot update resource claim" in await outcome_of(node.patch("pods", "web", claims, subresource="status"))


async def test_a_node_reports_only_the_expansion_of_a_volume_claim(api, node):
    await api.create("persistentvolumeclaims", named("disk", CLAIM))
    for subresource, patch, outcome in (
        ("status", {"status": {"capacity": {"storage": "2Gi"}}}, ACCEPTED),
        ("status", {"status": {"phase": "Lost"}}, "not allowed to update fields other than"),
        ("status", {"metadata": {"labels": ROLE}}, "not allowed to update fields other than"),
        ("", {}, "may only update PVC status"),
    ):
        assert outcome in await outcome_of(node.patch("persistentvolumeclaims", "disk", patch, subresource=subresource))


async def test_a_node_gets_tokens_only_for_its_pods_and_their_audiences(api, node):
    for name in ("inline", "disk", "web-scratch", "unused"):  # Each is a driver, an audience, a volume and a claim.
        volume = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}}
        await api.create("csidrivers", named(name, {"tokenRequests": [{"audience": name}]}))
        await api.create("persistentvolumes", named(name, volume | {"csi": {"driver": name, "volumeHandle": "v"}}))
        await api.create("persistentvolumeclaims", named(name, CLAIM | {"volumeName": name}))
    volumes = [
        {"name": "a", "projected": {"sources": [{"serviceAccountToken": {"path": "a", "audience": "projected"}}]}},
        {"name": "b", "csi": {"driver": "inline"}},
        {"name": "c", "persistentVolumeClaim": {"claimName": "disk"}},
        {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": CLAIM}}},
    ]
    uid = await create_and_get_uid(api, "pods", pod("web", nodeName="n1", volumes=volumes))
    other_uid = await create_and_get_uid(api, "pods", pod("other", nodeName="n2"))
    for change, audiences, outcome in (
        *(({}, [audience], ACCEPTED) for audience in ("projected", "inline", "disk", "web-scratch", "granted")),
        ({}, ["unused"], 'not authorized to request tokens for audience "unused"'),
        ({}, ["projected", "unused"], "0 or 1 audiences"),
        ({"kind": "Secret"}, [], "not bound to a pod"),
        ({"uid": ""}, [], "without a uid"),
        ({"uid": "0"}, [], "is forbidden: the UID in the bound object reference"),
        ({"name": "other", "uid": other_uid}, [], "scheduled on a different node"),
    ):
        bound = {"apiVersion": "v1", "kind": "Pod", "name": "web", "uid": uid} | change
        body = {"spec": {"boundObjectRef": bound, "audiences": audiences}}
        assert outcome in await outcome_of(node.create("serviceaccounts", body, name="default", subresource="token"))
    assert await outcome_of(node.create("serviceaccounts", {"metadata": {"name": "no-token"}})) == ACCEPTED


def encode_signing_request(subject, encoding):
    builder = x509.CertificateSigningRequestBuilder(x509.Name.from_rfc4514_string(subject))
    return base64.b64encode(builder.sign(Ed25519PrivateKey.generate(), None).public_bytes(encoding)).decode()


async def test_a_node_requests_kubelet_certificates_only_in_its_own_name(node):
    for name, signer, outcome in (
        ("n1", "kubernetes.io/kubelet-serving", ACCEPTED),
        ("n2", "kubernetes.io/kubelet-serving", "can only create a node CSR with CN=system:node:n1"),
        ("n2", "example.com/other", ACCEPTED),
    ):
        pem = encode_signing_request(f"CN=system:node:{name}", Encoding.PEM)
        spec = {"signerName": signer, "request": pem, "usages": ["server auth"]}
        assert outcome in await outcome_of(node.create("certificatesigningrequests", named(name, spec)))


async def test_a_node_requests_pod_certificates_only_for_its_pods_and_their_signers(api, node):
    source = {"signerName": "example.com/mounted", "keyType": "ED25519", "credentialBundlePath": "a"}
    volumes = [{"name": "a", "projected": {"sources": [{"podCertificate": source}]}}]
    mirror = named("static", pod(nodeName="n1")["spec"], annotations={MIRROR: "x"})
    own_pod, other_pod, mirror_pod = [
        {"podName": body["metadata"]["name"], "podUID": await create_and_get_uid(api, "pods", body)}
        for body in (pod("web", nodeName="n1", volumes=volumes), pod("other", nodeName="n2"), mirror)
    ]
    spec = own_pod | {
        "signerName": "example.com/mounted",
        "nodeName": "n1",
        "nodeUID": await create_and_get_uid(api, "nodes", named("n1")),
        "serviceAccountName": "default",
        "serviceAccountUID": (await api.get("serviceaccounts", "default"))["metadata"]["uid"],
        "stubPKCS10Request": encode_signing_request("", Encoding.DER),
    }
    for change, outcome in (
        *(({field: "0"}, 'with UID "0"') for field in ("nodeUID", "podUID", "serviceAccountUID")),
        ({"nodeName": "n2"}, "not the requesting node"),
        (other_pod, "is not running on node"),
        (mirror_pod, "is a mirror pod"),
        ({"serviceAccountName": "other"}, "differs from running pod"),
        ({"signerName": "example.com/other"}, "does not mount a podCertificate"),
        ({"signerName": "example.com/granted"}, ACCEPTED),
        ({}, ACCEPTED),
    ):
        await api.delete("podcertificaterequests", "a")
        assert outcome in await outcome_of(node.create("podcertificaterequests", named("a", spec | change)))
    assert "unexpected operation UPDATE" in await outcome_of(node.patch("podcertificaterequests", "a", {}))


async def test_a_removed_node_loses_the_permissions_of_its_roles(api, node):
    record = {"metadata": {"name": JOINED_NODES_CONFIGMAP}, "data": {"n1": "5000"}}
    await api.create("configmaps", record, namespace="kube-system")
    assert "it can join again with a new token" in await outcome_of(node.create("nodes", named("n1")))
    assert await outcome_of(api.as_("system:node:n1", "system:nodes").create("nodes", named("n1"))) == ACCEPTED
