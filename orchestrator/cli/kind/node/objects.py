"""The objects that kubeadm leaves in a cluster, and that scripts and joining workers read."""

from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path
from string import Template

import yaml

from orchestrator.apimachinery.meta import STAND_IN_LABEL
from orchestrator.cli.kind.kubeadm import Document
from orchestrator.cli.kind.node.settings import NodeSetup
from orchestrator.client.nodes.joining import JOINING_GROUP
from orchestrator.cluster.host.addresses import is_loopback_host
from orchestrator.network.dns.resolv import parse_nameservers
from orchestrator.network.proxy.addresses import list_fixed_addresses

COREDNS_TEMPLATE = Path(__file__).parent / "root/kind/manifests/coredns.yaml"
WORKER_CONFIGURATIONS = {
    "KubeletConfiguration": ("kubelet-config", "kubelet"),
    "KubeProxyConfiguration": ("kube-proxy", "config.conf"),
}
"""The ConfigMap and the key of each document that a worker takes from the control plane."""


def render_coredns(plan: NodeSetup, image: str, resolv_conf: str) -> str:
    """CoreDNS must forward to the node resolver, which the policy Default chooses only for loopback servers."""
    resolver, address = list_fixed_addresses(plan.service_range)
    is_default = all(map(is_loopback_host, parse_nameservers(resolv_conf)))
    return Template(COREDNS_TEMPLATE.read_text()).substitute(
        image=image,
        address=address,
        domain=plan.domain,
        dns_policy="Default" if is_default else "None",
        dns_config="" if is_default else f"dnsConfig: {{nameservers: [{resolver}]}}",
    )


def list_objects(plan: NodeSetup, documents: Document, authority: bytes) -> Iterator[tuple[str, Document]]:
    """Each object with the path of its collection. The documents get the values that kubeadm fills in."""
    server = {"server": f"https://{plan.endpoint}", "certificate-authority-data": b64encode(authority).decode()}
    kubeconfig = {"apiVersion": "v1", "kind": "Config", "clusters": [{"name": "", "cluster": server}]}
    cluster = documents["ClusterConfiguration"]
    cluster = cluster | {"networking": cluster["networking"] | {"dnsDomain": plan.domain}}
    proxy = {"metricsBindAddress": "", "ipvs": {"strictARP": False}} | documents.get("KubeProxyConfiguration", {})
    proxy["clusterCIDR"] = plan.settings["clusterCIDR"]
    for name, component, data in (
        ("kubeadm-config", "kubeadm", {"ClusterConfiguration": cluster}),
        ("kubelet-config", "kubelet", {"kubelet": documents["KubeletConfiguration"]}),
        ("kube-proxy", "kube-proxy", {"config.conf": proxy, "kubeconfig.conf": kubeconfig}),
    ):
        yield _build_configmap("kube-system", {"name": name, "labels": {STAND_IN_LABEL: component}}, data)
    yield _build_configmap("kube-public", {"name": "cluster-info"}, {"kubeconfig": kubeconfig})
    yield "/api/v1/namespaces/kube-system/serviceaccounts", {"metadata": {"name": "kube-proxy"}}
    for name, _ in WORKER_CONFIGURATIONS.values():
        yield from _allow_reading("kube-system", name, {"kind": "Group", "name": JOINING_GROUP})
    yield from _allow_reading("kube-public", "cluster-info", {"kind": "User", "name": "system:anonymous"})


def _build_configmap(namespace: str, metadata: Document, documents: Document) -> tuple[str, Document]:
    data = {key: yaml.safe_dump(document) for key, document in documents.items()}
    return f"/api/v1/namespaces/{namespace}/configmaps", {"metadata": metadata, "data": data}


def _allow_reading(namespace: str, configmap: str, subject: Document) -> Iterator[tuple[str, Document]]:
    prefix, metadata = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}", {"name": f"kubeadm:{configmap}"}
    rule = {"apiGroups": [""], "resources": ["configmaps"], "resourceNames": [configmap], "verbs": ["get"]}
    yield f"{prefix}/roles", {"metadata": metadata, "rules": [rule]}
    binding = {"roleRef": {"kind": "Role", **metadata}, "subjects": [subject]}
    yield f"{prefix}/rolebindings", {"metadata": metadata, **binding}
