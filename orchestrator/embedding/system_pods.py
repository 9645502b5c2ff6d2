"""The usual pods of kube-system, for programs that expect some: those of a cluster that kubeadm has made."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client
from orchestrator.client.kinds import DAEMONSETS, DEPLOYMENTS, PODS, SERVICEACCOUNTS, Kind

NAMESPACE = "kube-system"
CONTROL_PLANE = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
DNS_REPLICAS = 2


def build_workloads(first_node: str) -> list[tuple[Kind, Object]]:
    """The control plane on the first node, cluster DNS, and a proxy on each node."""
    pods = [(PODS, _build_control_plane_pod(name, first_node)) for name in CONTROL_PLANE]
    dns = _build_workload("coredns", "kube-dns")
    dns["spec"]["replicas"] = DNS_REPLICAS
    return [*pods, (DEPLOYMENTS, dns), (DAEMONSETS, _build_workload("kube-proxy", "kube-proxy"))]


async def create_workloads(client: Client, nodes: Sequence[str]) -> None:
    for kind, workload in build_workloads(nodes[0]):
        await client.create(kind, workload, NAMESPACE)


async def can_create_pods(client: Client) -> bool:
    """Whether pods can be created: their ServiceAccount exists."""
    return bool((await client.list(SERVICEACCOUNTS, NAMESPACE)).items)


async def are_all_running(client: Client, nodes: int) -> bool:
    pods = (await client.list(PODS, NAMESPACE)).objects()
    ready = [pod for pod in pods if (pod.get("status") or {}).get("phase") == "Running"]
    return len(ready) == len(CONTROL_PLANE) + DNS_REPLICAS + nodes


def _build_control_plane_pod(name: str, node: str) -> Object:
    labels = {"component": name, "tier": "control-plane"}
    spec = {
        "nodeName": node,
        "hostNetwork": True,
        "priorityClassName": "system-node-critical",
        **_containers_field(name),
    }
    return {"metadata": {"name": f"{name}-{node}", "labels": labels}, "spec": spec}


def _build_workload(name: str, label: str) -> Object:
    labels = {"k8s-app": label}
    spec = {
        "priorityClassName": "system-node-critical",
        "tolerations": [{"operator": "Exists"}],
        **_containers_field(name),
    }
    workload_spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}
    return {"metadata": {"name": name, "labels": labels}, "spec": workload_spec}


def _containers_field(name: str) -> Object:
    return {"containers": [{"name": name, "image": f"registry.k8s.io/{name}"}]}
