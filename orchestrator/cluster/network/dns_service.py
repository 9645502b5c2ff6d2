"""Creates the Service ``kube-system/kube-dns``, by which charts and manifests name cluster DNS.

The Service has no endpoints, because cluster DNS answers at its ClusterIP. It is created only when the daemon starts,
and an existing Service is never changed, so users can replace it with the Service of their own name server.
"""

import re

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client
from orchestrator.client.kinds import SERVICES
from orchestrator.health import BackgroundWork

NAME, NAMESPACE = "kube-dns", "kube-system"
LABELS = {"k8s-app": "kube-dns", "kubernetes.io/cluster-service": "true", "kubernetes.io/name": "CoreDNS"}
"""The labels that kubeadm gives to the Service."""
DNS_SERVICE = BackgroundWork(
    "dns-service", "the Service kube-system/kube-dns is missing", "remove the cause, or create the Service yourself"
)


async def create_dns_service(client: Client, address: str, domain: str) -> None:
    if (await client.list(SERVICES, NAMESPACE, fields=f"metadata.name={NAME}")).items:
        return
    if (await client.list(SERVICES, fields=f"spec.clusterIP={address}")).items:
        # Another Service has the address. Cluster DNS resolves this form of name to the address within it.
        alias = f"{re.sub('[.:]', '-', address)}.{NAMESPACE}.pod.{domain}"
        spec: Object = {"type": "ExternalName", "externalName": alias}
    else:
        ports = [{"name": "dns", "port": 53, "protocol": "UDP"}, {"name": "dns-tcp", "port": 53, "protocol": "TCP"}]
        spec = {"clusterIP": address, "ports": ports}
    await client.create(SERVICES, {"metadata": {"name": NAME, "labels": LABELS}, "spec": spec}, NAMESPACE)
