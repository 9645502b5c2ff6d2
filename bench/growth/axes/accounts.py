"""The controllers of namespaces, roles and credentials."""

from base64 import b64encode

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, is_running, wait_for_count
from bench.growth.objects import (
    Object,
    build_labels,
    build_object,
    build_selector,
    build_workload,
)
from podium import Cluster

RBAC = "rbac.authorization.k8s.io/v1"
CERTIFICATES = "certificates.k8s.io/v1"


def build_signing_request(encoding: serialization.Encoding) -> str:
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([]))
    request = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
    return b64encode(request.public_bytes(encoding)).decode()


@register_axis("deleted-namespaces", 100, covers=("namespace",))
async def delete_namespaces(size: int, measured: Measured) -> None:
    """Namespaces with one Deployment each are deleted."""
    async with build_cluster(pods=size) as cluster:
        for number in range(size):
            await cluster.apply(build_object("v1", "Namespace", f"team-{number}"))
            await cluster.apply(build_workload("Deployment", number), namespace=f"team-{number}")
        await wait_for_count(cluster, "pods", size, is_running)
        with measured():
            for number in range(size):
                await cluster.delete(f"namespace/team-{number}")
            await wait_for_count(cluster, "namespaces", 0, lambda item: "team-" in item["metadata"]["name"])


@register_axis("namespaces", 100, covers=("serviceaccount", "root-ca", "token-secrets", "trust-bundle"), real_time=True)
async def create_namespaces(size: int, measured: Measured) -> None:
    """Namespaces with a token Secret each, in a served cluster, which has keys."""
    metadata = {"annotations": {"kubernetes.io/service-account.name": "robot"}}
    secret = build_object("v1", "Secret", "token", metadata=metadata, type="kubernetes.io/service-account-token")
    async with Cluster(nodes=1, serve=True) as cluster:
        with measured():
            for number in range(size):
                await cluster.apply(build_object("v1", "Namespace", f"team-{number}"))
                await cluster.apply([build_object("v1", "ServiceAccount", "robot"), secret], namespace=f"team-{number}")
            await cluster.settle()
        assert sum("token" in item.get("data", ()) for item in await cluster.list("secrets", namespace=None)) == size
        await cluster.get("configmap/kube-root-ca.crt", namespace=f"team-{size - 1}")
        await cluster.get("serviceaccount/default", namespace=f"team-{size - 1}")


@register_axis("cluster-roles", 200, covers=("clusterrole-aggregation",))
async def create_roles(size: int, measured: Measured) -> None:
    """ClusterRoles, each with a second role that aggregates the first."""
    async with build_cluster() as cluster:
        with measured():
            for number in range(size):
                rules = [{"apiGroups": [f"g{number}.example.com"], "resources": ["things"], "verbs": ["get"]}]
                metadata, rule = {"labels": build_labels(number)}, {"clusterRoleSelectors": [build_selector(number)]}
                await cluster.apply(build_object(RBAC, "ClusterRole", f"sum-{number}", aggregationRule=rule))
                await cluster.apply(build_object(RBAC, "ClusterRole", f"app-{number}", metadata=metadata, rules=rules))
            await wait_for_count(
                cluster, "clusterroles", size, lambda role: "sum-" in role["metadata"]["name"] and role.get("rules")
            )


@register_axis(
    "expired-credentials", 100, covers=("certificate-signing", "token-cleaner", "podcertificaterequest-cleaner")
)
async def expire_credentials(size: int, measured: Measured) -> None:
    """Bootstrap tokens and both kinds of certificate requests are created and expire."""
    token: Object = {"type": "bootstrap.kubernetes.io/token", "stringData": {"expiration": "2000-01-01T00:00:00Z"}}
    request = {
        "signerName": "example.com/signer",
        "usages": ["client auth"],
        "request": build_signing_request(serialization.Encoding.PEM),
    }
    pod_request = {
        "signerName": "example.com/signer",
        "stubPKCS10Request": build_signing_request(serialization.Encoding.DER),
        **dict.fromkeys(("podName", "podUID", "serviceAccountName", "serviceAccountUID", "nodeName", "nodeUID"), "app"),
    }
    async with build_cluster() as cluster:
        with measured():
            for name in (f"app-{number}" for number in range(size)):
                await cluster.apply(build_object("v1", "Secret", name, **token), namespace="kube-system")
                await cluster.apply(build_object(CERTIFICATES, "CertificateSigningRequest", name, spec=request))
                await cluster.apply(build_object(CERTIFICATES, "PodCertificateRequest", name, spec=pod_request))
            await cluster.advance(hours=24)
            for kind in ("secrets", "certificatesigningrequests", "podcertificaterequests"):
                await wait_for_count(cluster, kind, 0)
