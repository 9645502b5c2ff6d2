"""Stories of namespaces, credentials and the extensions of the API."""

import base64

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from orchestrator.cluster.config import ClusterConfig
from orchestrator.embedding.https_setup import prepare_pki
from tests.sweep.stories.story import (
    build_object,
    story,
)


def add_keys(runtime):
    runtime.pki = prepare_pki(ClusterConfig(listen=("127.0.0.1", 6443)))


def build_signing_request(subject, encoding):
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name.from_rfc4514_string(subject))
    request = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
    return base64.b64encode(request.public_bytes(encoding)).decode()


@story(nodes=0, prepare=add_keys)
async def namespace(cluster):
    await cluster.apply(build_object("v1/Namespace", "team"))
    await cluster.reach("configmap/kube-root-ca.crt", "exists", namespace="team")
    await cluster.patch("configmap/kube-root-ca.crt", {"data": None}, namespace="team")
    await cluster.reach("configmap/kube-root-ca.crt", lambda config: config.data, namespace="team")
    await cluster.apply(build_object("v1/Secret", "kept", {"finalizers": ["example.com/keep"]}), namespace="team")
    await cluster.delete("namespace/team")
    await cluster.reach("namespace/team", "NamespaceFinalizersRemaining", settle=25)
    await cluster.patch("secret/kept", {"metadata": {"finalizers": None}}, namespace="team")
    await cluster.reach("namespace/team", "deleted")


@story(nodes=0, prepare=add_keys)
async def tokens(cluster):
    await cluster.set_up(build_object("v1/ServiceAccount", "robot", secrets=[{"name": "first"}]))
    metadata = {"annotations": {"kubernetes.io/service-account.name": "robot"}}
    for name in ("first", "second"):
        await cluster.apply(build_object("v1/Secret", name, metadata, type="kubernetes.io/service-account-token"))
    await cluster.reach("secret/first", lambda secret: secret.data.token)
    await cluster.delete("secret/first")
    await cluster.reach("serviceaccount/robot", lambda account: not account.get("secrets"))
    await cluster.delete("serviceaccount/robot")
    fields = {"type": "bootstrap.kubernetes.io/token", "stringData": {"expiration": "2000-01-01T00:00:00Z"}}
    await cluster.apply(build_object("v1/Secret", "expired", **fields), namespace="kube-system")
    await cluster.reach("secret/expired", "deleted", namespace="kube-system")


@story(nodes=0, prepare=add_keys)
async def certificates(cluster):
    spec = {
        "signerName": "kubernetes.io/kube-apiserver-client-kubelet",
        "usages": ["digital signature", "client auth"],
        "request": build_signing_request("CN=system:node:new,O=system:nodes", serialization.Encoding.PEM),
    }
    await cluster.apply(build_object("certificates.k8s.io/v1/CertificateSigningRequest", "new", spec=spec))
    spec = {
        "signerName": "example.com/pods",
        "stubPKCS10Request": build_signing_request("", serialization.Encoding.DER),
    }
    spec |= {f"{holder}{field}": "web" for holder in ("pod", "node", "serviceAccount") for field in ("Name", "UID")}
    await cluster.apply(build_object("certificates.k8s.io/v1/PodCertificateRequest", "web", spec=spec))
    await cluster.reach("csr/new", lambda request: request.status.certificate)
    await cluster.advance(800)
    await cluster.reach("podcertificaterequest/web", "deleted")
    await cluster.advance(2600)
    await cluster.reach("csr/new", "deleted")


@story(nodes=0, prepare=add_keys)
async def trust_bundle(cluster):
    [bundle] = await cluster.list("clustertrustbundles")
    what, text = f"clustertrustbundle/{bundle.metadata.name}", bundle.spec.trustBundle
    await cluster.patch(what, {"spec": {"trustBundle": f"{text}\n"}})
    await cluster.reach(what, lambda bundle: bundle.spec.trustBundle == text)
    await cluster.apply(
        build_object(f"{bundle.apiVersion}/{bundle.kind}", f"{bundle.metadata.name}0", spec=dict(bundle.spec))
    )
    await cluster.delete(what)
    await cluster.reach(what, "exists")


@story(nodes=0)
async def policies(cluster):
    rule = {"apiGroups": ["apps"], "resources": ["deployments"]}
    metadata = {"labels": {"rbac.authorization.k8s.io/aggregate-to-admin": "true"}}
    await cluster.apply(
        build_object("rbac.authorization.k8s.io/v1/ClusterRole", "more", metadata, rules=[rule | {"verbs": ["bless"]}])
    )
    constraints = {"resourceRules": [rule | {"apiVersions": ["v1"], "operations": ["CREATE"]}]}
    spec = {"matchConstraints": constraints, "validations": [{"expression": "object.missing > 1"}]}
    await cluster.apply(build_object("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy", "typo", spec=spec))
    await cluster.reach("validatingadmissionpolicy/typo", lambda policy: policy.status.typeChecking.expressionWarnings)


@story(nodes=0)
async def custom_resource(cluster):
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    spec = {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [version],
    }
    definition = build_object("apiextensions.k8s.io/v1/CustomResourceDefinition", "widgets.example.com", spec=spec)
    await cluster.client.create(await cluster.kind("crd"), definition)
    await cluster.reach("crd/widgets.example.com", "Established")
    [widget] = await cluster.apply(build_object("example.com/v1/Widget", "first"))
    owner = {"apiVersion": "example.com/v1", "kind": "Widget", "name": "first", "uid": widget.metadata.uid}
    await cluster.apply(build_object("v1/ConfigMap", "owned", {"ownerReferences": [owner]}))
    spec = {"resource": {"group": "example.com", "resource": "widgets"}}
    await cluster.apply(build_object("storagemigration.k8s.io/v1/StorageVersionMigration", "widgets", spec=spec))
    await cluster.reach("storageversionmigration/widgets", "Succeeded")
    await cluster.delete("crd/widgets.example.com")
    await cluster.reach("crd/widgets.example.com", "deleted")
